/** A mutant removes one guard (safety check) of the product: the edit, its consequence, and the test that must fail. */
import { GUARDS } from '../sim/model/guards.ts';
import { type Change, resolveEdit } from './source/changes.ts';
import type { Edit } from './source/edits.ts';
import type { Marker } from './source/markers.ts';

/** A test by its name, or by a part of it that no other test of the file has. */
export interface Check {
  readonly file: string;
  readonly test: string;
}

export interface Mutant {
  /** The guard's name, as in the model. A guard in several places has suffixes: `send-time`, `send-time/grant`. */
  readonly name: string;
  /** A rule of protocol.md, or the number of a decision. */
  readonly rule: string;
  /** A description of the guard. Default: the model's. */
  readonly guard?: string;
  /** Applies at the comment `// mutant: NAME`. */
  readonly edit: Edit;
  /** What goes wrong without the guard. */
  readonly why: string;
  /** File and name of the test. */
  readonly check: readonly [file: string, test: string];
  /** Removes a second, redundant guard as well. Applies at `// mutant: NAME#2`. */
  readonly and?: Edit;
}

/** The name of the guard that the mutant removes. */
export function guardOf({ name }: Pick<Mutant, 'name'>): string {
  return name.split('/')[0] ?? name;
}

/** The description of the mutant's guard. */
export function descriptionOf(mutant: Mutant): string {
  const name = guardOf(mutant);
  const ofModel = Object.hasOwn(GUARDS, name) ? GUARDS[name as keyof typeof GUARDS].text : undefined;
  return mutant.guard ?? ofModel ?? name;
}

/** The edits, by the name of their marker. */
export function editsOf({ name, edit, and }: Mutant): ReadonlyMap<string, Edit> {
  const edits = new Map([[name, edit]]);
  return and === undefined ? edits : edits.set(`${name}#2`, and);
}

/** @throws if an edit does not apply. */
export function changesOf(mutant: Mutant, markers: readonly Marker[]): Change[] {
  return [...editsOf(mutant)].map(([name, edit]) => resolveEdit(markers, name, edit));
}

export function checkOf({ check: [file, test] }: Mutant): Check {
  return { file, test };
}
