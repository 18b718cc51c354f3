/** A configuration as it is written, before `resolve/` follows its references. All four readers make these. */
import type { Place } from '../../source.ts';
import type { Pair, Primitive, Rule } from '../model.ts';

/** The attributes of an element, under their names in today's CIB. */
export type Options = Map<string, string>;

/** A rule at the top of a constraint or of a set. */
export interface WrittenRule {
  /** `id`, `id-ref`, `score`, `score-attribute`, `role`. */
  readonly options: Options;
  readonly rule: Rule;
  readonly at: Place;
}

export interface WrittenPair extends Pair {
  /** The id of the pair whose value it takes, and whose name if its own is empty. */
  readonly ref?: string;
}

export interface PairSet {
  pairs: WrittenPair[];
  id?: string | undefined;
  /** `id-ref`: it stands for that set. */
  ref?: string | undefined;
  score?: number | undefined;
  rule?: WrittenRule | undefined;
  readonly at: Place;
}

export interface WrittenOperation {
  readonly name: string;
  readonly id?: string | undefined;
  readonly values: PairSet[];
  readonly at: Place;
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
  readonly at: Place;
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
  readonly changes: { readonly old: string; readonly at: Place }[];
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
  readonly at: Place;
}

export interface WrittenNode {
  readonly name: string;
  type: 'member' | 'remote';
  /** False: a command only mentions it. */
  declared: boolean;
  readonly attributes: PairSet[];
  readonly utilization: PairSet[];
  at: Place;
}

/** One statement cannot be read; `Statements.attempt` makes a finding of it. It is no `Error`, because a stack for each bad line is too slow. */
export class Unreadable {
  /** Without values, which may be secrets. */
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

export function newResource(kind: WrittenResource['kind'], id: string, at: Place): WrittenResource {
  return { kind, id, at, params: [], meta: [], utilization: [], operations: [], members: [], changes: [] };
}

/** From the first line of either to the last line of either. */
export function spanning(one: Place, other: Place): Place {
  if (one.file !== other.file || encloses(one, other)) return one;
  return { file: one.file, line: Math.min(one.line, other.line), lastLine: Math.max(one.lastLine, other.lastLine) };
}

export function encloses(outer: Place, inner: Place): boolean {
  return outer.file === inner.file && outer.line <= inner.line && inner.lastLine <= outer.lastLine;
}

/** A word for a message: short, and without the value that may follow it. */
export function shown(word: string): string {
  const start = word.slice(0, 60);
  const equals = start.indexOf('=');
  return equals < 0 ? start : `${start.slice(0, equals)}=…`;
}
