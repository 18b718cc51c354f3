import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Config } from '../../../schemas/document/config.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { ABSTAINS, DELAYS_ABSTENTION } from '../../../schemas/wire/capabilities.ts';
import { violationsIn } from '../placement/testing/reasons.ts';
import { config } from '../testing/cluster.ts';
import { db, endpoint, measured, promised, running, simulate } from '../testing/forecast.ts';

const T = LEASE_PROFILES.default;

const requiring = (of: Config): Config => {
  const { db: group } = of.groups;
  ok(group !== undefined);
  return { ...of, groups: { ...of.groups, db: { ...group, requires: 'uplink' } } };
};

const windows = {
  voterTimeoutMs: 30_000,
  abstainAfterMs: null,
  failoverWithinMs: null,
  unable: ['alice', 'bob', 'carol'],
};

describe('the coordinator goes away', () => {
  test('a group with promises from its voters keeps running, and is listed', () => {
    const simulation = simulate(promised(true), { coordinatorDown: true });
    const { before, after, how, interruptedMs } = db(simulation);
    deepEqual([how, interruptedMs, after], ['stays', 0, before]);
    deepEqual(simulation.absence, { unnoticedMs: 1_500, stoppedMs: 2_500, goesOn: ['db'], windows });
    deepEqual([simulation.down, simulation.warnings], [[], []]);
  });

  test('a group without promises stops at the expiry of its lease, with the reason', () => {
    const simulation = simulate(promised(false), { coordinatorDown: true });
    deepEqual(simulation.absence, { unnoticedMs: 1_500, stoppedMs: 2_500, goesOn: [], windows });
    deepEqual([simulation.down, db(simulation).after?.owner], [['db'], null]);
    match(
      db(simulation).after?.reason ?? '',
      /the coordinator is unreachable.*not all of bob and carol have promised alice not to take over/,
    );
    equal(db(simulation).interruption, 'until the coordinator is back');
  });

  test('a group that requires the uplink stops despite promises', () => {
    const cluster = promised(true, requiring(config({ db: ['alice', 'bob', 'carol'] })));
    const simulation = simulate(cluster, { coordinatorDown: true });
    deepEqual(simulation.down, ['db']);
    match(db(simulation).after?.reason ?? '', /requires: uplink/);
  });

  test('together with a voter, the group stops within the lease; with another node, it keeps running', () => {
    const on = ['alice', 'bob'];
    const lost = simulate(promised(true, config({ db: on })), { down: ['bob'], coordinatorDown: true });
    deepEqual([lost.down, lost.simulatedMs], [['db'], T.leaseMs - T.stopMs]);
    match(db(lost).after?.reason ?? '', /bob, one of its voters, does not answer alice/);
    const other = simulate(promised(true, config({ db: on })), { down: ['carol'], coordinatorDown: true });
    deepEqual([db(other).how, other.down], ['stays', []]);
  });

  test('together with the owner, the group does not fail over', () => {
    const simulation = simulate(promised(true), { down: ['alice'], coordinatorDown: true });
    deepEqual([simulation.down, db(simulation).after?.owner], [['db'], null]);
  });

  test('a voter that has just fallen silent is assumed lost', () => {
    const cluster = promised(true);
    for (let second = 0; second < 3; second++) {
      cluster.wait(1_000, ['carol']);
      cluster.renew('alice', cluster.lease().epoch, {
        leases: [{ group: 'db', epoch: cluster.lease().epoch, voters: 1, backed: true }],
      });
    }
    const simulation = simulate(cluster, { coordinatorDown: true });
    deepEqual(simulation.down, ['db']);
    ok(simulation.warnings.some((warning) => /bob has just missed its renewals/.test(warning)));
  });

  test('an owner that is the only voter keeps its group', () => {
    const simulation = simulate(promised(true, config({ db: ['alice'] })), {
      down: ['bob', 'carol'],
      coordinatorDown: true,
    });
    deepEqual([db(simulation).how, simulation.down], ['stays', []]);
  });

  test('a starting group completes its start', () => {
    const cluster = promised(true);
    const epoch = cluster.lease().epoch;
    cluster.renew('alice', epoch, {
      groups: [{ group: 'db', epoch, state: 'starting', forMs: 0, resources: measured }],
      leases: [{ group: 'db', epoch, voters: 1, backed: true }],
    });
    const { how, after } = db(simulate(cluster, { coordinatorDown: true }));
    deepEqual([how, after], ['starts', { state: 'running', owner: 'alice' }]);
  });

  test('before any owner has reported promises, they are assumed between listening nodes', () => {
    const cluster = promised(true);
    cluster.restart();
    equal(db(simulate(cluster, { coordinatorDown: true })).how, 'stays');
    const deaf = running();
    deaf.restart();
    deepEqual(simulate(deaf, { coordinatorDown: true }).down, ['db']);
  });

  test('a group that is stopped on purpose does not count as down', () => {
    const cluster = running();
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    cluster.report('alice', { releases: [{ group: 'db', epoch: cluster.lease().epoch }] });
    deepEqual(simulate(cluster, { coordinatorDown: true }).down, []);
  });

  test('after a drain, the group keeps running on its new node', () => {
    const simulation = simulate(promised(true), { standby: ['alice'], coordinatorDown: true });
    deepEqual([db(simulation).how, db(simulation).after?.owner], ['moves', 'bob']);
    deepEqual(simulation.absence?.goesOn, ['db']);
  });

  test('after a new document, the new voters decide', () => {
    const wider = { config: config({ db: ['alice', 'bob'] }), coordinatorDown: true };
    const cluster = () => promised(true, config({ db: ['alice'] }));
    equal(db(simulate(cluster(), wider)).how, 'stays');
    deepEqual(simulate(cluster(), { ...wider, down: ['bob'] }).down, ['db']);
  });
});

describe('an owner that does not reach the coordinator', () => {
  /** alice has lost contact with the coordinator; bob has promised to keep out of her epoch. */
  const ownerWithoutContact = () => {
    const cluster = promised(true, config({ db: ['alice', 'bob'] }));
    const keeps = { promised: [{ group: 'db', epoch: cluster.lease().epoch }] };
    for (let second = 0; second < 8; second++) {
      cluster.wait(1_000, ['carol']);
      cluster.report('bob', second > 3 ? keeps : {});
    }
    return cluster;
  };

  test('keeps the group, whose lease never counts as free', () => {
    const simulation = simulate(ownerWithoutContact(), { down: ['carol'] });
    const { before, after, how } = db(simulation);
    deepEqual([before, how], [{ state: 'degraded', owner: 'alice' }, 'stays']);
    match(after?.reason ?? '', /alice does not reach the coordinator and keeps running it on the promise of bob/);
  });

  test('and fails is replaced by a voter once the last promise expires', () => {
    const { how, after } = db(simulate(ownerWithoutContact(), { down: ['alice'] }));
    deepEqual([how, after?.owner], ['fails-over', 'bob']);
  });

  test('keeps running in a full coordinator outage, until its voter is lost', () => {
    deepEqual(simulate(ownerWithoutContact(), { coordinatorDown: true }).down, []);
    const simulation = simulate(ownerWithoutContact(), { coordinatorDown: true, down: ['bob'] });
    deepEqual(simulation.down, ['db']);
  });
});

describe('a node that is not a voter', () => {
  /** bob returns after the owner has dropped him from the voters, and has not been added again yet. */
  const alone = () => {
    const cluster = promised(true, config({ db: ['alice', 'bob'] }));
    for (let second = 0; second < 65; second++) {
      cluster.wait(1_000, ['carol']);
      cluster.handle({ type: 'tick' });
      cluster.renew('alice', cluster.lease().epoch, {
        leases: [
          {
            group: 'db',
            epoch: cluster.lease().epoch,
            voters: cluster.lease().voters.version + (cluster.lease().pendingVoters === null ? 0 : 1),
          },
        ],
      });
    }
    deepEqual(cluster.lease().voters.names, ['alice']);
    return cluster;
  };

  test('does not take over from an owner that dies', () => {
    const cluster = alone();
    cluster.report('bob');
    cluster.wait(T.leaseMs + 1, ['bob', 'carol']);
    const simulation = simulate(cluster, { down: ['carol'] });
    deepEqual(simulation.down, ['db']);
    partialDeepStrictEqual(violationsIn(db(simulation).candidates), { bob: { rule: 'not-voter', voters: ['alice'] } });
  });

  test('becomes a voter again soon after its return, in a forecast too', () => {
    const cluster = alone();
    cluster.report('bob', { endpoint });
    const drained = { standby: ['carol'], coordinatorDown: true };
    equal(db(simulate(cluster, drained)).how, 'stays');
    deepEqual(simulate(cluster, { ...drained, down: ['bob'] }).down, ['db']);
  });
});

describe('where all agents can abstain', () => {
  const capabilities = [ABSTAINS, DELAYS_ABSTENTION];
  const able = () => {
    const cluster = promised(true, config({ db: ['alice', 'bob'] }));
    for (const node of ['alice', 'bob']) {
      const { epoch } = cluster.lease();
      const leases = node === 'alice' ? [{ group: 'db', epoch, voters: 1, backed: true }] : [];
      cluster.report(node, { abilities: capabilities, leases, endpoint });
    }
    return cluster;
  };

  test('the loss of a voter during a coordinator outage causes no downtime', () => {
    const simulation = simulate(able(), { down: ['bob'], coordinatorDown: true });
    deepEqual([db(simulation).how, simulation.down], ['stays', []]);
    deepEqual(simulation.warnings, [
      'bob is assumed to be lost at least 30s after the coordinator; any earlier, db may stop',
    ]);
  });

  test('after the loss of its owner, the group waits until that node boots or is confirmed dead', () => {
    const { interruption } = db(simulate(able(), { down: ['alice'], coordinatorDown: true }));
    equal(
      interruption,
      'until the coordinator is back; if alice is lost after the first 30s, also until it boots or is confirmed dead',
    );
  });
});
