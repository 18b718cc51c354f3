/** Checks the cluster as a whole, from the coordinator's status. */

import { deviceText, isVerified } from '../../messages/devices.ts';
import { eligibility, findingsBySubject, type Finding as StatusFinding } from '../../messages/findings/index.ts';
import { isFailoverSuspended, serviceOf } from '../../messages/takeover.ts';
import { riskText } from '../../messages/warnings.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { GroupStatus, NodeStatus } from '../../schemas/api/status.ts';
import type { Risk } from '../../schemas/api/warnings.ts';
import type { Webhook } from '../../schemas/api/webhook.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { count } from '../../schemas/phrases.ts';
import { replicaFindings } from './drbd.ts';
import { type Finding, findingMaker } from './finding.ts';

export interface ClusterFacts {
  readonly status: Status;
  /** The timing of the current document. Undefined before the first `apply`. */
  readonly timing: LeaseTiming | undefined;
  /** The newest events. */
  readonly events: readonly { readonly at: string; readonly kind: string; readonly node?: string | undefined }[];
  /** Undefined if the token may not list webhooks. */
  readonly webhooks?: readonly Webhook[] | undefined;
}

/** Older events are ignored. */
const EVENT_WINDOW_MS = 24 * 3_600_000;

export function clusterFindings(facts: ClusterFacts): Finding[] {
  const { status } = facts;
  const findingsFor = findingsBySubject(status);
  const shown = (found: readonly StatusFinding[]) => found.flatMap((one) => fromCatalogue(one, status));
  return [
    ...shown(findingsFor('cluster')),
    ...configurationFindings(status),
    ...Object.entries(status.nodes).flatMap(([name, node]) => {
      const found = findingsFor('node', name);
      return [...healthyNode(name, node, found), ...shown(found), ...deviceFindings(name, node)];
    }),
    ...replicaFindings(
      Object.entries(status.nodes).flatMap(([node, { copies = [] }]) => copies.map((copy) => ({ node, copy }))),
    ),
    ...Object.entries(status.groups).flatMap(([name, group]) => {
      const found = findingsFor('group', name);
      return [...healthyGroup(name, group, found, status), ...shown(found)];
    }),
    ...leaseFindings(facts),
    ...drillFindings(status),
    ...(facts.webhooks ?? []).flatMap(webhookFinding),
  ];
}

function webhookFinding({ id, url, state, reason, pending, last }: Webhook): Finding[] {
  const { ok, warning, error } = findingMaker('webhooks');
  const waiting = pending === 0 ? '' : `; ${count(pending, 'notification')} pending`;
  const fix = `holdfast webhook deliveries ${id}`;
  if (state === 'disabled')
    return error(
      id,
      `${url} is no longer notified: ${reason ?? 'it was disabled'}${waiting}`,
      `${fix}; when it responds: holdfast webhook enable ${id}`,
    );
  if (last !== null && !last.ok) return warning(id, `${url} was not notified: ${last.detail}${waiting}`, fix);
  return ok(id, `${url} is notified${last === null ? '; no event so far' : ''}`);
}

function configurationFindings(status: Status): Finding[] {
  const { ok, warning, error } = findingMaker('configuration');
  const subject = `revision ${status.revision}`;
  if (status.revision === 0) return warning(status.cluster, 'nothing is configured yet', 'holdfast apply FILE');
  const outdated = new Map<string, number>();
  const current = new Set<string>();
  for (const { candidates } of Object.values(status.groups))
    for (const { node, reasons } of candidates) {
      const reason = reasons.find(({ rule }) => rule === 'outdated-config');
      if (reason?.rule === 'outdated-config') outdated.set(node, reason.revision);
      else if (status.nodes[node]?.state === 'ready') current.add(node);
    }
  const fix = (node: string) => `check that its agent runs and reports: holdfast doctor, on ${node}`;
  const [first] = outdated.keys();
  const inUse = [...outdated].map(([node, revision]) => `${node} uses ${revision}`);
  if (first !== undefined && current.size === 0)
    return error(subject, `is not yet in force anywhere: ${inUse.join(', ')}`, fix(first));
  if (outdated.size > 0)
    return [...outdated].flatMap(([node, revision]) =>
      warning(node, `uses revision ${revision}, not yet ${status.revision}`, fix(node)),
    );
  return ok(
    subject,
    Object.keys(status.groups).length === 0 ? 'configures no groups' : 'is in force on every node that reports',
  );
}

const CHECKS = { cluster: 'coordinator', node: 'nodes', group: 'groups' } as const;
const LEVELS = { critical: 'error', error: 'error', warning: 'warning', info: 'warning' } as const;

function fromCatalogue({ scope, subject, traits, diagnosis }: StatusFinding, { cluster }: Status): Finding[] {
  const { check = CHECKS[scope], severity } = traits;
  const texts = diagnosis();
  return texts === false ? [] : [{ check, level: LEVELS[severity], subject: subject || cluster, ...texts }];
}

function healthyNode(name: string, { state, silent }: NodeStatus, found: readonly StatusFinding[]): Finding[] {
  const { ok } = findingMaker('nodes');
  if (state === 'standby' && silent !== true) return ok(name, 'is drained, on purpose; holdfast node ready ends it');
  const hasProblem = found.some(({ traits, diagnosis }) => traits.severity !== 'info' && diagnosis());
  return state === 'ready' && !hasProblem ? ok(name, 'is ready') : [];
}

/** The power devices that the catalogue has no finding about. */
function deviceFindings(name: string, { power }: NodeStatus): Finding[] {
  const { ok, warning } = findingMaker('nodes');
  if (power === undefined || power.unfenceable !== undefined) return [];
  return power.devices.flatMap((device) => {
    if (device.state === 'failed' || device.verification === 'refuted') return [];
    const detail = `has the power device ${deviceText(device)}`;
    const fix = `drain ${name}, then: holdfast node fence ${name} --via ${device.via}`;
    return isVerified(device) ? ok(name, detail) : warning(name, detail, fix);
  });
}

function healthyGroup(name: string, group: GroupStatus, found: readonly StatusFinding[], { nodes }: Status): Finding[] {
  const { ok } = findingMaker('groups');
  if (group.state === 'stopped') return ok(name, 'is stopped on purpose');
  if (group.state !== 'running' || serviceOf(group) !== 'served' || isFailoverSuspended(group, nodes)) return [];
  if (found.some(({ code, diagnosis }) => (code === 'check' || code === 'no-takeover') && diagnosis())) return [];
  if (group.candidates.length < 2) {
    const only = group.candidates[0]?.node ?? 'no node';
    return ok(name, `is running; may run on ${only} alone, as its \`on\` list says: there is no takeover`);
  }
  const { eligible, others } = eligibility(name, group);
  return ok(name, `is running; ${eligible.length < 2 ? others : `${eligible.join(', ')} could run it`}`);
}

/** Warns that a group could run on two nodes at once. */
export function riskFinding(name: string, risk: Risk): Finding[] {
  const { what, fix } = riskText(risk);
  return findingMaker('groups').warning(name, what, fix);
}

/** An older drill says little about the present cluster. */
const DRILL_EVERY_MS = 90 * 86_400_000;

function drillFindings({ at, createdAt, lastDrill, groups }: Status): Finding[] {
  const { ok, warning } = findingMaker('coordinator');
  if (createdAt === undefined || Object.keys(groups).length === 0) return [];
  const command = 'holdfast drill coordinator';
  const isOverdue = Date.parse(at) - Date.parse(lastDrill?.at ?? createdAt) > DRILL_EVERY_MS;
  if (isOverdue)
    return warning('drill', 'no drill for 90 days to show that the groups survive a coordinator outage', command);
  if (lastDrill === undefined) return [];
  const day = lastDrill.at.slice(0, 10);
  return lastDrill.passed
    ? ok('drill', `the last one, ${day}, has found nothing that an outage of the coordinator would stop`)
    : warning('drill', `the last one, ${day}: ${lastDrill.detail}`, `repair that; then: ${command}`);
}

/** If leases expire on nodes that are up, the lease is too short for this network or these machines. */
function leaseFindings({ status, timing, events }: ClusterFacts): Finding[] {
  const { ok, warning } = findingMaker('timing');
  if (timing === undefined) return [];
  const since = Date.parse(status.at) - EVENT_WINDOW_MS;
  const lost = events.filter(
    ({ at, kind }) => (kind === 'agent.lease-lost' || kind === 'agent.fuse-fired') && Date.parse(at) >= since,
  );
  if (lost.length === 0)
    return ok('lease', `of ${timing.leaseMs} ms; recent events show no expiry on a running node in the last 24 hours`);
  const counts = Map.groupBy(lost, ({ node }) => node ?? 'unknown');
  const nodes = [...counts].map(([node, all]) => `${node} ${all.length}×`).join(', ');
  const longer = timing.leaseMs < 10_000 ? '; a longer lease is more tolerant: `lease: wan` in the document' : '';
  const fix = `check load and network of those nodes (holdfast events --since 24h)${longer}`;
  return warning('lease', `of ${timing.leaseMs} ms expired on running nodes in the last 24 hours: ${nodes}`, fix);
}
