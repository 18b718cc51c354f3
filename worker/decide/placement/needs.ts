/**
 * Whether a node meets the needs of a group. Unmet needs prevent a start, but never stop a running group: the owner
 * keeps it until another node can take over (../reconcile/needs-failover.ts).
 */

import { hasCode, refuses, UNMET } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { REPORTS_NEEDS } from '../../../schemas/wire/capabilities.ts';
import { blocking, type NodeCondition } from '../../../schemas/wire/conditions.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { documentRevision } from '../../../schemas/wire/revisions.ts';
import {
  canRunEverywhere,
  instanceOn,
  instanceStateText,
  isServedOn,
  outsideOfQuorum,
  runsEverywhere,
} from '../instances/instances.ts';
import { awaitsSuccessor } from '../instances/rolling.ts';
import { currentOwner } from '../leases/lease.ts';
import { computedOnce } from '../model/memo.ts';
import { haveSameEntries, iso, supports, unlessEqual } from '../model/records.ts';
import type { ClusterState, GroupRecord, NodeLive, Volatile } from '../model/state.ts';
import { alreadyRunning } from './already-running.ts';

export type NodeNeedsStatus =
  /** `wavers`: the status may be about to change. */
  | { readonly is: 'fit'; readonly since: number; readonly wavers?: true }
  /** `foreseen`: the needs are still met, but a change that will break them waits for the group to leave. */
  | {
      readonly is: 'unfit';
      readonly since: number;
      readonly unmet: NodeCondition[];
      readonly foreseen?: true;
      readonly wavers?: true;
    }
  | { readonly is: 'unknown'; readonly why: string };

type NeedsMove = Volatile['yields'][string];

const NO_NEEDS: NodeNeedsStatus = { is: 'fit', since: 0 };

/** Whether the node meets all needs of the group. `since` is the last transition, by the coordinator's clock. */
export function needsStatusOf(state: ClusterState, group: string, node: string): NodeNeedsStatus {
  const found = [byReportedNeeds(state, group, node), byCompanions(state, group, node)].filter(
    (one) => one !== undefined,
  );
  if (found.length < 2) return found[0] ?? NO_NEEDS;
  const unfit = found.filter((one) => one.is === 'unfit');
  if (unfit.length > 0) {
    const since = Math.min(...unfit.map((one) => one.since));
    const foreseen = unfit.every((one) => one.foreseen === true) ? ({ foreseen: true } as const) : {};
    const wavers = unfit.every((one) => one.wavers === true) ? ({ wavers: true } as const) : {};
    return { is: 'unfit', since, unmet: unfit.flatMap(({ unmet }) => unmet), ...foreseen, ...wavers };
  }
  const fit = found.filter((one) => one.is === 'fit');
  const wavers = fit.some((one) => one.wavers === true) ? ({ wavers: true } as const) : {};
  const since = Math.max(...fit.map((one) => one.since));
  return found.find((one) => one.is === 'unknown') ?? { is: 'fit', since, ...wavers };
}

/** Cached: this is called for every report, and most clusters have no needs. */
export function groupsWithNeeds({ durable: { config } }: ClusterState): readonly GroupConfig[] {
  return config === null ? [] : groupsWithNeedsIn(config);
}

const groupsWithNeedsIn = computedOnce((config: Config): readonly GroupConfig[] =>
  Object.values(config.groups).filter(
    ({ needs = [], with: leaders }) =>
      needs.length > 0 || leaders.some((leader) => config.groups[leader]?.everywhere === true),
  ),
);

/** Evaluates `needs` from the node's report; undefined if the group has none. */
function byReportedNeeds(state: ClusterState, group: string, node: string): NodeNeedsStatus | undefined {
  if ((state.durable.config?.groups[group]?.needs ?? []).length === 0) return undefined;
  const reported = state.volatile.nodes[node]?.standings?.[group];
  // another revision of the document may have declared other needs
  // mutant: needs/document
  if (reported !== undefined && documentRevision(reported.revision) === state.durable.revision) {
    const wavers = reported.wavers === true ? ({ wavers: true } as const) : {};
    const unmet = reported.unmet.map(({ need, reason, leader }) =>
      blocking(leader === true ? 'not-leader' : 'need-unmet', group, need, reason),
    );
    return unmet.length === 0
      ? { is: 'fit', since: reported.at, ...wavers }
      : { is: 'unfit', since: reported.at, unmet, ...wavers };
  }
  const why = reportsNeeds(state, node)
    ? 'has not reported yet whether it meets them'
    : 'its agent does not support `needs`; upgrade it';
  return { is: 'unknown', why };
}

const reportsNeeds = ({ durable }: ClusterState, node: string) => supports(durable.nodes[node], REPORTS_NEEDS);

/** True if the node supports `needs` but has not reported their status yet. */
export function awaitsNeedsReport(state: ClusterState, group: string, node: string): boolean {
  return byReportedNeeds(state, group, node)?.is === 'unknown' && reportsNeeds(state, node);
}

/** A group runs only where the everywhere groups in its `with` are served. Undefined if there are none. */
function byCompanions(state: ClusterState, name: string, node: string): NodeNeedsStatus | undefined {
  const companions = (state.durable.config?.groups[name]?.with ?? []).filter((leader) => runsEverywhere(state, leader));
  if (companions.length === 0) return undefined;
  const now = state.volatile.lastEventAt;
  const unmet: NodeCondition[] = [];
  let since = 0;
  let foreseen = true;
  for (const companion of companions) {
    const down = (reason: string) => blocking('companion-down', name, `with: ${companion}`, reason);
    const group = state.durable.groups[companion];
    const reported = instanceOn(state, companion, node, now);
    since = Math.max(since, Math.min(now, reported?.since ?? 0));
    if (group !== undefined && isServedOn(state, group, node, now)) {
      const isNext =
        group.everywhere?.turn?.node === node && reported?.waits === true && !awaitsSuccessor(state, group, node, now);
      if (isNext) unmet.push(down('a rolling change is about to stop it there'));
      continue;
    }
    foreseen = false;
    const isHere = state.durable.config?.groups[companion]?.on.includes(node) === true && canRunEverywhere(state, node);
    if (reported === undefined && isHere)
      return { is: 'unknown', why: `has not reported yet whether ${companion} runs there` };
    const outside = group && outsideOfQuorum(group, node);
    const running = outside && (outside === 'partitioned' ? 'has no quorum there' : 'is catching up there');
    const reason = reported === undefined ? 'does not run there' : (running ?? instanceStateText(reported, ' there'));
    unmet.push(down(`${companion} ${reason}`));
  }
  if (unmet.length === 0) return { is: 'fit', since };
  return { is: 'unfit', since, unmet, ...(foreseen ? { foreseen } : {}) };
}

/** Unmet or unknown needs. Unknown needs do not count against the owner, and none where the group already runs. */
export function needsViolations(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  const found = needsStatusOf(state, group.name, node);
  if (found.is === 'fit' || alreadyRunning(state, group, node, now).length > 0) return [];
  // mutant: needs/start
  if (found.is === 'unfit') {
    const since = iso(found.since);
    return found.unmet.map(({ code, resource, reason }) => ({ ...refuses(code, resource, reason), since }));
  }
  if (currentOwner(state, group, now) === node) return [];
  return [refuses('needs-unknown', 'needs', found.why)];
}

/** True if only leader-only conditions are unmet. Another node meets them, or will, so this is no fault. */
export function isNotLeader(found: NodeNeedsStatus): boolean {
  return found.is === 'unfit' && found.unmet.every(({ code }) => code === 'not-leader');
}

export function isNeedsViolation(reason: Reason): boolean {
  return hasCode(reason, 'needs-unknown', ...UNMET);
}

/** Renders unmet needs: `service haproxy: it is inactive`. */
export function unmetText(unmet: NodeCondition[]): string {
  return unmet.map(({ resource, reason }) => `\`${resource}\`: ${reason}`).join('; ');
}

/** Set if the owner must release the group, or has released it, to a node that meets its needs. */
export function needsMoveOf({ volatile }: ClusterState, { name, lease }: GroupRecord): NeedsMove | undefined {
  const move = volatile.yields[name];
  return lease !== null && move?.epoch === lease.epoch ? move : undefined;
}

/**
 * The node that last served the group and released it over unmet needs. It takes the group back if no node is eligible
 * any more or the successor failed to start, so that a need never takes down a group that was up.
 */
export function fallbackOwner(
  { volatile }: ClusterState,
  { name, lease, lastServedBy }: GroupRecord,
): string | undefined {
  const move = volatile.yields[name];
  if (lease?.released !== true || move === undefined) return undefined;
  if (move.epoch === lease.epoch) return lease.owner;
  return lease.failed === true && lease.owner === move.to && lastServedBy === move.from ? move.from : undefined;
}

export function needsMoveText(owner: string, { to, why }: NeedsMove): string {
  return `${owner} does not meet ${why}; ${to} does`;
}

/** The needs statuses after a report. @returns the previous object if equal, so that no change is detected. */
export function needsStatusesAfter(before: NodeLive | undefined, report: Report, now: number): NodeLive['standings'] {
  const known = before?.incarnation === report.incarnation ? before.standings : undefined;
  if (report.standings === undefined) return known;
  const { sentMs = 0 } = report;
  const reported = Object.fromEntries(
    report.standings.map(({ group, ...status }) => {
      const old = known?.[group];
      const at = old?.sinceMs === status.sinceMs ? old.at : now - Math.max(0, sentMs - status.sinceMs);
      return [group, unlessEqual(old, { ...status, at })];
    }),
  );
  return known !== undefined && haveSameEntries(reported, known) ? known : reported;
}
