/** Power devices for the cluster of the situations. */
import type { DeviceReport, FenceResult } from '../../schemas/wire/power.ts';
import { powerOf } from '../../worker/decide/power/devices.ts';
import type { Cluster } from './cluster.ts';
import { ON } from './situation.ts';

export const POWER_FENCED = { db: { ...ON, fence: 'watchdog', powerFenced: true } } as const;
export const TIMED_OUT = 'Connection timed out';

/** alice and bob get a device for each other, verified by identity. @param ofAlice what differs of the one on bob. */
export function addDevices(cluster: Cluster, ofAlice: Partial<DeviceReport> = {}): void {
  const device = (node: string): DeviceReport => ({
    node,
    entry: 'e1',
    agents: ['fence_ipmilan'],
    state: 'on',
    identity: node,
  });
  for (const node of cluster.agents.keys()) cluster.keepReporting(node, { hardware: { ids: [node] }, contacts: [] });
  cluster.keepReporting('alice', { devices: [device('bob')] });
  cluster.keepReporting('bob', { devices: [{ ...device('alice'), ...ofAlice }] });
  cluster.runFor(1_000);
}

/** bob waits for an order to fence alice, and reports this outcome 2 s later. */
export function execute(cluster: Cluster, outcome: FenceResult['outcome']): void {
  for (const deadline = cluster.now + 30_000; cluster.now < deadline; cluster.round()) {
    const { order } = powerOf(cluster.state, 'alice');
    if (order?.phase !== 'ordered') continue;
    cluster.runFor(2_000);
    cluster.keepReporting('bob', {
      fenced: { id: order.id, outcome, detail: outcome === 'failed' ? TIMED_OUT : undefined },
    });
    cluster.round();
    return;
  }
  throw new Error('no order to fence alice');
}

/** alice is lost, and the attempts to fence it end like this. */
export function loseOwner(cluster: Cluster, ...outcomes: FenceResult['outcome'][]): void {
  addDevices(cluster);
  cluster.kill('alice');
  for (const outcome of outcomes) execute(cluster, outcome);
}
