/**
 * O6: a paused group outlives a lost guard. Nobody else is granted the group while its lease rests, so there is time to start another guard and to give it
 * all that the lost one knew. The incarnation goes on, with the next agent. Groups that are not paused are stopped first, as with any lost guard (O4).
 */
import { CLOCK_GRANULARITY_MS } from '../../schemas/limits.ts';
import { guardFireInstant, type KeepEvent, type KeepState, QUARANTINE_NOTE, restsUntil } from '../leases/index.ts';
import type { Machine } from './machine.ts';
import type { Parts } from './parts.ts';

/** So much of a pause must remain: other groups stop first, and the start of a guard may take seconds before it counts as failed. */
const LEAST_REST_MS = 60_000;

/** How long the other groups may take to go down. Meanwhile the paused ones have no guard. */
const OTHERS_DOWN_MS = 20_000;

/** The paused groups that go on. None where a watchdog resets the machine, as it does when its guard is gone. */
export function outliveGuard({ leases, hostReset }: KeepState, nowMs: number): string[] {
  if (hostReset?.kind === 'watchdog') return [];
  return Object.entries(leases)
    .filter(
      ([, lease]) => lease.phase === 'active' && lease.paused === true && restsUntil(lease) > nowMs + LEAST_REST_MS,
    )
    .map(([group]) => group);
}

/** True for an event that needs the guard, or would change what the new guard is given, while these groups wait for it. */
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
  const isAlone = () => Object.keys(keep().leases).every((group) => paused.includes(group));
  const waitFor = async (isMet: () => boolean, withinMs: number) => {
    const untilMs = clock.bootMs() + withinMs;
    while (!isMet() && clock.bootMs() < untilMs) await clock.sleep(CLOCK_GRANULARITY_MS);
  };
  await waitFor(isAlone, OTHERS_DOWN_MS);
  // the journal ends with this agent
  await waitFor(() => parts.journal.pending === 0, keep().timing.stopMs);
  if (!isAlone()) throw new Error('other groups are not down in time');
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
      await guard.arm(until(Math.min(renewedMs, restsUntil(lease))), lease.nextVoters ?? lease.voters);
      const cgroup = machine.cgroups?.group(group);
      if (cgroup !== undefined) await guard.hold(group, { kind: 'cgroup', path: cgroup.path });
      for (const holding of (await parts.groups.get(group)?.holdings()) ?? []) await guard.hold(group, holding);
      // last: it renews the lifetime of the addresses that the guard knows
      await guard.rest(until(restsUntil(lease)));
    }
    // only now: after a failure these leases are released, and the next agent must not renew them
    await guard.setIncarnation(state.incarnation);
  } finally {
    guard.close();
  }
}
