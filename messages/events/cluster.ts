/** Events of the cluster as a whole: configuration, coordinator, operations, webhooks. */
import type { Operation } from '../../schemas/api/api.ts';
import type { AutoLeaseShown } from '../../schemas/api/auto-lease.ts';
import type { Usage } from '../../schemas/api/usage.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { type BrokenInvariant, brokenText } from '../../schemas/invariants.ts';
import { count } from '../../schemas/phrases.ts';
import { chosenLeaseText } from '../auto-lease.ts';
import { exceedsText, usageAdvice } from '../usage.ts';
import { type Catalogue, error, info, type Names, warning } from './entry.ts';

/** `later`: the node that has a newer recovery snapshot. */
type AdoptionWait = { waitingFor: Names; hasMembers: boolean; later?: string };

function adoptionWaitText({ waitingFor, hasMembers, later }: AdoptionWait): string {
  const prefix = '; nothing is renewed or granted until';
  const switched = `${waitingFor.join(', ')} ${waitingFor.length === 1 ? 'has' : 'have'} switched to it`;
  if (later !== undefined)
    return `${prefix} ${waitingFor.length === 0 ? '' : `${switched} and `}the newer recovery snapshot on ${later} is adopted`;
  if (hasMembers && waitingFor.length === 0) return '';
  return `${prefix} ${waitingFor.length === 0 ? 'a node has joined it' : switched}, or \`holdfast cluster confirm-history\``;
}

/** How a node proves that the coordinator's data is an older copy (C7). */
export type StaleDataEvidence =
  | { readonly by: 'history'; readonly history: string | null }
  | { readonly by: 'generation'; readonly generation: number }
  | { readonly by: 'epoch'; readonly lease: string; readonly seen: number; readonly stored: number }
  | { readonly by: 'members'; readonly members: Names }
  | { readonly by: 'revision'; readonly seen: number; readonly stored: number }
  | { readonly by: 'membership' };

function evidenceText(evidence: StaleDataEvidence): string {
  switch (evidence.by) {
    case 'history':
      return `knows another history of this cluster (${evidence.history})`;
    case 'generation':
      return `has seen generation ${evidence.generation} of the coordinator’s data, which ends before it`;
    case 'epoch':
      return `has seen epoch ${evidence.seen} of ${evidence.lease}, the data ends at ${evidence.stored}`;
    case 'members':
      return `knows ${evidence.members.join(', ')} as ${evidence.members.length === 1 ? 'a member' : 'members'} of the cluster`;
    case 'revision':
      return `uses revision ${evidence.seen} of the configuration, the data ends at ${evidence.stored}`;
    case 'membership':
      return 'has joined, or changed its key, since it was saved';
  }
}

interface Finished extends Pick<Operation, 'id' | 'state' | 'progress'> {
  readonly type: Operation['kind'] | 'trial' | 'fence' | 'drill';
  readonly scheduled: boolean;
}

type LeaseChange = Pick<AutoLeaseShown, 'leaseMs' | 'cause'>;
type Webhook = { id: string; host: string };

export const CLUSTER_EVENTS = {
  'cluster.created': info((p: { cluster: string }) => `cluster ${p.cluster}`),
  'cluster.key-changed': info((p: { oldKey: string }) => `the cluster has a new key, which replaces ${p.oldKey}`),
  'config.applied': info(
    (p: { revision: number; groups: number; nodes: number }) =>
      `revision ${p.revision}: ${count(p.groups, 'group')} on ${count(p.nodes, 'node')}`,
  ),
  'config.applied/renamed': info(
    (p: { revision: number; from: string }) => `revision ${p.revision}: renamed from ${p.from}`,
  ),

  'lease.lengthened': info((p: LeaseChange) => `the lease is now ${chosenLeaseText(p)}`),
  'lease.shortened': info((p: LeaseChange) => `the lease is now ${formatDuration(p.leaseMs)}`),

  'coordinator.started': info((p: { until: string }) => `restarted; earlier leases may be valid until ${p.until}`),
  'coordinator.clock-stepped/back': warning(
    (p: { byMs: number }) => `the coordinator’s clock stepped back by ${p.byMs} ms; all timers restart`,
  ),
  'coordinator.clock-stepped/forward': warning(
    (p: { byMs: number }) =>
      `the coordinator was suspended, or its clock jumped forward, for ${p.byMs} ms or more; lease timeouts restart`,
  ),
  'coordinator.limit-near': warning((p: { usage: Usage }) => `${exceedsText(p.usage)}; ${usageAdvice(p.usage)}`),

  'coordinator.restored/backup': warning(
    (p: { takenAt: string; revision: number }) =>
      `the backup of ${p.takenAt} was restored, with revision ${p.revision} of the configuration. Running groups keep running; nothing is granted until every node has reported`,
  ),
  'coordinator.restored/adopted': warning(
    (p: AdoptionWait & { revision: number; webhooksLost: boolean }) =>
      `this coordinator replaces a lost one, with revision ${p.revision} of the configuration. Running groups keep running${adoptionWaitText(p)}${p.webhooksLost ? '. Its webhooks are lost with it: `holdfast webhook create URL`' : ''}`,
  ),
  'coordinator.restored/nodes-switched': info(
    'every node has switched to this coordinator: renewals resume now, and grants shortly',
  ),
  'coordinator.restored/stale-data': error(
    (p: { node: string; evidence: StaleDataEvidence }) =>
      `the coordinator’s data is older than what the nodes have seen: ${p.node} ${evidenceText(p.evidence)}. Running groups keep running; nothing is granted until every node has reported, or \`holdfast cluster confirm-history\`. If only ${p.node} says so and is wrong, \`holdfast node remove ${p.node}\``,
  ),
  'coordinator.restored/stale-config': error(
    (p: { node: string; seen: number; stored: number }) =>
      `${p.node} uses revision ${p.seen} of the configuration, the restored data ends at ${p.stored}. The nodes keep theirs, and nothing is granted, until the newest document is applied (\`holdfast apply\`), or \`holdfast cluster confirm-history\` puts revision ${p.stored} in force again`,
  ),
  'coordinator.restored/unknown-owner': warning(
    (p: { node: string; epoch: number }) =>
      `${p.node} runs it in epoch ${p.epoch}, which the coordinator’s data did not know: it keeps running there`,
  ),
  'coordinator.restored/unknown-instance': warning(
    (p: { node: string }) => `${p.node} runs it, which the coordinator’s data did not know: it keeps running`,
  ),
  'coordinator.restored/confirmation-revoked': error((p: { reason: string }) => p.reason),
  'coordinator.history-confirmed/nodes': info('every node has reported; grants continue above the highest epoch seen'),
  'coordinator.history-confirmed/operator': warning(
    (p: { unreported: Names }) =>
      `an operator confirmed the restored data; no report from: ${p.unreported.join(', ') || 'none'}. Epochs continue above the highest seen`,
  ),

  'operation.finished': info(
    (p: Finished) => `${p.scheduled ? 'scheduled ' : ''}${p.type} ${p.state}: ${p.progress} (${p.id})`,
  ),
  'operation.finished/lost': error(
    (p: { id: string; title: string }) =>
      `scheduled operation failed: ${p.title} will not happen, because the coordinator’s data was replaced (${p.id})`,
  ),
  'invariant.broken': error((p: Pick<BrokenInvariant, 'invariant'> & { trigger: string }) => brokenText(p, p.trigger)),

  'webhook.created': info((p: Webhook & { format: string }) => `webhook ${p.id} to ${p.host} (${p.format})`),
  'webhook.removed': info((p: Webhook) => `webhook ${p.id} to ${p.host}`),
  'webhook.disabled': error((p: Webhook & { reason: string }) => `webhook ${p.id} to ${p.host}: ${p.reason}`),
} satisfies Catalogue;
