/** The unresolved configuration that all four readers produce. `resolve/` follows its references. */
import type { Span } from '../../source.ts';
import type { Pair, Primitive, Rule } from '../model.ts';

/** The attributes of an element, under their names in today's CIB. */
export type Options = Map<string, string>;

/** A rule at the top of a constraint or of a set. */
export interface WrittenRule {
  /** `id`, `id-ref`, `score`, `score-attribute`, `role`. */
  readonly options: Options;
  readonly rule: Rule;
  readonly at: Span;
}

export interface WrittenPair extends Pair {
  /** The id of the pair that supplies the value, and also the name if this one is empty. */
  readonly ref?: string;
}

export interface PairSet {
  pairs: WrittenPair[];
  id?: string | undefined;
  /** `id-ref`: the id of the set to use instead. */
  ref?: string | undefined;
  score?: number | undefined;
  rule?: WrittenRule | undefined;
  readonly at: Span;
}

export interface WrittenOperation {
  readonly name: string;
  readonly id?: string | undefined;
  readonly values: PairSet[];
  readonly at: Span;
}

export type Agent = Pick<Primitive, 'standard' | 'provider' | 'type'>;

/** Old tools wrote a provider for every class, but only OCF has one. */
export function newAgent(standard: string, provider: string | undefined, type: string): Agent {
  return { standard, ...(standard === 'ocf' && provider && { provider }), type };
}

export interface WrittenResource {
  /** `master` is a promotable clone. */
  readonly kind: 'primitive' | 'template' | 'group' | 'clone' | 'master' | 'bundle';
  readonly id: string;
  readonly at: Span;
  agent?: Agent | undefined;
  template?: string | undefined;
  readonly params: PairSet[];
  readonly meta: PairSet[];
  readonly utilization: PairSet[];
  operations: WrittenOperation[];
  /** The id of another resource's operations. */
  operationsRef?: string | undefined;
  advisedOperations?: boolean;
  /** Ids: of a group's members, or of the one child. */
  members: string[];
  /** Later commands that changed it and left no value of their own. */
  readonly changes: { readonly old: string; readonly at: Span }[];
}

export interface ResourceSet {
  readonly options: Options;
  members: string[];
}

export const CONSTRAINT_KINDS = ['location', 'colocation', 'order', 'ticket'] as const;
export type ConstraintKind = (typeof CONSTRAINT_KINDS)[number];

export interface WrittenConstraint {
  readonly kind: ConstraintKind;
  readonly id: string;
  readonly options: Options;
  sets: ResourceSet[];
  readonly rules: WrittenRule[];
  readonly at: Span;
}

export interface WrittenNode {
  readonly name: string;
  type: 'member' | 'remote';
  /** False if a command only mentions the node. */
  declared: boolean;
  readonly attributes: PairSet[];
  readonly utilization: PairSet[];
  at: Span;
}

/** An unreadable statement, caught by `Statements.attempt`. Not an `Error`: a stack trace per line is too slow. */
export class Unreadable {
  /** Must not contain values, which may be secrets. */
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

export function newResource(kind: WrittenResource['kind'], id: string, at: Span): WrittenResource {
  return { kind, id, at, params: [], meta: [], utilization: [], operations: [], members: [], changes: [] };
}

/** The smallest span that covers both. */
export function spanning(one: Span, other: Span): Span {
  if (one.file !== other.file || encloses(one, other)) return one;
  return { file: one.file, line: Math.min(one.line, other.line), lastLine: Math.max(one.lastLine, other.lastLine) };
}

export function encloses(outer: Span, inner: Span): boolean {
  return outer.file === inner.file && outer.line <= inner.line && inner.lastLine <= outer.lastLine;
}

/** Shortens a word for a message, and drops any value after `=`. */
export function shown(word: string): string {
  const start = word.slice(0, 60);
  const equals = start.indexOf('=');
  return equals < 0 ? start : `${start.slice(0, equals)}=…`;
}
