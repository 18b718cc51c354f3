/** Replicas are monitored for as long as their group is known, with or without a lease. */
import { deepEqual, equal } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'node:test';
import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { FakeGuard } from '../agent/testing/loop.ts';
import { GuardClient } from '../guard/index.ts';
import type { Outcome, Probe, ReplicaFacts, ReplicaMonitor, Resource } from '../resources/index.ts';
import { silent, systemClock } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { Group } from './group.ts';
import { declared, replicaFacts } from './testing/track.ts';

class Replica implements Resource {
  readonly id = 'r0';
  readonly type = 'drbd';
  readonly times = OPERATION_TIMES.drbd;
  readonly log: string[];
  report: (copy: ReplicaFacts) => void = () => undefined;
  visible = true;

  constructor(log: string[]) {
    this.log = log;
  }

  holdings = async () => [];
  probe = async (): Promise<Probe> => ({ state: 'stopped' });
  start = async (): Promise<Outcome> => ({ ok: true });
  stop = async (): Promise<Outcome> => ({ ok: true });
  forceStop = async (): Promise<Outcome> => ({ ok: true });
  watch = () => () => undefined;

  monitorReplica(report: (copy: ReplicaFacts) => void): ReplicaMonitor {
    this.log.push('monitor');
    this.report = report;
    return { probe: async () => this.visible, end: () => this.log.push('end') };
  }
}

async function setUp(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), 'hf-copies-'));
  const fake = await FakeGuard.listen(dir);
  const guard = await GuardClient.connect(dir);
  const log: string[] = [];
  const replica = new Replica(log);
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
      onStorageChange: () => log.push('reported'),
    },
    [{ declared: declared('r0'), resource: replica }],
  );
  t.after(() => {
    group.dispose();
    guard.close();
    fake.end();
    rmSync(dir, { recursive: true });
  });
  return { group, replica, log };
}

it('a replica is monitored without a lease, and each change is reported once', async (t) => {
  const { group, replica, log } = await setUp(t);
  deepEqual(group.replicas, []);
  replica.report(replicaFacts('Inconsistent'));
  replica.report(replicaFacts('Inconsistent'));
  replica.report(replicaFacts('UpToDate'));
  deepEqual(log, ['monitor', 'reported', 'reported']);
  deepEqual(group.replicas, [{ group: 'db', resource: 'r0', ...replicaFacts('UpToDate') }]);
});

it('probing the replicas returns whether all probes succeeded', async (t) => {
  const { group, replica } = await setUp(t);
  equal(await group.probeReplicas(), true);
  replica.visible = false;
  equal(await group.probeReplicas(), false);
});

it('monitoring ends when the resource is removed', async (t) => {
  const { group, log } = await setUp(t);
  group.begin();
  await until('it is down', () => group.isDown);
  group.declare([]);
  await until('monitoring has ended', () => log.includes('end'));
  deepEqual(group.replicas, []);
});
