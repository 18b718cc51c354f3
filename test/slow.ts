/** `npm run test:slow`: builds, then runs the tests that measure no time but do not fit into the ten minutes of `npm test`. */
import { built, command, concluded, runFiles } from './runner.ts';
import { filesOf, SLOW, UsageError } from './tiers.ts';

await command('npm run test:slow', [], async (words) => {
  if (words.length > 0) throw new UsageError('it takes no arguments; one file runs by npm test -- FILE');
  return (await built()) ? concluded([await runFiles(filesOf(SLOW), { atOnce: 2 })]) : 1;
});
