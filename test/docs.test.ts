/** The documents keep up with the product: links resolve in both directions, and examples are valid. */
import { deepEqual } from 'node:assert/strict';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { test } from 'node:test';
import { processIo } from '../cli/io.ts';
import { buildProgram } from '../cli/program.ts';
import { parseDocument } from '../schemas/document/document.ts';

const root = resolve(import.meta.dirname, '..');

const documents = globSync('{*.md,docs/**/*.md}', { cwd: root }).toSorted();

const withoutCode = (text: string) => text.replaceAll(/^```[\s\S]*?^```$/gm, '').replaceAll(/`[^`\n]*`/g, '');

/** The anchors of a document's headings, as GitHub makes them. */
function anchors(path: string): Set<string> {
  const text = readFileSync(path, 'utf8').replaceAll(/^```[\s\S]*?^```$/gm, '');
  const found = new Set<string>();
  for (const [, heading = ''] of text.matchAll(/^#+ (.+)$/gm)) {
    const plain = heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
    const anchor = plain.replaceAll(/[^\p{L}\p{N}\p{M}_ -]/gu, '').replaceAll(' ', '-');
    let unique = anchor;
    for (let number = 1; found.has(unique); number++) unique = `${anchor}-${number}`;
    found.add(unique);
  }
  return found;
}

function brokenLinks(document: string): string[] {
  const text = withoutCode(readFileSync(join(root, document), 'utf8'));
  const targets = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
  return targets.filter((target) => !/^[a-z]+:/.test(target)).filter((target) => !leadsSomewhere(document, target));
}

function leadsSomewhere(document: string, target: string): boolean {
  const [path = '', anchor] = target.split('#');
  const file = path === '' ? join(root, document) : resolve(root, dirname(document), path);
  if (relative(root, file).startsWith('..') || !existsSync(file)) return false;
  if (anchor === undefined) return true;
  return statSync(file).isFile() && anchors(file).has(anchor);
}

for (const document of documents)
  test(`every link in ${document} leads somewhere`, () => deepEqual(brokenLinks(document), []));

for (const document of documents)
  for (const [, example = ''] of readFileSync(join(root, document), 'utf8').matchAll(/^```yaml.*\n([\s\S]*?)^```$/gm))
    if (example.startsWith('cluster:'))
      test(`the configuration in ${document} is one that the product takes`, () => {
        const parsed = parseDocument(example);
        deepEqual(parsed.ok ? [] : parsed.errors, []);
      });

/** As `worker/decide/decide.ts`: a path from the root, in backticks. */
const SOURCE =
  /`((?:bench|cli|importer|messages|playground|node-agent|packaging|schemas|scripts|test|worker)\/[\w./-]+)`/g;

test('every source that a document names is there', () => {
  const missing = documents.flatMap((document) =>
    [...readFileSync(join(root, document), 'utf8').matchAll(SOURCE)]
      .filter(([, path = '']) => !existsSync(join(root, path)))
      .map(([, path]) => `${document}: ${path}`),
  );
  deepEqual(missing, []);
});

test('every page and anchor that a message, unit or comment names exists', () => {
  const folders = '{bench,cli,importer,messages,node-agent,packaging,playground,schemas,scripts,test,worker}';
  const files = globSync([`${folders}/**/*.{ts,tsx,c,h}`, 'packaging/*/*', 'wrangler.toml'], { cwd: root });
  const missing = files.flatMap((file) =>
    [...readFileSync(join(root, file), 'utf8').matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
      .filter(([target]) => !leadsSomewhere('README.md', target))
      .map(([target]) => `${file}: ${target}`),
  );
  deepEqual(missing, []);
});

const program = buildProgram(processIo());
const childOf = (parent: typeof program, word: string) =>
  parent.commands.find((one) => [one.name(), ...one.aliases()].includes(word));

/** The words of a `holdfast` command line that are neither a subcommand, an option nor an argument. */
function unknownWords(words: readonly string[]): string[] {
  let command = program;
  for (const word of words) {
    if (command.commands.length === 0 || !/^[a-z][a-z-]*$/.test(word)) break;
    // `drill GROUP` is short for `drill group GROUP`
    const child = childOf(command, word) ?? (command.name() === 'drill' ? childOf(command, 'group') : undefined);
    if (child !== undefined) command = child;
    else return [word];
  }
  const options = ['--help', ...[...program.options, ...command.options].map(({ long }) => long)];
  return words.filter((word) => word.startsWith('--') && !options.includes(word.split('=')[0]));
}

test('every command and option in the manual exists', () => {
  deepEqual(unknownWords(['node', 'drian']), ['drian']);
  deepEqual(unknownWords(['move', 'web', '--to', 'bob', '--from=alice']), ['--from=alice']);
  const unknown = globSync('{README.md,docs/*.md}', { cwd: root }).flatMap((page) => {
    const text = readFileSync(join(root, page), 'utf8').replaceAll('\\\n', '');
    return [...text.matchAll(/(?:^ *|`|&& |\$\()holdfast ([^\n`#|&;)]+)/gm)].flatMap(([, line = '']) =>
      unknownWords(line.split(/ +/)).map((word) => `${page}: ${word} in holdfast ${line}`),
    );
  });
  deepEqual(unknown, []);
});
