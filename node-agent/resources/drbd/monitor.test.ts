import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { REPLICA_POLL_MS } from '../../../schemas/limits.ts';
import { silent } from '../../system/index.ts';
import { dumpXml, events84 } from '../testing/drbd.ts';
import { Drbd, type ReadConfig } from './command.ts';
import { parseDrbdConfig } from './config.ts';
import { DrbdMonitor } from './monitor.ts';
import { drbdSnapshot } from './state.ts';

/** The configuration is readable, but the fencing query times out until `answers` is set. */
class SlowDrbd extends Drbd {
  answers: boolean | undefined;
  asked = 0;

  constructor() {
    super({ programs: [], proc: '/nowhere', marks: '/dev/null' });
  }

  override config(): Promise<ReadConfig> {
    return Promise.resolve({ resources: parseDrbdConfig(dumpXml()) });
  }

  override freezesWithoutPeer(): Promise<boolean | undefined> {
    this.asked += 1;
    return Promise.resolve(this.answers);
  }

  override adm(): ReturnType<Drbd['adm']> {
    return Promise.reject(new Error('nothing is brought up here'));
  }
}

test('a query that times out is retried with backoff, up to the probe interval, until it succeeds', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  let nowMs = 0;
  t.mock.method(performance, 'now', () => nowMs);
  const drbd = new SlowDrbd();
  const monitor = new DrbdMonitor({
    drbd,
    name: 'r0',
    host: 'n1',
    log: silent,
    promoting: () => false,
    report: () => undefined,
    resume: () => drbd.adm(),
  });
  t.after(() => monitor.end());
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  /** The times of the queries, in seconds from now. */
  const askedWithin = async (seconds: number): Promise<number[]> => {
    const at: number[] = [];
    for (let second = 1; second <= seconds; second++) {
      const before = drbd.asked;
      nowMs += 1_000;
      t.mock.timers.tick(1_000);
      await settled();
      for (let n = before; n < drbd.asked; n++) at.push(second);
    }
    return at;
  };
  const every = REPLICA_POLL_MS / 1_000;
  await settled();
  deepEqual(await askedWithin(4 * every), [1, 3, 7, every, 15, 2 * every, 3 * every, 4 * every]);
  drbd.answers = true;
  deepEqual(await askedWithin(2 * every), [every, 2 * every]);
  drbd.answers = undefined;
  deepEqual(await askedWithin(2 * every), [every, every + 1, every + 3, every + 7, 2 * every]);
});

test('a start that ends during a probe is not reported with the role from before it', async (t) => {
  const drbd = new SlowDrbd();
  let isStarting = true;
  t.mock.method(drbd, 'snapshot', async () => {
    isStarting = false;
    return { state: drbdSnapshot(`${events84({ role: 'Secondary' }).join('\n')}\n`) };
  });
  const roles: string[] = [];
  const monitor = new DrbdMonitor({
    drbd,
    name: 'r0',
    host: 'n1',
    log: silent,
    promoting: () => isStarting,
    report: ({ role }) => roles.push(role),
    resume: () => drbd.adm(),
  });
  t.after(() => monitor.end());
  await monitor.probe();
  deepEqual(roles, ['Promoting']);
});
