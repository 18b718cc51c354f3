/** Operations driven by the coordinator's clock: restarts, drills, schedules and trials. */
import type { Schedulable } from '../../../worker/decide/model/events.ts';
import type { Faults, Kinds } from './faults.ts';

function anySchedulable(faults: Faults): Schedulable {
  const { random } = faults;
  const [group, to] = [faults.group(), random.chance(0.5) ? null : faults.host().node];
  return random.pick<Schedulable>([
    { type: 'move', group, to },
    { type: 'group-drill', group, to, stayMs: 5_000 },
    { type: 'node-standby', node: faults.host().node },
  ]);
}

export const OPERATIONS: Kinds = {
  restart: (faults) => {
    const { cluster, random } = faults;
    const group = faults.group();
    const id = random.pick(cluster.config.groups[group]?.resources.map((one) => one.id) ?? ['']);
    const part = random.chance(0.3) ? { resource: id } : {};
    faults.act({ type: 'group-restart', group, operation: cluster.operation(), ...part });
  },
  'group-drill': (faults) =>
    faults.act({
      type: 'group-drill',
      group: faults.group(),
      to: null,
      stayMs: 5_000,
      operation: faults.cluster.operation(),
    }),
  'coordinator-drill': (faults) => {
    const forMs = Math.ceil(faults.random.between(5_000, 60_000) * faults.scale);
    faults.act({ type: 'drill', forMs, operation: faults.cluster.operation() });
  },
  schedule: (faults) => {
    const { cluster, random } = faults;
    const [action, operation] = [anySchedulable(faults), cluster.operation()];
    const inMs = Math.ceil(random.between(1_000, 30_000) * faults.scale);
    faults.act({ type: 'schedule', action, at: cluster.coordinator.wall() + inMs, operation });
    // the operation is cancelled in the end, whatever its state
    faults.lastingFor(
      inMs + random.exponential(15_000 * faults.scale),
      () => undefined,
      () => {
        faults.act({ type: 'cancel', operation });
        if (action.type === 'node-standby') faults.act({ type: 'node-ready', node: action.node });
      },
    );
  },
  cancel: (faults) => {
    const running = Object.keys(faults.cluster.coordinator.state?.durable.operations ?? {});
    if (running.length > 0) faults.act({ type: 'cancel', operation: faults.random.pick(running) });
  },
  // most are rolled back
  trial: (faults) => {
    const { cluster, random } = faults;
    cluster.apply(cluster.kind.otherDocument(), Math.ceil(random.between(10_000, 40_000)));
    if (random.chance(0.3))
      faults.later(8_000, () => {
        if (faults.act({ type: 'confirm', revision: null })) faults.later(15_000, () => cluster.apply());
      });
  },
};
