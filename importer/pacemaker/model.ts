/**
 * A Pacemaker configuration, whichever way it was written. The readers resolve what is only notation: templates, `id-ref`, tags, resource sets,
 * `rsc-pattern`, old and new spellings, and the sequence of commands. They judge nothing else; `translate/` does.
 */
import type { Finding } from '../draft.ts';
import type { Place } from '../source.ts';

/** `Master` is `Promoted`, `Slave` is `Unpromoted`. */
export type Role = 'Started' | 'Stopped' | 'Promoted' | 'Unpromoted';
export type Action = 'start' | 'stop' | 'promote' | 'demote';

/** INFINITY is `Infinity`. */
export type Score = number;

/** Pacemaker treats every score from this value on as INFINITY. */
const HIGHEST_SCORE = 1_000_000;

/** Text that is not a number scores 0, as in Pacemaker. */
export function parseScore(text = ''): Score {
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  return addScores(Number.parseInt(text, 10) || 0, 0);
}

/** -INFINITY wins over INFINITY. */
export function addScores(one: Score, other: Score): Score {
  if (one === -Infinity || other === -Infinity) return -Infinity;
  const sum = one + other;
  return Math.abs(sum) >= HIGHEST_SCORE ? Math.sign(sum) * Infinity : sum;
}

export interface Pair {
  readonly name: string;
  readonly value: string;
  readonly at: Place;
  /** It counts only where or when the rule of its set holds. */
  readonly rule?: Rule;
}

/** Where a name stands several times, the first counts. */
export type Pairs = readonly Pair[];

export type Expression =
  | {
      readonly kind: 'attribute';
      readonly attribute: string;
      readonly operation: 'lt' | 'gt' | 'lte' | 'gte' | 'eq' | 'ne' | 'defined' | 'not_defined';
      readonly value?: string;
      readonly type?: string;
    }
  | { readonly kind: 'date' }
  /** Of `rsc_defaults` and `op_defaults`. */
  | { readonly kind: 'resource'; readonly standard?: string; readonly provider?: string; readonly type?: string }
  | { readonly kind: 'operation'; readonly name: string }
  | Rule;

export interface Rule {
  readonly kind: 'rule';
  readonly join: 'and' | 'or';
  readonly expressions: readonly Expression[];
}

export interface Node {
  readonly name: string;
  /** `remote`: it runs `pacemaker_remote`. */
  readonly type: 'member' | 'remote';
  /** With `standby` and `maintenance`. */
  readonly attributes: Pairs;
  readonly utilization: Pairs;
  readonly at: Place;
}

export interface Operation {
  readonly name: string;
  /** `interval`, `timeout`, `role`, `on-fail`, `OCF_CHECK_LEVEL` and all others, as they are written. */
  readonly values: Pairs;
  readonly at: Place;
}

interface Declared {
  readonly id: string;
  /** With `description`. */
  readonly meta: Pairs;
  /** Of a group or clone: its members inherit them. crmsh also takes meta attributes of a clone here. */
  readonly params: Pairs;
  readonly at: Place;
}

export interface Primitive extends Declared {
  readonly kind: 'primitive';
  /** `ocf`, `systemd`, `lsb`, `service`, `stonith`, `heartbeat` … */
  readonly standard: string;
  readonly provider?: string;
  readonly type: string;
  readonly operations: readonly Operation[];
  readonly utilization: Pairs;
  /** `pcs resource create` made it, which adds the operations that the agent advises: `op_defaults` do not reach those. */
  readonly advisedOperations?: true;
}

export interface Group extends Declared {
  readonly kind: 'group';
  readonly members: readonly Primitive[];
}

/** Also `master` and `ms`. The meta attributes have their present names: `promoted-max`, not `master-max`. */
export interface Clone extends Declared {
  readonly kind: 'clone';
  readonly promotable: boolean;
  readonly child: Primitive | Group;
}

export interface Bundle extends Declared {
  readonly kind: 'bundle';
  readonly child?: Primitive;
}

export type Resource = Primitive | Group | Clone | Bundle;

/** One statement may give several constraints, which share `id` and `at`. */
interface Stated {
  /** Where the text has none, the one that `pcs` would make. */
  readonly id: string;
  readonly at: Place;
}

export interface Location extends Stated {
  readonly kind: 'location';
  readonly resource: string;
  readonly role?: Role | undefined;
  /** A node's name is the rule `#uname eq NAME`. Each rule of a constraint is a location of its own. */
  readonly rule: Rule;
  /** Or `score-attribute`. */
  readonly score: Score | { readonly attribute: string };
}

/** `resource` depends on `with`. */
export interface Colocation extends Stated {
  readonly kind: 'colocation';
  readonly resource: string;
  readonly role?: Role | undefined;
  readonly with: string;
  readonly withRole?: Role | undefined;
  readonly score: Score;
  /** `node-attribute`, unless it is `#uname`. */
  readonly attribute?: string;
  /** `influence=false`: `resource` has no say in where `with` runs. */
  readonly influence?: false;
}

export interface Order extends Stated {
  readonly kind: 'order';
  readonly first: string;
  readonly firstAction: Action;
  readonly next: string;
  readonly nextAction: Action;
  /** Also from a score: 0 is optional. */
  readonly strength: 'mandatory' | 'optional' | 'serialize';
  readonly symmetrical: boolean;
  /** `require-all=false`: `first` is one of several, of which one is enough. */
  readonly oneOfSeveral?: true;
}

export interface Ticket extends Stated {
  readonly kind: 'ticket';
  readonly resource: string;
  readonly ticket: string;
}

export type Constraint = Location | Colocation | Order | Ticket;

/** A statement that no resource depends on. */
export interface Other {
  readonly kind: 'fencing-level' | 'sbd' | 'quorum' | 'alert' | 'acl';
  /** In a few words; of an alert with its recipients. */
  readonly text: string;
  readonly at: Place;
}

export interface Configuration {
  /** From `pcs cluster setup` or the head of `pcs config`; the property `cluster-name` stays among the properties. */
  readonly name?: string | undefined;
  /** Those that the text declares. */
  readonly nodes: readonly Node[];
  readonly properties: Pairs;
  readonly resourceDefaults: Pairs;
  readonly operationDefaults: Pairs;
  /** Stonith devices too. Constraints may name resources that are not here. */
  readonly resources: readonly Resource[];
  readonly constraints: readonly Constraint[];
  readonly others: readonly Other[];
  /** The reader's verdicts on all that has no place above: headings, `status`, templates, commands that were undone, lines that it cannot read. */
  readonly findings: readonly Finding[];
}
