/** The documents keep up with the product: links resolve in both directions, and examples are valid. */
import { deepEqual } from 'node:assert/strict';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { test } from 'node:test';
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
  const files = globSync(
    [`${folders}/**/*.{ts,tsx,c,h}`, 'packaging/!(ansible)/*', 'packaging/ansible/**/*.yml', 'wrangler.toml'],
    { cwd: root },
  );
  const missing = files.flatMap((file) =>
    [...readFileSync(join(root, file), 'utf8').matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
      .filter(([target]) => !leadsSomewhere('README.md', target))
      .map(([target]) => `${file}: ${target}`),
  );
  deepEqual(missing, []);
});
