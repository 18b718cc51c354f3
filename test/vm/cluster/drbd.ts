/** Waits and assertions on the state that DRBD itself reports on the machines. */
import { equal } from 'node:assert/strict';
import { monotonicMs, until } from '../../lab/index.ts';
import type { Machine } from '../machines/machine.ts';
import type { VmCluster } from './cluster.ts';
import { AGENT_START_WAIT, WATCHED_MS } from './lease.ts';

/** Waits until each machine reports both disks as UpToDate, which can take an agent's start, its repair and a resync. */
export async function untilUpToDate(machines: readonly Machine[]): Promise<void> {
  const upToDate = async () => {
    for (const machine of machines) {
      const state = (await machine.exec('drbdadm dstate r0')).stdout.trim();
      if (state !== 'UpToDate/UpToDate') throw new Error(`${machine.name} reports ${state}`);
    }
    return true;
  };
  await until(upToDate, { ...AGENT_START_WAIT, what: 'both disks to be UpToDate' });
}

/** Asserts that no probe finds the machine Primary for as long as a failover would take. */
export async function assertNotPromoted(cluster: VmCluster, machine: Machine): Promise<void> {
  const endMs = monotonicMs() + WATCHED_MS;
  // `until` retries a condition that throws, so the assertion is outside it
  const outcome = await until(
    async () => {
      if ((await cluster.roles())[machine.name] === 'Primary') return 'promoted';
      return monotonicMs() > endMs && 'not promoted';
    },
    { deadlineMs: 2 * WATCHED_MS, everyMs: 500, what: 'the time of a failover to pass' },
  );
  equal(outcome, 'not promoted', `${machine.name} was promoted although its data may be outdated`);
}
