/** When the verdict on a condition changes, and how the change is emitted. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Condition } from '../../schemas/resources/index.ts';
import type { Activity } from '../system/index.ts';
import { FakeClock } from '../system/testing/clock.ts';
import { follow, type ProbeDeps } from './index.ts';
import { readLine } from './ping.ts';
import { probeDeps } from './testing/deps.ts';

const PACE = { everyMs: 5_000, timeoutMs: 2_000, fall: 3, rise: 2 };
const SCRIPT = { kind: 'script', name: 'x', ...PACE } as const;

/** Records the verdicts and probes of a condition. By default the policy defines no script, so scripts fail. */
function followed(condition: Condition, overrides: Partial<ProbeDeps> = {}) {
  const clock = new FakeClock();
  const verdicts: string[] = [];
  const results: boolean[] = [];
  const beganMs = clock.bootMs();
  const end = follow(
    condition,
    probeDeps({ clock, ...overrides }),
    (verdict) => {
      const at = `${verdict.is} since ${(verdict.sinceMs - beganMs) / 1_000}`;
      verdicts.push(verdict.is === 'bad' ? `${at}: ${verdict.reason}` : at);
    },
    ({ ok }) => results.push(ok),
  );
  return { clock, verdicts, results, end };
}

/** Fake units whose state the test sets. */
function units() {
  let listener: () => void = () => undefined;
  const activity: Activity = { active: 'active', sub: 'running', job: false };
  let load = 'loaded';
  let probes = 0;
  return {
    probes: () => probes,
    units: {
      activity: async () => {
        probes += 1;
        return { ...activity };
      },
      origin: async () => ({ ...activity, load, file: 'disabled', wantedBy: [], triggeredBy: [] }),
      watch: (_name: string, changed: () => void) => {
        listener = changed;
        return () => undefined;
      },
    },
    is(active: string, loaded = 'loaded') {
      Object.assign(activity, { active });
      load = loaded;
      listener();
    },
  };
}

const SERVICE = { kind: 'service', unit: 'haproxy.service', everyMs: 1_000, timeoutMs: 1_000, rise: 2 } as const;

test('`fall` consecutive failures emit one bad verdict, with the reason and the time of the first', async () => {
  const { clock, verdicts, results } = followed(SCRIPT);
  // with this clock's random value the second probe comes after half a period
  await clock.pass(2_500);
  deepEqual([verdicts, results], [[], [false]]);
  await clock.pass(5_000);
  deepEqual(verdicts, ['bad since 0: the policy names no script x, 3 times in a row']);
  await clock.pass(60_000);
  equal(verdicts.length, 1);
});

test('the first success counts at once; a recovery takes `rise` successes', async () => {
  const service = units();
  const { clock, verdicts } = followed({ ...SERVICE, fall: 2 }, service);
  await clock.pass(0);
  deepEqual(verdicts, ['well since 0']);
  await clock.pass(10_000);
  service.is('failed');
  await clock.pass(0);
  equal(verdicts.length, 1);
  await clock.pass(1_000);
  equal(verdicts[1], 'bad since 10: haproxy.service is failed, 2 times in a row');
  service.is('active');
  await clock.pass(500);
  equal(verdicts.length, 2);
  await clock.pass(1_000);
  equal(verdicts[2], 'well since 11');
});

test('a unit is probed at each event, and rarely between events', async () => {
  const service = units();
  const { clock, verdicts } = followed({ ...SERVICE, fall: 1 }, service);
  await clock.pass(20_000);
  equal(service.probes(), 1);
  service.is('reloading');
  await clock.pass(0);
  service.is('inactive');
  await clock.pass(0);
  deepEqual(verdicts, ['well since 0', 'bad since 20: haproxy.service is inactive']);
});

test('the events of a restart are one failure, however many there are', async () => {
  const service = units();
  const { clock, verdicts } = followed({ ...SERVICE, fall: 3 }, service);
  await clock.pass(10_000);
  for (const state of ['deactivating', 'inactive', 'activating', 'inactive', 'activating', 'active']) {
    service.is(state);
    await clock.pass(20);
  }
  await clock.pass(10_000);
  deepEqual(verdicts, ['well since 0']);
  service.is('inactive');
  await clock.pass(5_000);
  match(verdicts[1] ?? '', /^bad since 20.*haproxy.service is inactive, 3 times in a row$/);
});

test('a unit that is not installed is reported as missing, not inactive', async () => {
  const service = units();
  const { clock, verdicts } = followed({ ...SERVICE, fall: 1 }, service);
  await clock.pass(1_000);
  service.is('inactive', 'not-found');
  await clock.pass(0);
  equal(verdicts[1], 'bad since 1: haproxy.service does not exist on this node');
});

test('failures count only after the grace period', async () => {
  const { clock, verdicts, results } = followed({ ...SCRIPT, graceMs: 60_000 });
  await clock.pass(60_000);
  deepEqual([verdicts, results], [[], [false]]);
  await clock.pass(20_000);
  deepEqual(verdicts, ['bad since 62.5: the policy names no script x, 3 times in a row']);
});

test('the first success ends the grace period', async () => {
  const service = units();
  const checked = { ...SERVICE, fall: 1, graceMs: 60_000 } as unknown as Condition; // only checks have a grace period, and none probes a unit
  const { clock, verdicts } = followed(checked, service);
  await clock.pass(1_000);
  service.is('failed');
  await clock.pass(0);
  equal(verdicts.length, 2);
});

test('nothing is emitted after the end, not even for a probe in flight', async () => {
  const service = units();
  const { clock, verdicts, end } = followed({ ...SERVICE, fall: 1 }, service);
  await clock.pass(1_000);
  service.is('failed');
  end();
  await clock.pass(60_000);
  equal(verdicts.length, 1);
});

test('an interface is found by its alternative name, and has to have a link', async () => {
  const link = { name: 'eth0', altnames: ['uplink'], up: true, loopback: false, neighbours: true, addresses: [] };
  let changed: () => void = () => undefined;
  const addresses: ProbeDeps['addresses'] = {
    read: async () => [{ ...link }],
    watchHost: (listener) => {
      changed = listener;
      return () => undefined;
    },
  };
  const { clock, verdicts } = followed(
    { ...SERVICE, kind: 'interface', name: 'uplink', fall: 1, rise: 1 },
    { addresses },
  );
  await clock.pass(1_000);
  link.up = false;
  changed();
  await clock.pass(0);
  link.name = 'eth1';
  link.altnames = [];
  deepEqual(verdicts, ['well since 0', 'bad since 1: interface uplink has no link']);
});

test('probes of a hundred conditions that start together are spread out', async () => {
  const clock = new FakeClock();
  const atMs: number[] = [];
  const beganMs = clock.bootMs();
  const script = async () => {
    atMs.push(clock.bootMs() - beganMs);
    return { problem: 'none' };
  };
  for (let index = 0; index < 100; index += 1) {
    clock.chance = index / 100;
    follow(SCRIPT, probeDeps({ clock, script }), () => undefined);
  }
  await clock.pass(999);
  equal(new Set(atMs).size, 100);
});

test('ping output is parsed into a reply, a missed reply or an error', () => {
  deepEqual(readLine('64 bytes from 192.0.2.1: icmp_seq=1 ttl=64 time=0.244 ms'), { ms: 0.244 });
  equal(readLine('no answer yet for icmp_seq=1'), 'none');
  deepEqual(readLine('From 192.0.2.2 icmp_seq=1 Destination Host Unreachable'), {
    why: 'Destination Host Unreachable',
  });
  equal(readLine('PING 192.0.2.1 (192.0.2.1) 56(84) bytes of data.'), undefined);
});
