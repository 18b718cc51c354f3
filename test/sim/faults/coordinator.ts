/** Faults of the coordinator and its platform. */
import type { Kinds } from './faults.ts';

/** The number of immediate restarts, as of an object that hibernates and is woken. */
const WAKES = 4;

export const COORDINATOR_FAULTS: Kinds = {
  'coordinator-restart': (faults) => {
    const { coordinator } = faults.cluster;
    faults.lasting(
      200,
      () => coordinator.crash(),
      () => coordinator.begin(),
    );
  },
  'coordinator-wakes': (faults) => {
    const { coordinator } = faults.cluster;
    for (let wake = 0; wake < WAKES; wake++)
      faults.later(2_000, () => {
        coordinator.crash();
        coordinator.begin();
      });
  },
  'coordinator-outage': (faults) => {
    const { coordinator } = faults.cluster;
    faults.lasting(
      12_000,
      () => coordinator.crash(),
      () => coordinator.begin(),
    );
  },
  'coordinator-stall': (faults) => {
    const { coordinator } = faults.cluster;
    faults.lasting(
      4_000,
      () => coordinator.stall(),
      () => coordinator.resume(faults.random.pick(['timers', 'reports'])),
    );
  },
  'stale-instance': (faults) => {
    const { cluster, random } = faults;
    faults.lasting(
      4_000,
      () => {
        cluster.coordinator.replace();
        for (const host of cluster.hosts) if (random.chance(0.5)) cluster.staleFor.add(host.name);
      },
      () => {
        cluster.staleFor.clear();
        cluster.coordinator.endStale();
      },
    );
  },
  'clock-forward': ({ cluster, random }) => cluster.coordinator.stepClock(random.exponential(30_000)),
  'clock-back': ({ cluster, random }) => cluster.coordinator.stepClock(-random.exponential(30_000)),
  'alarm-late': (faults) => {
    const { coordinator } = faults.cluster;
    const lateMs = faults.random.pick([500, 5_000, 30_000]);
    faults.lasting(
      20_000,
      () => {
        coordinator.timersLateMs = lateMs;
      },
      () => {
        coordinator.timersLateMs = 0;
        // run the work of the delayed timers now
        coordinator.alarm();
      },
    );
  },
  'alarm-twice': (faults) => {
    for (let again = 0; again < 3; again++) faults.later(1_000, () => faults.cluster.coordinator.alarm());
  },
  'slow-storage': (faults) => {
    const { coordinator } = faults.cluster;
    faults.lasting(
      10_000,
      () => {
        coordinator.disk.slowMs = 1_500;
      },
      () => {
        coordinator.disk.slowMs = 0;
      },
    );
  },
  'storage-fails': ({ cluster }) => {
    cluster.coordinator.disk.failsNext = true;
  },
};

/** Not covered by the protocol (docs/internals/simulator.md): injected only with `--only`. */
export const UNCOVERED_COORDINATOR_FAULTS: Kinds = {
  'restore-older-copy': ({ cluster, random }) => cluster.coordinator.restore(random.exponential(30_000)),
  // the lost document and the next one applied have the same revision
  'restore-and-apply': (faults) => {
    const { coordinator, kind, world } = faults.cluster;
    const copiedAt = world.now;
    faults.cluster.apply(kind.otherDocument());
    faults.later(2_000, () => {
      coordinator.restore(world.now - copiedAt + 1);
      faults.cluster.apply(kind.otherDocument());
      faults.later(8_000, () => faults.cluster.apply());
    });
  },
};
