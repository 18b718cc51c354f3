/** Operator commands at the worst moment. */
import type { Faults, Kinds } from './faults.ts';

const LONG_PAUSE_MS = 90_000;

/** An operator's action that is undone after a while. */
function forAWhile(faults: Faults, meanMs: number, act: () => void, undo: () => void): void {
  faults.lasting(meanMs, act, undo);
}

export const CONTROL: Kinds = {
  move: (faults) =>
    faults.act({
      type: 'move',
      group: faults.group(),
      to: faults.random.chance(0.5) ? null : faults.host().node,
      operation: faults.cluster.operation(),
    }),
  standby: (faults) => {
    const node = faults.host().node;
    forAWhile(
      faults,
      8_000,
      () => faults.act({ type: 'node-standby', node, operation: faults.cluster.operation() }),
      () => faults.act({ type: 'node-ready', node }),
    );
  },
  'group-stop': (faults) => {
    const group = faults.group();
    const act = (type: 'group-stop' | 'group-start') => () => {
      faults.cluster.database?.ledger.ordered(group, type);
      faults.act({ type, group, operation: faults.cluster.operation() });
    };
    forAWhile(faults, 5_000, act('group-stop'), act('group-start'));
  },
  cleanup: (faults) => faults.act({ type: 'cleanup', group: faults.group() }),
  // half of the pauses expire; the others are long enough for their groups to outlive a guard
  'hands-off': (faults) => {
    const group = faults.random.pick([...faults.cluster.groups, null]);
    const forMs = Math.ceil(faults.random.exponential(30_000));
    const isResumed = faults.random.chance(0.5);
    faults.act({ type: 'pause', group, forMs: isResumed ? forMs + LONG_PAUSE_MS : forMs, reason: 'storm' });
    if (isResumed) faults.later(10_000, () => faults.act({ type: 'resume', group: faults.random.pick([group, null]) }));
  },
  maintenance: (faults) => {
    const node = faults.host().node;
    const forMs = Math.ceil(faults.random.exponential(30_000));
    faults.act({ type: 'node-maintenance', node, forMs, reason: 'storm' });
    if (faults.random.chance(0.5)) faults.later(10_000, () => faults.act({ type: 'node-ready', node }));
  },
  // the machine is really off
  'declared-dead': (faults) => {
    const host = faults.host();
    faults.lasting(
      15_000,
      () => host.powerOff(),
      () => host.powerOn(),
    );
    faults.cluster.world.after(faults.random.between(500, 6_000), () => {
      faults.cluster.confirmDead(host.node);
    });
  },
};
