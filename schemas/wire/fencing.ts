/**
 * The fencing of a node, and the timing that follows from it. The timing of a cluster (lease-timing.ts) assumes the guard alone; a node with a reset
 * behind its guard, by a watchdog or sysrq, adds that.
 *
 * How the stop budget S is spent before a deadline, with a watchdog of W in the profile `default` (S 1.5 s, W 1 s, δ 0.2 s):
 *
 *   deadline − S         1.5 s   the agent begins to stop by force; the guard does 0.15 s later if it has not
 *   deadline − W − δ     1.2 s   the last pet: from here on only the proof that nothing is left prevents the reset
 *   deadline − S/3 − δ   0.7 s   the guard ends the agent and fences the resources itself
 *   deadline − δ         0.2 s   the reset, unless all of it has been read back as gone; δ is what a reset takes
 *   deadline                     nothing runs here
 *
 * If the agent is gone or hangs, the guard stops petting when it begins, 0.15 s after deadline − S, and the reset follows W later at the latest.
 */
import * as z from 'zod';
import {
  activationReserveMs,
  CLOCK_GRANULARITY_MS,
  GUARD_LATENESS_MS,
  LEASE_PROFILES,
  type LeaseTiming,
  timingProblem,
} from '../lease-timing.ts';
import { MAX_DETAIL_LENGTH } from '../limits.ts';

/** As a node reports it. `problem`: it cannot use the reset that it is set up with, and starts nothing. */
export const fencingSchema = z.object({
  kind: z.enum(['guard', 'sysrq', 'watchdog']),
  /** W of the watchdog. */
  timeoutMs: z.int().positive().optional(),
  /** The shortest timeout that the watchdog's driver accepts, if that is above one second. */
  minTimeoutMs: z.int().positive().optional(),
  problem: z.string().max(MAX_DETAIL_LENGTH).optional(),
});
export type Fencing = z.infer<typeof fencingSchema>;

/** The fencing that a group may require of its nodes. */
export const FENCES = ['guard', 'watchdog'] as const;
export type Fence = (typeof FENCES)[number];
/**
 * The values in a document. `always`: the watchdog resets the node even if the guard could take the group away. On the wire and in the API it is
 * `watchdog` with `resetAlways`, so that older versions still demand the watchdog. Likewise, `power` is `watchdog` with `powerFenced`.
 */
export const WRITTEN_FENCES = [...FENCES, 'always', 'power'] as const;

/** The host reset that backs up a node's guard. A watchdog has its driver's timeout limits, if known. */
export type HostReset =
  | { readonly kind: 'none' | 'sysrq' }
  | { readonly kind: 'watchdog'; readonly leastS?: number | undefined; readonly mostS?: number | undefined };

/** The reset of a node that reports this fencing. */
export function hostResetOf(fencing: Fencing | undefined): HostReset {
  if (fencing?.kind === 'watchdog') return { kind: 'watchdog', leastS: (fencing.minTimeoutMs ?? 1_000) / 1_000 };
  return { kind: fencing?.kind === 'sysrq' ? 'sysrq' : 'none' };
}

/** The time-out of a watchdog is at most a lease divided by this: the rest is for late renewals. */
const LEASE_PARTS = 4;
/** With a reset behind it, the guard gets S divided by this. */
const STOP_PARTS = 3;

/** W of the watchdog: as long as the lease allows, in whole seconds and within the limits of the driver. */
export function watchdogSeconds(
  t: LeaseTiming,
  { leastS = 1, mostS = Number.POSITIVE_INFINITY }: { leastS?: number | undefined; mostS?: number | undefined },
): number {
  return Math.min(Math.max(1, leastS, Math.floor(t.leaseMs / LEASE_PARTS / 1_000)), mostS);
}

/** The timing of a node with this reset. */
export function timingWith(t: LeaseTiming, reset: HostReset): LeaseTiming {
  if (reset.kind === 'none') return { ...t, watchdogMs: undefined };
  const fuseMs = Math.max(GUARD_LATENESS_MS, Math.floor(t.stopMs / STOP_PARTS));
  return { ...t, fuseMs, watchdogMs: reset.kind === 'watchdog' ? watchdogSeconds(t, reset) * 1_000 : undefined };
}

/** @returns why a node with this reset cannot keep this timing, with the sum and a profile that fits; undefined if it can. */
export function fencingProblem(t: LeaseTiming, reset: HostReset): string | undefined {
  const problem = sumProblem(timingWith(t, reset));
  if (problem === undefined) return undefined;
  const fitting = Object.entries(LEASE_PROFILES).find(
    ([, profile]) => sumProblem(timingWith(profile, reset)) === undefined,
  );
  const advice =
    fitting === undefined
      ? 'no profile fits it: a longer `lease: {ttl, renew}`, or --reset=none on this node'
      : `use the profile ${fitting[0]}, or --reset=none on this node`;
  return `${problem}; ${advice}`;
}

/** I1, I2 and I6 with the watchdog in them. */
function sumProblem(t: LeaseTiming): string | undefined {
  const { watchdogMs, resetMs, stopMs, leaseMs, retryMs } = t;
  if (watchdogMs === undefined) return timingProblem(t);
  const sum = watchdogMs + resetMs;
  // mutant: watchdog/too-slow
  if (sum > stopMs)
    return `watchdog ${watchdogMs} + reset ${resetMs} = ${sum} ms exceeds the stop budget ${stopMs} ms of a lease of ${leaseMs} ms (I2)`;
  const reserve = activationReserveMs(t) + CLOCK_GRANULARITY_MS;
  // mutant: watchdog/no-start
  if (reserve + retryMs > leaseMs)
    return `stop ${stopMs} + watchdog ${watchdogMs} + reset ${resetMs} ms leave too little of a lease of ${leaseMs} ms to start anything (I6)`;
  return timingProblem(t);
}
