/** `npm run test:lab`: builds, then runs the real-time tests, one file at a time: the laboratory and the guard. */
import { built, command, concluded, runFiles } from '../runner.ts';
import { filesNamed, filesOf, LAB, UsageError } from '../tiers.ts';
import { changedSince, concerned } from './changed.ts';

const USAGE = `npm run test:lab [-- OPTION… FILE…]
  FILE…             only these files; default: all, three to four hours on two cores that do nothing else
  --changed COMMIT  the tests affected by changes since COMMIT (default: HEAD), committed or not
  --list            their names, and nothing is run`;

function changedFiles(words: readonly string[]): readonly string[] {
  const [commit = 'HEAD', ...more] = words;
  if (more.length > 0) throw new UsageError(`--changed takes one commit, not ${words.join(' ')}`);
  const { because, chosen } = concerned(changedSince(commit), filesOf(LAB));
  process.stdout.write(`${because}\n`);
  return chosen;
}

await command(USAGE, ['changed', 'list'], async (words, flags) => {
  const named = words.length > 0 ? filesNamed : () => filesOf(LAB);
  const files = (flags.has('changed') ? changedFiles : named)(words);
  if (flags.has('list')) {
    process.stdout.write(files.map((file) => `${file}\n`).join(''));
    return 0;
  }
  if (files.length > 0 && !(await built())) return 1;
  return concluded([await runFiles(files)]);
});
