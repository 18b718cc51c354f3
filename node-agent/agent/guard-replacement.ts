/**
 * O6: a paused group survives a lost guard. Its pause extension leaves time to start a new guard and restore the lost
 * one's state. The next agent continues the incarnation. Groups that are not paused are stopped first (O4).
 */
import { CLOCK_GRANULARITY_MS } from '../../schemas/lease-timing.ts';
import {
  guardFireInstant,
  type KeepEvent,
  type KeepState,
  pauseExtensionEnd,
  QUARANTINE_NOTE,
} from '../leases/index.ts';
import type { Machine } from './machine.ts';
import type { Parts } from './parts.ts';

/** The minimum remaining pause: other groups stop first, and a guard's start may take seconds to fail. */
const MIN_PAUSE_LEFT_MS = 60_000;

/** How long the other groups may take to go down. Meanwhile the paused ones have no guard. */
const OTHERS_DOWN_MS = 20_000;

/** The paused groups that keep running. None with a watchdog, which resets the machine when the guard is lost. */
export function groupsOutlivingGuard({ leases, hostReset }: KeepState, nowMs: number): string[] {
  if (hostReset?.kind === 'watchdog') return [];
  return Object.entries(leases)
    .filter(
      ([, lease]) =>
        lease.phase === 'active' && lease.paused === true && pauseExtensionEnd(lease) > nowMs + MIN_PAUSE_LEFT_MS,
    )
    .map(([group]) => group);
}

/** True if the event needs the guard, or would change the state that the new guard gets for the paused groups. */
export function waitsForGuard(paused: readonly string[], event: KeepEvent): boolean {
  if (event.type === 'unprotected') return paused.includes(event.group);
  return event.type === 'reply' || event.type === 'ask' || event.type === 'promised';
}

export interface Replacement {
  readonly paused: readonly string[];
  readonly keep: () => KeepState;
  readonly machine: Pick<Machine, 'clock' | 'cgroups' | 'connectGuard'>;
  readonly parts: Pick<Parts, 'groups' | 'journal'>;
}

/** @throws if the paused groups are not guarded again; they have to be stopped then. */
export async function replaceGuard({ paused, keep, machine, parts }: Replacement): Promise<void> {
  const { clock } = machine;
  const areOthersDown = () => Object.keys(keep().leases).every((group) => paused.includes(group));
  const waitFor = async (isMet: () => boolean, withinMs: number) => {
    const untilMs = clock.bootMs() + withinMs;
    while (!isMet() && clock.bootMs() < untilMs) await clock.sleep(CLOCK_GRANULARITY_MS);
  };
  await waitFor(areOthersDown, OTHERS_DOWN_MS);
  // the journal ends with this agent
  await waitFor(() => parts.journal.pending === 0, keep().timing.stopMs);
  if (!areOthersDown()) throw new Error('other groups are not down in time');
  const guard = await machine.connectGuard(() => undefined);
  try {
    await guard.hello();
    const state = keep();
    if ((await guard.state()).incarnation !== undefined) throw new Error('the guard that was lost still runs');
    await guard.note(QUARANTINE_NOTE, String(state.quarantineEndMs));
    // longer by S: the guard refuses a promise that has ended by the time that it arrives
    for (const [group, promise] of Object.entries(state.promises))
      if (promise.untilMs > clock.bootMs())
        await guard.promise({ ...promise, group, untilMs: promise.untilMs + state.timing.stopMs });
    for (const [group, lease] of Object.entries(state.leases)) {
      const until = (deadlineMs: number) => {
        return { group, epoch: lease.epoch, deadlineMs, fireAtMs: guardFireInstant(state, lease, deadlineMs) };
      };
      const renewedMs = Math.max(lease.deadlineMs, clock.bootMs() + state.timing.leaseMs);
      await guard.arm(until(Math.min(renewedMs, pauseExtensionEnd(lease))), lease.nextVoters ?? lease.voters);
      const cgroup = machine.cgroups?.group(group);
      if (cgroup !== undefined) await guard.hold(group, { kind: 'cgroup', path: cgroup.path });
      for (const holding of (await parts.groups.get(group)?.holdings()) ?? []) await guard.hold(group, holding);
      // last: it renews the lifetime of the addresses that the guard knows
      await guard.rest(until(pauseExtensionEnd(lease)));
    }
    // only now: after a failure these leases are released, and the next agent must not renew them
    await guard.setIncarnation(state.incarnation);
  } finally {
    guard.close();
  }
}
