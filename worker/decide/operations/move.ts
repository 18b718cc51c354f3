/** Starts or refuses the planned move of a group. */

import { interruptionText } from '../../../messages/events/groups.ts';
import { reasonText } from '../../../messages/reasons.ts';
import { hasCode, UNMET } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { namesOffered } from '../../../schemas/spelling.ts';
import { startHeldFor } from '../instances/eligibility.ts';
import { runsEverywhere } from '../instances/instances.ts';
import { onBootstrap } from '../instances/quorum.ts';
import { currentOwner } from '../leases/lease.ts';
import { actionBlockerText } from '../leases/maintenance.ts';
import { databasesOf, isDatabase, isMultiPrimary } from '../model/databases.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { event, refuse } from '../model/outcome.ts';
import { withGroup, withOperation, withoutKeys } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { projectionOf } from '../placement/projection.ts';
import { rank } from '../placement/ranking.ts';
import { adviceFor, placementViolations } from '../placement/rules.ts';
import { violationsText, waitReasons } from '../status/group-state.ts';
import { finish } from './operations.ts';
import { strandedByMove } from './stranded.ts';

type Move = Pick<EventOf<'move'>, 'to' | 'operation' | 'acceptsLoss' | 'order'>;

/** Refuses a move that the document rules out, regardless of the cluster's state. */
export function refusalByDocument(state: ClusterState, name: string, to: string | null): Outcome | undefined {
  const { nodes = [], groups = {} } = state.durable.config ?? {};
  if (runsEverywhere(state, name))
    return refuse(
      state,
      'not-possible',
      `${name} runs on each of its nodes (\`everywhere\`), so there is nowhere to move it; \`holdfast node drain NODE\` takes everything off one node`,
    );
  if (to === null) return undefined;
  if (!nodes.includes(to))
    return refuse(state, 'node-unknown', `no node ${to} in the configuration${namesOffered(to, nodes)}`);
  return groups[name]?.on.includes(to) === true ? undefined : cannotTake(state, name, to, [{ rule: 'not-listed' }], to);
}

function cannotTake(
  state: ClusterState,
  group: string,
  node: string,
  violations: readonly Reason[],
  to: string | null,
): Outcome {
  const why = violations.map((reason) => reasonText(reason, { group, node })).join('; ');
  return refuse(state, 'not-possible', `${node} cannot take ${group}: it ${why}${adviceText(violations, to)}`);
}

export function onMove(
  state: ClusterState,
  group: GroupRecord,
  { to, operation: id, acceptsLoss, order }: Move,
  now: number,
): Outcome {
  const cannot = (why: string) => refuse(state, 'not-possible', why);
  if (acceptsLoss === true && to !== null && isDatabase(group) && isMultiPrimary(state, group.name)) {
    const paused = actionBlockerText(state, group, now);
    return paused === undefined ? onBootstrap(state, group, to, id, now, order) : cannot(paused);
  }
  const ruledOut = refusalByDocument(state, group.name, to);
  if (ruledOut !== undefined) return ruledOut;
  const owner = currentOwner(state, group, now);
  const blocker = actionBlockerText(state, group, now);
  if (blocker !== undefined) return cannot(blocker);
  if (group.desired === 'stopped')
    return cannot(`${group.name} is stopped; \`holdfast group start ${group.name}\` first`);
  if (group.target !== null)
    return cannot(`${group.name} is already being moved to ${group.target.node} (operation ${group.target.operation})`);
  const missing = owner === undefined ? [] : waitReasons(state, group.name, now);
  if (missing.length > 0)
    return cannot(
      `${group.name} could not start anywhere else: it ${missing.map((reason) => reasonText(reason)).join('; ')}`,
    );
  const others = rank(state, { ...group, target: null }, now, { asked: true }).filter(({ node }) => node !== owner);
  const target = to ?? others.find((candidate) => candidate.eligible)?.node;
  if (target === undefined) {
    const why = violationsText(others, group.name);
    return cannot(
      `no other node can take ${group.name}: ${others.length === 0 ? 'its `on` list names only its owner' : why}${adviceText(others[0]?.reasons, to)}`,
    );
  }
  if (acceptsLoss === true && owner !== undefined && target !== owner)
    return cannot(
      `${owner} has ${group.name}, and its replica is the newest: let ${target} catch up, or let ${owner} lose the lease first; newer writes are only given up when nobody has the group`,
    );
  if (target === owner) return cannot(`${group.name} already runs on ${target}`);
  const loss = acceptsLoss === undefined ? {} : { acceptsLoss };
  // Accepting a loss selects this node, regardless of earlier failures there.
  const failures =
    acceptsLoss === true && databasesOf(state, group.name).length > 0
      ? withoutKeys(group.failures, [target])
      : group.failures;
  const aimed = {
    ...group,
    failures,
    target: { node: target, operation: id, aboveEpoch: group.lease?.epoch ?? 0, ...loss },
  };
  const violations = placementViolations(state, aimed, target, now, {
    asked: true,
    projection: projectionOf(state, now),
  }).filter((reason) => acceptsLoss === undefined || !endsWithStart(state, group, target, reason, now));
  if (violations.length > 0) return cannotTake(state, group.name, target, violations, to);
  // A move interrupts a long start: a database's crash recovery, for example, starts over.
  const { run, lease } = group;
  const interrupts = run?.state === 'starting' && run.epoch === lease?.epoch ? run.reason : undefined;
  const about = { group: group.name, node: target };
  const move = { ...about, from: owner, interrupts, acceptsLoss: acceptsLoss === true, order };
  const progress = `waiting for ${owner ?? 'nobody'} to release${interruptionText(move)}`;
  return {
    state: withOperation(withGroup(state, aimed), { id, kind: 'move', ...about, progress, order }, now),
    effects: [event(now, 'group.move-requested', move)],
  };
}

/** C7: restored data may hold a consent to data loss that was already used. It does not cover later writes. */
export function dropAcceptedLosses(before: ClusterState, now: number): Outcome {
  const { restored, groups, operations } = before.durable;
  if (restored === null) return { state: before, effects: [] };
  const progress =
    'the coordinator’s data was restored, and there may be newer writes than those you gave up; repeat the command to give them up too';
  return foldSteps(before, Object.values(groups), (state, group): Outcome => {
    if (group.target?.acceptsLoss !== true) return { state, effects: [] };
    const operation = operations[group.target.operation];
    if (operation !== undefined && Date.parse(operation.startedAt) > restored.since) return { state, effects: [] };
    const dropped = withGroup(state, { ...group, target: null });
    if (operation === undefined) return { state: dropped, effects: [] };
    return finish(dropped, { ...operation, state: 'failed', progress }, now);
  });
}

/** True if the violation only stems from an instance that waits for standbys to detach. Accepting a loss ends that. */
function endsWithStart(state: ClusterState, { name }: GroupRecord, node: string, reason: Reason, now: number): boolean {
  const isHeld = databasesOf(state, name).some((database) => startHeldFor(state, database, node, now).length > 0);
  return isHeld && hasCode(reason, 'not-promotable', ...UNMET);
}

/** Like {@link onMove}, but refused if the move would leave another group without a node. */
export function onHarmlessMove(state: ClusterState, group: GroupRecord, move: Move, now: number): Outcome {
  const moved = onMove(state, group, move, now);
  const to = moved.refused === undefined ? moved.state.durable.groups[group.name]?.target?.node : undefined;
  const stranded = to === undefined ? undefined : strandedByMove(state, group.name, to, now);
  return stranded === undefined ? moved : refuse(state, 'not-possible', stranded);
}

/** The advice for the first violation that has any. */
function adviceText(violations: readonly Reason[] | undefined, to: string | null): string {
  const advice = (violations ?? []).map((reason) => adviceFor(reason, to)).find((text) => text !== undefined);
  return advice === undefined ? '' : `; ${advice}`;
}
