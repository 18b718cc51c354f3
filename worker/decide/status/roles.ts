/** Role, promotion score and replication state of promotable instances, and their effect on group states. */

import { isServed } from '../../../messages/takeover.ts';
import type { Candidate } from '../../../schemas/api/decisions.ts';
import type { EverywhereShown, ReplicationShown } from '../../../schemas/api/status.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { promotionViolation } from '../instances/eligibility.ts';
import { acceptRiskCommand, needsDecision } from '../instances/messages.ts';
import { quorumOf } from '../instances/quorum.ts';
import { scoreOn } from '../instances/scores.ts';
import { healthOf, probedOn } from '../instances/standbys.ts';
import { canDetach, instanceNodes, isReporting, isRunning } from '../leases/role-presence.ts';
import { attributeOf, type Database, databasesOf, isDatabase, isMultiPrimary, primaryOf } from '../model/databases.ts';
import type { Member, ReplicaStatus } from '../model/role-state.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { type Shown, shownAs } from './reason-codes.ts';

export function withRolesShown(state: ClusterState, database: GroupRecord, shown: EverywhereShown): EverywhereShown {
  if (!isDatabase(database)) return shown;
  const nodes = Object.entries(shown.nodes).map(([node, instance]) => {
    const member = instance.state === null ? undefined : database.roles.members[node];
    if (member === undefined) return [node, instance];
    const score = scoreOn(state, database.name, node);
    const replication = replicationShown(state, database, node, member);
    return [
      node,
      { ...instance, role: member.role, ...(score !== undefined && { score }), ...(replication && { replication }) },
    ];
  });
  return { ...shown, nodes: Object.fromEntries(nodes) };
}

const BY_STANDING: Readonly<Record<ReplicaStatus, ReplicationShown['state']>> = {
  current: 'replicating',
  unconfirmed: 'connecting',
  stale: 'not-replicating',
  suspect: 'suspect',
};

/** Used if no primary is probed, so that members have no `standing`. */
const BY_LINK = { up: 'replicating', syncing: 'connecting', down: 'not-replicating' } as const;

function replicationShown(
  state: ClusterState,
  database: Database,
  node: string,
  { probe, role, standing }: Member,
): ReplicationShown | undefined {
  if (probe === undefined) return undefined;
  const { link, timeline, position } = (role !== 'stopped' && probedOn(state, database, node)?.sample) || {};
  const { error, condition } = probe;
  const byLink =
    link === 'down' && role !== 'promoted' && primaryOf(database.roles) === undefined
      ? 'connecting'
      : BY_LINK[link ?? 'down'];
  const isPrimary = role === 'promoted' && !isMultiPrimary(state, database.name);
  const lag = isPrimary ? undefined : lagOf(state, database, node);
  return {
    state: isPrimary ? 'primary' : standing === undefined ? byLink : BY_STANDING[standing],
    ...(link !== undefined && timeline !== undefined && { link, timeline }),
    ...(position !== undefined && { position }),
    ...(lag !== undefined && { lag }),
    ...(database.roles.promotion?.synchronous?.nodes.includes(node) === true && { synchronous: true }),
    ...(condition && { condition: condition.kind }),
    ...(error !== undefined && { error }),
  };
}

/** Nodes are probed at different times, so a position is compared with an earlier sample of the primary. */
function lagOf(state: ClusterState, database: Database, node: string): number | undefined {
  const own = probedOn(state, database, node);
  const { timeline, position } = own?.sample ?? {};
  if (own === undefined || position === undefined || database.roles.members[node]?.role === 'stopped') return undefined;
  const primaries = [primaryOf(database.roles)].filter((one) => one !== undefined);
  const sources = isMultiPrimary(state, database.name) ? instanceNodes(state, database) : primaries;
  const earlier = sources.flatMap((source) => {
    const { sample, at = 0, agoMs = 0 } = probedOn(state, database, source) ?? {};
    if (sample?.position === undefined || sample.timeline !== timeline) return [];
    return [
      at - agoMs <= own.at - own.agoMs ? sample.position : (healthOf(state, database, source)?.mark?.position ?? 0),
    ];
  });
  return earlier.length === 0 ? undefined : Math.max(position, ...earlier) - position;
}

/** Adds the results of replication probes to the state of the group that runs the instances. */
export function withReplicationState(state: ClusterState, database: GroupRecord, before: Shown, now: number): Shown {
  if (!isDatabase(database) || database.desired === 'stopped' || before.state === 'stopping') return before;
  const shown = isMultiPrimary(state, database.name) ? withQuorumState(state, database, before, now) : before;
  const nodes = instanceNodes(state, database).filter((node) => isReporting(state, database, node, now));
  const problems = nodes.flatMap((node) => problemOn(state, database, node, now) ?? []);
  if (problems.length === 0) return shown;
  const earlier = shown.reasonParts?.length ? shown.reasonParts : [shown.reason ?? ''];
  const phrases = [...(shown.reason === undefined ? [] : [...earlier, '; ']), problems.join('; ')];
  const code = shown.reasonCode ?? 'replication-unhealthy';
  if (isServed(shown.state)) return shownAs('degraded', code, ...phrases);
  const hasCrashed = (node: string) => database.roles.members[node]?.probe?.condition?.kind === 'crashed';
  const isDrained = (node: string) => state.durable.nodes[node]?.mode === 'standby';
  const hasFailed = nodes.some(hasCrashed) && nodes.every((node) => hasCrashed(node) || isDrained(node));
  return shownAs(hasFailed ? 'failed' : shown.state, code, ...phrases);
}

function problemOn(state: ClusterState, database: Database, node: string, now: number): string | undefined {
  const { name, roles } = database;
  const { role, standing, probe } = roles.members[node] ?? {};
  const primary = primaryOf(roles);
  if (probe?.condition?.kind === 'crashed') {
    const isSuperseded = roles.writer !== undefined && roles.writer !== node;
    const command = isSuperseded ? probe.condition.afterCopy : probe.condition.repair;
    // without standby.signal, a start that is already in progress would run the backup as a second primary
    const rebuild = [
      `take a base backup of ${roles.writer}, create standby.signal in it`,
      `replace the data on ${node} with it`,
    ];
    const steps = [
      ...(isSuperseded ? rebuild : []),
      ...(command === undefined ? [] : [`run \`${command}\` by hand on ${node}`]),
      `\`holdfast group cleanup ${name}\``,
    ];
    return `the instance on ${node} has probably crashed as the primary, and does not start by itself: ${steps.join(', then ')}`;
  }
  if (!isRunning(state, database, node, now)) return undefined;
  if (role === 'promoted' && probe?.condition?.kind === 'recovering')
    return `the primary on ${node} is recovering from a crash`;
  if (probe?.error !== undefined) return `the replication probe fails on ${node}: ${probe.error}`;
  if (standing !== 'stale' || primary === undefined) return undefined;
  const link = probedOn(state, database, node)?.sample?.link;
  return `the instance on ${node} does not replicate from ${primary}: ${CAUSES[link ?? 'up']}`;
}

const CAUSES = {
  up: 'it has fallen behind',
  syncing: 'it is still copying the data',
  down: 'it has no link; the log of the database says why',
} as const;

function withQuorumState(state: ClusterState, database: Database, shown: Shown, now: number): Shown {
  const { name, roles, target } = database;
  const { serving, partitioned, waiting, absent } = quorumOf(state, database, now);
  const present = [...partitioned, ...waiting];
  const isStuck = serving.length === 0 && absent.length > 0 && target === null;
  const [newest] = present.toSorted((a, b) => lastCommitOn(state, database, b) - lastCommitOn(state, database, a));
  if (!isStuck || newest === undefined || present.length + absent.length < Object.keys(roles.members).length)
    return shown;
  const waits = `no instance has a quorum, and ${namesText(absent)} may have newer writes, so the others wait`;
  const anyway = `if ${absent.length === 1 ? 'it does' : 'they do'} not return, bootstrap the cluster by hand: ${acceptRiskCommand(name, newest)}`;
  return shownAs('failed', 'no-quorum', `${waits}; ${anyway}`);
}

/** heartbeat:galera stores the last commit of a stopped server in a node attribute. */
function lastCommitOn(state: ClusterState, database: Database, node: string): number {
  const [attribute] = database.roles.attributes.filter(({ name }) => name.endsWith('-last-committed'));
  const written = Number(attributeOf(database.roles, node, attribute?.name ?? ''));
  return Number.isSafeInteger(written) ? written : (probedOn(state, database, node)?.sample?.position ?? -1);
}

/** True if no instance can be promoted until a lost replica returns, or an operator repairs one or accepts a loss. */
export function needsOperator(
  state: ClusterState,
  promoter: GroupRecord,
  candidates: readonly Candidate[],
  now: number,
): boolean {
  return databasesOf(state, promoter.name).some((database) => {
    const present = candidates.filter(({ node }) => isReporting(state, database, node, now));
    const verdicts = present.map(({ node }) => {
      if (database.roles.members[node]?.probe?.condition?.kind === 'crashed') return 'person';
      const violation = promotionViolation({ state, promoter, database, node, now });
      if (violation?.kind === 'stopped' && violation.heldFor.every((one) => canDetach(state, database, one, now)))
        return state.volatile.nodes[node]?.instances?.[database.name]?.state === 'starting' ? 'soon' : 'no';
      return violation !== undefined && needsDecision(violation) ? 'person' : 'soon';
    });
    return verdicts.includes('person') && !verdicts.includes('soon');
  });
}
