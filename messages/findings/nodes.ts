/** Findings about one node. */
import type { NodeNote, NodeStatus, Status } from '../../schemas/api/status.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { someOf } from '../../schemas/phrases.ts';
import { run } from '../note.ts';
import { quotesRefusal } from '../reason-parts.ts';
import { POLICY_FILE, refusalWording, runsOn } from '../refusals.ts';
import { slotProgressText } from '../slot.ts';
import { serviceOf, successor } from '../takeover.ts';
import { scoped, windowOf, windowText } from './entry.ts';

const entry = scoped('node', (status) => Object.entries(status.nodes).map(([name, node]) => ({ name, node, status })));

const START_AGENT = 'systemctl enable --now holdfast';

export const NODE_FINDINGS = {
  /** The node's reports are overdue, but it is not lost yet. */
  silent: entry({
    rank: 50,
    severity: 'warning',
    page: 'transient',
    find({ name, node: { silent, lastSeenMs }, status }) {
      if (silent !== true) return false;
      const owned = Object.entries(status.groups).filter(
        ([, one]) => one.owner === name && serviceOf(one) === 'unheard',
      );
      const only = owned.length === 1 ? owned[0]?.[1] : undefined;
      const next = only === undefined || only.paused !== undefined ? undefined : (successor(only) ?? null);
      return { lastSeenMs, groups: owned.map(([group]) => group), successor: next };
    },
    text: ({ lastSeenMs, groups, successor: next }, { name }) =>
      groups.length === 0
        ? { predicate: `has not answered ${silence(lastSeenMs)}`, fix: { command: 'holdfast events' } }
        : {
            title: `nobody knows whether ${someOf(groups, ', ')} still ${groups.length === 1 ? 'runs' : 'run'} on ${name}`,
            effect: next === undefined ? undefined : `if that lasts, ${next ?? 'nobody'} takes it over`,
            fix: { command: 'holdfast watch' },
          },
    summary: ({ name, node, status }) =>
      isOneSilent(status) ? () => `${name} has not answered ${silence(node.lastSeenMs)}` : 'not answering',
    redundant: ({ status }, { groups }) => groups.length === 0 && isOneSilent(status),
    doctor: ({ node }) =>
      node.joined && {
        detail: `has not answered ${silence(node.lastSeenMs, inSeconds(1))}`,
        fix: 'if that lasts, it is lost: holdfast status',
      },
    blocksUpgrade: ({ name, node }) => hasStarted(node) && cannotTakeOver(name),
  }),

  maintenance: entry({
    rank: 140,
    severity: 'warning',
    find: ({ node, status }) => node.maintenance && windowOf(node.maintenance, status),
    text: (window, { name }) => ({
      predicate: `is in maintenance ${windowText(window)}`,
      effect: 'its groups do not fail over',
      fix: run('ready', name),
    }),
    summary: 'in maintenance',
    doctor: ({ node }) => node.joined && !neverStarted(node) && {},
    blocksUpgrade: ({ name, node }) =>
      hasStarted(node) && {
        detail: 'is in maintenance, so its groups would not fail over',
        fix: `holdfast node ready ${name}`,
      },
  }),

  'slot-overdue': entry({
    rank: 145,
    severity: 'error',
    find: ({ name, status: { slot } }) =>
      slot?.node === name && slot.overdue && { phase: slot.phase, waitsFor: slot.waitsFor },
    text: (slot, { name }) => ({
      predicate: 'has not returned the maintenance slot',
      cause: slotProgressText(slot),
      effect: 'no other node gets it',
      fix: { advice: `repair ${name} and repeat the work, or free the slot: holdfast node ready ${name}` },
    }),
    summary: 'overdue from maintenance',
    alertAfterMs: { 'slot.overdue': 0 },
  }),

  slot: entry({
    rank: 146,
    severity: 'warning',
    find: ({ name, status: { slot } }) =>
      slot?.node === name && !slot.overdue && { phase: slot.phase, waitsFor: slot.waitsFor },
    text: (slot) => ({
      predicate: 'has the maintenance slot',
      cause: slotProgressText(slot),
      fix: { command: 'holdfast watch' },
    }),
    summary: 'with the maintenance slot',
  }),

  /** An orphan: a resource is active on a node that has no lease for its group. */
  leftover: entry({
    rank: 180,
    severity: 'error',
    page: 'alarm',
    find: ({ name, node, status }) =>
      node.leftovers?.map((orphan) => {
        const group = status.groups[orphan.group];
        const owner = group === undefined || group.owner === name ? null : group.owner;
        return { ...orphan, owner, served: group !== undefined && serviceOf(group) === 'served' };
      }),
    text({ group, resource, reason, owner, served }, { name, stress }) {
      const twice = served ? stress('runs it as well') : 'may run it as well';
      const meanwhile = owner === null ? 'which blocks the group on every node' : `${owner} ${twice}`;
      return {
        predicate: `still has ${resource} of ${group} without a lease, ${meanwhile}`,
        cause: reason,
        fix: { advice: `stop it there; or switch it off, and holdfast confirm-dead ${name}` },
      };
    },
    summary: 'with something that it has no lease of',
    doctor: false,
  }),

  lost: entry({
    rank: 190,
    severity: 'error',
    find: ({ node }) => node.state === 'lost' && hasStarted(node) && { lastSeenMs: node.lastSeenMs, note: node.note },
    text({ lastSeenMs, note }, { name }) {
      if (note === ('fenced' satisfies NodeNote))
        return { predicate: 'was fenced and has not started again', fix: { advice: 'switch it on' } };
      if (note === ('declared dead' satisfies NodeNote)) {
        const advice = `${START_AGENT}, on ${name}, brings it back`;
        return { predicate: 'was declared dead and has not started again', fix: { advice } };
      }
      if (note === ('agent ended' satisfies NodeNote)) {
        const title = `the agent of ${name} ended and has not started again ${silence(lastSeenMs)}`;
        return { title, fix: { command: START_AGENT, on: name } };
      }
      const advice = `see whether it has power and a network; then holdfast status, on ${name}`;
      return { predicate: `has not reported ${silence(lastSeenMs)}`, fix: { advice } };
    },
    summary: 'lost',
    doctor({ name }, { lastSeenMs, note }) {
      if (note === ('fenced' satisfies NodeNote)) return {};
      const detail = `has not reported ${silence(lastSeenMs, inSeconds(0))}`;
      if (note !== undefined) return { detail: `${note}; ${detail}`, fix: startOn(name) };
      return {
        detail,
        fix: `power it on, check its network; ${startOn(name)}; if the node is permanently gone: holdfast node remove ${name}`,
      };
    },
    blocksUpgrade: ({ name }) => cannotTakeOver(name),
    // Longer than a reboot takes.
    alertAfterMs: { 'node.lost': 5 * 60_000 },
  }),

  'not-started': entry({
    rank: 200,
    severity: 'warning',
    find: ({ name, node, status }) => neverStarted(node) && { awaited: isAwaited(status, name) },
    text: (_, { name }) => ({
      predicate: 'has joined, but its agent has not started',
      fix: { command: START_AGENT, on: name },
    }),
    summary: (_, { awaited }) => !awaited && 'not started',
    redundant: (_, { awaited }) => awaited,
    doctor: ({ name }) => ({ fix: startOn(name) }),
  }),

  'not-joined': entry({
    rank: 210,
    severity: 'warning',
    find: ({ node }) => !node.joined && node.state !== 'removed' && {},
    text: (_, { name }) => ({
      predicate: 'is configured but has not joined',
      fix: { command: `holdfast node token create --node ${name}` },
    }),
    summary: 'not joined',
    doctor: ({ name }) => ({ fix: `holdfast node token create --node ${name}; then on ${name}: holdfast join` }),
  }),

  refuses: entry({
    rank: 220,
    severity: 'error',
    find: ({ name, node, status }) =>
      node.refusals.map((refusal) => ({
        ...refusal,
        runs: refusal.ofNode === true ? runsOn(name, status.groups) : [],
      })),
    text: (refusal, { name }) => ({
      ...refusalWording(refusal, refusal.runs),
      fix: {
        command: 'holdfast doctor',
        on: name,
        ...(refusal.ofNode === true && { advice: `repair that on ${name}, which sees it within seconds` }),
      },
    }),
    summary({ status }, { group, ofNode }) {
      if (ofNode === true) return 'that could start nothing';
      return group === POLICY_FILE && status.groups[group] === undefined && 'with a policy that has a mistake';
    },
    redundant: ({ name, status }, refusal) => explainsGroup(name, refusal, status),
    doctor: ({ node }) => isOnline(node) && {},
    alertAfterMs: { 'node.refuses': 60_000, 'agent.state-not-writable': 0 },
  }),

  'watchdog-unusable': entry({
    rank: 230,
    severity: 'warning',
    kind: 'watchdog',
    find: ({ node }) => isOnline(node) && node.fuse?.problem !== undefined && { reason: node.fuse.problem },
    text: ({ reason }, { name }) => ({
      predicate: 'cannot use its configured watchdog, and starts nothing',
      cause: reason,
      fix: { command: 'holdfast doctor', on: name },
    }),
    summary: 'without a watchdog that works',
    doctor: false,
    alertAfterMs: { 'agent.watchdog-taken': 60_000 },
  }),

  lease: entry({
    rank: 270,
    severity: 'warning',
    find: ({ node }) => node.unkeptLease !== undefined && { reason: node.unkeptLease },
    text: ({ reason }) => ({
      predicate: 'cannot keep the lease of the document',
      cause: reason,
      fix: { advice: 'repair that, or write `lease: fast` in the document' },
    }),
    summary: 'that cannot keep the lease',
    doctor: ({ node }) => isOnline(node) && {},
  }),

  'old-guard': entry({
    rank: 280,
    severity: 'warning',
    find: ({ node }) => isOnline(node) && node.oldGuard && {},
    text: (_, { name }) => ({
      title: `the guard of ${name} is of another version than its agent`,
      fix: { advice: `systemctl restart holdfast, on ${name}, replaces it; if that fails: holdfast doctor, there` },
    }),
    summary: 'with a guard of another version',
    doctor: false,
  }),

  unchecked: entry({
    rank: 290,
    severity: 'warning',
    find: ({ node }) => isOnline(node) && node.unchecked && {},
    text: (_, { name }) => ({
      predicate: 'does not run health checks',
      cause: 'its agent is of an older version',
      fix: { advice: `upgrade the agent of ${name}` },
    }),
    summary: 'with an agent that makes no checks',
    doctor: false,
  }),

  removed: entry({
    rank: 400,
    severity: 'info',
    find: ({ node }) => node.state === 'removed' && {},
    text: () => ({
      predicate: 'was removed and is still named in the document',
      fix: { advice: 'take it out of `nodes`, and: holdfast apply FILE' },
    }),
  }),

  /** A node without a peer socket can neither give nor receive promises. */
  'not-listening': entry({
    rank: 410,
    severity: 'info',
    find: ({ node, status }) =>
      node.listens === null && hasStarted(node) && isOnline(node) && Object.keys(status.nodes).length > 1 && {},
    text: (_, { name }) => ({
      predicate: 'does not listen for peers',
      cause: 'an outage of the coordinator would stop the groups that it runs or votes for',
      fix: { advice: `on ${name}: holdfast doctor` },
    }),
  }),
};

const isOnline = ({ state }: NodeStatus) => state === 'ready' || state === 'standby';
const hasStarted = ({ joined, agentVersion }: NodeStatus) => joined && agentVersion !== null;
const isOneSilent = ({ nodes }: Status) => Object.values(nodes).filter(({ silent }) => silent).length === 1;

/** True if the node has joined, but its agent has never reported. */
export const neverStarted = (node: NodeStatus): boolean => node.joined && node.state === 'lost' && !hasStarted(node);

/** True if a new coordinator has taken over and still waits for the node's first report. */
export function isAwaited({ restored }: Status, name: string): boolean {
  return restored?.gathers !== undefined && restored.waitingFor.includes(name);
}

/** True if the refused group has a `down` or `degraded` finding that gives this refusal as its cause. */
export function explainsGroup(node: string, refusal: NodeStatus['refusals'][number], { groups }: Status): boolean {
  const group = groups[refusal.group];
  if (group === undefined || refusal.ofNode === true || group.halted !== undefined) return false;
  return (group.state === 'degraded' || serviceOf(group) === 'down') && quotesRefusal(group, node, refusal);
}

const silence = (lastSeenMs: number | null, format = formatElapsed) =>
  lastSeenMs === null ? 'since the coordinator started' : `for ${format(lastSeenMs)}`;
const inSeconds = (decimals: number) => (ms: number) => `${(ms / 1_000).toFixed(decimals)} s`;
const startOn = (node: string) => `on ${node}: ${START_AGENT}, or holdfast agent`;

const cannotTakeOver = (node: string) => ({
  detail: 'does not report, so it could not take over',
  fix: `start it; or, if the node is permanently gone: holdfast node remove ${node}`,
});
