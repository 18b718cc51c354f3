/** A3, A5: how the coordinator handles nodes that abstain. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { successor } from '../../../messages/takeover.ts';
import { verdictOf } from '../../../messages/verdict.ts';
import { ABSTAINS, RELEASES_ON_REQUEST } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { withLease } from '../model/records.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { promised } from '../testing/forecast.ts';

const capabilities = [ABSTAINS];

/** After a coordinator outage, the owner alice no longer reports, and bob has recorded an abstention. */
function afterOutage(on = ['alice', 'bob']) {
  const cluster = promised(true, config({ db: on }));
  const { owner, incarnation, epoch } = cluster.lease();
  const abstained = [{ group: 'db', owner, incarnation, epoch }];
  cluster.restart();
  for (let second = 0; second < 6; second++) {
    cluster.wait(1_000, []);
    cluster.report('bob', { abilities: capabilities, abstained });
  }
  return { cluster, abstained, reportAbstention: () => cluster.report('bob', { abilities: capabilities, abstained }) };
}

describe('a node that abstains from the lease of a lost owner', () => {
  test('receives `frees`, but no `over` yet', () => {
    const { reportAbstention } = afterOutage();
    deepEqual([reportAbstention().frees, reportAbstention().over], [true, undefined]);
  });

  test('is not granted the group, and status says for whom it waits and what to do', () => {
    const { cluster, abstained } = afterOutage();
    const { state, reason } = statusOf(cluster.state, cluster.now).groups.db ?? {};
    equal(state, 'waiting');
    match(
      reason ?? '',
      /bob abstains, as alice may be running it alone.*boot alice, or, if it is off, `holdfast confirm-dead alice`/,
    );
    equal(cluster.report('bob', { abilities: capabilities, abstained }).observed[0]?.claim, 'never');
  });

  test('is free when an operator confirms that the owner is dead', () => {
    const { cluster, abstained, reportAbstention } = afterOutage();
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    deepEqual(
      reportAbstention().over,
      abstained.map(({ group, incarnation }) => ({ group, incarnation })),
    );
  });

  for (const [incarnation, isFree] of [
    ['alice-3', true],
    ['alice-1', false],
  ] as const)
    test(`is ${isFree ? '' : 'not '}freed by an old confirm-dead of alice-1 when ${incarnation} follows alice-2`, () => {
      const { cluster, reportAbstention } = afterOutage();
      cluster.handle({ type: 'confirm-dead', node: 'alice' });
      cluster.report('alice', { incarnation: 'alice-2' });
      cluster.wait(10_000);
      // a group without the proof stands for a later lease of that incarnation
      cluster.state = withLease(cluster.state, cluster.group(), { provenDeadAt: null });
      equal(cluster.report('alice', { incarnation, quarantineMs: 60_000 }).problem, undefined);
      equal(reportAbstention().over !== undefined, isFree);
    });

  test('is not freed by a boot of an owner that has joined again, and status says so', () => {
    const { cluster, reportAbstention } = afterOutage();
    cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'another key' });
    cluster.report('alice', { incarnation: 'alice-2' });
    equal(reportAbstention().over, undefined);
    match(
      statusOf(cluster.state, cluster.now).groups.db?.reason ?? '',
      /has joined again: if the machine that ran the group is off or has rebooted, `holdfast confirm-dead alice`/,
    );
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(reportAbstention().over?.length, 1);
  });

  test('is free when the owner of a later epoch is dead, unless that one never confirmed it', () => {
    for (const begins of [true, false]) {
      const { cluster, reportAbstention } = afterOutage(['alice', 'bob', 'carol']);
      for (let second = 0; second < 6; second++) cluster.wait(1_000, ['carol']);
      const [grant] = cluster.claim('carol').grants;
      equal(grant?.epoch, 2);
      if (begins) cluster.renew('carol', 2);
      cluster.wait(10_000);
      cluster.handle({ type: 'confirm-dead', node: 'carol' });
      equal(reportAbstention().over?.length, begins ? 1 : undefined);
    }
  });

  test('is free when the owner’s machine reports as a new incarnation, and its quarantine is over', () => {
    const { cluster, reportAbstention } = afterOutage();
    cluster.report('alice', { incarnation: 'alice-2', epochs: { db: 1 }, quarantineMs: 2_000 });
    equal(reportAbstention().over, undefined);
    cluster.wait(2_001, ['bob', 'alice']);
    equal(reportAbstention().over?.length, 1);
  });

  test('is not freed by a forward step of the clock during that quarantine', () => {
    const { cluster, reportAbstention } = afterOutage();
    cluster.report('alice', { incarnation: 'alice-2', epochs: { db: 1 }, quarantineMs: 2_000 });
    cluster.now += 60_000;
    cluster.handle({ type: 'late', byMs: 58_000 });
    equal(reportAbstention().over, undefined);
    cluster.wait(2_001, ['bob', 'alice']);
    equal(reportAbstention().over?.length, 1);
  });

  test('is not freed by a late report of an earlier incarnation, which lacks the epoch', () => {
    const { cluster, reportAbstention } = afterOutage();
    equal(cluster.report('alice', { incarnation: 'alice-0', epochs: {} }).problem, undefined);
    equal(reportAbstention().over, undefined);
  });

  test('is not free while the owner has an orphan of the group, even after a rename', () => {
    const { cluster, abstained } = afterOutage();
    const { db } = cluster.state.durable.groups;
    const named = config({ shop: ['alice', 'bob'] });
    const groups = { shop: { ...cluster.group(), name: 'shop', id: 'db' } };
    equal(db?.name, 'db');
    cluster.state = { ...cluster.state, durable: { ...cluster.state.durable, config: named, groups } };
    const leftovers = [{ group: 'db', resource: 'ip', reason: 'its stop has not ended yet' }];
    cluster.report('alice', { incarnation: 'alice-2', epochs: { db: 1 }, leftovers });
    equal(cluster.report('bob', { abilities: capabilities, abstained }).over, undefined);
    cluster.report('alice', { incarnation: 'alice-2', epochs: { db: 1 }, leftovers: [] });
    equal(cluster.report('bob', { abilities: capabilities, abstained }).over?.length, 1);
  });

  test('is free when the owner has released it', () => {
    const { cluster, abstained, reportAbstention } = afterOutage();
    const [{ epoch }] = abstained;
    cluster.report('alice', { releases: [{ group: 'db', epoch }] });
    equal(reportAbstention().over?.length, 1);
  });

  test('is free when the owner confirms on request that an unreported lease has ended', () => {
    const { cluster, abstained, reportAbstention } = afterOutage();
    const lease = { group: 'db', epoch: abstained[0].epoch };
    const leases = [{ ...lease, voters: 1 }];
    equal(cluster.report('alice', { abilities: capabilities, leases }).awaited, undefined);
    equal(cluster.report('alice').awaited, undefined, 'an agent that cannot answer');
    deepEqual(cluster.report('alice', { abilities: capabilities }).awaited, [lease]);
    equal(reportAbstention().over, undefined, 'a report without the lease may be older than its grant');
    equal(cluster.report('alice', { abilities: capabilities, letGo: [lease] }).awaited, undefined);
    cluster.report('alice', { abilities: capabilities });
    equal(reportAbstention().over?.length, 1);
  });

  test('is not freed by a confirmation from another node, or for another lease', () => {
    const { cluster, abstained, reportAbstention } = afterOutage();
    const [{ epoch }] = abstained;
    const later = abstained.map((one) => ({ ...one, epoch: epoch + 1 }));
    cluster.report('carol', { abilities: capabilities, letGo: [{ group: 'db', epoch }] });
    cluster.report('alice', { abilities: capabilities, letGo: [{ group: 'web', epoch }] });
    equal(reportAbstention().over, undefined);
    cluster.report('alice', { abilities: capabilities, letGo: [{ group: 'db', epoch }] });
    equal(cluster.report('bob', { abilities: capabilities, abstained: later }).over, undefined);
  });

  test('is freed by the owner when the group was removed and added again meanwhile', () => {
    const { cluster, abstained, reportAbstention } = afterOutage();
    const lease = { group: 'db', epoch: abstained[0].epoch };
    cluster.report('alice', { releases: [lease] });
    cluster.handle({ type: 'apply', config: config({}) });
    cluster.handle({ type: 'apply', config: config({ db: ['alice', 'bob'] }) });
    equal(cluster.group().lease, null);
    cluster.report('alice', {
      abilities: capabilities,
      letGo: cluster.report('alice', { abilities: capabilities }).awaited,
    });
    equal(reportAbstention().over?.length, 1);
  });
});

describe('a node that still abstains although the owner reports', () => {
  function renewed(abstaining: readonly string[], seconds: number) {
    const cluster = promised(true);
    const { owner, incarnation, epoch, voters } = cluster.lease();
    const abstained = [{ group: 'db', owner, incarnation, epoch }];
    const second = (nodes: readonly string[]) => {
      cluster.wait(1_000, []);
      cluster.renew('alice', epoch, { leases: [{ group: 'db', epoch, voters: voters.version, backed: true }] });
      for (const node of ['bob', 'carol'])
        cluster.report(node, nodes.includes(node) ? { abilities: capabilities, abstained } : {});
      return statusOf(cluster.state, cluster.now).groups.db?.outage;
    };
    for (let passed = 1; passed < seconds; passed++) second(abstaining);
    return { cluster, outage: second(abstaining), second };
  }

  test('could not take over, which is about to change', () => {
    const { outage, second } = renewed(['bob', 'carol'], 1);
    deepEqual([outage?.takeover, outage?.settling], [false, true]);
    const freed = second([]);
    deepEqual([freed?.takeover, freed?.settling], [true, undefined]);
  });

  test('is named if that lasts', () => {
    const { outage } = renewed(['bob', 'carol'], 12);
    deepEqual([outage?.takeover, outage?.settling], [false, undefined]);
    equal(outage?.reasonCode, 'abstains');
    match(outage?.reason ?? '', /^bob and carol .* alice /);
  });

  test('leaves the takeover to another voter, and status warns when that one is drained', () => {
    const { cluster, outage } = renewed(['bob'], 12);
    deepEqual([outage?.takeover, outage?.abstaining, outage?.reason], [true, ['bob'], undefined]);
    equal(successor(statusOf(cluster.state, cluster.now).groups.db), 'carol');
    cluster.handle({ type: 'node-standby', node: 'carol', operation: 'op_1' });
    const note = verdictOf(statusOf(cluster.state, cluster.now)).notes.find(({ kind }) => kind === 'no-takeover');
    match(note?.text ?? '', /bob abstains since a coordinator outage/);
  });

  test('raises a note from the first seconds on, because a failure then would have no takeover', () => {
    const { cluster, second } = renewed(['bob', 'carol'], 3);
    const kinds = () => verdictOf(statusOf(cluster.state, cluster.now)).notes.map(({ kind }) => kind);
    deepEqual(kinds(), ['no-takeover']);
    second([]);
    deepEqual(kinds(), []);
  });
});

describe('an abstention from a lease that the data does not know', () => {
  const abstained = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 1 }];
  /** alice reports as another incarnation, with these epochs on its disk. */
  function afterStart(epochs) {
    const cluster = new TestCluster(config({ db: ['alice', 'bob'] }));
    cluster.restart();
    const alice = () => cluster.report('alice', { incarnation: 'alice-2', epochs });
    alice();
    return { cluster, alice, over: () => cluster.report('bob', { abilities: capabilities, abstained }).over };
  }

  test('ends when the machine that has the epoch on its disk has restarted', () => {
    deepEqual(afterStart({ db: 1 }).over(), [{ group: 'db', incarnation: 'alice-1' }]);
  });

  test('asks for a stop of the resources that the owner keeps for adoption, and ends when the owner confirms', () => {
    const cluster = new TestCluster(config({ db: ['alice', 'bob'] }));
    cluster.restart();
    const abilities = [ABSTAINS, RELEASES_ON_REQUEST];
    const bob = () => cluster.report('bob', { abilities, abstained, epochs: {} });
    const alice = (fields) => cluster.report('alice', { abilities, epochs: {}, ...fields });
    bob();
    alice({ found: [{ group: 'db', resources: ['ip'] }] });
    cluster.tickAfter(0);
    const { reason } = statusOf(cluster.state, cluster.now).groups.db;
    match(reason, /alice still has ip of db without a lease \(nodes abstain .*\); stop it there/);
    doesNotMatch(reason, /boot alice|holdfast move/);
    alice({ found: [], letGo: [{ group: 'db', epoch: 1 }] });
    deepEqual(bob().over, [{ group: 'db', incarnation: 'alice-1' }]);
  });

  test('does not ask for that stop on another machine with the owner’s name', () => {
    const { cluster, over } = afterStart({});
    over();
    cluster.report('alice', { incarnation: 'alice-2', epochs: {}, found: [{ group: 'db', resources: ['ip'] }] });
    const { reason } = statusOf(cluster.state, cluster.now).groups.db;
    match(reason, /if the machine that ran the group is off or has rebooted/);
    doesNotMatch(reason, /stop it there/);
  });

  test('outlasts another machine with the owner’s name, until an operator confirms that the first is off', () => {
    const { cluster, alice, over } = afterStart({});
    equal(over(), undefined);
    equal(cluster.handle({ type: 'confirm-dead', node: 'alice' }).refused, undefined);
    equal(alice().problem, undefined);
    deepEqual(over(), [{ group: 'db', incarnation: 'alice-1' }]);
  });
});

describe('an expired lease whose owner reports without it', () => {
  function removedWhileCutOff(fields) {
    const cluster = TestCluster.running('alice', config({ db: ['alice'] }));
    cluster.handle({ type: 'apply', config: config({}) });
    equal(cluster.report('alice', fields).awaited, undefined, 'not while it may be a grant on its way');
    cluster.tickAfter(2 * TAKEOVER_MS);
    const { awaited } = cluster.report('alice', fields);
    return { cluster, awaited, reason: statusOf(cluster.state, cluster.now).groups.db.reason };
  }

  test('is asked about, and its release ends a removed group', () => {
    const fields = { abilities: [ABSTAINS, RELEASES_ON_REQUEST] };
    const { cluster, awaited, reason } = removedWhileCutOff(fields);
    deepEqual(awaited, [{ group: 'db', epoch: 1 }]);
    equal(reason, 'removed from the configuration; alice has not released it yet');
    cluster.report('alice', { ...fields, releases: [{ group: 'db', epoch: 1, forced: true }] });
    deepEqual(cluster.state.durable.groups, {});
  });

  test('of an older agent is not asked about, and status does not call that node lost', () => {
    const { awaited, reason } = removedWhileCutOff({ abilities: capabilities });
    equal(awaited, undefined);
    match(reason, /alice has not released it, and its agent is too old to be asked/);
  });
});
