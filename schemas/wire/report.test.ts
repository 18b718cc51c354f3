/** A node checks limits of what it receives. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES, type LeaseTiming } from '../lease-timing.ts';
import { MAX_OPERATION_MS } from '../limits.ts';
import { nodeConfigSchema } from './reply.ts';

const withTiming = (changes: Partial<LeaseTiming>) =>
  nodeConfigSchema.safeParse({ revision: 1, timing: { ...LEASE_PROFILES.default, ...changes }, groups: [] }).success;

test('a timing by which a node would not wait for replies, or wait for ever, is refused', () => {
  for (const timing of Object.values(LEASE_PROFILES)) ok(withTiming(timing));
  for (const changes of [
    { renewMs: 0 },
    { renewMs: 2 ** 31 },
    { leaseMs: 0 },
    { leaseMs: 300_000_000_000 },
    { retries: 1_000 },
    { stopMs: 10_000 },
    { promiseMs: 2 ** 33 },
  ])
    ok(!withTiming(changes), JSON.stringify(changes));
});

test('a time-out longer than a day is refused: a timer of Node would fire at once', () => {
  const config = (startMs: number) => ({
    revision: 1,
    timing: LEASE_PROFILES.default,
    groups: [{ name: 'web', on: [], resources: [{ type: 'service', id: 'a', times: { startMs }, unit: 'a.service' }] }],
  });
  equal(nodeConfigSchema.safeParse(config(MAX_OPERATION_MS)).success, true);
  equal(nodeConfigSchema.safeParse(config(2 ** 31)).success, false);
});

test('a configuration that names a group twice is refused: a leased resource could run without its lease', () => {
  const group = { name: 'web', on: [], resources: [] };
  const config = (...groups: object[]) => ({ revision: 1, timing: LEASE_PROFILES.default, groups });
  equal(nodeConfigSchema.safeParse(config(group, { ...group, name: 'db' })).success, true);
  equal(nodeConfigSchema.safeParse(config(group, { ...group, everywhere: true })).success, false);
});
