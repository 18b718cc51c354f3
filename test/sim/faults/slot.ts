/** Clients of the maintenance slot, as `node roll` and `node reboot` are. */
import type { ReleaseSlot, Slot } from '../../../schemas/api/slot.ts';
import { iso, slotBlockers } from '../../../worker/decide/index.ts';
import type { Cluster } from '../cluster.ts';
import type { Host } from '../host.ts';
import type { Faults, Kinds } from './faults.ts';
import { shutDown } from './node.ts';

export const POLL_MS = 1_000;
const TASK = 'patch';

/** Asks for the slot once, as worker/cluster/slots.ts does. @returns the id, if the node has got it. */
export function acquireSlot(cluster: Cluster, { node, version }: Host): string | undefined {
  const { coordinator, world } = cluster;
  const state = coordinator.wake();
  if (state === undefined) return undefined;
  const request = { node, task: TASK, hostsCoordinator: false };
  const forecast = slotBlockers(state, request, coordinator.wall());
  let step = forecast.next();
  while (step.done !== true) step = forecast.next();
  for (const { code } of step.value) world.count(`slot blocked: ${code}`);
  const id = `s${cluster.operation().replaceAll(/\D/g, '')}`;
  const order = {
    action: 'drain',
    subject: node,
    by: { kind: 'node', name: node },
    at: iso(coordinator.wall()),
  } as const;
  const reboot = version !== 'older';
  if (
    !coordinator.act({
      type: 'slot-acquire',
      ...request,
      id,
      order,
      reboot,
      forMs: 120_000,
      forecastBlockers: step.value,
    })
  )
    return undefined;
  const holders = Object.values(coordinator.state?.durable.nodes ?? {}).filter(({ slot }) => slot !== undefined);
  if (holders.length > 1) throw world.violated(`${holders.map(({ name }) => name)} have the maintenance slot`);
  return id;
}

export function slotOf({ coordinator }: Cluster, { node }: Host, id: string): Slot | undefined {
  const slot = coordinator.state?.durable.nodes[node]?.slot;
  return slot?.id === id ? slot : undefined;
}

function workWhenHeld(faults: Faults, host: Host, id: string): void {
  const { cluster, random } = faults;
  const { node } = host;
  const phase = slotOf(cluster, host, id)?.phase;
  if (cluster.world.quiet || faults.calm) return;
  if (phase === 'draining') cluster.world.after(POLL_MS, () => workWhenHeld(faults, host, id));
  if (phase !== 'held') return;
  const result = random.pick<ReleaseSlot['result']>(['done', 'done', 'done', 'failed', 'cancelled']);
  if (faults.act({ type: 'slot-release', node, id, result }) && result === 'done') shutDown(faults, host);
  if (result === 'failed') faults.later(30_000, () => faults.act({ type: 'node-ready', node }));
}

export const SLOT: Kinds = {
  slot: (faults) => {
    const host = faults.host();
    const id = acquireSlot(faults.cluster, host);
    if (id === undefined) faults.act({ type: 'slot-clear-result', node: host.node });
    else workWhenHeld(faults, host, id);
  },
};
