/** Replacing a lost coordinator (decision 0028). */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ABSTAINS, KEEPS_RECOVERY_SNAPSHOT } from '../../../schemas/wire/capabilities.ts';
import { nextTerm, termOf } from '../../../schemas/wire/recovery-snapshot.ts';
import { statusOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import { restoreBlocker } from '../documents/after-restore.ts';
import { coveredElsewhere } from '../leases/exclusive-keys.ts';
import { firstVoters } from '../leases/voters.ts';
import { ABLE, adopted, adoptionOf, DOCUMENT, NODES, owns, snapshotOf, switches } from '../testing/adoption.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

describe('a coordinator that replaces a lost one', () => {
  test('has its history, document and nodes, and a generation that the lost one cannot reach', () => {
    const { durable } = adopted().state;
    deepEqual([durable.history, durable.revision, Object.keys(durable.nodes)], ['h1', 4, NODES]);
    ok(termOf(durable.generation) > termOf(9));
    equal(durable.highestEpochs.db, 5);
  });

  test('sends no voters to an owner with an outdated peer list: a snapshot does not record replacements', () => {
    const cluster = adopted();
    for (const node of NODES) switches(cluster, node);
    cluster.tickAfter(2 * TAKEOVER_MS);
    for (const node of NODES) switches(cluster, node, { peers: 'earlier' });
    deepEqual(firstVoters(cluster.state, cluster.group(), 'alice', cluster.now).names, ['alice']);
  });

  test('renews and grants nothing until every node has switched to it', () => {
    const cluster = adopted();
    const first = cluster.report('alice', { ...ABLE, ...owns(5), coordinator: { generation: 9, instance: 'lost' } });
    equal(first.problem?.code, 'gathering');
    deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, NODES, 'it may still have heard the other');
    equal(switches(cluster, 'alice', owns(5)).problem?.code, 'gathering');
    const claims = [{ group: 'web', renewal: null, seenForMs: 100_000 }];
    equal(switches(cluster, 'bob', { claims }).grants.length, 0);
    cluster.wait(10 * TAKEOVER_MS);
    const reply = switches(cluster, 'alice', owns(5));
    match(reply.problem?.detail ?? '', /waits for carol/);
    equal(reply.leases.length, 0);
    switches(cluster, 'carol');
    equal(switches(cluster, 'alice', owns(5)).leases[0]?.verdict, 'renewed');
    equal(cluster.lease().owner, 'alice');
  });

  test('then grants as after any restore, above the highest epoch that anybody has seen', () => {
    const cluster = adopted();
    for (const node of NODES) switches(cluster, node, node === 'carol' ? { epochs: { web: 8 } } : {});
    cluster.wait(2 * TAKEOVER_MS);
    cluster.handle({ type: 'tick' });
    for (const node of NODES) switches(cluster, node);
    equal(cluster.state.durable.restored, null);
    const claims = [{ group: 'web', renewal: null, seenForMs: 0 }];
    equal(switches(cluster, 'alice', { claims, revision: 4 }).grants[0]?.epoch, 9);
  });

  test('takes the owner of the higher epoch, whoever reports first: the lost one may have granted it since', () => {
    const cluster = adopted();
    switches(cluster, 'alice', owns(5));
    switches(cluster, 'bob', owns(6));
    switches(cluster, 'alice', owns(5));
    equal(cluster.lease().owner, 'bob');
    switches(cluster, 'carol');
    equal(switches(cluster, 'alice', owns(5)).leases[0]?.verdict, 'refused');
    equal(switches(cluster, 'bob', owns(6)).leases[0]?.verdict, 'renewed');
  });

  test('continues without a node that is removed or that an operator vouches for', () => {
    for (const event of [{ type: 'confirm-history' }, { type: 'node-remove', node: 'carol', force: true }] as const) {
      const cluster = adopted();
      for (const node of ['alice', 'bob']) switches(cluster, node, node === 'alice' ? owns(5) : {});
      equal(cluster.handle(event).refused, undefined);
      equal(switches(cluster, 'alice', owns(5)).leases[0]?.verdict, 'renewed', event.type);
    }
  });

  test('ends abstentions for an unreported owner on confirm-dead, even after its removal', () => {
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];
    for (const isRemoved of [false, true]) {
      const cluster = adopted();
      const bob = () => switches(cluster, 'bob', { abilities: [KEEPS_RECOVERY_SNAPSHOT, ABSTAINS], abstained });
      switches(cluster, 'carol');
      equal(bob().problem?.code, 'gathering');
      if (isRemoved) cluster.handle({ type: 'node-remove', node: 'alice', force: false });
      else cluster.handle({ type: 'confirm-history' });
      deepEqual([bob().frees, bob().over], [true, undefined]);
      equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused, undefined);
      equal(bob().over?.length, 1);
    }
  });

  test('ends those abstentions even if the machine reports before the voters do', () => {
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];
    const cluster = adopted();
    const bob = () => switches(cluster, 'bob', { abilities: [KEEPS_RECOVERY_SNAPSHOT, ABSTAINS], abstained });
    switches(cluster, 'carol');
    bob();
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    switches(cluster, 'alice', { incarnation: 'alice-2' });
    equal(bob().over?.length, 1);
  });

  test('does not grant a group that its owner may run alone, even after confirm-history', () => {
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];
    for (const isAlone of [true, false]) {
      const cluster = adopted();
      switches(cluster, 'bob');
      cluster.handle({ type: 'confirm-history' });
      let granted = 0;
      for (let second = 0; second < 40; second++) {
        cluster.tickAfter(1_000);
        switches(cluster, 'bob', isAlone ? { abstained } : {});
        const claims = [{ group: 'db', renewal: null, seenForMs: 100_000 }];
        granted += switches(cluster, 'carol', { claims }).grants.length;
      }
      equal(granted > 0, !isAlone);
    }
  });

  describe('and a node that abstains from a lease which it never knew', () => {
    const capabilities = [KEEPS_RECOVERY_SNAPSHOT, ABSTAINS];
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];

    /** bob and carol report for a minute. @returns true if bob's abstention was ended. */
    function isFreed(cluster: TestCluster): boolean {
      const replies = Array.from({ length: 60 }, () => {
        cluster.tickAfter(1_000);
        switches(cluster, 'carol');
        return switches(cluster, 'bob', { abilities: capabilities, abstained });
      });
      return replies.some(({ over }) => over !== undefined);
    }

    test('asks the owner, and frees the node when the lease is over', () => {
      const cluster = adopted();
      switches(cluster, 'alice');
      equal(isFreed(cluster), false);
      const { awaited } = switches(cluster, 'alice', { abilities: capabilities });
      deepEqual(awaited, [{ group: 'db', epoch: 5 }]);
      switches(cluster, 'alice', { abilities: capabilities, letGo: awaited });
      equal(isFreed(cluster), true);
    });

    test('does not free it because the group is removed or added while its owner is silent', () => {
      const cluster = adopted();
      cluster.handle({ type: 'confirm-history' });
      for (const document of [DOCUMENT, config({ web: NODES }), DOCUMENT]) {
        equal(cluster.handle({ type: 'apply', config: document }).refused, undefined);
        equal(isFreed(cluster), false);
      }
      equal(cluster.state.durable.restored, null);
    });

    test('lets no other machine join under the owner’s name before confirm-dead', () => {
      const cluster = adopted();
      cluster.handle({ type: 'confirm-history' });
      isFreed(cluster);
      const joins = () => cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'of another machine' }).refused;
      match(joins()?.detail ?? '', /alice may still run db; if it is off, `holdfast confirm-dead alice` first/);
      cluster.handle({ type: 'confirm-dead', node: 'alice' });
      equal(joins(), undefined);
    });

    test('keeps blocking one lease although another has ended', () => {
      const cluster = adopted();
      cluster.handle({ type: 'confirm-history' });
      isFreed(cluster);
      switches(cluster, 'carol', { abstained: [{ group: 'db', owner: 'dave', incarnation: 'dave-1', epoch: 6 }] });
      switches(cluster, 'alice', { abilities: capabilities, letGo: [{ group: 'db', epoch: 5 }] });
      match(cluster.claim('alice').refused[0]?.reason ?? '', /dave may be running it alone/);
    });

    test('frees it by confirm-dead also of an owner that the lost coordinator had removed', () => {
      const cluster = adopted({ spare: snapshotOf({ nodes: snapshotOf().nodes.slice(1) }) });
      equal(isFreed(cluster), false);
      equal(cluster.handle({ type: 'confirm-dead', node: 'alise' }).refused?.code, 'node-unknown');
      equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused, undefined);
      equal(isFreed(cluster), true);
      deepEqual(
        Object.keys(cluster.state.durable.nodes).filter((name) => !cluster.state.durable.nodes[name].removed),
        ['bob', 'carol'],
      );
      cluster.handle({ type: 'recall', node: 'alice', publicKey: 'key of alice', since: cluster.now - 1_000 });
      equal(switches(cluster, 'alice').problem?.code, 'declared-dead');
    });
  });

  test('awaits all nodes again after a restart', () => {
    const cluster = adopted();
    for (const node of ['alice', 'bob']) switches(cluster, node);
    cluster.restart('i10');
    deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, NODES);
    equal(switches(cluster, 'alice').problem?.code, 'gathering');
  });

  test('sends an older agent an empty reply, which extends no lease and requests its epochs', () => {
    const cluster = adopted();
    const reply = cluster.report('alice', { newestOnly: true, ...owns(5) });
    equal(reply.problem, undefined);
    deepEqual([reply.leases, reply.grants, reply.observed, reply.tellEpochs], [[], [], [], true]);
  });

  test('changes nothing when it is adopted again, also by a node that comes late', () => {
    const cluster = adopted();
    const before = cluster.state.durable;
    for (const coordinator of [
      { generation: 12, instance: 'lost' },
      { generation: before.generation, instance: 'i9' },
    ])
      cluster.handle({ type: 'adopt', adoption: adoptionOf({ coordinator }), config: DOCUMENT });
    equal(cluster.state.durable, before);
  });

  test('refuses a cluster with another history', () => {
    const cluster = TestCluster.running('alice');
    const adoption = adoptionOf({ spare: snapshotOf({ history: 'h2' }) });
    equal(cluster.handle({ type: 'adopt', adoption, config: DOCUMENT }).refused?.code, 'cluster-exists');
    equal(cluster.lease().owner, 'alice');
  });

  test('also awaits the nodes if it starts from an older copy of the data', () => {
    const cluster = TestCluster.running('alice');
    const coordinator = { generation: cluster.state.durable.generation + 3, instance: 'lost' };
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ coordinator }), config: DOCUMENT });
    equal(cluster.state.durable.revision, 4);
    equal(switches(cluster, 'bob', owns(5)).problem?.code, 'gathering');
  });

  test('takes back nodes that left it by mistake, and keeps its own later changes', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op_1' });
    const { revision, generation } = cluster.state.durable;
    const snapshot = snapshotOf({ revision, version: `${generation}.1700000000000.0123456789abcdef` });
    // alice has used another coordinator meanwhile.
    const coordinator = { generation: nextTerm(generation), instance: 'other' };
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare: snapshot, coordinator }), config: DOCUMENT });
    equal(cluster.group().desired, 'stopped');
    ok(termOf(cluster.state.durable.generation) > termOf(coordinator.generation));
    for (const node of NODES) switches(cluster, node, node === 'alice' ? owns(1) : {});
    equal(statusOf(cluster.state, cluster.now).restored?.gathers, undefined);
  });

  test('waits for another node’s later snapshot, and adopts it', () => {
    const cluster = adopted();
    const later = '7.1700000000999.fedcba9876543210';
    for (const node of NODES) switches(cluster, node, node === 'bob' ? { spare: later } : {});
    deepEqual(statusOf(cluster.state, cluster.now).restored?.gathers, { later: 'bob' });
    equal(switches(cluster, 'alice', owns(5)).problem?.code, 'gathering');
    const snapshot = snapshotOf({ version: later, groups: [{ name: 'db', desired: 'stopped' }] });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare: snapshot }), config: DOCUMENT });
    equal(cluster.state.durable.groups.db?.desired, 'stopped');
    equal(switches(cluster, 'alice', owns(5)).problem, undefined);
  });

  test('keeps the lease of a group whose name a later snapshot gives to another lease', () => {
    const cluster = adopted();
    switches(cluster, 'alice', owns(5));
    const groups = [{ name: 'db', lease: 'web', desired: 'started' } as const];
    const snapshot = snapshotOf({ version: '7.1700000000999.fedcba9876543210', revision: 5, groups });
    const adoption = adoptionOf({ spare: snapshot, epochs: {} });
    equal(cluster.handle({ type: 'adopt', adoption, config: config({ db: NODES }) }).refused, undefined);
    const records = Object.values(cluster.state.durable.groups).map(({ name, id, lease }) => [name, id, lease?.epoch]);
    deepEqual(records.sort(), [
      ['db', 'web', undefined],
      ['db-before', 'db', 5],
    ]);
  });

  test('has a tick due when the last node switches after every earlier lease has expired', () => {
    const cluster = adopted();
    cluster.wait(10 * TAKEOVER_MS);
    for (const node of NODES) switches(cluster, node);
    equal(nextTick(cluster.state, cluster.now), cluster.now + 1);
  });

  test('does not wait for a snapshot superseded by a later one with the adopted contents', () => {
    const cluster = adopted();
    const spares = {
      alice: snapshotOf().version,
      bob: '7.1700000000500.fedcba9876543210',
      carol: '7.1700000000999.0123456789abcdef',
    };
    for (const node of NODES) switches(cluster, node, { spare: spares[node] });
    equal(statusOf(cluster.state, cluster.now).restored?.gathers, undefined);
  });

  test('waits for the newest snapshot when an earlier one is adopted, or a node with the same one is removed', () => {
    const [between, newest] = ['7.1700000000500.fedcba9876543210', '7.1700000000999.ffffffffffffffff'];
    const cluster = adopted();
    const spares = { alice: between, bob: newest, carol: newest };
    for (const node of NODES) switches(cluster, node, { spare: spares[node] });
    cluster.handle({
      type: 'adopt',
      adoption: adoptionOf({ spare: snapshotOf({ version: between }) }),
      config: DOCUMENT,
    });
    cluster.handle({ type: 'node-remove', node: 'bob', force: true });
    deepEqual(statusOf(cluster.state, cluster.now).restored?.gathers, { later: 'carol' });
  });

  test('C8: a lease still covers a resource that a later snapshot moves to another group', () => {
    const cluster = adopted();
    switches(cluster, 'alice', owns(5));
    const { db, web } = DOCUMENT.groups;
    const groups = { db: { ...db, resources: web.resources }, web: { ...web, resources: db.resources } };
    const snapshot = snapshotOf({ version: '7.1700000000999.fedcba9876543210', revision: 5 });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare: snapshot }), config: { ...DOCUMENT, groups } });
    const covered = coveredElsewhere(cluster.state, cluster.group('web'), cluster.now, 'bob');
    deepEqual(
      covered.map(({ group, owner }) => [group, owner]),
      [['db', 'alice']],
    );
  });

  test('keeps a readmitted node when it adopts a snapshot from before that node joined', () => {
    const nodes = snapshotOf().nodes.slice(0, 2);
    const cluster = adopted({ spare: snapshotOf({ nodes }) });
    const carol = { type: 'recall', node: 'carol', publicKey: 'key of carol', since: 1_700_000_005_000 } as const;
    cluster.handle(carol);
    const snapshot = snapshotOf({ nodes, version: '7.1700000000999.fedcba9876543210' });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare: snapshot }), config: DOCUMENT });
    equal(switches(cluster, 'carol', owns(5)).problem?.code, 'gathering');
  });

  test('keeps pauses, stops and maintenance', () => {
    const rest = { since: 0, until: 2_000_000_000_000, reason: 'work' };
    const snapshot = snapshotOf({
      groups: [
        { name: 'db', desired: 'started', pause: rest },
        { name: 'web', desired: 'stopped' },
      ],
      nodes: NODES.map((name) => ({ name, publicKey: `key of ${name}`, mode: 'ready', maintenance: rest })),
    });
    const cluster = adopted({ spare: snapshot });
    switches(cluster, 'alice', owns(5));
    const { groups, nodes } = cluster.state.durable;
    deepEqual([groups.db?.pause, groups.web?.desired, nodes.alice?.maintenance], [rest, 'stopped', rest]);
  });
});

test('the scheduled operations of a lost coordinator are reported as lost', () => {
  const { events } = adopted({ spare: snapshotOf({ timed: [{ operation: 'op_1', what: 'the drain of alice' }] }) });
  const event = events.find(({ kind }) => kind === 'operation.finished');
  deepEqual(
    [event?.severity, event?.code, event?.params?.title],
    ['error', 'operation.finished/lost', 'the drain of alice'],
  );
});

test('no new document is accepted until the newest recovery snapshot is adopted', () => {
  const cluster = adopted();
  const version = '7.1700000009000.fedcba9876543210';
  match(restoreBlocker(cluster.state, false), /^alice, bob, carol may have a newer recovery snapshot/);
  switches(cluster, 'bob', { revision: 4, spare: version, epochs: {} });
  equal(restoreBlocker(cluster.state, true), undefined, 'an unchanged document makes no revision');
  switches(cluster, 'bob', { revision: 5, spare: version, epochs: {} });
  match(restoreBlocker(cluster.state, false), /^bob has a newer recovery snapshot/);
  const adoption = adoptionOf({ spare: snapshotOf({ version, revision: 5 }) });
  cluster.handle({ type: 'adopt', adoption, config: DOCUMENT });
  match(restoreBlocker(cluster.state, false), /carol may have a newer recovery snapshot/);
  cluster.handle({ type: 'confirm-history' });
  equal(restoreBlocker(cluster.state, false), undefined);
});

test('of two nodes with the newest recovery snapshot, the one that still reports is named', () => {
  const cluster = adopted();
  const newer = { revision: 5, spare: '7.1700000009000.fedcba9876543210', epochs: {} };
  switches(cluster, 'bob', newer);
  switches(cluster, 'carol', newer);
  cluster.tickAfter(60_000);
  switches(cluster, 'carol', newer);
  equal(statusOf(cluster.state, cluster.now).restored?.gathers?.later, 'carol');
});

test('a new document is accepted while only agents that store no recovery snapshot are awaited', () => {
  const cluster = adopted();
  for (const node of NODES) cluster.report(node, { abilities: undefined, newestOnly: undefined, revision: 5 });
  deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, NODES);
  equal(restoreBlocker(cluster.state, false), undefined);
  cluster.state = { ...cluster.state, volatile: { ...cluster.state.volatile, nodes: {} } };
  match(restoreBlocker(cluster.state, false), /may have a newer/, 'stored records alone do not exempt a node');
});
