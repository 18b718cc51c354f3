/** Events of a node: membership, liveness, and the conditions that keep it from running a group. */
import type { FenceAttempt } from '../../schemas/api/power.ts';
import { because } from '../../schemas/phrases.ts';
import { type Ordered, orderSuffix } from '../order.ts';
import { attemptText, blockerText, verificationText } from '../power.ts';
import { reasonText } from '../reasons.ts';
import { ANY_START, refusalText, refuses } from '../refusals.ts';
import { type Catalogue, error, info, type Names, warning } from './entry.ts';

/** `blocked`: why each other group is not free. */
type Freed = { freed: Names; blocked: Names };
type Fencing = { node: string; via: string };

function proofText(proof: string, { freed, blocked }: Freed): string {
  return [proof, ...(freed.length === 0 ? [] : [`freed: ${freed.join(', ')}`]), ...blocked].join('; ');
}

type Orphan = { node: string; group: string; resource: string; reason: string };

function orphanText(p: Orphan & { owner: string | undefined; ownerServes: boolean }): string {
  const text = reasonText({ ...refuses('orphan', p.resource, p.reason), holder: p.node }, p);
  return p.owner === undefined
    ? text
    : `${text}; ${p.owner} ${p.ownerServes ? 'RUNS IT AS WELL' : 'may run it as well'}`;
}

export const NODE_EVENTS = {
  'node.token-created': info(
    (p: { node: string; until: string }) => `a join token for ${p.node}, valid for one use until ${p.until}`,
  ),
  'node.joined': info('joined'),
  'node.rejoined': info('joined again with a new key'),
  'node.rejoined/after-restore': info(
    'a member again: it has proved that it joined, or changed its key, after the coordinator’s data was saved',
  ),
  'node.rekeyed': info('it signs with another key from now on'),
  'node.trusts-another-key': error(
    (p: { key: string }) =>
      `it knows this cluster by key ${p.key}, which the cluster does not have: the coordinator's data, or that machine, was restored to an older state; join it again`,
  ),
  'node.identity-conflict': error(
    (p: { node: string }) =>
      `two agents report as ${p.node}: the second is rejected. A cloned disk or state directory? Join the clone under a name of its own`,
  ),
  'node.removed': warning((p: { groups: Names }) =>
    p.groups.length === 0 ? 'removed' : `removed while it ran ${p.groups.join(', ')}`,
  ),

  'node.new-incarnation': warning('a new incarnation of the agent: the machine restarted or its guard was lost'),
  'node.lost': error((p: { forMs: number }) => `no report for ${p.forMs} ms`),
  'node.lost/never-reported': error(
    (p: { forMs: number }) => `no report since the coordinator started ${p.forMs} ms ago`,
  ),
  'node.lost/agent-exited': error(
    (p: { forMs: number }) => `its agent ended ${p.forMs} ms ago and has not started again`,
  ),
  'node.returned': info((p: { node: string }) => `${p.node} reports again`),
  'node.leaving': info((p: { node: string }) => `${p.node} is shutting down: its groups are handed over`),
  'node.declared-dead': warning((p: Freed & { earlier: boolean }) =>
    proofText(`an operator confirms that ${p.earlier ? 'the previous holder of its leases' : 'it'} is powered off`, p),
  ),
  'node.declared-dead/fenced': warning((p: Freed) => proofText('its power device confirms that it is off', p)),

  'node.fencing': warning((p: Fencing & Pick<FenceAttempt, 'cause'> & { groups: Names }) => {
    const groups = p.groups.join(', ');
    const causes = {
      lost: `it may still run ${groups}`,
      'stop-failed': `it cannot stop ${groups}`,
      operator: 'an operator has requested that',
    };
    return `${attemptText({ ...p, phase: 'ordered' }, p.node)}: ${causes[p.cause]}`;
  }),
  'node.fencing/withdrawn': warning((p: Fencing) => attemptText({ ...p, phase: 'withdrawn' }, p.node)),
  'node.fenced': warning(
    (p: Fencing & { tookMs: number }) => `${attemptText({ ...p, phase: 'proven' }, p.node)}, in ${p.tookMs} ms`,
  ),
  'node.fenced/unproven': warning(
    (p: Fencing) => `${attemptText({ ...p, phase: 'unproven' }, p.node)} (docs/power-fencing.md#verify-a-device)`,
  ),
  'node.fence-failed': error(
    (p: Fencing & Pick<FenceAttempt, 'failure'> & { reason: string | undefined; attemptsLeft: number | undefined }) => {
      const text = attemptText({ ...p, phase: 'failed', detail: p.reason }, p.node);
      if (p.attemptsLeft === undefined) return text;
      return `${text}; ${p.attemptsLeft > 0 ? `attempts left: ${p.attemptsLeft}` : blockerText('attempts-exhausted', p.node)}`;
    },
  ),
  'device.failed': error(
    (p: Fencing & { reason: string | undefined }) => `its power device on ${p.via} has failed${because(p.reason)}`,
  ),
  'device.failed/refuted': error((p: Fencing) => `its power device on ${p.via} is ${verificationText('refuted')}`),
  'device.healthy': info((p: Fencing) => `${p.via} no longer has a failed power device for it`),
  'device.verified': info((p: Fencing) => `its power device on ${p.via} is verified`),
  'device.unverified': warning((p: Fencing) => `${p.via} no longer has a verified power device for it`),

  'node.standby': info((p: Ordered) => `drained: its groups move away${orderSuffix(p)}`),
  'node.maintenance': warning(
    (p: { until: string; reason: string }) => `until ${p.until}: ${p.reason}; its groups are unmanaged`,
  ),
  'node.ready': info('may run groups again'),
  'node.ready/maintenance-ended': info('its maintenance is over: may run groups again'),
  'node.ready/maintenance-expired': info((p: { reason: string }) => `the maintenance ended by itself (${p.reason})`),
  'node.ready/drain-aborted': warning(
    (p: { blockedBy: string }) => `its drain is cancelled, because ${p.blockedBy} could not be handed over`,
  ),

  'slot.acquired': info((p: { until: string }) => `has the maintenance slot, due back by ${p.until}`),
  'slot.released': info((p: { cancelled: string | undefined }) =>
    p.cancelled === undefined
      ? 'is healthy, and has returned the maintenance slot'
      : `the maintenance slot is free: ${p.cancelled}`,
  ),
  'slot.released/drained': info('has returned the maintenance slot, but stays drained, so nothing was started on it'),
  'slot.overdue': error(
    (p: { node: string; progress: string }) =>
      `no other node gets the maintenance slot until ${p.node} returns it, or \`holdfast node ready ${p.node}\` frees it; ${p.progress}`,
  ),

  'node.refuses': warning((p: { reason: string }) => p.reason),
  'node.refuses/all': warning((p: { reason: string; running: Names }) =>
    refusalText({ ...ANY_START, reason: p.reason, ofNode: true }, p.running),
  ),
  'node.refuses/non-critical': warning(
    (p: { group: string; reason: string }) => `${p.group} would run there without it: ${p.reason}`,
  ),
  'node.refuses/needs': warning((p: { unmet: string | undefined }) => `does not meet ${p.unmet ?? 'its needs'}`),
  'node.refuses/lease': warning(
    (p: { leaseMs: number; reason: string }) => `cannot keep leases of ${p.leaseMs} ms: ${p.reason}`,
  ),
  'node.accepts': info('refuses nothing any more'),
  'node.accepts/non-critical': info('can run all resources of its groups again'),
  'node.accepts/needs': info('meets the needs of its groups again'),
  'node.accepts/lease': info((p: { leaseMs: number }) => `can keep leases of ${p.leaseMs} ms again`),
  'node.accepts/orphan-stopped': info((p: { group: string }) => `nothing of ${p.group} is left there`),
  'resource.warning': warning((p: { reason: string }) => p.reason),
  'resource.warning-cleared': info('has no warning on this node any more'),
  'resource.stop-failed/orphan': error(orphanText),
} satisfies Catalogue;
