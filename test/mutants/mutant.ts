/** One guard of the product taken out: what is changed and where, what goes wrong without it, and which test has to notice. */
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
  /** Of the guard, as in the model where that has it. One that stands in several places: `send-time`, `send-time/grant`. */
  readonly name: string;
  /** Of protocol.md, or the number of a decision. */
  readonly rule: string;
  /** The guard in words. Left out: those of the model. */
  readonly guard?: string;
  /** Applies at the comment `// mutant: NAME`. */
  readonly edit: Edit;
  /** What goes wrong without it. */
  readonly why: string;
  /** File and name of the test. */
  readonly check: readonly [file: string, test: string];
  /** Where one guard is behind another of the same kind, both have to go. Applies at `// mutant: NAME#2`. */
  readonly and?: Edit;
}

/** The guard that it belongs to. */
export function guardOf({ name }: Pick<Mutant, 'name'>): string {
  return name.split('/')[0] ?? name;
}

/** What the guard does. */
export function wordsOf(mutant: Mutant): string {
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
