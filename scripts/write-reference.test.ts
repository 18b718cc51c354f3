import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { parseDuration } from '../schemas/duration.ts';
import { configurationKeys } from './reference/configuration.ts';
import { table } from './reference/markdown.ts';
import { teardownTables, teardownTablesInDocs } from './reference/teardowns.ts';
import { referenceDirectory, referencePages } from './write-reference.ts';

for (const [name, text] of Object.entries(referencePages))
  it(`the committed ${name} is up to date; \`npm run schema\` regenerates it`, () => {
    assert.equal(readFileSync(join(referenceDirectory, name), 'utf8'), text());
  });

it('the resource tables of docs/internals/safety.md are up to date; `npm run schema` regenerates them', () => {
  assert.equal(teardownTablesInDocs(), teardownTables());
});

it('a table aligns its columns and escapes the bars in its cells', () => {
  assert.equal(table(['A', 'B'], [['x|y', '']]), '| A    | B   |\n| ---- | --- |\n| x\\|y |     |');
});

describe('the configuration reference', () => {
  const keys = configurationKeys();
  /** Resource types and probe types: one of them is required, and none has a default. */
  const kinds =
    /^groups\.NAME\.(?:resources\[\]\.(?:vip|mount|service|container|compose|vm|ocf|drbd|promote|check(?:\.(?:http|tcp|script))?)|needs\[\]\.(?:service|http|tcp|ping|interface|script))$/;
  const isMapping = ({ shape }: { shape: string }) => shape === 'mapping with the keys below';

  it('explains every key (`.describe` in schemas/document/config.ts)', () => {
    assert.deepEqual(
      keys.filter(({ description }) => description === '').map(({ path }) => path),
      [],
    );
  });

  it('gives the default of every optional key (`Default: …` or a default in schemas/document/config.ts)', () => {
    const silent = keys.filter((key) => !key.required && key.otherwise === undefined);
    assert.deepEqual(
      silent.filter((key) => !kinds.test(key.path) && !isMapping(key)).map(({ path }) => path),
      [],
    );
  });

  it('writes times as durations that the document takes', () => {
    const texts = keys.flatMap(({ description, otherwise }) => [description, otherwise ?? '']);
    const times = texts.flatMap((text) => text.match(/\b\d[\d.]*[a-z]+\b/g) ?? []);
    assert.ok(times.length > 10);
    assert.deepEqual(
      times.filter((time) => /(?:s|m|h)$/.test(time) && parseDuration(time) === undefined),
      [],
    );
    assert.deepEqual(
      texts.filter((text) => /\d{4,}(?! characters)/.test(text)),
      [],
      'no bare milliseconds',
    );
  });
});
