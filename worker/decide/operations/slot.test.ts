import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { REBOOT_TASK, type ReleaseSlot } from '../../../schemas/api/slot.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { SLOT_STEADY_MS } from '../../../schemas/limits.ts';
import { statusOf } from '../cluster-status.ts';
import { restart } from '../decide.ts';
import { slotBlockers } from '../forecast/slot.ts';
import { iso } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { ClusterWithAgents, ruled, SOON_MS, settledEverywhere, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { ClusterWithDatabase } from '../testing/database.ts';
import { restoredFrom } from './backup.ts';

const PHASE_MS = SLOT_STEADY_MS + 2 * SOON_MS;

function shop(groups: Parameters<typeof settledEverywhere>[0] = { web: {} }): ClusterWithAgents {
  const cluster = settledEverywhere(groups);
  for (const [node, { reportFields }] of cluster.agents) reportFields.machine = `${node}-first-boot`;
  cluster.round();
  return cluster;
}

/** @returns the codes of the blockers; none if the node has got the slot. */
function acquire(
  cluster: ClusterWithAgents,
  node: string,
  { task = 'patch', id = node, hostsCoordinator = false, reboot = true } = {},
) {
  const request = { node, task, hostsCoordinator };
  const forecast = slotBlockers(cluster.state, request, cluster.now);
  let step = forecast.next();
  while (step.done !== true) step = forecast.next();
  const order = { action: 'drain', subject: node, by: { kind: 'token', name: 'ana' }, at: iso(cluster.now) } as const;
  const action = {
    type: 'slot-acquire',
    ...request,
    id,
    order,
    reboot,
    forMs: 60_000,
    forecastBlockers: step.value,
  } as const;
  const { refused } = cluster.handle(action);
  return refused === undefined ? [] : [refused.code, ...step.value.map(({ code }) => code)].slice(-1);
}

function hold(cluster: ClusterWithAgents, node: string): void {
  deepEqual(acquire(cluster, node), []);
  cluster.runFor(PHASE_MS);
  equal(slotOf(cluster)?.phase, 'held');
}

const release = (cluster: ClusterWithAgents, node: string, result: ReleaseSlot['result'] = 'done') =>
  cluster.handle({ type: 'slot-release', node, id: node, result });

function reboot(cluster: ClusterWithAgents, node: string, machine = `${node}-second-boot`): void {
  cluster.kill(node);
  cluster.runFor(TAKEOVERS_MS);
  cluster.agent(node).reportFields.machine = machine;
  cluster.reboot(node);
  cluster.runFor(PHASE_MS);
}

const slotOf = ({ state, now }: ClusterWithAgents) => statusOf(state, now).slot;
const modeOf = ({ state }: ClusterWithAgents, node: string) => state.durable.nodes[node]?.mode;

test('the slot drains its node, and ends when the node is back with a new boot id', () => {
  const cluster = shop({ web: {}, proxy: { everywhere: true } });
  hold(cluster, 'alice');
  equal(cluster.place('web'), 'bob');
  release(cluster, 'alice');
  reboot(cluster, 'alice', 'alice-first-boot');
  deepEqual(
    slotOf(cluster)?.waitsFor.map(({ code }) => code),
    ['not-rebooted'],
  );
  reboot(cluster, 'alice');
  equal(slotOf(cluster), undefined);
  equal(modeOf(cluster, 'alice'), 'ready');
  deepEqual(acquire(cluster, 'bob'), []);
});

test('a slot that is not returned becomes overdue, survives a coordinator restart, and goes to no other node', () => {
  const cluster = shop();
  hold(cluster, 'carol');
  release(cluster, 'carol');
  cluster.kill('carol');
  cluster.state = restart(JSON.parse(JSON.stringify(cluster.state.durable)), 'second', cluster.now).state;
  cluster.runFor(60_000);
  equal(slotOf(cluster)?.overdue, true);
  cluster.handle({ type: 'confirm-dead', node: 'carol' });
  deepEqual(acquire(cluster, 'bob'), ['taken']);
  cluster.handle({ type: 'node-remove', node: 'carol', force: false });
  deepEqual(acquire(cluster, 'bob'), []);
});

test('the slot is refused if a group would have no node', () => {
  const dead = shop({ web: { on: ['alice', 'bob'] } });
  dead.kill('bob');
  dead.runFor(TAKEOVERS_MS);
  const crowded = shop({ a: { apart: ['b', 'c'] }, b: { apart: ['c'] }, c: {} });
  for (const cluster of [dead, crowded, shop({ web: { on: ['alice'] } })]) {
    deepEqual(acquire(cluster, 'alice'), ['would-be-unserved']);
    equal(modeOf(cluster, 'alice'), 'ready');
  }
  deepEqual(acquire(dead, 'bob'), ['not-reporting']);
  deepEqual(acquire(dead, 'carol'), []);
});

test('the slot is refused during a pause, for an agent without a boot id, and if a group needs the node’s coordinator', () => {
  const paused = shop();
  paused.handle({ type: 'pause', group: 'web', forMs: 60_000, reason: 'resize' });
  deepEqual(acquire(paused, 'alice'), ['unmanaged']);
  deepEqual(acquire(settledEverywhere({ web: {} }), 'bob'), ['not-possible']);
  deepEqual(acquire(shop({ web: { requires: 'uplink' } }), 'bob', { hostsCoordinator: true }), ['needs-coordinator']);
});

test('the slot does not undo an operator’s drain, whether that came before or during it', () => {
  for (const when of ['before', 'during']) {
    const cluster = shop();
    if (when === 'before') cluster.standby('bob');
    hold(cluster, 'bob');
    if (when === 'during') cluster.standby('bob');
    release(cluster, 'bob');
    reboot(cluster, 'bob');
    deepEqual([slotOf(cluster), modeOf(cluster, 'bob')], [undefined, 'standby'], when);
  }
});

test('the drain is undone if a group does not start elsewhere, even if its leader has to move back', () => {
  for (const failing of ['web', 'log']) {
    const on = ['alice', 'bob'];
    const cluster = shop({ web: { on }, log: { on, with: ['web'] } });
    cluster.failingStarts.add(`${failing}/bob`);
    deepEqual(acquire(cluster, 'alice'), []);
    cluster.runFor(PHASE_MS);
    deepEqual(cluster.places, { web: 'alice', log: 'alice' }, failing);
    equal(slotOf(cluster), undefined);
    ok(cluster.state.durable.nodes.alice?.lastSlot?.cancelled);
  }
});

test('the drain is undone if the successor has died unnoticed', () => {
  const cluster = shop({ web: { on: ['alice', 'bob'] } });
  cluster.kill('bob');
  deepEqual(acquire(cluster, 'alice'), []);
  cluster.runFor(TAKEOVERS_MS);
  equal(cluster.place('web'), 'alice');
});

test('the work does not begin if an owner has died unnoticed, even with a long lease or after a stall', () => {
  const timing = LEASE_PROFILES.wan;
  for (const stallMs of [0, 1_500]) {
    const cluster = new ClusterWithAgents({ ...ruled({ web: {} }), timing });
    for (const { reportFields } of cluster.agents.values()) reportFields.leaseMs = timing.leaseMs;
    cluster.runFor(timing.takeoverMs + SOON_MS);
    equal(cluster.place('web'), 'alice');
    cluster.kill('alice');
    deepEqual(acquire(cluster, 'carol', { reboot: false }), []);
    cluster.runFor(1_000);
    if (stallMs > 0) cluster.handle({ type: 'late', byMs: stallMs });
    cluster.runFor(SLOT_STEADY_MS);
    deepEqual(slotOf(cluster)?.waitsFor, [{ code: 'report-pending', detail: 'waiting for the next report of alice' }]);
    cluster.runFor(timing.takeoverMs);
    equal(modeOf(cluster, 'carol'), 'ready');
  }
});

test('a node that returns unhealthy stays drained and keeps the slot, unless it was as unhealthy before', () => {
  const refusals = [{ group: 'web', resource: 'ip', reason: 'no interface' }];
  for (const wasHealthy of [true, false]) {
    const cluster = shop();
    if (!wasHealthy) cluster.agent('bob').reportFields.refusals = refusals;
    cluster.round();
    hold(cluster, 'bob');
    cluster.agent('bob').reportFields.refusals = refusals;
    release(cluster, 'bob');
    reboot(cluster, 'bob');
    deepEqual(
      [slotOf(cluster)?.phase, modeOf(cluster, 'bob')],
      wasHealthy ? ['returning', 'standby'] : [undefined, 'ready'],
    );
  }
});

test('other work may take over a slot only after a failure, and then the earlier holder cannot release it', () => {
  const cluster = shop();
  hold(cluster, 'bob');
  deepEqual(acquire(cluster, 'bob', { task: 'other', id: 'second' }), ['taken']);
  release(cluster, 'bob', 'failed');
  equal(slotOf(cluster)?.overdue, true);
  deepEqual(acquire(cluster, 'bob', { task: REBOOT_TASK, id: 'second' }), ['taken']);
  deepEqual(acquire(cluster, 'bob', { task: 'other', id: 'second' }), []);
  deepEqual(acquire(cluster, 'bob', { task: 'third', id: 'third' }), ['taken']);
  equal(release(cluster, 'bob').refused?.code, 'not-possible');
  cluster.handle({ type: 'node-ready', node: 'bob' });
  deepEqual([slotOf(cluster), modeOf(cluster, 'bob')], [undefined, 'ready']);
});

test('a manual group that does not start elsewhere moves back', () => {
  const cluster = shop({ web: { on: ['alice', 'bob'], failover: 'manual' } });
  cluster.failingStarts.add('web/bob');
  deepEqual(acquire(cluster, 'alice'), []);
  cluster.runFor(PHASE_MS);
  equal(cluster.place('web'), 'alice');
});

test('a cancelled retry does not return a half-updated node to service', () => {
  const cluster = shop();
  hold(cluster, 'bob');
  release(cluster, 'bob', 'failed');
  deepEqual(acquire(cluster, 'bob', { id: 'second' }), []);
  cluster.kill('carol');
  cluster.runFor(TAKEOVERS_MS);
  cluster.handle({ type: 'slot-release', node: 'bob', id: 'second', result: 'cancelled' });
  deepEqual([slotOf(cluster)?.phase, modeOf(cluster, 'bob')], ['failed', 'standby']);
});

test('a transient blocker before the work does not excuse a fault after it', () => {
  const cluster = shop();
  const refusals = [{ group: 'web', resource: 'ip', reason: 'no link' }];
  cluster.agent('bob').reportFields.hindered = refusals;
  cluster.round();
  hold(cluster, 'bob');
  release(cluster, 'bob');
  reboot(cluster, 'bob');
  equal(slotOf(cluster)?.phase, 'returning');
});

test('draining a holder whose instance is unhealthy does not free the slot', () => {
  const cluster = shop({ proxy: { everywhere: true } });
  hold(cluster, 'bob');
  release(cluster, 'bob');
  cluster.agent('bob').groupReports.set('proxy', { state: 'starting' });
  reboot(cluster, 'bob');
  cluster.standby('bob');
  cluster.runFor(PHASE_MS);
  equal(slotOf(cluster)?.phase, 'failed');
});

test('a node that stays drained is not reported as healthy, and does not count as a successor', (t) => {
  const cluster = shop({ proxy: { everywhere: true, on: ['alice', 'bob'] } });
  hold(cluster, 'bob');
  release(cluster, 'bob');
  cluster.standby('bob');
  const { mock } = t.mock.method(cluster, 'handle');
  reboot(cluster, 'bob');
  const effects = mock.calls.flatMap(({ result }) => result?.effects ?? []);
  ok(effects.some((effect) => effect.kind === 'event' && effect.event.code === 'slot.released/drained'));
  deepEqual(acquire(cluster, 'alice'), ['would-be-unserved']);
});

function restore(cluster: ClusterWithAgents, backup: ClusterState): void {
  const durable = restoredFrom(backup, cluster.state.durable, cluster.now - 1, cluster.now);
  cluster.state = { ...cluster.state, durable };
  cluster.restart();
  cluster.runFor(TAKEOVERS_MS);
}

test('a restore neither ends the present slot nor revives that of the backup', () => {
  const cluster = shop();
  hold(cluster, 'bob');
  const backup = cluster.state;
  cluster.handle({ type: 'node-ready', node: 'bob' });
  hold(cluster, 'carol');
  restore(cluster, backup);
  deepEqual([slotOf(cluster)?.node, modeOf(cluster, 'carol'), modeOf(cluster, 'bob')], ['carol', 'standby', 'ready']);
  deepEqual(acquire(cluster, 'alice'), ['taken']);
  cluster.handle({ type: 'node-ready', node: 'carol' });
  restore(cluster, backup);
  equal(slotOf(cluster), undefined);
});

function synchronous(): ClusterWithDatabase {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.synchronous = ['bob', 'carol'];
  cluster.runSeconds(15);
  deepEqual(acquire(cluster, 'bob', { reboot: false }), []);
  cluster.synchronous = ['carol'];
  return cluster;
}

test('the drain of a standby is undone if the other one stops replicating', () => {
  const cluster = synchronous();
  cluster.server('carol').link = 'down';
  cluster.runSeconds(40);
  equal(modeOf(cluster, 'bob'), 'ready');
});

test('a scheduled drain does not take the last synchronous standby', () => {
  const cluster = synchronous();
  cluster.handle({
    type: 'schedule',
    action: { type: 'node-standby', node: 'carol' },
    at: cluster.now + 10_000,
    operation: 'op',
  });
  cluster.runSeconds(40);
  deepEqual([cluster.state.durable.operations.op?.state, modeOf(cluster, 'carol')], ['running', 'ready']);
});
