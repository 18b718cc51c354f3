/** Groups without a lease, between the agent, its guard and the coordinator. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { CONFIG, setUpAgent } from './testing/loop.ts';
import { firstReport, reports } from './testing/running.ts';

const [DB] = CONFIG.groups;

async function withGroup(t: TestContext) {
  const all = await setUpAgent(t);
  const { coordinator } = all;
  coordinator.grant = false;
  if (DB === undefined) throw new Error('no group');
  coordinator.config = { ...CONFIG, groups: [{ ...DB, name: 'web', everywhere: true }] };
  const order = { group: 'web', order: 'run', turn: false, cleanups: 0 } as const;
  coordinator.changes = () => ({ everywhere: [order] });
  return { ...all, order, loop: await all.start() };
}

describe('a group that runs everywhere', () => {
  it('runs without a lease, and is not registered with the guard', async (t) => {
    const { coordinator, guard } = await withGroup(t);
    const report = await firstReport(coordinator, 'it runs', ({ groups }) => groups?.[0]?.state === 'running');
    deepEqual([report.groups?.[0]?.epoch, report.groups?.[0]?.revision, report.leases, report.claims], [0, 1, [], []]);
    deepEqual([guard.asked('arm'), guard.asked('hold')], [[], []]);
  });

  it('is stopped by order, and runs again by the next one', async (t) => {
    const { coordinator, order } = await withGroup(t);
    await firstReport(coordinator, 'it runs', ({ groups }) => groups?.[0]?.state === 'running');
    coordinator.changes = () => ({ everywhere: [{ ...order, order: 'stop' }] });
    await reports(coordinator, 'it is stopped', ({ groups }) => groups?.[0]?.state === 'stopped');
    coordinator.changes = () => ({ everywhere: [order] });
    await reports(coordinator, 'it runs again', ({ groups }) => groups?.[0]?.state === 'running');
  });

  it('and now needs a lease is claimed once it is stopped and the coordinator knows that', async (t) => {
    const { coordinator } = await withGroup(t);
    await firstReport(coordinator, 'it runs', ({ groups }) => groups?.[0]?.state === 'running');
    coordinator.config = { ...CONFIG, revision: 2 };
    coordinator.changes = () => ({ everywhere: [] });
    await reports(
      coordinator,
      'it is gone',
      ({ groups }) =>
        groups?.some(({ group, state, revision }) => group === 'web' && state === 'stopped' && revision === 2) === true,
    );
    coordinator.grant = true;
    const { leases } = await reports(coordinator, 'the other is claimed', (report) => report.leases.length > 0);
    equal(leases[0]?.group, 'db');
  });
});
