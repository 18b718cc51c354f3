/** A database whose instances are all promoted (`promotable: all`), such as Galera, when none of them has a quorum. */
import { promotableOf } from '../../../schemas/document/promotion.ts';
import { allowsPromotion, withWrite } from '../../../schemas/wire/roles.ts';
import { withRoles } from '../leases/role-lifetime.ts';
import { isReporting } from '../leases/role-presence.ts';
import { attributeOf, type Database, scoreAttribute } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { event, refuse } from '../model/outcome.ts';
import { withGroup, withOperation } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';

export interface Quorum {
  /** Nodes whose instance takes writes. */
  readonly serving: readonly string[];
  /** It runs without a quorum, and merges with the others when it reaches them. */
  readonly partitioned: readonly string[];
  /** Its server is down, and its agent waits for every other node before it chooses one to begin with. */
  readonly waiting: readonly string[];
  /** It is lost or drained. */
  readonly absent: readonly string[];
}

export function quorumOf(state: ClusterState, database: Database, now: number): Quorum {
  const { members } = database.roles;
  const { on = [] } = state.durable.config?.groups[database.name] ?? {};
  const present = on.filter((node) => isReporting(state, database, node, now));
  const isDrained = (node: string) => state.durable.nodes[node]?.mode === 'standby';
  const promoted = present.filter((node) => members[node]?.role === 'promoted');
  const partitioned = promoted.filter((node) => members[node]?.probe?.condition?.kind === 'partitioned');
  const hasScore = (node: string) =>
    allowsPromotion(attributeOf(database.roles, node, scoreAttribute(state, database.name)));
  return {
    serving: promoted.filter((node) => !partitioned.includes(node)),
    partitioned,
    waiting: present.filter((node) => members[node]?.role === 'unpromoted' && !hasScore(node)),
    absent: on.filter((node) => !present.includes(node) || isDrained(node)),
  };
}

/** True if the partitioned instances cannot merge any more, because another one has restarted, and their agents can bootstrap the cluster. */
export function mustRestart(state: ClusterState, database: Database, now: number): boolean {
  const { serving, waiting, absent } = quorumOf(state, database, now);
  return serving.length === 0 && (database.target !== null || (absent.length === 0 && waiting.length > 0));
}

/** `move GROUP --to NODE --accept-risk`: the cluster is bootstrapped from the data of this node, without waiting for those that are absent. */
export function onBootstrap(state: ClusterState, database: Database, node: string, id: string, now: number): Outcome {
  const { name } = database;
  const { serving, partitioned, waiting } = quorumOf(state, database, now);
  const [first] = serving;
  if (first !== undefined)
    return refuse(
      state,
      'not-possible',
      `${name} takes writes on ${first}, and the other instances join it by themselves`,
    );
  if (!partitioned.includes(node) && !waiting.includes(node))
    return refuse(
      state,
      'not-possible',
      `the instance on ${node} does not wait for a quorum; \`holdfast status ${name}\` shows what it does`,
    );
  const isBootstrapping = (other: string) =>
    allowsPromotion(attributeOf(database.roles, other, scoreAttribute(state, name))) &&
    database.roles.members[other]?.role === 'unpromoted' &&
    isReporting(state, database, other, now);
  const other = database.target?.node ?? Object.keys(database.roles.members).find(isBootstrapping);
  if (other !== undefined) return refuse(state, 'not-possible', `${name} is already being bootstrapped on ${other}`);
  const target = { node, operation: id, aboveEpoch: database.lease?.epoch ?? 0, acceptsLoss: true } as const;
  const progress = `waiting for ${node} to take writes`;
  return {
    state: withOperation(
      withGroup(state, { ...database, target }),
      { id, kind: 'move', group: name, node, progress },
      now,
    ),
    effects: [event(now, 'group.move-requested/bootstrap', { group: name, node })],
  };
}

/** Gives the chosen instance what its agent would have given it: a score, and for heartbeat:galera the order to bootstrap. */
export function followBootstrap(state: ClusterState, database: Database, now: number): Outcome {
  const { name, target, roles } = database;
  if (target === null) return { state, effects: [] };
  const { serving, partitioned, waiting } = quorumOf(state, database, now);
  if (serving.length > 0) return { state: withGroup(state, { ...database, target: null }), effects: [] };
  if (partitioned.length > 0 || !waiting.includes(target.node)) return { state, effects: [] };
  const { id = '', agent = '' } = promotableOf(state.durable.config?.groups[name]) ?? {};
  const values = [
    ...(agent.endsWith(':galera') ? [[`${id}-bootstrap`, 'true']] : []),
    [scoreAttribute(state, name), '100'],
  ];
  const attributes = values.reduce(
    (all, [attribute = '', value = '']) =>
      withWrite(all, { node: target.node, name: attribute, value, forever: false }),
    roles.attributes,
  );
  return withRoles(state, database, { ...roles, attributes });
}
