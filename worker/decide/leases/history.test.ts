/** C7: how a coordinator detects restored data, and what it does with owners that this data does not know of. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { planNotes } from '../../../messages/findings/index.ts';
import { laterRevisionCaveat } from '../../../messages/restored.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { VOTER_LOST_MS } from '../../../schemas/limits.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { restart } from '../decide.ts';
import { restoreBlocker } from '../documents/after-restore.ts';
import { planChange } from '../documents/plan.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { eligibleVoters } from './voters.ts';

const { renewMs } = LEASE_PROFILES.default;
const ALL = ['alice', 'bob', 'carol'];

/** The data as it was when db ran on alice in epoch 1; since then it has moved. */
function restored(change: (cluster: TestCluster) => void = () => undefined): TestCluster {
  const cluster = TestCluster.running('alice');
  change(cluster);
  cluster.restart('i2');
  return cluster;
}

const holds = (epoch: number, voters = 3): Partial<Report> => ({
  leases: [{ group: 'db', epoch, voters }],
  epochs: { db: epoch },
});

describe('C7: data that is older than the cluster', () => {
  test('is detected when a node has seen a later generation, or another instance of the same generation', () => {
    for (const seen of [
      { generation: 9, instance: 'i9' },
      { generation: 2, instance: 'another' },
    ]) {
      const cluster = TestCluster.running('alice');
      cluster.restart('i2');
      cluster.report('bob', { coordinator: seen });
      equal(cluster.state.durable.restored === null, false);
      equal(cluster.state.durable.generation, seen.generation + 1, 'from then on this is the later one');
      equal(cluster.eventKinds.includes('coordinator.restored'), true);
    }
  });

  test('is detected when a node has seen a later voter change', () => {
    const cluster = TestCluster.running('alice');
    const saved = cluster.state.durable;
    for (let passed = 0; passed <= VOTER_LOST_MS; passed += renewMs) {
      cluster.wait(renewMs, ['bob']);
      cluster.renew('alice', 1, { leases: [{ group: 'db', epoch: 1, voters: 1 }] });
      cluster.handle({ type: 'tick' });
    }
    const { generation } = cluster.report('bob');
    cluster.state = restart(saved, 'i2', cluster.now).state;
    cluster.report('bob', { coordinator: { generation, instance: 'i1' } });
    equal(cluster.state.durable.restored === null, false);
  });

  test('is detected even in a report that is refused for its identity', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart('i2');
    const refused = cluster.report('alice', { incarnation: 'alice-2', epochs: { db: 2 } });
    equal(refused.problem?.code, 'identity-conflict');
    equal(cluster.eventKinds.includes('coordinator.restored'), true);
    deepEqual(cluster.state.durable.restored?.reported, []);
    equal(cluster.state.durable.highestEpochs.db, 2);
  });

  test('does not trust its list of reported nodes if it was saved during an earlier restore', () => {
    const cluster = TestCluster.running('alice');
    cluster.report('bob', { epochs: { db: 9 } });
    cluster.restart('i2');
    deepEqual(cluster.state.durable.restored?.reported, []);
    cluster.wait(10 * TAKEOVER_MS, ['bob', 'carol']);
    cluster.askForEpochs(['bob', 'carol']);
    equal(cluster.state.durable.restored === null, false);
    cluster.askForEpochs(['alice']);
    equal(cluster.state.durable.restored, null);
  });

  test('is not suspected after an ordinary restart', () => {
    const cluster = TestCluster.running('alice');
    cluster.restart('i2');
    cluster.report('bob', { coordinator: { generation: 1, instance: 'i1' } });
    cluster.report('carol', { coordinator: { generation: 2, instance: 'i2' } });
    equal(cluster.state.durable.restored, null);
    equal(cluster.report('bob').generation, 2);
  });

  test('drops unrecorded voters of an owner, because one of them may be another machine by now', () => {
    const cluster = TestCluster.running('alice');
    for (const [voters, pending] of [
      [4, ['alice']],
      [5, ALL],
    ] as const) {
      cluster.report('alice', { leases: [{ group: 'db', epoch: 1, voters }] });
      deepEqual(eligibleVoters(cluster.lease()), ['alice']);
      deepEqual(cluster.lease().pendingVoters, pending);
    }
    cluster.report('alice', { leases: [{ group: 'db', epoch: 1, voters: 6 }] });
    deepEqual(eligibleVoters(cluster.lease()), ALL);
  });
});

describe('C7: an owner whose epoch restored data lacks', () => {
  test('is renewed and recorded as owner and only voter, with an event', () => {
    const cluster = restored();
    const reply = cluster.report('bob', holds(3));
    equal(reply.leases[0]?.verdict, 'renewed');
    const { owner, incarnation, epoch, voters } = cluster.lease();
    deepEqual({ owner, incarnation, epoch }, { owner: 'bob', incarnation: 'bob-1', epoch: 3 });
    deepEqual(voters, { version: 3, names: ['bob'] });
    deepEqual(eligibleVoters(cluster.lease()), ['bob']);
    const entered = cluster.events.find(({ kind, group }) => kind === 'coordinator.restored' && group === 'db');
    deepEqual([entered?.code, entered?.node, entered?.epoch], ['coordinator.restored/unknown-owner', 'bob', 3]);
  });

  test('is recorded even if another node reported its epoch first', () => {
    const cluster = restored();
    cluster.report('carol', { epochs: { db: 3 } });
    equal(cluster.report('bob', holds(3)).leases[0]?.verdict, 'renewed');
  });

  test('is renewed for a group that the data does not know at all', () => {
    const cluster = restored();
    const reply = cluster.report('bob', { leases: [{ group: 'web', epoch: 2, voters: 1 }] });
    deepEqual(
      reply.leases.map((answer) => [answer.group, answer.verdict, 'order' in answer && answer.order]),
      [['web', 'renewed', 'run']],
    );
    equal(cluster.lease('web').owner, 'bob');
  });

  test('is accepted as the newest incarnation of its node, whatever leases of an earlier one are on record', () => {
    const cluster = restored();
    equal(cluster.report('alice', { incarnation: 'alice-2', ...holds(3) }).leases[0]?.verdict, 'renewed');
    equal(cluster.lease().incarnation, 'alice-2');
  });

  test('is followed by one that holds a later epoch, and then refused', () => {
    const cluster = restored();
    cluster.report('bob', { epochs: { db: 4 } });
    equal(cluster.report('carol', holds(3)).leases[0]?.verdict, 'refused', 'somebody has seen a later one');
    equal(cluster.report('bob', holds(4)).leases[0]?.verdict, 'renewed');
    equal(cluster.report('carol', holds(3)).leases[0]?.verdict, 'refused');
    equal(cluster.lease().owner, 'bob');
  });

  test('does not replace an owner that has renewed with this instance', () => {
    const cluster = restored();
    cluster.renew('alice', 1);
    equal(cluster.report('bob', holds(9)).leases[0]?.verdict, 'refused');
    equal(cluster.renew('alice', 1).leases[0]?.verdict, 'renewed');
  });

  test('is not brought back by a report that was overtaken', () => {
    const cluster = restored();
    cluster.report('bob', { sentMs: 2_000, epochs: { db: 3 } });
    equal(cluster.report('bob', { sentMs: 1_000, ...holds(3) }).leases[0]?.verdict, 'refused');
    equal(cluster.lease().owner, 'alice');
  });

  test('keeps the group, whatever was decided before that epoch', () => {
    const cluster = restored((before) => {
      before.handle({ type: 'node-standby', node: 'bob', operation: 'o1' });
      before.handle({ type: 'group-stop', group: 'db', operation: 'o2' });
      before.handle({ type: 'pause', group: 'db', forMs: 3_600_000, reason: 'upgrade' });
      before.handle({ type: 'node-maintenance', node: 'bob', forMs: 3_600_000, reason: 'upgrade' });
    });
    const [answer] = cluster.report('bob', holds(3)).leases;
    equal(answer?.verdict === 'renewed' && answer.order, 'run');
    cluster.wait(TAKEOVER_MS, ALL);
    cluster.askForEpochs();
    equal(cluster.state.durable.restored, null);
    const [later] = cluster.renew('bob', 3).leases;
    equal(later?.verdict === 'renewed' && later.order, 'run');
  });

  test('drops its voters, and gets new ones once no unrecorded voter set can arrive', () => {
    const cluster = restored();
    cluster.report('bob', holds(3));
    deepEqual(cluster.lease().pendingVoters, ['bob']);
    for (const node of ALL) cluster.report(node, node === 'bob' ? holds(3, 4) : {});
    equal(cluster.lease().pendingVoters, null);
    cluster.tickAfter(TAKEOVER_MS);
    for (const node of ['alice', 'carol', 'bob']) cluster.report(node, node === 'bob' ? holds(3, 4) : {});
    deepEqual(cluster.lease().pendingVoters, ['bob', 'alice', 'carol']);
  });
});

describe('C7: restored data', () => {
  test('asks every node for its epochs once no unrecorded grant can begin', () => {
    const cluster = restored();
    const fields = { epochs: { db: 2 }, coordinator: { generation: 2, instance: 'i2' } };
    equal(cluster.report('bob', fields).tellEpochs, undefined);
    cluster.tickAfter(TAKEOVER_MS);
    const { generation, tellEpochs } = cluster.report('bob', fields);
    equal(tellEpochs, true, 'that report may have been under way since before');
    equal(cluster.report('bob', { ...fields, coordinator: { generation, instance: 'i2' } }).tellEpochs, undefined);
    deepEqual(cluster.state.durable.restored?.reported, ['bob']);
  });

  test('orders no release while grants are blocked, unless an operator stops the group', () => {
    const cluster = restored((before) => before.handle({ type: 'node-standby', node: 'alice', operation: 'o1' }));
    cluster.report('bob', { epochs: { other: 2 } });
    const order = () => {
      const [answer] = cluster.renew('alice', 1).leases;
      return answer?.verdict === 'renewed' ? answer.order : answer?.verdict;
    };
    equal(order(), 'run');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o2' });
    equal(order(), 'release');
  });

  test('with an older configuration leaves the nodes theirs, and grants nothing before a document is applied', () => {
    const cluster = restored();
    const reply = cluster.report('bob', { ...holds(3), revision: 7, leaseMs: LEASE_PROFILES.fast.leaseMs });
    equal(reply.config, undefined);
    equal(reply.renewInMs <= LEASE_PROFILES.fast.leaseMs / 4, true, 'the pace of a shorter lease');
    const stale = cluster.events.find(({ code }) => code === 'coordinator.restored/stale-config');
    deepEqual([stale?.node, stale?.params], ['bob', { seen: 7, stored: 1 }]);
    cluster.tickAfter(TAKEOVER_MS);
    for (const node of ALL) cluster.report(node, { revision: 7 });
    cluster.handle({ type: 'tick' });
    deepEqual(cluster.state.durable.restored?.reported, ALL);
    deepEqual(statusOf(cluster.state, cluster.now).restored?.revision, 7);
    cluster.claim('carol', {}, { revision: 7 });
    deepEqual(cluster.decision?.reasons, [{ rule: 'restored', waitingFor: [], revision: 7 }]);
    cluster.handle({ type: 'apply', config: config({ db: ALL }) });
    equal(cluster.state.durable.revision, 8, 'later than any that a node has');
    equal(cluster.state.durable.restored, null);
    equal(cluster.report('bob', { revision: 7 }).config?.revision, 8);
  });

  test('with an older configuration refuses to apply that one until an operator confirms it', () => {
    const cluster = restored();
    const isRefused = (isStored: boolean) => restoreBlocker(cluster.state, isStored) !== undefined;
    equal(isRefused(true), false);
    cluster.report('bob', { ...holds(3), revision: 7 });
    deepEqual([isRefused(true), isRefused(false)], [true, false]);
    cluster.handle({ type: 'confirm-history' });
    equal(isRefused(true), false);
  });

  test('with an older configuration plans the stop of a running group that only the later one declares', () => {
    const cluster = restored();
    cluster.report('bob', { revision: 7, leases: [{ group: 'shop', epoch: 1, voters: 3 }], epochs: { shop: 1 } });
    const interrupted = (groups: Record<string, string[]>) =>
      planChange(cluster.state, 'old', 'new', config(groups)).effects.flatMap((one) =>
        one.interrupts ? one.group : [],
      );
    deepEqual(interrupted({ db: ALL }), ['shop']);
    deepEqual(interrupted({ db: ALL, shop: ALL }), []);
    const plan = planChange(cluster.state, 'old', 'new', config({ db: ALL }));
    equal(planNotes({ ...plan, diff: '' }).at(-1)?.text, laterRevisionCaveat(7));
  });

  test('is also detected by a later document alone, which the nodes keep', () => {
    const cluster = restored();
    const reply = cluster.report('alice', {
      revision: 2,
      epochs: undefined,
      leases: [{ group: 'db', epoch: 1, voters: 1 }],
    });
    equal(reply.config, undefined);
    equal(cluster.state.durable.restored?.revision, 2);
  });

  test('with an older configuration puts that in force when an operator confirms', () => {
    const cluster = restored();
    cluster.report('bob', { ...holds(3), revision: 7 });
    cluster.handle({ type: 'confirm-history' });
    cluster.tickAfter(TAKEOVER_MS);
    equal(cluster.state.durable.restored, null);
    const { config: fields } = cluster.report('bob', { revision: 7 });
    equal(fields?.revision, 8, 'later than what any node has heard');
    equal(cluster.report('alice', { revision: 7 }).config?.revision, 8);
    equal(cluster.state.durable.restored, null, 'a node that was away proves nothing any more');
  });
});

test('a restart does not refuse a node’s newest incarnation because an earlier one left a lease behind', () => {
  const cluster = TestCluster.running('alice', config({ web: ['alice'], db: ['alice'] }));
  const web = cluster.report('alice', { claims: [{ group: 'web', renewal: null, seenForMs: 0 }] }).grants[0];
  equal(web?.epoch, 1);
  cluster.handle({ type: 'group-stop', group: 'web', operation: 'o1' });
  // the machine restarts, and reclaims only db
  cluster.tickAfter(2 * TAKEOVER_MS);
  const again = cluster.claim('alice', {}, { incarnation: 'alice-2' }).grants[0];
  equal(again?.epoch, 2);
  cluster.state = restart(cluster.state.durable, 'i2', cluster.now).state;
  const reply = cluster.report('alice', { incarnation: 'alice-2', leases: [{ group: 'db', epoch: 2, voters: 1 }] });
  equal(reply.problem, undefined);
  equal(reply.leases[0]?.verdict, 'renewed');
});
