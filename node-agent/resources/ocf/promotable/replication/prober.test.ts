/** The prober of the instance on alice, with a scripted driver and a fake clock. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { REPLICATION_PROBE_MS } from '../../../../../schemas/limits.ts';
import type { Role } from '../../../../../schemas/wire/roles.ts';
import { silent } from '../../../../system/index.ts';
import { FakeClock } from '../../../../system/testing/clock.ts';
import type { Agent } from '../agent.ts';
import { InstanceStore } from '../store.ts';
import type { Driver } from './driver.ts';
import { Prober } from './prober.ts';

const RECONNECT_INTERVAL_MS = 30_000;

function proberOf(role: Role) {
  const clock = new FakeClock();
  const server = { isRefusing: false, isStandby: false, reconnects: 0 };
  const driver: Driver = {
    startsAsStandby: true,
    async probe() {
      if (server.isRefusing) throw new Error('too many clients');
      return { sample: { link: 'up', timeline: 't', position: 7, persistence: 'crash' }, isStandby: server.isStandby };
    },
    async reconnect() {
      server.reconnects += 1;
    },
  };
  const memory = new InstanceStore({ read: () => '', write() {} }, { session: 'session', wasPromoted: false });
  memory.change({ role });
  const prober = new Prober({
    node: 'alice',
    memory,
    clock,
    log: silent,
    agent: () => ({ driver, all: false }) as Agent,
    transition: () => undefined,
    hasProcesses: () => true,
    onChange() {},
    notifier: { isSettled: true, cancelled: Promise.resolve(), repeatPromotion() {} },
  });
  /** Delivers a view, and probes with it. */
  function view(primary: string | undefined, stale: string[] = []): Promise<void> {
    const instances =
      primary === undefined ? [] : [{ node: primary, role: 'promoted', since: 1, prepared: 0 } as const];
    const stamp = { group: 'db', life: 'life', version: 1, session: 'session', stored: 0, refused: 0 };
    memory.change({ view: { ...stamp, instances, attributes: [], replication: { poll: 0, stale } } });
    return prober.probe();
  }
  return { prober, clock, server, view, health: () => prober.report().replication?.health };
}

test('while the probe fails, a monitor extends the healthy run of the primary', async () => {
  const { prober, clock, server, health } = proberOf('promoted');
  await prober.probe();
  server.isRefusing = true;
  await clock.pass(60_000);
  equal(health()?.agoMs, 60_000);
  const extended = { agoMs: 1_000, forMs: 59_000, mark: { position: 7, ageMs: 59_000 } };
  prober.monitored(clock.bootMs() - 1_000);
  deepEqual(health(), extended);
  prober.monitored(clock.bootMs() - 2_000);
  deepEqual(health(), extended, 'an earlier monitor does not shorten it');
});

test('while the probe succeeds, a monitor does not extend the healthy run', async () => {
  const { prober, clock, health } = proberOf('promoted');
  await clock.pass(REPLICATION_PROBE_MS / 2);
  prober.monitored(clock.bootMs());
  equal(health()?.agoMs, REPLICATION_PROBE_MS / 2);
});

test('where no probe has succeeded, a monitor begins a healthy run without a mark', async () => {
  const { prober, clock, server, health } = proberOf('promoted');
  server.isRefusing = true;
  await prober.probe();
  prober.monitored(clock.bootMs());
  deepEqual(health(), { agoMs: 0, forMs: 0 });
});

test('a probe that has just begun to fail answers no poll, and reports no error yet', async () => {
  const { prober, clock, server, view } = proberOf('unpromoted');
  const reported = () => {
    const { seen, error } = prober.report().replication ?? {};
    return [seen?.version, error];
  };
  server.isRefusing = true;
  await view('bob');
  deepEqual(reported(), [undefined, undefined]);
  await clock.pass(2 * REPLICATION_PROBE_MS);
  deepEqual(reported(), [1, 'too many clients']);
});

test('the sample of a server that was demoted between two monitors is not reported as that of a primary', async () => {
  const { prober, clock, server, health } = proberOf('promoted');
  await prober.probe();
  equal(prober.report().replication?.sample?.position, 7);
  server.isStandby = true;
  await clock.pass(REPLICATION_PROBE_MS);
  equal(prober.report().replication?.sample, undefined);
  equal(health()?.agoMs, REPLICATION_PROBE_MS, 'it does not extend the healthy run');
});

test('an unpromoted instance reports the sample of its standby server', async () => {
  const { prober, server } = proberOf('unpromoted');
  server.isStandby = true;
  await prober.probe();
  equal(prober.report().replication?.sample?.position, 7);
});

test('a standby reconnects once for each new primary', async () => {
  const { clock, server, view } = proberOf('unpromoted');
  for (const [primary, reconnects] of [
    ['bob', 1],
    ['carol', 2],
    [undefined, 2],
    ['carol', 3],
  ] as const) {
    await view(primary);
    await clock.pass(2 * RECONNECT_INTERVAL_MS);
    equal(server.reconnects, reconnects);
  }
});

test('a stale standby reconnects at most once in 30 s, and at once for a new primary', async () => {
  const { clock, server, view } = proberOf('unpromoted');
  await view('bob');
  await view('bob', ['carol']);
  equal(server.reconnects, 1, 'not because another standby is stale');
  await view('bob', ['alice']);
  equal(server.reconnects, 2);
  await clock.pass(RECONNECT_INTERVAL_MS - 1);
  equal(server.reconnects, 2);
  await clock.pass(REPLICATION_PROBE_MS);
  equal(server.reconnects, 3);
  await view('carol', ['alice']);
  equal(server.reconnects, 4);
});

test('a primary or a stopped instance does not reconnect', async () => {
  for (const [role, primary] of Object.entries({ promoted: 'alice', stopped: 'bob' })) {
    const { server, view } = proberOf(role as Role);
    await view(primary);
    equal(server.reconnects, 0);
  }
});
