/** Checks the cluster as a whole, by the status that the coordinator gives. */

import { unwellOf } from '../../messages/checks.ts';
import { reasonText } from '../../messages/reasons.ts';
import { refusalText, runsOn } from '../../messages/refusals.ts';
import { restoredText } from '../../messages/restored.ts';
import {
  hasNoTakeover,
  isExposed,
  lacksSuccessor,
  missingAfter,
  serviceOf,
  staysPut,
  unheard,
} from '../../messages/takeover.ts';
import { ANOTHER_PLACE, placeWarnings, riskText } from '../../messages/warnings.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { Risk } from '../../schemas/api/warnings.ts';
import type { Webhook } from '../../schemas/api/webhook.ts';
import type { LeaseTiming } from '../../schemas/limits.ts';
import { because } from '../../schemas/phrases.ts';
import { copyFindings } from './drbd.ts';
import { type Finding, sayer } from './finding.ts';

export interface ClusterFacts {
  readonly status: Status;
  /** Of the document in force; undefined before the first. */
  readonly timing: LeaseTiming | undefined;
  /** The newest events. */
  readonly events: readonly { readonly at: string; readonly kind: string; readonly node?: string | undefined }[];
  /** Undefined where the token may not see them. */
  readonly webhooks?: readonly Webhook[] | undefined;
}

type Node = Status['nodes'][string];
type Group = Status['groups'][string];

/** Older events are not looked at. */
const LOOK_BACK_MS = 24 * 3_600_000;

export function clusterFindings(facts: ClusterFacts): Finding[] {
  const { status } = facts;
  return [
    ...placeFindings(status),
    ...historyFindings(status),
    ...configurationFindings(status),
    ...Object.entries(status.nodes).flatMap(([name, node]) => nodeFindings(name, node, runsOn(name, status.groups))),
    ...copyFindings(
      Object.entries(status.nodes).flatMap(([node, { copies = [] }]) => copies.map((copy) => ({ node, copy }))),
    ),
    ...listeningFindings(status),
    ...Object.entries(status.groups).flatMap(([name, group]) => [
      ...pauseFindings(name, group),
      ...groupFindings(name, group, status.nodes),
      ...outageFindings(name, group),
      ...missingFindings(name, group),
      ...(group.risk === undefined ? [] : riskFinding(name, group.risk)),
    ]),
    ...leaseFindings(facts),
    ...drillFindings(status),
    ...(facts.webhooks ?? []).flatMap(webhookFinding),
  ];
}

function webhookFinding({ id, url, state, reason, pending, last }: Webhook): Finding[] {
  const { ok, warning, error } = sayer('webhooks');
  const waiting = pending === 0 ? '' : `; ${pending} notice${pending === 1 ? '' : 's'} wait`;
  const fix = `holdfast webhook deliveries ${id}`;
  if (state === 'disabled')
    return error(
      id,
      `${url} is told nothing any more: ${reason ?? 'it was disabled'}${waiting}`,
      `${fix}; when it answers: holdfast webhook enable ${id}`,
    );
  if (last !== null && !last.ok) return warning(id, `${url} was not told: ${last.detail}${waiting}`, fix);
  return ok(id, `${url} is told${last === null ? ', once there is something to tell' : ''}`);
}

function placeFindings({ cluster, coordinator = {} }: Status): Finding[] {
  return placeWarnings(coordinator).flatMap((text) => sayer('coordinator').error(cluster, text, ANOTHER_PLACE));
}

function historyFindings({ restored, cluster }: Status): Finding[] {
  if (restored === undefined) return [];
  return sayer('history').error(
    cluster,
    restoredText(restored, restored.since),
    'start the agents it waits for; or, sure that nothing runs there: holdfast cluster confirm-history',
  );
}

function configurationFindings(status: Status): Finding[] {
  const { ok, warning, error } = sayer('configuration');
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
  const fix = (node: string) => `see whether its agent runs and reports: holdfast doctor, on ${node}`;
  const [first] = outdated.keys();
  if (first !== undefined && current.size === 0)
    return error(subject, `is not yet in force anywhere: ${listed(outdated)}`, fix(first));
  if (outdated.size > 0)
    return [...outdated].flatMap(([node, revision]) =>
      warning(node, `works by revision ${revision}, not yet ${status.revision}`, fix(node)),
    );
  return ok(
    subject,
    Object.keys(status.groups).length === 0 ? 'configures no groups' : 'is in force on every node that reports',
  );
}

function listed(revisions: ReadonlyMap<string, number>): string {
  return [...revisions].map(([node, revision]) => `${node} works by ${revision}`).join(', ');
}

/** A paused group is neither started, stopped nor taken over until the pause ends. */
function pauseFindings(name: string, { paused }: Group): Finding[] {
  if (paused === undefined) return [];
  return sayer('groups').warning(
    name,
    `is paused until ${paused.until} (${paused.reason}): nobody takes it over meanwhile`,
    `when that is done: holdfast group resume ${name}`,
  );
}

function nodeFindings(name: string, node: Node, runs: readonly string[]): Finding[] {
  const { ok, warning, error } = sayer('nodes');
  const found = node.refusals.flatMap((refusal) =>
    error(
      name,
      refusalText(refusal, runs),
      refusal.ofNode === true ? `mend that on ${name}, which sees it within seconds` : `holdfast doctor, on ${name}`,
    ),
  );
  const start = `on ${name}: systemctl enable --now holdfast, or holdfast agent`;
  if (!node.joined)
    return node.state === 'removed'
      ? warning(
          name,
          'was removed and is still named in the document',
          'take it out of `nodes`, and: holdfast apply FILE',
        )
      : warning(
          name,
          'is named in the document and has not joined',
          `holdfast node token create --node ${name}; then on ${name}: holdfast join`,
        );
  if (node.unkeptLease !== undefined)
    found.push(
      ...warning(
        name,
        `cannot keep the lease of the document: ${node.unkeptLease}`,
        'mend that, or write `lease: fast` in the document',
      ),
    );
  const { maintenance } = node;
  const resting =
    maintenance === undefined
      ? []
      : warning(
          name,
          `is in maintenance until ${maintenance.until} (${maintenance.reason}): nobody takes over what it runs`,
          `when that is done: holdfast node ready ${name}`,
        );
  found.push(...resting);
  if (node.silent === true) {
    const fix = 'if that lasts, it is lost: holdfast status';
    return [...found, ...warning(name, `has not answered ${since(node, 1)}`, fix)];
  }
  switch (node.state) {
    case 'ready':
      return found.length > 0 ? found : ok(name, 'is ready');
    case 'standby':
      return [...found, ...ok(name, 'is drained, on purpose; holdfast node ready ends it')];
    case 'lost':
      if (node.agentVersion === null) return warning(name, 'has joined, and its agent was never started', start);
      return [...resting, ...error(name, lostText(node), lostFix(name, node, start))];
    case 'removed':
      return [];
    default:
      return node.state satisfies never;
  }
}

/** A node that does not listen on the LAN can neither give promises nor get any. */
function listeningFindings({ nodes }: Status): Finding[] {
  if (Object.keys(nodes).length < 2) return [];
  return Object.entries(nodes).flatMap(([name, { state, agentVersion, listens }]) =>
    listens === null && agentVersion !== null && (state === 'ready' || state === 'standby')
      ? sayer('nodes').warning(
          name,
          'listens for no other nodes: an outage of the coordinator would stop what it runs, and what it votes for',
          `on ${name}: holdfast doctor`,
        )
      : [],
  );
}

function lostText(node: Node): string {
  const text = `has not reported ${since(node, 0)}`;
  return node.note === undefined ? text : `${node.note}; ${text}`;
}

const since = ({ lastSeenMs }: Node, decimals: number) =>
  lastSeenMs === null ? 'since the coordinator started' : `for ${(lastSeenMs / 1_000).toFixed(decimals)} s`;

function lostFix(name: string, { note }: Node, start: string): string {
  if (note !== undefined) return start;
  return `power it on, look at its network; ${start}; for good: holdfast node remove ${name}`;
}

/** For a group whose owner has gone silent: it may still run there. */
function unheardText({ owner, unheardMs = 0, state }: Group): string {
  const text = `ran on ${owner} when that was last heard of, which has not answered for ${(unheardMs / 1_000).toFixed(1)} s`;
  return state === 'waiting' ? `${text}, and may run there still, as it is to be left as it is` : text;
}

function groupFindings(name: string, group: Group, nodes: Status['nodes']): Finding[] {
  const { ok, warning, error } = sayer('groups');
  const why = `mend what \`holdfast why ${name}\` names`;
  if (group.down !== undefined)
    return error(
      name,
      `is not served: ${group.down.join(', ')} does not run on ${group.owner}, and nobody starts it meanwhile`,
      `start it there; or let the cluster do it: ${group.paused === undefined ? `holdfast node ready ${group.owner}` : `holdfast group resume ${name}`}`,
    );
  if (serviceOf(group) === 'unheard') return warning(name, unheardText(group), `holdfast why ${name}`);
  switch (group.state) {
    case 'failed':
      return error(name, `has failed${because(group.reason)}`, `${why}; then: holdfast group cleanup ${name}`);
    case 'waiting':
      return error(name, `is waiting${because(group.reason)}`, why);
    case 'degraded':
      return warning(name, `runs degraded${because(group.reason)}`, `${why}; holdfast status ${name}`);
    case 'stopped':
      return ok(name, 'is stopped on purpose');
    case 'starting':
    case 'stopping':
    case 'moving':
      return warning(name, `is ${group.state}, and not served yet${because(group.reason)}`, `holdfast status ${name}`);
    case 'running':
      break;
    default:
      return group.state satisfies never;
  }
  const unwell = unwellOf(group);
  if (unwell !== undefined) return warning(name, `runs, but ${unwell}`, `holdfast status ${name}`);
  if (staysPut(group, nodes)) return [];
  if (hasNoTakeover(group) && !unheard(group))
    return warning(
      name,
      `has no automatic takeover${because(group.outage?.reason)}`,
      `bring the other nodes back, and they vote again by themselves: holdfast why ${name}`,
    );
  const could = group.candidates.filter(({ node, eligible }) => eligible || node === group.owner);
  if (group.candidates.length < 2)
    return ok(
      name,
      `is ${group.state}; may run on ${group.candidates[0]?.node ?? 'no node'} alone, as its \`on\` list says: there is no takeover`,
    );
  if (could.length >= 2) return ok(name, `is ${group.state}; ${could.map(({ node }) => node).join(', ')} could run it`);
  const others = group.candidates
    .filter((candidate) => !could.includes(candidate))
    .map(
      ({ node, reasons }) =>
        `${node} ${reasons[0] === undefined ? 'cannot' : reasonText(reasons[0], { group: name, node })}`,
    )
    .join('; ');
  if (!lacksSuccessor(group)) return ok(name, `is ${group.state}; ${others}`);
  return warning(name, `only ${could[0]?.node ?? 'no node'} could run it, so there is no takeover: ${others}`, why);
}

/** A running group that would stop in an outage of the coordinator, although the document does not ask for that. */
function outageFindings(name: string, group: Group): Finding[] {
  if (!isExposed(group)) return [];
  const voters = group.outage?.voters.join(', ') ?? '';
  return sayer('groups').warning(
    name,
    `would be stopped by an outage of the coordinator${because(group.outage?.reason)}`,
    `holdfast doctor, on each of its voters (${voters})`,
  );
}

/** A group that another node would run without one of its non-critical resources. */
function missingFindings(name: string, group: Group): Finding[] {
  return missingAfter(group).flatMap(({ node, resource, reason }) =>
    sayer('groups').warning(name, `would run on ${node} without ${resource}: ${reason}`, `mend that on ${node}`),
  );
}

/** A group that could run on two nodes at once. */
export function riskFinding(name: string, risk: Risk): Finding[] {
  const { what, fix } = riskText(risk);
  return sayer('groups').warning(name, what, fix);
}

/** Older drills say little of the cluster as it is. */
const DRILL_EVERY_MS = 90 * 86_400_000;

function drillFindings({ at, createdAt, lastDrill, groups }: Status): Finding[] {
  const { ok, warning } = sayer('coordinator');
  if (createdAt === undefined || Object.keys(groups).length === 0) return [];
  const again = 'holdfast drill coordinator';
  const isLong = Date.parse(at) - Date.parse(lastDrill?.at ?? createdAt) > DRILL_EVERY_MS;
  if (isLong)
    return warning('drill', 'no drill for 90 days: would everything go on if the coordinator were away?', again);
  if (lastDrill === undefined) return [];
  const day = lastDrill.at.slice(0, 10);
  return lastDrill.passed
    ? ok('drill', `the last one, ${day}, has found nothing that an outage of the coordinator would stop`)
    : warning('drill', `the last one, ${day}: ${lastDrill.detail}`, `mend that; then: ${again}`);
}

/** Leases that ran out on nodes that were up mean that the lease is too short for this network or these machines. */
function leaseFindings({ status, timing, events }: ClusterFacts): Finding[] {
  const { ok, warning } = sayer('timing');
  if (timing === undefined) return [];
  const since = Date.parse(status.at) - LOOK_BACK_MS;
  const lost = events.filter(
    ({ at, kind }) => (kind === 'agent.lease-lost' || kind === 'agent.fuse-fired') && Date.parse(at) >= since,
  );
  if (lost.length === 0)
    return ok(
      'lease',
      `of ${timing.leaseMs} ms; no agent that was up has let one run out within a day, as far as the newest events tell`,
    );
  const counts = Map.groupBy(lost, ({ node }) => node ?? 'unknown');
  const nodes = [...counts].map(([node, all]) => `${node} ${all.length}×`).join(', ');
  return warning(
    'lease',
    `of ${timing.leaseMs} ms ran out on nodes that were up within a day: ${nodes}`,
    timing.leaseMs < 10_000
      ? 'look at load and network of those nodes (holdfast events --since 24h); a longer lease forgives more: `lease: wan` in the document'
      : 'look at load and network of those nodes (holdfast events --since 24h)',
  );
}
