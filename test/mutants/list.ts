/** `npm run mutants -- --list`: each guard with its rule, its place in the code and the test that fails without it. */
import { EXEMPT } from './all.ts';
import { changesOf, descriptionOf, type Mutant } from './mutant.ts';
import { functionAt } from './place.ts';
import { type Change, preview } from './source/changes.ts';
import type { Marker } from './source/markers.ts';

function linesOfChange(change: Change): string[] {
  const { file, text } = change.source;
  const { before, after } = preview(change);
  return [
    `  code     ${file} ${functionAt(text, change.anchor.start, file)}`,
    `  before   ${before}`,
    `  after    ${after || '(removed)'}`,
  ];
}

export function textOfMutant(mutant: Mutant, markers: readonly Marker[]): string {
  const [file, test] = mutant.check;
  return [
    `${mutant.name} (${mutant.rule}): ${descriptionOf(mutant)}`,
    ...changesOf(mutant, markers).flatMap(linesOfChange),
    `  without  ${mutant.why}`,
    `  test     ${file} “${test}”`,
  ].join('\n');
}

/** The guards that have no mutant, and why. */
export function textOfExempt(): string {
  const lines = Object.entries(EXEMPT).map(
    ([name, { rule, guard, why }]) => `${name} (${rule}): ${guard}\n  no mutant: ${why}`,
  );
  return lines.join('\n');
}
