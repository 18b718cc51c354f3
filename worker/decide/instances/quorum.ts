/** A database whose instances are all promoted (`promotable: all`), such as Galera, when none of them has a quorum. */
import type { Order } from '../../../schemas/api/order.ts';
import { promotableOf } from '../../../schemas/document/promotion.ts';
import { allowsPromotion, withWrite } from '../../../schemas/wire/roles.ts';
import { withRoles } from '../leases/role-lifetime.ts';
import { isReporting } from '../leases/role-presence.ts';
import { attributeOf, type Database, scoreAttribute } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { event, refuse } from '../model/outcome.ts';
import { nodesOf, withGroup, withOperation } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';

export interface Quorum {
  /** Nodes whose instance takes writes. */
  readonly serving: readonly string[];
  /** Nodes whose instance runs without a quorum, and merges with the others when it reaches them. */
  readonly partitioned: readonly string[];
  /** Nodes whose server is down, and whose agent awaits all other nodes before it chooses one to bootstrap. */
  readonly waiting: readonly string[];
  /** Lost or drained nodes. */
  readonly absent: readonly string[];
}

const hasScore = (state: ClusterState, { name, roles }: Database, node: string) =>
  allowsPromotion(attributeOf(roles, node, scoreAttribute(state, name)));

export function quorumOf(state: ClusterState, database: Database, now: number): Quorum {
  const { members } = database.roles;
  const on = nodesOf(state, database.name);
  const present = on.filter((node) => isReporting(state, database, node, now));
  const isDrained = (node: string) => state.durable.nodes[node]?.mode === 'standby';
  const promoted = present.filter((node) => members[node]?.role === 'promoted');
  const partitioned = promoted.filter((node) => members[node]?.probe?.condition?.kind === 'partitioned');
  return {
    serving: promoted.filter((node) => !partitioned.includes(node)),
    partitioned,
    waiting: present.filter((node) => members[node]?.role === 'unpromoted' && !hasScore(state, database, node)),
    absent: on.filter((node) => !present.includes(node) || isDrained(node)),
  };
}

/** True if a restarted peer keeps the partitioned instances from merging, and their agents can bootstrap. */
export function mustRestart(state: ClusterState, database: Database, now: number): boolean {
  const { serving, waiting, absent } = quorumOf(state, database, now);
  return serving.length === 0 && (database.target !== null || (absent.length === 0 && waiting.length > 0));
}

/** `move GROUP --to NODE --accept-risk`: bootstraps from this node's data, without waiting for absent nodes. */
export function onBootstrap(
  state: ClusterState,
  database: Database,
  node: string,
  id: string,
  now: number,
  order?: Order,
): Outcome {
  const { name } = database;
  const { serving, partitioned, waiting } = quorumOf(state, database, now);
  const impossible = (detail: string) => refuse(state, 'not-possible', detail);
  const [first] = serving;
  if (first !== undefined)
    return impossible(`${name} takes writes on ${first}, and the other instances join it by themselves`);
  if (!partitioned.includes(node) && !waiting.includes(node))
    return impossible(
      `the instance on ${node} is not waiting for a quorum; \`holdfast status ${name}\` shows its state`,
    );
  const isBootstrapping = (other: string) =>
    hasScore(state, database, other) &&
    database.roles.members[other]?.role === 'unpromoted' &&
    isReporting(state, database, other, now);
  const other = database.target?.node ?? Object.keys(database.roles.members).find(isBootstrapping);
  if (other !== undefined) return impossible(`${name} is already being bootstrapped on ${other}`);
  const target = { node, operation: id, aboveEpoch: database.lease?.epoch ?? 0, acceptsLoss: true } as const;
  const progress = `waiting for ${node} to take writes`;
  return {
    state: withOperation(
      withGroup(state, { ...database, target }),
      { id, kind: 'move', group: name, node, progress, order },
      now,
    ),
    effects: [event(now, 'group.move-requested/bootstrap', { group: name, node, order })],
  };
}

/** Sets the attributes that the instance's agent would set: a score, and heartbeat:galera's bootstrap flag. */
export function followBootstrap(state: ClusterState, database: Database, now: number): Outcome {
  const { name, target, roles } = database;
  if (target === null) return { state, effects: [] };
  const { serving, partitioned, waiting } = quorumOf(state, database, now);
  if (serving.length > 0) return { state: withGroup(state, { ...database, target: null }), effects: [] };
  if (partitioned.length > 0 || !waiting.includes(target.node)) return { state, effects: [] };
  const { id = '', agent = '' } = promotableOf(state.durable.config?.groups[name]) ?? {};
  const write = (all: typeof roles.attributes, attribute: string, value: string) =>
    withWrite(all, { node: target.node, name: attribute, value, forever: false });
  const flagged = agent.endsWith(':galera') ? write(roles.attributes, `${id}-bootstrap`, 'true') : roles.attributes;
  const attributes = write(flagged, scoreAttribute(state, name), '100');
  return withRoles(state, database, { ...roles, attributes });
}
