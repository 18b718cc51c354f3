/**
 * Whether a node meets what a group needs to start there. It keeps a group from starting, never from running on: an owner that does not meet the needs has
 * the group until another node can take it (giving-way.ts).
 */

import { hasCode, refuses, UNMET } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { TELLS_NEEDS } from '../../../schemas/wire/abilities.ts';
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

export type Fitness =
  /** `wavers`: it may be over in a moment. */
  | { readonly is: 'fit'; readonly since: number; readonly wavers?: true }
  /** `foreseen`: it meets them until a change, which waits for the group to leave. `wavers`: as with `fit`. */
  | {
      readonly is: 'unfit';
      readonly since: number;
      readonly unmet: NodeCondition[];
      readonly foreseen?: true;
      readonly wavers?: true;
    }
  | { readonly is: 'unknown'; readonly why: string };

type GivenWay = Volatile['givesWay'][string];

const ALWAYS_FIT: Fitness = { is: 'fit', since: 0 };

/** @returns undefined: the group has no condition of this sort. */
type Source = (state: ClusterState, group: string, node: string) => Fitness | undefined;

const SOURCES: readonly Source[] = [byStanding, byCompanions];

/** Does the node meet everything that the group needs there? `since`: when that last changed, by the coordinator's clock. */
export function fitness(state: ClusterState, group: string, node: string): Fitness {
  const found = SOURCES.flatMap((source) => source(state, group, node) ?? []);
  if (found.length < 2) return found[0] ?? ALWAYS_FIT;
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

/** Most clusters have none, and every report asks for them. */
export function groupsWithNeeds({ durable: { config } }: ClusterState): readonly GroupConfig[] {
  return config === null ? [] : needyIn(config);
}

const needyIn = computedOnce((config: Config): readonly GroupConfig[] =>
  Object.values(config.groups).filter(
    ({ needs = [], with: leaders }) =>
      needs.length > 0 || leaders.some((leader) => config.groups[leader]?.everywhere === true),
  ),
);

function hasConditions({ durable }: ClusterState, group: string): boolean {
  return (durable.config?.groups[group]?.needs ?? []).length > 0;
}

/** Groups that it is `with` and that run everywhere: it runs where they are served. */
function companionsOf(state: ClusterState, group: string): string[] {
  const { with: leaders = [] } = state.durable.config?.groups[group] ?? {};
  return leaders.filter((leader) => runsEverywhere(state, leader));
}

/** `needs`: as the node itself reports. */
function byStanding(state: ClusterState, group: string, node: string): Fitness | undefined {
  if (!hasConditions(state, group)) return undefined;
  const told = state.volatile.nodes[node]?.standings?.[group];
  // by another document there may have been other needs
  // mutant: needs/document
  if (told !== undefined && documentRevision(told.revision) === state.durable.revision) {
    const wavers = told.wavers === true ? ({ wavers: true } as const) : {};
    const unmet = told.unmet.map(({ need, reason, leader }) =>
      blocking(leader === true ? 'not-leader' : 'need-unmet', group, need, reason),
    );
    return unmet.length === 0
      ? { is: 'fit', since: told.at, ...wavers }
      : { is: 'unfit', since: told.at, unmet, ...wavers };
  }
  const why = tellsNeeds(state, node)
    ? 'has not said yet whether it meets them'
    : 'its agent does not know `needs`; upgrade it';
  return { is: 'unknown', why };
}

const tellsNeeds = ({ durable }: ClusterState, node: string) => supports(durable.nodes[node], TELLS_NEEDS);

/** Will the node say soon whether it meets the needs? */
export function hasYetToTell(state: ClusterState, group: string, node: string): boolean {
  return byStanding(state, group, node)?.is === 'unknown' && tellsNeeds(state, node);
}

/** `with` a group that runs everywhere: as the node reports that group. */
function byCompanions(state: ClusterState, name: string, node: string): Fitness | undefined {
  const companions = companionsOf(state, name);
  if (companions.length === 0) return undefined;
  const now = state.volatile.lastEventAt;
  const unmet: NodeCondition[] = [];
  let since = 0;
  let foreseen = true;
  for (const companion of companions) {
    const down = (reason: string) => blocking('companion-down', name, `with: ${companion}`, reason);
    const group = state.durable.groups[companion];
    const told = instanceOn(state, companion, node, now);
    since = Math.max(since, Math.min(now, told?.since ?? 0));
    if (group !== undefined && isServedOn(state, group, node, now)) {
      const isNext =
        group.everywhere?.turn?.node === node && told?.waits === true && !awaitsSuccessor(state, group, node, now);
      if (isNext) unmet.push(down('a change is about to take it down there'));
      continue;
    }
    foreseen = false;
    const isHere = state.durable.config?.groups[companion]?.on.includes(node) === true && canRunEverywhere(state, node);
    if (told === undefined && isHere) return { is: 'unknown', why: `has not said yet whether ${companion} runs there` };
    const outside = group && outsideOfQuorum(group, node);
    const running = outside && (outside === 'partitioned' ? 'has no quorum there' : 'is catching up there');
    const reason = told === undefined ? 'does not run there' : (running ?? instanceStateText(told, ' there'));
    unmet.push(down(`${companion} ${reason}`));
  }
  if (unmet.length === 0) return { is: 'fit', since };
  return { is: 'unfit', since, unmet, ...(foreseen ? { foreseen } : {}) };
}

/** What the needs of the group have against this node. Nothing against an owner of which they are unknown, nor where the group runs already. */
export function objectionsByNeeds(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  const found = fitness(state, group.name, node);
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
export function isNotLeader(found: Fitness): boolean {
  return found.is === 'unfit' && found.unmet.every(({ code }) => code === 'not-leader');
}

export function isByNeeds(reason: Reason): boolean {
  return hasCode(reason, 'needs-unknown', ...UNMET);
}

/** What a node does not meet, in words: `service haproxy: it is inactive`. */
export function unmetText(unmet: NodeCondition[]): string {
  return unmet.map(({ resource, reason }) => `\`${resource}\`: ${reason}`).join('; ');
}

/** Set when the owner is to give the group back, or has done so, because another node meets its needs. */
export function wayGiven({ volatile }: ClusterState, { name, lease }: GroupRecord): GivenWay | undefined {
  const given = volatile.givesWay[name];
  return lease !== null && given?.epoch === lease.epoch ? given : undefined;
}

/**
 * The node that had the group up last and gave it back for one that meets its needs. Where nobody can take the group any more, or that one could not start
 * it, it takes the group back, so that a need costs nobody a group that was up.
 */
export function gaveWay({ volatile }: ClusterState, { name, lease, lastServedBy }: GroupRecord): string | undefined {
  const given = volatile.givesWay[name];
  if (lease?.released !== true || given === undefined) return undefined;
  if (given.epoch === lease.epoch) return lease.owner;
  return lease.failed === true && lease.owner === given.to && lastServedBy === given.from ? given.from : undefined;
}

export function wayText(owner: string, { to, why }: GivenWay): string {
  return `${owner} does not meet ${why}; ${to} does`;
}

/** The standings after a report. @returns the old object where it says the same, so that nothing counts as changed. */
export function standingsAfter(before: NodeLive | undefined, report: Report, now: number): NodeLive['standings'] {
  const known = before?.incarnation === report.incarnation ? before.standings : undefined;
  if (report.standings === undefined) return known;
  const { sentMs = 0 } = report;
  const told = Object.fromEntries(
    report.standings.map(({ group, ...standing }) => {
      const old = known?.[group];
      const at = old?.sinceMs === standing.sinceMs ? old.at : now - Math.max(0, sentMs - standing.sinceMs);
      return [group, unlessEqual(old, { ...standing, at })];
    }),
  );
  return known !== undefined && haveSameEntries(told, known) ? known : told;
}
