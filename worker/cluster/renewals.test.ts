import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import type { TestNode, TestSocket } from '../../test/coordinator/node.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

/** Test nodes report only on request, and the coordinator closes the socket of a node that is silent for a lease. */
const LONG_LEASE_MS = 60_000;
/** An eviction waits for the object's timers, which end with the lease. */
const SHORT_LEASE_MS = 5_000;

interface Member {
  readonly node: TestNode;
  readonly socket: TestSocket;
}

/** A cluster with one group, its nodes joined, connected and at the applied revision. */
async function clusterOf(cluster: string, names: readonly string[], leaseMs = LONG_LEASE_MS): Promise<Member[]> {
  await coordinator.createCluster(cluster, `lease: { ttl: ${leaseMs}ms, renew: 1s }\n${documentOf(cluster, names)}`);
  const members: Member[] = [];
  for (const name of names) {
    const node = await coordinator.join(cluster, name);
    node.revision = 1;
    node.leaseMs = leaseMs;
    members.push({ node, socket: await node.connect() });
  }
  for (const { node, socket } of members) await socket.ask(node.report());
  return members;
}

async function rowsWritten(cluster: string): Promise<number> {
  const [row] = await coordinator.sql(cluster, 'SELECT total_changes() AS n');
  return Number(row?.n);
}

const claimWeb = { group: 'web', renewal: null, seenForMs: 0 };

test('renewals write a row for a tick and nothing else, however many nodes report in it', async () => {
  const members = await clusterOf('rows', ['alice', 'bob', 'carol']);
  const [alice] = members;
  assert.ok(alice);
  const granted = await alice.socket.ask(alice.node.report({ claims: [claimWeb] }));
  const epoch = granted.grants[0]?.epoch ?? 0;
  assert.equal(epoch, 1);
  const leases = [{ group: 'web', epoch, voters: 1 }];
  const reportTogether = async () => {
    const asked = members.map(({ node, socket }) => socket.ask(node.report(node === alice.node ? { leases } : {})));
    return await Promise.all(asked);
  };
  // the first renewal after the grant also stores that the lease is confirmed
  await reportTogether();
  await coordinator.sql('rows', 'CREATE TABLE ticks (changed INTEGER)');
  const note = 'INSERT INTO ticks VALUES (new.n != old.n)';
  await coordinator.sql('rows', `CREATE TRIGGER ticked AFTER UPDATE ON tick BEGIN ${note}; END`);
  const before = await rowsWritten('rows');
  for (let time = 0; time < 3; time++) {
    const [renewed] = await reportTogether();
    assert.deepEqual(renewed?.leases, [{ verdict: 'renewed', group: 'web', epoch, order: 'run', cleanups: 0 }]);
  }
  const ticks = await coordinator.sql('rows', 'SELECT changed FROM ticks');
  assert.ok(ticks.length > 0 && ticks.every(({ changed }) => changed === 1));
  // the trigger writes the other half
  assert.equal((await rowsWritten('rows')) - before, 2 * ticks.length);
});

test('a renewal waits for others no longer than the batch window', async () => {
  const [alice, bob] = await clusterOf('apart', ['alice', 'bob']);
  assert.ok(alice && bob);
  const before = await rowsWritten('apart');
  const reply = await alice.socket.ask(alice.node.report());
  assert.equal(reply.problem, undefined);
  assert.equal((await rowsWritten('apart')) - before, 1);
});

test('a repeated report commits at once, with all renewals that wait', async () => {
  const [alice, bob] = await clusterOf('retry', ['alice', 'bob']);
  assert.ok(alice && bob);
  const report = alice.node.report();
  const [first, second] = await Promise.all([alice.socket.ask(report), alice.socket.ask(alice.node.report())]);
  assert.equal(first.id, report.id);
  assert.equal(second.problem, undefined);
});

test('a claim whose answer was lost with the instance is granted again, in the same epoch', async () => {
  const [alice] = await clusterOf('again', ['alice'], SHORT_LEASE_MS);
  assert.ok(alice);
  const granted = await alice.socket.ask(alice.node.report({ claims: [claimWeb] }));
  assert.equal(granted.grants[0]?.epoch, 1);
  await coordinator.evict('again', 'close');
  const socket = await alice.node.connect();
  const repeated = await socket.ask(alice.node.report({ claims: [claimWeb] }));
  assert.notEqual(repeated.instance, granted.instance);
  assert.deepEqual(repeated.grants, granted.grants);
  const why = await coordinator.admin('GET', '/v1/clusters/again/groups/web/why');
  assert.equal(why.body.lastGrant.epoch, 1);
  const decisions = await coordinator.sql('again', "SELECT count(*) AS n FROM decision WHERE kind = 'grant'");
  assert.equal(decisions[0]?.n, 1);
});

test('after a restart the coordinator waits before it grants a lease that another node may hold', async () => {
  const [alice, bob] = await clusterOf('wait', ['alice', 'bob'], SHORT_LEASE_MS);
  assert.ok(alice && bob);
  const granted = await alice.socket.ask(alice.node.report({ claims: [claimWeb] }));
  await coordinator.evict('wait', 'close');
  const socket = await bob.node.connect();
  await socket.ask(bob.node.report());
  const renewal = `suspect-${granted.grants[0]?.epoch}`;
  const [row] = await coordinator.sql('wait', "SELECT record FROM service_group WHERE name = 'web'");
  const { lease } = JSON.parse(String(row?.record));
  assert.ok(lease.suspectSince > 0, `${renewal} is counted from the restart`);
  const early = await socket.ask(
    bob.node.report({
      claims: [{ group: 'web', renewal: `suspect-${lease.epoch}-${lease.suspectSince}`, seenForMs: 60_000 }],
    }),
  );
  assert.deepEqual(early.grants, []);
  assert.equal(early.refused[0]?.group, 'web');
});

test('the coordinator’s clock stepped back: every lease is suspect from then on', async () => {
  const [alice] = await clusterOf('step', ['alice']);
  assert.ok(alice);
  await alice.socket.ask(alice.node.report({ claims: [claimWeb] }));
  await coordinator.withClock(-60_000, async () => {
    await alice.socket.ask(alice.node.report());
    const { body } = await coordinator.admin('GET', '/v1/clusters/step/events?after=0');
    assert.ok(body.events.some((event: { kind: string }) => event.kind === 'coordinator.clock-stepped'));
  });
});

test('the coordinator’s clock stepped forward: no node counts as lost, and no lease expires', async () => {
  const [alice] = await clusterOf('leap', ['alice', 'bob']);
  assert.ok(alice);
  await alice.socket.ask(alice.node.report({ claims: [claimWeb] }));
  await coordinator.withClock(3_600_000, async () => {
    await alice.socket.ask(alice.node.report());
    const { body } = await coordinator.admin('GET', '/v1/clusters/leap/events?after=0');
    const kinds = body.events.map((event: { kind: string }) => event.kind);
    assert.ok(kinds.includes('coordinator.clock-stepped'), kinds.join());
    assert.deepEqual(
      kinds.filter((kind: string) => kind === 'node.lost' || kind === 'group.lease-expired'),
      [],
    );
  });
});
