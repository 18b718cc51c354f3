/** Generates the tables in docs/internals/safety.md on how each resource type is stopped and fenced. */
import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ALL_KINDS, kindOf, OCF_REMAINDERS } from '../../schemas/resources/index.ts';
import { table } from './markdown.ts';

const DOCUMENT = resolve(import.meta.dirname, '../../docs/internals/safety.md');
const BEGIN = '<!-- ENDINGS -->';
const END = '<!-- /ENDINGS -->';

/** The text between the markers. */
export function teardownTables(): string {
  const kinds = ALL_KINDS.flatMap((kind) =>
    kindOf(kind).teardowns.map(({ of, proof, by, needs, stuck }) => [
      [`\`${kind === 'script' ? 'onStop' : kind}\``, ...(of === undefined ? [] : [of])].join(' '),
      proof,
      by,
      needs,
      stuck,
    ]),
  );
  const remainders = Map.groupBy(Object.entries(OCF_REMAINDERS), ([, { why, instead = '' }]) => `${why}\n${instead}`);
  const agents = [...remainders].map(([key, entries]) => {
    const [why = '', instead = ''] = key.split('\n');
    return [entries.map(([agent]) => `\`${agent}\``).join(', '), why, instead === '' ? '' : `\`${instead}\``];
  });
  return [
    table(['Resource', 'Proof', 'Fenced by', 'Fencing requires', 'Remedy if the stop fails'], kinds),
    'The guard cannot fence the resources of these OCF agents:',
    table(['OCF agent', 'Reason', 'Use instead'], agents),
  ].join('\n\n');
}

export function teardownTablesInDocs(): string | undefined {
  return readFileSync(DOCUMENT, 'utf8').split(`${BEGIN}\n`)[1]?.split(END)[0]?.trim();
}

/** @throws when the document has no markers. */
export function writeTeardownTables(): void {
  const [before = '', rest] = readFileSync(DOCUMENT, 'utf8').split(`${BEGIN}\n`);
  if (rest === undefined) throw new Error(`${DOCUMENT} has no line ${BEGIN}`);
  writeFileSync(DOCUMENT, `${before}${BEGIN}\n\n${teardownTables()}\n\n${rest.slice(rest.indexOf(END))}`);
}
