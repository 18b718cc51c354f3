/** A coordinator that stalls while a timer is pending, with and without Cloudflare's clamped clock. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { Day } from './day.ts';

const timing = LEASE_PROFILES.default;

async function playStalls(sleeps: boolean): Promise<void> {
  for (const first of ['timers', 'reports'] as const) {
    const day = new Day({ seed: 1, timing, tripsMs: [20, 30], sleeps });
    const { coordinator } = day;
    await day.until(() => day.owner !== undefined, 60_000);
    const { owner } = day;
    // a new instance stays awake, with a timer
    coordinator.crash();
    coordinator.begin();
    await day.pass(2 * timing.renewMs);
    coordinator.stall();
    await day.pass(2 * timing.leaseMs);
    coordinator.resume(first);
    await day.pass(2 * timing.leaseMs);
    deepEqual(
      ['coordinator.clock-stepped', 'node.lost'].map((kind) => day.world.counts.get(`event: ${kind}`) ?? 0),
      [1, 0],
    );
    equal(day.owner, owner);
  }
}

test('a stall on Cloudflare is reported, and no healthy node is lost', () => playStalls(true));
test('a self-hosted stall is reported, and no healthy node is lost', () => playStalls(false));
