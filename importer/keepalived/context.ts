/** What the translators of the parts of one group share. */
import type { Verdict } from '../draft.ts';
import type { ByNode, Sheet } from '../sheet.ts';
import type { Bundle, Part } from './bundles.ts';
import type { Statement } from './syntax.ts';

export interface Context {
  readonly sheet: Sheet;
  readonly bundle: Bundle;
  readonly group: string;
  /** The nodes of the group, best first, each with what its file says. A node without a file has the part of the first. */
  readonly on: ReadonlyMap<string, Part>;
  /** Gives a statement its verdict. @param old left out: the statement as it was written, which must not hold a secret. */
  readonly say: (statement: Statement, verdict: Verdict, what: string, old?: string) => void;
}

export function byNode({ on }: Context, of: (part: Part) => string): ByNode {
  const texts = new Map([...new Set(on.values())].map((part) => [part, of(part)]));
  return new Map([...on].map(([node, part]) => [node, texts.get(part) ?? '']));
}

/** One name if the nodes agree, else a name for each. */
export function oneOrEach(names: ByNode): string | Record<string, string> {
  const [name = '', other] = new Set(names.values());
  return other === undefined ? name : Object.fromEntries(names);
}

/** The statements directly in the part's instances and sync groups that have one of the words. */
export function statementsOf({ instances, syncGroups }: Part, ...words: readonly string[]): Statement[] {
  return [...instances, ...syncGroups].flatMap(({ block = [] }) => block.filter(({ word }) => words.includes(word)));
}

export function isInterfaceName(name: string): boolean {
  return /^\w[\w.@-]{0,126}$/.test(name);
}
