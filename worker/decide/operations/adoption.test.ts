/** A coordinator that takes the place of a lost one (decision 0028). */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ABSTAINS, KEEPS_SPARE } from '../../../schemas/wire/abilities.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { type Adoption, eraOf, nextEra, type Spare } from '../../../schemas/wire/spare.ts';
import { statusOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import { emptyState } from '../decide.ts';
import { coveredElsewhere } from '../leases/things.ts';
import { firstVoters } from '../leases/voters.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

const NODES = ['alice', 'bob', 'carol'];
const DOCUMENT = config({ db: NODES, web: NODES });

const spareOf = (change: Partial<Spare> = {}): Spare => ({
  version: '7.1700000000000.0123456789abcdef',
  cluster: 'shop',
  history: 'h1',
  revision: 4,
  document: 'groups: …',
  tokens: [],
  webhooks: false,
  nodes: NODES.map((name) => ({ name, publicKey: `key of ${name}`, mode: 'ready' as const })),
  groups: ['db', 'web'].map((name) => ({ name, desired: 'started' as const })),
  ...change,
});

const adoptionOf = (change: Partial<Adoption> = {}): Adoption => ({
  spare: spareOf(),
  epochs: { db: 5 },
  coordinator: { generation: 9, instance: 'lost' },
  ...change,
});

/** An empty coordinator, to which alice has brought what it kept. */
function adopted(change: Partial<Adoption> = {}): TestCluster {
  const cluster = new TestCluster();
  cluster.state = emptyState('shop', 'made here', 'i9', cluster.now);
  equal(cluster.handle({ type: 'adopt', adoption: adoptionOf(change), config: DOCUMENT }).refused, undefined);
  return cluster;
}

const ABLE: Partial<Report> = { abilities: [KEEPS_SPARE], newestOnly: true };

/** The node reports after it has heard this coordinator. */
function goesOver(cluster: TestCluster, node: string, told: Partial<Report> = {}): Reply {
  const { generation } = cluster.state.durable;
  const { instance } = cluster.state.volatile;
  return cluster.report(node, { ...ABLE, coordinator: { generation, instance }, ...told });
}

/** As the owner of db in this epoch. */
const owns = (epoch: number): Partial<Report> => ({
  leases: [{ group: 'db', epoch, voters: 3 }],
  epochs: { db: epoch },
});

describe('a coordinator that takes the place of a lost one', () => {
  test('has its history, document and nodes, and a generation that the lost one cannot reach', () => {
    const { durable } = adopted().state;
    deepEqual([durable.history, durable.revision, Object.keys(durable.nodes)], ['h1', 4, NODES]);
    ok(eraOf(durable.generation) > eraOf(9));
    equal(durable.highestEpochs.db, 5);
  });

  test('names no voters to an owner with an earlier list of peers: a spare does not record replacements', () => {
    const cluster = adopted();
    for (const node of NODES) goesOver(cluster, node);
    cluster.tickAfter(2 * TAKEOVER_MS);
    for (const node of NODES) goesOver(cluster, node, { peers: 'earlier' });
    deepEqual(firstVoters(cluster.state, cluster.group(), 'alice', cluster.now).names, ['alice']);
  });

  test('renews nothing and grants nothing until every node has reported after hearing it', () => {
    const cluster = adopted();
    const first = cluster.report('alice', { ...ABLE, ...owns(5), coordinator: { generation: 9, instance: 'lost' } });
    equal(first.problem?.code, 'gathering');
    deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, NODES, 'it may still have heard the other');
    equal(goesOver(cluster, 'alice', owns(5)).problem?.code, 'gathering');
    const claims = [{ group: 'web', renewal: null, seenForMs: 100_000 }];
    equal(goesOver(cluster, 'bob', { claims }).grants.length, 0);
    cluster.wait(10 * TAKEOVER_MS);
    const reply = goesOver(cluster, 'alice', owns(5));
    match(reply.problem?.detail ?? '', /waits for carol/);
    equal(reply.leases.length, 0);
    goesOver(cluster, 'carol');
    equal(goesOver(cluster, 'alice', owns(5)).leases[0]?.verdict, 'renewed');
    equal(cluster.lease().owner, 'alice');
  });

  test('then grants as after any restore, above the highest epoch that anybody has seen', () => {
    const cluster = adopted();
    for (const node of NODES) goesOver(cluster, node, node === 'carol' ? { epochs: { web: 8 } } : {});
    cluster.wait(2 * TAKEOVER_MS);
    cluster.handle({ type: 'tick' });
    for (const node of NODES) goesOver(cluster, node);
    equal(cluster.state.durable.restored, null);
    const claims = [{ group: 'web', renewal: null, seenForMs: 0 }];
    equal(goesOver(cluster, 'alice', { claims, revision: 4 }).grants[0]?.epoch, 9);
  });

  test('takes the owner of the higher epoch, whoever reports first: the lost one may have granted it since', () => {
    const cluster = adopted();
    goesOver(cluster, 'alice', owns(5));
    goesOver(cluster, 'bob', owns(6));
    goesOver(cluster, 'alice', owns(5));
    equal(cluster.lease().owner, 'bob');
    goesOver(cluster, 'carol');
    equal(goesOver(cluster, 'alice', owns(5)).leases[0]?.verdict, 'refused');
    equal(goesOver(cluster, 'bob', owns(6)).leases[0]?.verdict, 'renewed');
  });

  test('goes on without a node for which an operator vouches, or that is removed', () => {
    for (const event of [{ type: 'confirm-history' }, { type: 'node-remove', node: 'carol', force: true }] as const) {
      const cluster = adopted();
      for (const node of ['alice', 'bob']) goesOver(cluster, node, node === 'alice' ? owns(5) : {});
      equal(cluster.handle(event).refused, undefined);
      equal(goesOver(cluster, 'alice', owns(5)).leases[0]?.verdict, 'renewed', event.type);
    }
  });

  test('frees those that abstain for an owner that it never heard, when that is confirmed dead, also after its removal', () => {
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];
    for (const isRemoved of [false, true]) {
      const cluster = adopted();
      const bob = () => goesOver(cluster, 'bob', { abilities: [KEEPS_SPARE, ABSTAINS], abstained });
      goesOver(cluster, 'carol');
      equal(bob().problem?.code, 'gathering');
      if (isRemoved) cluster.handle({ type: 'node-remove', node: 'alice', force: false });
      else cluster.handle({ type: 'confirm-history' });
      deepEqual([bob().frees, bob().over], [true, undefined]);
      equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused, undefined);
      equal(bob().over?.length, 1);
    }
  });

  test('frees them also when the machine reports again before they have', () => {
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];
    const cluster = adopted();
    const bob = () => goesOver(cluster, 'bob', { abilities: [KEEPS_SPARE, ABSTAINS], abstained });
    goesOver(cluster, 'carol');
    bob();
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    goesOver(cluster, 'alice', { incarnation: 'alice-2' });
    equal(bob().over?.length, 1);
  });

  test('grants nobody what its owner may run alone, also when an operator has vouched', () => {
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];
    for (const isAlone of [true, false]) {
      const cluster = adopted();
      goesOver(cluster, 'bob');
      cluster.handle({ type: 'confirm-history' });
      let granted = 0;
      for (let second = 0; second < 40; second++) {
        cluster.tickAfter(1_000);
        goesOver(cluster, 'bob', isAlone ? { abstained } : {});
        const claims = [{ group: 'db', renewal: null, seenForMs: 100_000 }];
        granted += goesOver(cluster, 'carol', { claims }).grants.length;
      }
      equal(granted > 0, !isAlone);
    }
  });

  describe('and a node that abstains from a lease which it never knew', () => {
    const abilities = [KEEPS_SPARE, ABSTAINS];
    const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 5 }];

    /** bob and carol report for a minute. @returns whether bob was told that it is over. */
    function isFreed(cluster: TestCluster): boolean {
      const replies = Array.from({ length: 60 }, () => {
        cluster.tickAfter(1_000);
        goesOver(cluster, 'carol');
        return goesOver(cluster, 'bob', { abilities, abstained });
      });
      return replies.some(({ over }) => over !== undefined);
    }

    test('asks the owner, and frees the node when the lease is over', () => {
      const cluster = adopted();
      goesOver(cluster, 'alice');
      equal(isFreed(cluster), false);
      const { awaited } = goesOver(cluster, 'alice', { abilities });
      deepEqual(awaited, [{ group: 'db', epoch: 5 }]);
      goesOver(cluster, 'alice', { abilities, letGo: awaited });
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

    test('keeps everybody out for one lease although another one is over', () => {
      const cluster = adopted();
      cluster.handle({ type: 'confirm-history' });
      isFreed(cluster);
      goesOver(cluster, 'carol', { abstained: [{ group: 'db', owner: 'dave', incarnation: 'dave-1', epoch: 6 }] });
      goesOver(cluster, 'alice', { abilities, letGo: [{ group: 'db', epoch: 5 }] });
      match(cluster.claim('alice').refused[0]?.reason ?? '', /dave may run it alone/);
    });

    test('frees it by confirm-dead also of an owner that the lost coordinator had removed', () => {
      const cluster = adopted({ spare: spareOf({ nodes: spareOf().nodes.slice(1) }) });
      equal(isFreed(cluster), false);
      equal(cluster.handle({ type: 'confirm-dead', node: 'alise' }).refused?.code, 'node-unknown');
      equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused, undefined);
      equal(isFreed(cluster), true);
      deepEqual(
        Object.keys(cluster.state.durable.nodes).filter((name) => !cluster.state.durable.nodes[name].removed),
        ['bob', 'carol'],
      );
      cluster.handle({ type: 'recall', node: 'alice', publicKey: 'key of alice', since: cluster.now - 1_000 });
      equal(goesOver(cluster, 'alice').problem?.code, 'declared-dead');
    });
  });

  test('asks all anew when it starts again', () => {
    const cluster = adopted();
    for (const node of ['alice', 'bob']) goesOver(cluster, node);
    cluster.restart('i10');
    deepEqual(statusOf(cluster.state, cluster.now).restored?.waitingFor, NODES);
    equal(goesOver(cluster, 'alice').problem?.code, 'gathering');
  });

  test('answers an agent of an earlier version with nothing, which extends no lease and asks for its epochs', () => {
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

  test('takes no cluster of another history', () => {
    const cluster = TestCluster.running('alice');
    const adoption = adoptionOf({ spare: spareOf({ history: 'h2' }) });
    equal(cluster.handle({ type: 'adopt', adoption, config: DOCUMENT }).refused?.code, 'cluster-exists');
    equal(cluster.lease().owner, 'alice');
  });

  test('an older copy of the data begins to gather as well', () => {
    const cluster = TestCluster.running('alice');
    const coordinator = { generation: cluster.state.durable.generation + 3, instance: 'lost' };
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ coordinator }), config: DOCUMENT });
    equal(cluster.state.durable.revision, 4);
    equal(goesOver(cluster, 'bob', owns(5)).problem?.code, 'gathering');
  });

  test('a coordinator that was left by mistake takes its nodes back, and keeps what it was told since', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op_1' });
    const { revision, generation } = cluster.state.durable;
    const spare = spareOf({ revision, version: `${generation}.1700000000000.0123456789abcdef` });
    // alice has been with another one meanwhile
    const coordinator = { generation: nextEra(generation), instance: 'other' };
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare, coordinator }), config: DOCUMENT });
    equal(cluster.group().desired, 'stopped');
    ok(eraOf(cluster.state.durable.generation) > eraOf(coordinator.generation));
    for (const node of NODES) goesOver(cluster, node, node === 'alice' ? owns(1) : {});
    equal(statusOf(cluster.state, cluster.now).restored?.gathers, undefined);
  });

  test('waits for a later spare that another node keeps, and takes it', () => {
    const cluster = adopted();
    const later = '7.1700000000999.fedcba9876543210';
    for (const node of NODES) goesOver(cluster, node, node === 'bob' ? { spare: later } : {});
    deepEqual(statusOf(cluster.state, cluster.now).restored?.gathers, { later: 'bob' });
    equal(goesOver(cluster, 'alice', owns(5)).problem?.code, 'gathering');
    const spare = spareOf({ version: later, groups: [{ name: 'db', desired: 'stopped' }] });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare }), config: DOCUMENT });
    equal(cluster.state.durable.groups.db?.desired, 'stopped');
    equal(goesOver(cluster, 'alice', owns(5)).problem, undefined);
  });

  test('keeps the lease of a group whose name a later spare gives to another lease', () => {
    const cluster = adopted();
    goesOver(cluster, 'alice', owns(5));
    const groups = [{ name: 'db', lease: 'web', desired: 'started' } as const];
    const spare = spareOf({ version: '7.1700000000999.fedcba9876543210', revision: 5, groups });
    const adoption = adoptionOf({ spare, epochs: {} });
    equal(cluster.handle({ type: 'adopt', adoption, config: config({ db: NODES }) }).refused, undefined);
    const records = Object.values(cluster.state.durable.groups).map(({ name, id, lease }) => [name, id, lease?.epoch]);
    deepEqual(records.sort(), [
      ['db', 'web', undefined],
      ['db-before', 'db', 5],
    ]);
  });

  test('has a tick due when the last node goes over after every earlier lease has expired', () => {
    const cluster = adopted();
    cluster.wait(10 * TAKEOVER_MS);
    for (const node of NODES) goesOver(cluster, node);
    equal(nextTick(cluster.state, cluster.now), cluster.now + 1);
  });

  test('waits for no spare that a later one with the adopted contents has superseded', () => {
    const cluster = adopted();
    const spares = {
      alice: spareOf().version,
      bob: '7.1700000000500.fedcba9876543210',
      carol: '7.1700000000999.0123456789abcdef',
    };
    for (const node of NODES) goesOver(cluster, node, { spare: spares[node] });
    equal(statusOf(cluster.state, cluster.now).restored?.gathers, undefined);
  });

  test('waits for the newest spare when an earlier one is adopted, or a node with the same one is removed', () => {
    const [between, newest] = ['7.1700000000500.fedcba9876543210', '7.1700000000999.ffffffffffffffff'];
    const cluster = adopted();
    const spares = { alice: between, bob: newest, carol: newest };
    for (const node of NODES) goesOver(cluster, node, { spare: spares[node] });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare: spareOf({ version: between }) }), config: DOCUMENT });
    cluster.handle({ type: 'node-remove', node: 'bob', force: true });
    deepEqual(statusOf(cluster.state, cluster.now).restored?.gathers, { later: 'carol' });
  });

  test('C8: a lease goes on covering a resource that a later spare moves to another group', () => {
    const cluster = adopted();
    goesOver(cluster, 'alice', owns(5));
    const { db, web } = DOCUMENT.groups;
    const groups = { db: { ...db, resources: web.resources }, web: { ...web, resources: db.resources } };
    const spare = spareOf({ version: '7.1700000000999.fedcba9876543210', revision: 5 });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare }), config: { ...DOCUMENT, groups } });
    const covered = coveredElsewhere(cluster.state, cluster.group('web'), cluster.now, 'bob');
    deepEqual(
      covered.map(({ group, owner }) => [group, owner]),
      [['db', 'alice']],
    );
  });

  test('keeps a node that it took up again, when a spare from before that node joined is taken', () => {
    const nodes = spareOf().nodes.slice(0, 2);
    const cluster = adopted({ spare: spareOf({ nodes }) });
    const carol = { type: 'recall', node: 'carol', publicKey: 'key of carol', since: 1_700_000_005_000 } as const;
    cluster.handle(carol);
    const spare = spareOf({ nodes, version: '7.1700000000999.fedcba9876543210' });
    cluster.handle({ type: 'adopt', adoption: adoptionOf({ spare }), config: DOCUMENT });
    equal(goesOver(cluster, 'carol', owns(5)).problem?.code, 'gathering');
  });

  test('what was paused, stopped or in maintenance stays so', () => {
    const rest = { since: 0, until: 2_000_000_000_000, reason: 'work' };
    const spare = spareOf({
      groups: [
        { name: 'db', desired: 'started', pause: rest },
        { name: 'web', desired: 'stopped' },
      ],
      nodes: NODES.map((name) => ({ name, publicKey: `key of ${name}`, mode: 'ready', maintenance: rest })),
    });
    const cluster = adopted({ spare });
    goesOver(cluster, 'alice', owns(5));
    const { groups, nodes } = cluster.state.durable;
    deepEqual([groups.db?.pause, groups.web?.desired, nodes.alice?.maintenance], [rest, 'stopped', rest]);
  });
});

test('what the lost coordinator had scheduled is told as lost', () => {
  const { events } = adopted({ spare: spareOf({ timed: [{ operation: 'op_1', what: 'the drain of alice' }] }) });
  const told = events.find(({ kind }) => kind === 'operation.finished');
  deepEqual([told?.severity, /the drain of alice will not happen/.test(told?.detail ?? '')], ['error', true]);
});
