/** Probes of idle resources, triggered by events, failed probes and timers, and how a group handles the results. */
import { deepEqual, equal } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { FakeGuard } from '../agent/testing/loop.ts';
import { GuardClient } from '../guard/index.ts';
import type { OrphanTolerance } from '../leases/keeper/state.ts';
import type { Outcome, Probe, Resource } from '../resources/index.ts';
import { silent, systemClock } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { Group } from './group.ts';
import { IdleProbe } from './idle-probe.ts';
import { declared } from './testing/track.ts';

/** A service that may be started externally. */
class Service implements Resource {
  readonly id = 'web';
  readonly type = 'service';
  readonly times = OPERATION_TIMES.service;
  readonly log: string[] = [];
  runs = false;
  watched: string | undefined;
  changed: (what: string) => void = () => undefined;
  /** A probe ends when this promise settles. */
  seen: Promise<void> = Promise.resolve();

  holdings = async () => [];
  /** The number of probes that will fail. */
  unseen = 0;

  probe = async ({ signal }: { readonly signal: AbortSignal }): Promise<Probe> => {
    this.log.push('probe');
    if (this.unseen-- > 0) return { state: 'failed', severity: 'soft', reason: 'not answered in time' };
    await Promise.race([this.seen, new Promise((resolve) => signal.addEventListener('abort', resolve))]);
    return { state: this.runs ? 'running' : 'stopped' };
  };
  start = async (): Promise<Outcome> => this.#setRunning('start', true);
  stop = async (): Promise<Outcome> => this.#setRunning('stop', false);
  forceStop = async (): Promise<Outcome> => this.#setRunning('force', false);

  #setRunning(what: string, runs: boolean): Outcome {
    this.log.push(what);
    this.runs = runs;
    return { ok: true };
  }

  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    this.changed = changed;
    this.watched = should;
    return () => {
      this.watched = undefined;
    };
  }
}

test('an event triggers a probe at once, but rate-limited, and deferred during a stop', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const service = new Service();
  let probes = 0;
  const idle = new IdleProbe(service, 'be down', () => {
    probes += 1;
  });
  service.changed('started');
  t.mock.timers.tick(10_000);
  equal(probes, 0, 'it is still being stopped');
  idle.open = true;
  t.mock.timers.tick(1);
  equal(probes, 1);
  service.changed('started');
  service.changed('started');
  t.mock.timers.tick(1);
  equal(probes, 1);
  t.mock.timers.tick(1_000);
  equal(probes, 2);
  idle.retry();
  t.mock.timers.tick(5_000);
  equal(probes, 3);
  t.mock.timers.tick(450_000);
  equal(probes > 3, true, 'periodic probes need no event');
  idle.end();
  const before = probes;
  t.mock.timers.tick(900_000);
  equal(probes, before);
  equal(service.watched, undefined);
});

async function grouped(
  t: TestContext,
  { unseen = 0, tolerance }: { unseen?: number; tolerance?: OrphanTolerance } = {},
) {
  const dir = mkdtempSync(join(tmpdir(), 'hf-idle-'));
  const fake = await FakeGuard.listen(dir);
  const guard = await GuardClient.connect(dir);
  const service = new Service();
  service.unseen = unseen;
  const nothing = () => undefined;
  const group = new Group(
    {
      name: 'db',
      guard,
      clock: systemClock,
      log: silent,
      onEvent: nothing,
      onDown: nothing,
      onStuck: nothing,
      onChange: nothing,
      tolerance,
    },
    [{ declared: declared('web'), resource: service }],
  );
  t.after(() => {
    group.dispose();
    guard.close();
    fake.end();
    rmSync(dir, { recursive: true });
  });
  group.begin();
  await until('the group is probed', () => group.isDown);
  return { service, group };
}

test('an orphan of an idle group is found and stopped, and the group may be claimed again', async (t) => {
  const { service, group } = await grouped(t);
  equal(service.watched, 'be down');
  service.runs = true;
  service.changed('started');
  await until('it is stopped', () => service.log.includes('stop'));
  await until('it is down', () => group.isDown);
  deepEqual(service.log, ['probe', 'probe', 'stop', 'probe']);
});

test('an orphan started while unmanaged is found without an event once the group is managed again', async (t) => {
  const { service, group } = await grouped(t, { tolerance: 'unmanaged' });
  service.runs = true;
  group.tolerate(undefined);
  await until('it is stopped', () => service.log.includes('stop'));
});

test('in a group that never had an owner, a failed probe counts as running only until the next probe', async (t) => {
  const { service, group } = await grouped(t, { unseen: 1, tolerance: 'unowned' });
  await until('it is seen to be down', () => group.orphans.length === 0);
  deepEqual(service.log, ['probe', 'probe']);
});

test('a start aborts an idle probe instead of waiting for it', async (t) => {
  const { service, group } = await grouped(t);
  service.seen = new Promise(() => undefined);
  service.changed('something');
  await until('the probe begins', () => service.log.length === 2);
  group.up(1, false);
  await until('it is started', () => service.log.includes('start'));
  equal(service.watched, 'run');
});
