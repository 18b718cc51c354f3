/** Events of a group: its lease, its state, operators' commands, and the replicas of its data. */

import type { Cause } from '../../schemas/api/decisions.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { because } from '../../schemas/phrases.ts';
import { type Ordered, orderSuffix, orderText } from '../order.ts';
import { type Catalogue, error, info, type Names, warning } from './entry.ts';

/** @param adopted resources that already run on the node. */
function grantText(p: {
  node: string;
  cause: Cause;
  from: string | undefined;
  adopted: Names;
  fencedVia?: string | undefined;
}): string {
  const takes = p.from === undefined ? `${p.node} takes it again` : `${p.node} takes it over from ${p.from}`;
  switch (p.cause) {
    case 'first-start':
      return p.adopted.length === 0
        ? `${p.node} takes it for the first time`
        : `${p.node} takes it for the first time, as it is: ${p.adopted.join(', ')} of it runs there already`;
    case 'released':
      return `${takes} after its release`;
    case 'declared-dead':
      if (p.fencedVia !== undefined) return `${takes}, proven off by ${p.fencedVia}`;
      return `${takes}, ${p.from === undefined ? 'after an operator declared it dead' : 'declared dead by an operator'}`;
    case 'lease-expired':
      return `${takes}, ${p.from === undefined ? 'as its lease' : 'whose lease'} expired`;
  }
}

const RELEASES = {
  failed: 'given up and released',
  forced: 'stopped by force after its lease was lost, and released',
  stopped: 'stopped and released',
};

type Release = {
  node: string;
  how: keyof typeof RELEASES;
  reason: string | undefined;
  preemptedBy: string | undefined;
};

function releaseText({ node, how, reason, preemptedBy, order }: Release & Ordered): string {
  const preemption = preemptedBy === undefined ? '' : `: it gave way to ${preemptedBy}, which needs ${node}`;
  return `${RELEASES[how]}${because(reason)}${preemption}${order === undefined ? '' : `; ${orderText(order)}`}`;
}

type Failure = { node: string; resource: string };

function cleanupText({ failures, halt }: { failures: readonly Failure[]; halt: Failure | null }): string {
  const cleared = failures.map(({ node, resource }) => `${node} (${resource})`);
  if (halt !== null) cleared.push(`${halt.resource} on ${halt.node}, which was waiting for an operator`);
  return cleared.length === 0 ? 'no failures to clear' : `cleared: ${cleared.join(', ')}`;
}

/** `interrupts`: the progress of a start that the move cuts short. */
type Move = { node: string; from: string | undefined; interrupts: string | undefined; acceptsLoss: boolean };

export const interruptionText = ({ node, from, interrupts }: Move): string =>
  interrupts === undefined ? '' : `; its start on ${from} was not over (${interrupts}), and starts over on ${node}`;

function moveText(move: Move & Ordered): string {
  const loss = move.acceptsLoss ? '; writes that its replica lacks may be lost' : '';
  return `from ${move.from ?? 'nowhere'} to ${move.node}${interruptionText(move)}${loss}${orderSuffix(move)}`;
}

export const restartScopeText = (only: string | undefined): string =>
  only === undefined ? 'it' : `${only}, with what depends on it`;

export const unclaimedText = (forMs: number): string =>
  `it reports, and for ${formatDuration(forMs)} it has not claimed the group assigned to it`;

type Peer = { host: string; connection: string; disk: string };

function replicaText(p: { name: string; disk: string; was: string | undefined; peers: readonly Peer[] }): string {
  const peers = p.peers.map((peer) => `${peer.host} ${peer.connection}, ${peer.disk}`).join('; ');
  return `${p.name} is ${p.disk}${p.was === undefined ? '' : `, it was ${p.was}`}; peers: ${peers || 'none'}`;
}

const reasonOr = (fallback: string) => (p: { reason: string | undefined }) => p.reason ?? fallback;

export const GROUP_EVENTS = {
  'group.granted': info(grantText),
  'group.released': info(releaseText),
  'group.lease-expired': error(
    (p: { forMs: number; unfenced?: string | undefined }) =>
      `not renewed for ${p.forMs} ms: free to be taken over${p.unfenced === undefined ? '' : ` once ${p.unfenced} is proven off`}`,
  ),
  'group.lease-expired/fenced': error('freed by power fencing'),
  'group.lease-expired/declared-dead': error('freed by `holdfast confirm-dead`'),

  'group.running': info('every resource is up'),
  'group.degraded': warning(reasonOr('up without all of its resources')),
  'group.degraded/unmanaged': error(
    (p: { down: Names }) => `not served: ${p.down.join(', ')} does not run, and is not restarted while unmanaged`,
  ),
  'group.waiting': warning(reasonOr('no node can run it now')),
  'group.failed': error(reasonOr('no node is left that could run it')),
  'group.stopped': info('stopped'),
  'group.stopped/removed': info('removed from the configuration, and stopped on every node'),
  'group.held': error(
    (p: { group: string; reason: string }) =>
      `${p.reason}; the group is unmanaged until \`holdfast group cleanup ${p.group}\``,
  ),
  'group.failed-on-node': error((p: { reason: string; output: string }) =>
    p.output === '' ? p.reason : `${p.reason}\n${p.output}`,
  ),
  'group.failed-on-node/unclaimed': error((p: { forMs: number }) => `${unclaimedText(p.forMs)}; another node takes it`),
  'group.retried': info(
    (p: { node: string; failures: number; failedAt: string; reason: string }) =>
      `${p.node} may try again; the group failed there ${p.failures === 1 ? 'once' : `${p.failures} times`}, last at ${p.failedAt}: ${p.reason}`,
  ),

  'group.cleaned-up': info(cleanupText),
  'group.paused': warning((p: { until: string; reason: string }) => `until ${p.until}: ${p.reason}`),
  'group.resumed': info('an operator ends the pause'),
  'group.resumed/expired': info((p: { reason: string }) => `the pause ended by itself (${p.reason})`),
  'group.stop-requested': info((p: Ordered) => `an operator stops it${orderSuffix(p)}`),
  'group.start-requested': info('an operator starts it'),
  'group.start-requested/restart': info(
    (p: { only: string | undefined; node: string | undefined }) =>
      `an operator restarts ${restartScopeText(p.only)}${p.node === undefined ? ' on each node' : ''}`,
  ),
  'group.move-requested': info(moveText),
  'group.move-requested/failback': info(
    (p: { node: string; from: string | undefined; afterMs: number }) =>
      `from ${p.from} to ${p.node}: it is the better node and could run it for ${formatDuration(p.afterMs)} (failback)`,
  ),
  'group.move-requested/bootstrap': warning(
    (p: { node: string } & Ordered) =>
      `it is bootstrapped from the data on ${p.node}; writes that this replica lacks may be lost${orderSuffix(p)}`,
  ),

  'copy.current': info(replicaText),
  'copy.behind': warning(replicaText),
  'copy.split-brain': error(
    (p: { name: string; sides: string }) =>
      `split brain: ${p.sides}; no data is discarded automatically; run \`holdfast drbd resolve-split-brain ${p.name}\` on the node whose writes may be lost`,
  ),
} satisfies Catalogue;
