/** The shortest timing of `lease: auto` that the platform, the document and each node allow. */
import type { AutoLeaseCause } from '../../../schemas/api/auto-lease.ts';
import type { Config } from '../../../schemas/document/config.ts';
import {
  AGENT_RESTART_MS,
  AUTO_MARGIN,
  AUTO_MAX_RESOURCES,
  AUTO_TIMINGS,
  LEASE_PROFILES,
  type LeaseTiming,
  renewalSlackMs,
} from '../../../schemas/lease-timing.ts';
import { isSlowToFence } from '../../../schemas/resources/index.ts';
import { ADAPTS_LEASE } from '../../../schemas/wire/capabilities.ts';
import { fencingProblem, hostResetOf } from '../../../schemas/wire/fencing.ts';
import type { Delays } from '../../../schemas/wire/report.ts';
import { computedOnce } from '../model/memo.ts';
import { supports } from '../model/records.ts';
import type { ClusterState, NodeRecord } from '../model/state.ts';
import { liveNode } from './liveness.ts';

/** A lower bound for the timing. */
export interface Demand {
  readonly timing: LeaseTiming;
  readonly cause: AutoLeaseCause;
}

const { default: DEFAULT, wan: LONGEST } = LEASE_PROFILES;

/** @param limit the result if no shorter timing fits. */
function shortest(fits: (timing: LeaseTiming) => boolean, limit: LeaseTiming = LONGEST): LeaseTiming {
  return AUTO_TIMINGS.find((timing) => timing === limit || fits(timing)) ?? limit;
}

const SHORTEST: Demand = { timing: shortest(() => true), cause: { by: 'shortest' } };

/** The demand for the longest lease. Of equal ones the first counts, so lasting causes come before measured ones. */
export function strictestDemand(state: ClusterState, config: Config): Demand {
  const nodes = activeMembers(state);
  const demands: Demand[] = [
    ...(state.volatile.isMetered === true ? [{ timing: DEFAULT, cause: { by: 'cloudflare' } } as const] : []),
    ...documentDemands(config),
    ...nodes.flatMap(nodeDemands),
    ...nodes.flatMap(({ name, lost }) => measuredDemands(name, lost ? undefined : liveNode(state, name)?.delays)),
  ];
  return demands.reduce((most, one) => (isStricter(one, most) ? one : most), SHORTEST);
}

/** Of nodes with the same cause the slowest counts, because replies to the others wait for its report. */
function isStricter({ timing, cause }: Demand, than: Demand): boolean {
  if (timing !== than.timing) return timing.leaseMs > than.timing.leaseMs;
  return cause.by === than.cause.by && 'ms' in cause && 'ms' in than.cause && cause.ms > than.cause.ms;
}

/** The members whose agent has run. A lost one counts, because it returns with its watchdog and its version. */
export function activeMembers({ durable }: ClusterState): NodeRecord[] {
  return Object.values(durable.nodes).filter(({ removed, agentVersion }) => !removed && agentVersion !== null);
}

/** The shorter timings leave only 0.2 s to 0.4 s for a forced stop, and rely on promises to bridge a late reply. */
const documentDemands = computedOnce(({ groups, nodes }: Config): Demand[] => {
  const leased = Object.values(groups).filter(({ everywhere }) => everywhere !== true);
  const slow = leased.flatMap(({ name: group, resources }) =>
    resources.filter(isSlowToFence).map(({ id }) => ({ by: 'slow-fencing', group, resource: id }) as const),
  );
  const many = nodes.flatMap((node) => {
    const resources = leased.filter(({ on }) => on.includes(node)).flatMap((group) => group.resources).length;
    return resources > AUTO_MAX_RESOURCES ? [{ by: 'many-resources', node, resources } as const] : [];
  });
  const unbacked = leased.filter(({ requires }) => requires === 'uplink');
  const uplink = unbacked.map(({ name: group }) => ({ by: 'requires-uplink', group }) as const);
  return [...slow, ...uplink, ...many].slice(0, 1).map((cause) => ({ timing: DEFAULT, cause }));
});

const nodeDemands = computedOnce((record: NodeRecord): Demand[] => {
  const { name: node, fuse } = record;
  if (!supports(record, ADAPTS_LEASE)) return [{ timing: DEFAULT, cause: { by: 'old-agent', node } }];
  // a watchdog that fits no timing is reported as a problem of the node, which then starts nothing
  const timing = AUTO_TIMINGS.find((one) => fencingProblem(one, hostResetOf(fuse)) === undefined);
  return timing === undefined ? [] : [{ timing, cause: { by: 'watchdog', node } }];
});

function measuredDemands(node: string, delays: Delays | undefined): Demand[] {
  if (delays === undefined) return [];
  const { usualMs, longestMs, writeMs, startMs } = delays;
  // the margin alone must not make failovers slower than `default`
  const tolerates =
    (ms: number, extraMs = 0) =>
    (timing: LeaseTiming) =>
      (timing.leaseMs < DEFAULT.leaseMs ? AUTO_MARGIN : 1) * ms + extraMs <= renewalSlackMs(timing);
  return [
    { timing: shortest(tolerates(startMs, AGENT_RESTART_MS)), cause: { by: 'slow-start', node, ms: startMs } },
    { timing: shortest(tolerates(writeMs)), cause: { by: 'slow-disk', node, ms: writeMs } },
    // before its retry; every timing then has more than the margin
    { timing: shortest(({ retryMs }) => usualMs <= retryMs), cause: { by: 'slow-replies', node, ms: usualMs } },
    // one late reply may be an outage, which promises cover
    { timing: shortest(tolerates(longestMs), DEFAULT), cause: { by: 'late-reply', node, ms: longestMs } },
  ];
}
