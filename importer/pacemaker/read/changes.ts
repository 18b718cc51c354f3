/** Every command that changes the CIB passes through here, and takes effect only if it provably reached the cluster. */
import type { Span, Word } from '../../source.ts';
import { type Cause, type Statements, USE_THE_CIB } from './statements.ts';
import { shown } from './written.ts';

export interface Change {
  readonly at: Span;
  readonly apply: () => void;
  /** Runs in place of `apply` if the change may or may not have happened. */
  readonly ifUncertain?: () => void;
  /** The resource that it creates, and all its words, which may name other resources. */
  readonly declares?: string | undefined;
  readonly words?: readonly Word[];
  /** The CIB section that it changes, if that is known. */
  readonly section?: string | undefined;
}

/** A file or a shadow CIB, with the changes that have not reached the cluster. */
interface Staged {
  changes: Change[];
  /** The number of changes that the cluster had when its CIB was copied. */
  base?: number;
}

export const baseName = (path: string) => path.slice(path.lastIndexOf('/') + 1);

const unpushed = (name: string): Cause => ({
  old: shown(name),
  what: `no line pushes, loads or commits these changes, so they are not imported: add that command, or ${USE_THE_CIB}`,
});

export class Changes {
  /** Why the current command may not have run. */
  uncertainty: Cause | undefined;
  /** The file or shadow CIB that commands change by default, as set by `CIB_file` or `CIB_shadow`. */
  target: string | undefined;
  readonly #statements: Statements;
  readonly #staged = new Map<string, Staged>();
  /** Why each resource that a command creates may be missing. */
  readonly #withheld = new Map<string, Cause>();
  #applied = 0;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  /** True until a command has changed the cluster or a copy of its CIB. */
  get isEmpty(): boolean {
    return this.#applied === 0 && this.#staged.size === 0;
  }

  submit(change: Change, target = this.target): void {
    const cause = this.uncertainty ?? (target === undefined ? undefined : unpushed(target));
    if (cause !== undefined && change.declares !== undefined) this.#withheld.set(change.declares, cause);
    if (this.uncertainty !== undefined) {
      this.#statements.reject(this.uncertainty, change.at);
      if (change.ifUncertain !== undefined)
        this.#record({ at: change.at, section: change.section, apply: change.ifUncertain }, target);
    } else this.#record(change, target);
  }

  #record(change: Change, target: string | undefined): void {
    if (target === undefined) {
      this.#applied++;
      this.#withheld.delete(change.declares ?? '');
      for (const { text } of change.words ?? []) {
        const cause = this.#statements.resources.has(text) ? undefined : this.#withheld.get(text);
        if (cause !== undefined) this.#statements.reject(cause, change.at);
      }
      change.apply();
      return;
    }
    const staged = this.#staged.get(baseName(target)) ?? { changes: [] };
    this.#staged.set(baseName(target), staged);
    staged.changes.push(change);
  }

  isStaged(name: string): boolean {
    return this.#staged.has(baseName(name));
  }

  /** Overwrites the file or shadow CIB with a copy of the cluster's CIB. */
  copy(name: string): void {
    this.discard(name);
    this.#staged.set(baseName(name), { changes: [], base: this.#applied });
  }

  /** Applies the changes of a file or shadow CIB. @param section restricts the push to this section of the CIB. */
  push(name: string, at: Span, mode: 'replace' | 'merge', section?: string): void {
    const statements = this.#statements;
    const staged = this.#staged.get(baseName(name));
    const old = shown(name);
    if (staged === undefined) {
      if (statements.files.has(baseName(name))) statements.note(at, old, 'not needed', 'the file is imported');
      else statements.unsupported(at, old, 'the import does not know its content: pass that file too');
      return;
    }
    statements.spend(staged.changes.length, at);
    statements.note(at, old, 'not needed', 'the commands that changed it are imported');
    if (this.uncertainty !== undefined) statements.reject(this.uncertainty, at);
    else if (mode === 'replace' && (staged.base ?? this.#applied) !== this.#applied)
      statements.unsupported(
        at,
        old,
        'the cluster changed after this copy was made, so the push failed or undid that: reorder the commands',
      );
    const isPushed = (change: Change) => section === undefined || change.section === section;
    const pushed = staged.changes.filter(isPushed);
    staged.changes = staged.changes.filter((change) => !isPushed(change));
    for (const change of pushed)
      if (this.uncertainty === undefined) this.#record(change, undefined);
      else statements.reject(this.uncertainty, change.at);
    staged.base = this.#applied;
  }

  /** Reports the changes that never reached the cluster. */
  discard(name: string): void {
    for (const { at } of this.#staged.get(baseName(name))?.changes ?? []) this.#statements.reject(unpushed(name), at);
    this.#staged.delete(baseName(name));
  }

  finish(): void {
    for (const name of this.#staged.keys()) this.discard(name);
  }
}
