/** Actions of operators: all of them are dispatched here, and those on groups and documents done. An action is refused or done as a whole. */
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { namesOffered } from '../../../schemas/spelling.ts';
import { reasonText } from '../../../schemas/words/reasons.ts';
import { isServed } from '../../../schemas/words/takeover.ts';
import { succeed } from '../documents/successors.ts';
import { runsEverywhere } from '../everywhere/instances.ts';
import { onAdopt } from '../leases/adoption.ts';
import { nextRevision, yetToReport } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import { event, refuse, unknownGroup, unknownNode } from '../outcome.ts';
import { corrected } from '../placement/failure.ts';
import { rank } from '../placement/ranking.ts';
import { adviceFor, objections } from '../placement/rules.ts';
import { withDurable, withGroup, withOperation, withVolatile } from '../records.ts';
import type { ClusterState, CoordinatorEvent, GroupRecord, NodeRecord, Outcome } from '../state.ts';
import { objectionText, waitReasons } from '../status/group-state.ts';
import { onCancel } from './cancel.ts';
import { onDrill } from './drill.ts';
import { formerMember, onConfirmDead, onEnrol, onReady, onRekey, onRemove, onStandby } from './node-actions.ts';
import { handsOff, requiredFirst, startBlocker } from './pause.ts';
import { onMaintenance, onPause, onResume } from './pause-actions.ts';
import { onRecall } from './recall.ts';
import { onRestart } from './restart.ts';

type Action = Exclude<CoordinatorEvent, { type: 'report' | 'tick' | 'late' }>;

export function onAction(state: ClusterState, action: Action, now: number): Outcome {
  switch (action.type) {
    case 'apply':
      return onApply(state, action.config, now);
    case 'enrol':
      return onEnrol(state, action.node, action.publicKey, now);
    case 'rekey':
      return withJoinedNode(state, action.node, (node) => onRekey(state, node, action.publicKey, now));
    case 'recall':
      return onRecall(state, action, now);
    case 'move':
      return withKnownGroup(state, action.group, (group) => onMove(state, group, action, now));
    case 'group-stop':
    case 'group-start':
      return withKnownGroup(state, action.group, (group) => onDesired(state, group, action, now));
    case 'group-restart':
      return withKnownGroup(state, action.group, (group) =>
        onRestart(state, group, action, inTheWay(state, group, now), now),
      );
    case 'cleanup':
      return onCleanup(state, action.group, now);
    case 'pause':
      return onPause(state, action, now);
    case 'resume':
      return onResume(state, action, now);
    case 'node-maintenance':
      return withJoinedNode(state, action.node, (node) => onMaintenance(state, node, action, now));
    case 'node-standby':
      return withJoinedNode(state, action.node, (node) => onStandby(state, node, action.operation, now));
    case 'node-ready':
      return withJoinedNode(state, action.node, (node) => onReady(state, node, now));
    case 'node-remove':
      return withJoinedNode(state, action.node, (node) => onRemove(state, node, action.force, now));
    case 'confirm-dead':
      return onConfirmDead(state, state.durable.nodes[action.node] ?? formerMember(action.node), now);
    case 'confirm-history':
      return onConfirmHistory(state, now);
    case 'drill':
      return onDrill(state, action, now);
    case 'adopt':
      return onAdopt(state, action, now);
    case 'cancel':
      return onCancel(state, action.operation, now);
    default:
      return action satisfies never;
  }
}

function withKnownGroup(state: ClusterState, name: string, act: (group: GroupRecord) => Outcome): Outcome {
  const group = state.durable.groups[name];
  if (group === undefined || state.durable.config?.groups[name] === undefined) return unknownGroup(state, name);
  return act(group);
}

function withJoinedNode(state: ClusterState, name: string, act: (node: NodeRecord) => Outcome): Outcome {
  const node = state.durable.nodes[name];
  return node === undefined || node.removed ? unknownNode(state, name) : act(node);
}

/** What an operator has to end first, such as a pause; undefined: nothing. */
function inTheWay(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const reason = handsOff(state, group, now) ?? startBlocker(state, group, now);
  return reason === undefined ? undefined : requiredFirst(group.name, reason);
}

function onApply(state: ClusterState, config: Config, now: number): Outcome {
  const revision = nextRevision(state);
  const { state: succeeded, renamed } = succeed(state, config, now);
  const groups = Object.fromEntries(
    Object.entries(succeeded.durable.groups).map(([name, group]) => [
      name,
      corrected(group, state.durable.config?.groups[name], config.groups[name]),
    ]),
  );
  return {
    state: withDurable(succeeded, { config, revision, groups }),
    effects: [
      ...(renamed.size === 0
        ? []
        : [{ kind: 'renamed', groups: renamed, replaced: replacedBy(config, renamed) } as const]),
      event(now, {
        kind: 'config.applied',
        detail: `revision ${revision}: ${count(Object.keys(config.groups).length, 'group')} on ${count(config.nodes.length, 'node')}`,
      }),
      ...[...renamed].map(([from, to]) =>
        event(now, { kind: 'config.applied', group: to, detail: `revision ${revision}: renamed from ${from}` }),
      ),
    ],
  };
}

/** Old names of groups that had to give them up to new groups. */
function replacedBy(config: Config, renamed: ReadonlyMap<string, string>): string[] {
  return [...renamed].flatMap(([from, to]) => (config.groups[to] === undefined ? [from] : []));
}

const count = (number: number, noun: string) => `${number} ${noun}${number === 1 ? '' : 's'}`;

function onMove(
  state: ClusterState,
  group: GroupRecord,
  { to, operation: id, acceptsLoss }: Extract<Action, { type: 'move' }>,
  now: number,
): Outcome {
  if (runsEverywhere(state, group.name))
    return refuse(
      state,
      'not-possible',
      `${group.name} runs on each of its nodes (\`everywhere\`), so there is nowhere to move it; \`holdfast node drain NODE\` takes everything off one node`,
    );
  const owner = currentOwner(state, group, now);
  const first = inTheWay(state, group, now);
  if (first !== undefined) return refuse(state, 'not-possible', first);
  if (group.desired === 'stopped')
    return refuse(state, 'not-possible', `${group.name} is stopped; \`holdfast group start ${group.name}\` first`);
  if (group.target !== null)
    return refuse(
      state,
      'not-possible',
      `${group.name} is already being moved to ${group.target.node} (operation ${group.target.operation})`,
    );
  const missing = owner === undefined ? [] : waitReasons(state, group.name, now);
  if (missing.length > 0)
    return refuse(
      state,
      'not-possible',
      `${group.name} could not start anywhere else: it ${missing.map((reason) => reasonText(reason)).join('; ')}`,
    );
  const others = rank(state, { ...group, target: null }, now, { asked: true }).filter(({ node }) => node !== owner);
  const target = to ?? others.find((candidate) => candidate.eligible)?.node;
  if (target === undefined) {
    const why = objectionText(others, group.name);
    return refuse(
      state,
      'not-possible',
      `no other node can take ${group.name}: ${others.length === 0 ? 'its `on` list names only its owner' : why}${instead(others[0]?.reasons, to)}`,
    );
  }
  const nodes = state.durable.config?.nodes ?? [];
  if (!nodes.includes(target))
    return refuse(state, 'node-unknown', `no node ${target} in the configuration${namesOffered(target, nodes)}`);
  if (acceptsLoss === true && owner !== undefined && target !== owner)
    return refuse(
      state,
      'not-possible',
      `${owner} has ${group.name}, and its copy is the newest: let ${target} catch up, or let ${owner} lose the lease first; newer writes are only given up when nobody has the group`,
    );
  if (target === owner) return refuse(state, 'not-possible', `${group.name} already runs on ${target}`);
  const listed = state.durable.config?.groups[group.name]?.on.includes(target) ?? false;
  const loss = acceptsLoss === undefined ? {} : { acceptsLoss };
  const aimed = { ...group, target: { node: target, operation: id, aboveEpoch: group.lease?.epoch ?? 0, ...loss } };
  const against = listed ? objections(state, aimed, target, now, { asked: true }) : [{ rule: 'not-listed' } as const];
  if (against.length > 0)
    return refuse(
      state,
      'not-possible',
      `${target} cannot take ${group.name}: it ${against.map((reason) => reasonText(reason, { group: group.name, node: target })).join('; ')}${instead(against, to)}`,
    );
  // for instance, a database that recovers begins anew
  const { run, lease } = group;
  const cutShort =
    run?.state === 'starting' && run.epoch === lease?.epoch && run.reason !== undefined
      ? `; its start on ${owner} was not over (${run.reason}), and begins anew on ${target}`
      : '';
  const about = { group: group.name, node: target };
  const progress = `waiting for ${owner ?? 'nobody'} to release${cutShort}`;
  const lost = acceptsLoss === undefined ? '' : '; what was written elsewhere and is not in its copy may be lost';
  const detail = `from ${owner ?? 'nowhere'} to ${target}${cutShort}${lost}`;
  return {
    state: withOperation(withGroup(state, aimed), { id, kind: 'move', ...about, progress }, now),
    effects: [event(now, { kind: 'group.move-requested', ...about, detail })],
  };
}

/** The first advice there is for these reasons. */
function instead(against: readonly Reason[] | undefined, to: string | null): string {
  const advice = (against ?? []).map((reason) => adviceFor(reason, to)).find((text) => text !== undefined);
  return advice === undefined ? '' : `; ${advice}`;
}

function onDesired(
  state: ClusterState,
  group: GroupRecord,
  action: { type: 'group-stop' | 'group-start'; operation: string },
  now: number,
): Outcome {
  const stop = action.type === 'group-stop';
  const { clean, forgiven } = decided(group, stop);
  const first = stop && clean.halt !== null ? undefined : inTheWay(withGroup(state, clean), clean, now);
  if (first !== undefined) return refuse(state, 'not-possible', first);
  const { name } = group;
  const next = withGroup(
    state,
    stop ? { ...clean, desired: 'stopped', target: null } : { ...clean, desired: 'started' },
  );
  const begun = stop
    ? ({ kind: 'stop', progress: 'stopping' } as const)
    : ({ kind: 'start', progress: 'starting' } as const);
  const effects = [
    stop
      ? event(now, { kind: 'group.stop-requested', group: name, detail: 'an operator stops it' })
      : event(now, { kind: 'group.start-requested', group: name, detail: 'an operator starts it' }),
  ];
  if (forgiven !== undefined) effects.push(event(now, { kind: 'group.cleaned-up', group: name, detail: forgiven }));
  return { state: withOperation(next, { id: action.operation, group: name, node: null, ...begun }, now), effects };
}

/** An operator's decision also settles failures: stopping a group ends a hold, and starting one that is down is a cleanup. */
function decided(group: GroupRecord, stop: boolean): { clean: GroupRecord; forgiven?: string } {
  if (!stop) return isServed(group.shown) || !hasFailed(group) ? { clean: group } : forgive(group);
  // its failures stay until it is started
  return { clean: { ...group, halt: group.halt?.kind === 'hold' ? null : group.halt } };
}

function hasFailed({ failures, halt }: GroupRecord): boolean {
  return halt !== null || Object.keys(failures).length > 0;
}

function forgive(group: GroupRecord): { clean: GroupRecord; forgiven: string } {
  const { halt } = group;
  const told = Object.entries(group.failures).map(([node, failure]) => `${node} (${failure.resource})`);
  if (halt !== null) told.push(`${halt.resource} on ${halt.node}, which a person was to decide on`);
  return {
    clean: { ...group, failures: {}, halt: null, cleanups: group.cleanups + 1 },
    forgiven: told.length === 0 ? 'no node had given it up' : `forgiven: ${told.join(', ')}`,
  };
}

/** Also for a group that was removed from the configuration: a hold keeps it on its node. */
function onCleanup(state: ClusterState, name: string, now: number): Outcome {
  const group = state.durable.groups[name];
  if (group === undefined) return unknownGroup(state, name);
  const { clean, forgiven } = forgive(group);
  return {
    state: withVolatile(withGroup(state, clean), { lastRefusals: {} }),
    effects: [event(now, { kind: 'group.cleaned-up', group: group.name, detail: forgiven })],
  };
}

function onConfirmHistory(state: ClusterState, now: number): Outcome {
  const { restored } = state.durable;
  if (restored === null)
    return refuse(state, 'not-possible', 'nothing is held back: the coordinator’s history is not in doubt');
  const detail = `an operator confirmed the restored data; not heard: ${yetToReport(state).join(', ') || 'none'}. Epochs continue above the highest seen`;
  return {
    // the wait for leases that this data does not know goes on (endRestore)
    state: withDurable(state, { restored: { ...restored, confirmed: true } }),
    effects: [event(now, { kind: 'coordinator.history-confirmed', severity: 'warning', detail })],
  };
}
