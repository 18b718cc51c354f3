/**
 * A Pacemaker configuration, independent of its notation. The readers resolve templates, `id-ref`, tags, resource sets,
 * `rsc-pattern`, legacy spellings and command sequences. `translate/` interprets the result.
 */
import type { Finding } from '../draft.ts';
import type { Parameter } from '../resources/index.ts';
import type { Span } from '../source.ts';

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

export interface Pair extends Parameter {
  /** The pair applies only where or when this rule holds. */
  readonly rule?: Rule;
  /** The value contains a shell variable that the script does not set. */
  readonly unexpanded?: true;
}

/** If a name is repeated, the first pair wins. */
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
  /** Used in `rsc_defaults` and `op_defaults`. */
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
  /** Includes `standby` and `maintenance`. */
  readonly attributes: Pairs;
  readonly utilization: Pairs;
  readonly at: Span;
}

export interface Operation {
  readonly name: string;
  /** `interval`, `timeout`, `role`, `on-fail`, `OCF_CHECK_LEVEL` and all others, as they are written. */
  readonly values: Pairs;
  readonly at: Span;
}

interface Declared {
  readonly id: string;
  /** Includes `description`. */
  readonly meta: Pairs;
  /** Members inherit these from a group or clone. crmsh also accepts a clone's meta attributes here. */
  readonly params: Pairs;
  readonly at: Span;
}

export interface Primitive extends Declared {
  readonly kind: 'primitive';
  /** `ocf`, `systemd`, `lsb`, `service`, `stonith`, `heartbeat` … */
  readonly standard: string;
  readonly provider?: string;
  readonly type: string;
  readonly operations: readonly Operation[];
  readonly utilization: Pairs;
  /** `pcs resource create` adds the agent's advised operations, to which `op_defaults` do not apply. */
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
  /** If the text has no id, the one that `pcs` would generate. */
  readonly id: string;
  readonly at: Span;
}

export interface Location extends Stated {
  readonly kind: 'location';
  readonly resource: string;
  readonly role?: Role | undefined;
  /** A node's name is the rule `#uname eq NAME`. Each rule of a constraint is a location of its own. */
  readonly rule: Rule;
  /** A score, or the `score-attribute`. */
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
  /** `influence=false`: `resource` does not affect the placement of `with`. */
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

/** A level of the fencing topology. */
export interface Level {
  /** A node's name, `regexp%PATTERN` or `attrib%NAME=VALUE`. */
  readonly target: string;
  /** The node attribute that the target tests; `#uname` is the name. */
  readonly attribute: string;
  /** Tests a value of `attribute`. An invalid pattern adds a finding. */
  readonly selects: (value: string) => boolean;
  readonly index: number;
  readonly devices: readonly string[];
  readonly at: Span;
}

/** A statement that no resource depends on. */
export interface Other {
  readonly kind: 'sbd' | 'quorum' | 'alert' | 'acl';
  /** A short description. An alert's includes its recipients. */
  readonly text: string;
  readonly at: Span;
}

export interface Configuration {
  /** From `pcs cluster setup` or the head of `pcs config`; the property `cluster-name` stays among the properties. */
  readonly name?: string | undefined;
  /** Only the nodes that the text declares. */
  readonly nodes: readonly Node[];
  readonly properties: Pairs;
  readonly resourceDefaults: Pairs;
  readonly operationDefaults: Pairs;
  /** Includes stonith devices. Constraints may name resources that are missing here. */
  readonly resources: readonly Resource[];
  readonly constraints: readonly Constraint[];
  readonly levels: readonly Level[];
  readonly others: readonly Other[];
  /** True if a line that could not be applied mentions stonith or sbd. */
  readonly mayBeFenced?: boolean;
  /** The reader's verdicts on everything else: headings, `status`, templates, undone commands, unreadable lines. */
  readonly findings: readonly Finding[];
}
