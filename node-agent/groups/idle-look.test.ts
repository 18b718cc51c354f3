/** Looks at what is to be down: asked for by news, by a look that failed, and by time; and what a group makes of them. */
import { deepEqual, equal } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { FakeGuard } from '../agent/testing/loop.ts';
import { GuardClient } from '../guard/index.ts';
import type { StrayTolerance } from '../leases/keeper/state.ts';
import type { Outcome, Probe, Resource } from '../resources/index.ts';
import { silent, systemClock } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { Group } from './group.ts';
import { IdleLook } from './idle-look.ts';
import { declared } from './testing/track.ts';

/** Something that anybody may start. */
class Service implements Resource {
  readonly id = 'web';
  readonly type = 'service';
  readonly times = OPERATION_TIMES.service;
  readonly log: string[] = [];
  runs = false;
  watched: string | undefined;
  changed: (what: string) => void = () => undefined;
  /** A look ends when this does. */
  seen: Promise<void> = Promise.resolve();

  holdings = async () => [];
  /** So many looks cannot be made. */
  unseen = 0;

  probe = async ({ signal }: { readonly signal: AbortSignal }): Promise<Probe> => {
    this.log.push('look');
    if (this.unseen-- > 0) return { state: 'failed', severity: 'soft', reason: 'not answered in time' };
    await Promise.race([this.seen, new Promise((resolve) => signal.addEventListener('abort', resolve))]);
    return { state: this.runs ? 'running' : 'stopped' };
  };
  start = async (): Promise<Outcome> => this.#turn('start', true);
  stop = async (): Promise<Outcome> => this.#turn('stop', false);
  forceStop = async (): Promise<Outcome> => this.#turn('force', false);

  #turn(what: string, runs: boolean): Outcome {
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

test('news make it look at once, but not twice in a moment; while something is done about it they wait', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const service = new Service();
  let looks = 0;
  const idle = new IdleLook(service, 'be down', () => {
    looks += 1;
  });
  service.changed('started');
  t.mock.timers.tick(10_000);
  equal(looks, 0, 'it is still being stopped');
  idle.open = true;
  t.mock.timers.tick(1);
  equal(looks, 1);
  service.changed('started');
  service.changed('started');
  t.mock.timers.tick(1);
  equal(looks, 1);
  t.mock.timers.tick(1_000);
  equal(looks, 2);
  idle.again();
  t.mock.timers.tick(5_000);
  equal(looks, 3);
  t.mock.timers.tick(450_000);
  equal(looks > 3, true, 'now and then without any news');
  idle.end();
  const before = looks;
  t.mock.timers.tick(900_000);
  equal(looks, before);
  equal(service.watched, undefined);
});

async function grouped(
  t: TestContext,
  { unseen = 0, tolerance }: { unseen?: number; tolerance?: StrayTolerance } = {},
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
      onNews: nothing,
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
  await until('it was looked at', () => group.isDown);
  return { service, group };
}

test('what somebody starts while the group is down is found and stopped, and the group may be claimed again', async (t) => {
  const { service, group } = await grouped(t);
  equal(service.watched, 'be down');
  service.runs = true;
  service.changed('started');
  await until('it is stopped', () => service.log.includes('stop'));
  await until('it is down', () => group.isDown);
  deepEqual(service.log, ['look', 'look', 'stop', 'look']);
});

test('what a person has started while hands were off is found when they are not, though nothing tells of it', async (t) => {
  const { service, group } = await grouped(t, { tolerance: 'unmanaged' });
  service.runs = true;
  group.tolerate(undefined);
  await until('it is stopped', () => service.log.includes('stop'));
});

test('what could not be looked at, in a group that never had an owner, is not said to run for longer than until the next look', async (t) => {
  const { service, group } = await grouped(t, { unseen: 1, tolerance: 'unowned' });
  await until('it is seen to be down', () => group.strays.length === 0);
  deepEqual(service.log, ['look', 'look']);
});

test('a start waits for no look: the one that is under way is ended', async (t) => {
  const { service, group } = await grouped(t);
  service.seen = new Promise(() => undefined);
  service.changed('something');
  await until('it looks', () => service.log.length === 2);
  group.up(1, false);
  await until('it is started', () => service.log.includes('start'));
  equal(service.watched, 'run');
});
