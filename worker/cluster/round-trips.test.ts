import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES, type LeaseTiming } from '../../schemas/lease-timing.ts';
import { RoundTrips } from './round-trips.ts';

const DUE = 100_000;

/** alice and bob have reported with these round trips, and are both due at DUE. @returns how long a report of alice may wait that comes so long after it. */
function waitOf(afterMs: number, bobMs: readonly number[], timing: LeaseTiming = LEASE_PROFILES.default): number {
  const trips = new RoundTrips();
  for (const [round, ms] of bobMs.entries()) {
    trips.asked('bob', round * timing.renewMs);
    trips.arrived('bob', timing, round * timing.renewMs + ms);
  }
  for (const node of ['alice', 'bob']) trips.asked(node, DUE);
  return trips.arrived('alice', timing, DUE + afterMs);
}

test('a report waits for the longest recent round trip of another node, and half as much again', () => {
  equal(waitOf(20, [90, 100, 80]), 130);
});

test('a report’s round trip and wait end well before its retry', () => {
  equal(waitOf(20, [280]), 280);
  equal(waitOf(250, [280]), 50);
});

test('one slow answer does not lengthen the wait, and a node that is always too slow is not waited for', () => {
  equal(waitOf(20, [100, 2_000, 100]), 130);
  equal(waitOf(20, [400, 410, 100]), 0);
});

test('a retry and an unscheduled report do not wait', () => {
  equal(waitOf(20 + LEASE_PROFILES.default.retryMs, [200]), 0);
  equal(waitOf(-100, [200]), 0);
});

test('a node that has fallen silent is waited for in one round only', () => {
  const timing = LEASE_PROFILES.default;
  const trips = new RoundTrips();
  trips.asked('bob', 0);
  trips.arrived('bob', timing, 100);
  trips.asked('bob', 1_000);
  const waits = [1_000, 2_000].map((dueAt) => {
    trips.asked('alice', dueAt);
    return trips.arrived('alice', timing, dueAt + 20);
  });
  equal(waits.join(), '130,0');
});

test('with a short lease, a report does not wait for round trips', () => {
  equal(waitOf(1, [20], LEASE_PROFILES.lan), 0);
});
