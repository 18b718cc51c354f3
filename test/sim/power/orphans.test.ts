/** F6: a volume that cannot be stopped blocks its group through every restart, but no longer than it is up. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, it } from 'node:test';
import { PLAIN_AGENT } from '../features.ts';
import type { Host } from '../host.ts';
import { documentWith, play, type VolumeCluster } from './volume-cluster.ts';

const RULES = [{ fence: 'power' }, { onStopFailure: 'fence' }, { fence: 'power', onStopFailure: 'fence' }] as const;

type Step = (cluster: VolumeCluster, owner: Host, restore: () => void) => void;

/** Isolates the node just after the first report of its next agent. */
function loseAfterFirstReport(cluster: VolumeCluster, owner: Host, restart: () => void): void {
  const before = owner.agent;
  const { referee } = cluster.rack;
  let reconnect = () => {};
  referee.onReport = (agent) => {
    if (agent.host !== owner || agent === before) return;
    referee.onReport = undefined;
    cluster.world.after(30, () => (reconnect = cluster.isolate(owner)));
  };
  restart();
  cluster.run(30_000);
  equal(referee.onReport, undefined);
  reconnect();
}

const whileLost =
  (step: Step): Step =>
  (cluster, owner, restore) => {
    const reconnect = cluster.isolate(owner);
    step(cluster, owner, restore);
    cluster.run(30_000);
    reconnect();
  };

const FAULTS: Record<string, Step> = {
  'an agent restart': (_cluster, owner) => owner.agent?.restart(),
  'an agent crash and the loss of the node': (cluster, owner) =>
    loseAfterFirstReport(cluster, owner, () => owner.killAgent('crash', false)),
  'a guard restart': (_cluster, owner) => owner.loseGuard(),
  'a guard restart and the loss of the node': (cluster, owner) =>
    loseAfterFirstReport(cluster, owner, () => owner.loseGuard()),
  'a guard restart and an agent crash': (cluster, owner) => {
    owner.loseGuard();
    cluster.run(20_000);
    loseAfterFirstReport(cluster, owner, () => owner.killAgent('crash', false));
  },
  'a coordinator restart': (cluster) => cluster.restartCoordinator(),
  'a coordinator restart while the node is lost': whileLost((cluster) => cluster.restartCoordinator()),
  'a restore': (_cluster, _owner, restore) => restore(),
  'a restore while the node is lost': whileLost((_cluster, _owner, restore) => restore()),
};

const RECOVERIES: Record<string, (cluster: VolumeCluster, owner: Host) => void> = {
  'the stop succeeds': (_cluster, owner) => owner.heal(),
  'the node reboots': (_cluster, owner) => owner.reset(),
  'the node is fenced': (cluster, owner) => {
    cluster.rack.switchOf(owner).fault = undefined;
    if (cluster.rules.onStopFailure === undefined) cluster.isolate(owner);
  },
};

for (const rules of RULES)
  describe(`an orphan with ${Object.keys(rules).join(' and ')}`, () => {
    for (const [fault, inject] of Object.entries(FAULTS))
      for (const [recovery, recover] of Object.entries(RECOVERIES))
        it(`outlasts ${fault}, until ${recovery}`, () =>
          play(rules, (cluster, round) => {
            const { random } = cluster.world;
            const owner = cluster.boot();
            const restore = cluster.backUp();
            cluster.rack.switchOf(owner).fault = 'fails';
            cluster.failStop(owner);
            cluster.run(random.between(100, round % 2 === 0 ? 10_000 : 500));
            inject(cluster, owner, restore);
            cluster.run(45_000);
            ok(owner.holdsAny('db'));
            const failed = Object.keys(cluster.coordinator.wake()?.durable.groups.db?.failures ?? {});
            deepEqual(
              failed.filter((node) => node !== owner.node),
              [],
              'no successor gets a claim timeout',
            );
            recover(cluster, owner);
            cluster.nextOwner();
          }));

    it('outlasts the removal of its node from `on` and a guard restart, until the node reboots', () =>
      play(rules, (cluster) => {
        const owner = cluster.boot();
        cluster.rack.switchOf(owner).fault = 'fails';
        cluster.failStop(owner);
        cluster.apply(documentWith({ ...rules, on: cluster.kind.hosts.filter((node) => node !== owner.node) }));
        cluster.run(10_000);
        owner.loseGuard();
        cluster.run(45_000);
        ok(owner.holdsAny('db'));
        owner.reset();
        cluster.nextOwner();
      }));

    it('outlasts an agent that may not probe it, until the policy is repaired', () =>
      play(rules, (cluster) => {
        const owner = cluster.boot();
        cluster.rack.switchOf(owner).fault = 'fails';
        cluster.failStop(owner);
        cluster.run(10_000);
        owner.refuses.add(PLAIN_AGENT);
        owner.loseGuard();
        cluster.run(45_000);
        deepEqual(cluster.coordinator.wake()?.durable.groups.db?.orphanedOn, [owner.node]);
        owner.heal();
        cluster.nextOwner();
      }));
  });

it('waits for an owner whose next agent may not stop the volume', () =>
  play({ fence: 'power' }, (cluster) => {
    const owner = cluster.boot();
    owner.guardDetectsVolume = false;
    owner.killAgent('crash', false);
    owner.refuses.add(PLAIN_AGENT);
    cluster.run(45_000);
    ok(owner.holdsAny('db'));
    owner.heal();
    cluster.nextOwner();
  }));

it('keeps an orphan whose lease the next agent adopts just before the node is lost', () =>
  play({ onStopFailure: 'fence' }, (cluster) => {
    const owner = cluster.boot();
    cluster.failStop(owner);
    loseAfterFirstReport(cluster, owner, () => {
      owner.killAgent('crash', false);
      owner.startAgent();
    });
    cluster.nextOwner();
  }));

describe('`unverified`', () => {
  /** Records the changes of the fact in the reports of the host's next agent. */
  function restart(cluster: VolumeCluster, host: Host, how: 'agent' | 'guard'): string[] {
    const before = host.agent;
    const values: string[] = [];
    cluster.rack.referee.onReport = (agent, { unverified = [] }) => {
      if (agent.host === host && agent !== before && values.at(-1) !== unverified.join())
        values.push(unverified.join());
    };
    if (how === 'agent') host.agent?.restart();
    else host.loseGuard();
    cluster.run(30_000);
    return values;
  }

  it('is absent from the reports of steady nodes, also during their periodic probes', () =>
    play({ fence: 'power' }, (cluster) => {
      cluster.boot();
      const values = new Set();
      cluster.rack.referee.onReport = (_agent, { unverified }) => values.add(unverified);
      cluster.run(500_000);
      deepEqual([...values], [undefined]);
    }));

  for (const how of ['agent', 'guard'] as const) {
    it(`lists a stopped group from the first report after a restart of the ${how} until the probe`, () =>
      play({ fence: 'power' }, (cluster) => {
        const owner = cluster.boot();
        for (const host of cluster.hosts) if (host !== owner) deepEqual(restart(cluster, host, how), ['db', '']);
      }));

    it(`lists an orphan from the first report after a restart of the ${how} until its stop`, () =>
      play({ fence: 'power' }, (cluster) => {
        const owner = cluster.boot();
        cluster.failStop(owner);
        // until the guard has fired, the next agent adopts the lease
        cluster.run(10_000);
        const values = restart(cluster, owner, how);
        deepEqual(values, ['db']);
        owner.heal();
        cluster.run(60_000);
        deepEqual(values, ['db', '']);
      }));
  }
});
