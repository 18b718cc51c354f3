import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Config } from '../../../schemas/document/config.ts';
import { LEASE_PROFILES } from '../../../schemas/limits.ts';
import { ABSTAINS, DELAYS_ABSTENTION } from '../../../schemas/wire/abilities.ts';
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
  test('what its voters have promised to keep out of goes on, and that is said', () => {
    const simulation = simulate(promised(true), { coordinatorDown: true });
    const { before, after, how, interruptedMs } = db(simulation);
    deepEqual([how, interruptedMs, after], ['stays', 0, before]);
    deepEqual(simulation.absence, { unnoticedMs: 1_500, stoppedMs: 2_500, goesOn: ['db'], windows });
    deepEqual([simulation.down, simulation.warnings], [[], []]);
  });

  test('what they have not promised stops when its lease has run out, with the reason', () => {
    const simulation = simulate(promised(false), { coordinatorDown: true });
    deepEqual(simulation.absence, { unnoticedMs: 1_500, stoppedMs: 2_500, goesOn: [], windows });
    deepEqual([simulation.down, db(simulation).after?.owner], [['db'], null]);
    match(
      db(simulation).after?.reason ?? '',
      /the coordinator is away.*not all of bob and carol have promised alice to keep out/,
    );
    equal(db(simulation).interruption, 'until the coordinator is back');
  });

  test('what requires the uplink stops, whatever was promised', () => {
    const cluster = promised(true, requiring(config({ db: ['alice', 'bob', 'carol'] })));
    const simulation = simulate(cluster, { coordinatorDown: true });
    deepEqual(simulation.down, ['db']);
    match(db(simulation).after?.reason ?? '', /requires: uplink/);
  });

  test('together with a voter: it stops within the lease; with a node that is no voter it goes on', () => {
    const on = ['alice', 'bob'];
    const lost = simulate(promised(true, config({ db: on })), { down: ['bob'], coordinatorDown: true });
    deepEqual([lost.down, lost.simulatedMs], [['db'], T.leaseMs - T.stopMs]);
    match(db(lost).after?.reason ?? '', /bob, a voter of it, does not answer alice/);
    const other = simulate(promised(true, config({ db: on })), { down: ['carol'], coordinatorDown: true });
    deepEqual([db(other).how, other.down], ['stays', []]);
  });

  test('together with its owner: nobody takes it over', () => {
    const simulation = simulate(promised(true), { down: ['alice'], coordinatorDown: true });
    deepEqual([simulation.down, db(simulation).after?.owner], [['db'], null]);
  });

  test('a voter that has fallen silent a moment ago is taken for lost', () => {
    const cluster = promised(true);
    for (let second = 0; second < 3; second++) {
      cluster.wait(1_000, ['carol']);
      cluster.renew('alice', cluster.lease().epoch, {
        leases: [{ group: 'db', epoch: cluster.lease().epoch, voters: 1, backed: true }],
      });
    }
    const simulation = simulate(cluster, { coordinatorDown: true });
    deepEqual(simulation.down, ['db']);
    ok(simulation.warnings.some((warning) => /bob has missed its renewals/.test(warning)));
  });

  test('who is its only voter goes on alone', () => {
    const simulation = simulate(promised(true, config({ db: ['alice'] })), {
      down: ['bob', 'carol'],
      coordinatorDown: true,
    });
    deepEqual([db(simulation).how, simulation.down], ['stays', []]);
  });

  test('what is starting goes on starting', () => {
    const cluster = promised(true);
    const epoch = cluster.lease().epoch;
    cluster.renew('alice', epoch, {
      groups: [{ group: 'db', epoch, state: 'starting', forMs: 0, resources: measured }],
      leases: [{ group: 'db', epoch, voters: 1, backed: true }],
    });
    const { how, after } = db(simulate(cluster, { coordinatorDown: true }));
    deepEqual([how, after], ['starts', { state: 'running', owner: 'alice' }]);
  });

  test('right after its start, when no owner has told of promises yet, they are counted on where nodes listen', () => {
    const cluster = promised(true);
    cluster.restart();
    equal(db(simulate(cluster, { coordinatorDown: true })).how, 'stays');
    const deaf = running();
    deaf.restart();
    deepEqual(simulate(deaf, { coordinatorDown: true }).down, ['db']);
  });

  test('what is stopped on purpose is not down', () => {
    const cluster = running();
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
    cluster.report('alice', { releases: [{ group: 'db', epoch: cluster.lease().epoch }] });
    deepEqual(simulate(cluster, { coordinatorDown: true }).down, []);
  });

  test('after a drain that has taken effect: the group has moved, and goes on where it is', () => {
    const simulation = simulate(promised(true), { standby: ['alice'], coordinatorDown: true });
    deepEqual([db(simulation).how, db(simulation).after?.owner], ['moves', 'bob']);
    deepEqual(simulation.absence?.goesOn, ['db']);
  });

  test('after a new document has taken effect: who votes by it then is asked', () => {
    const wider = { config: config({ db: ['alice', 'bob'] }), coordinatorDown: true };
    const cluster = () => promised(true, config({ db: ['alice'] }));
    equal(db(simulate(cluster(), wider)).how, 'stays');
    deepEqual(simulate(cluster(), { ...wider, down: ['bob'] }).down, ['db']);
  });
});

describe('an owner that does not reach the coordinator', () => {
  /** alice is not heard of any more; bob keeps out of its epoch because it has promised so. */
  const unheard = () => {
    const cluster = promised(true, config({ db: ['alice', 'bob'] }));
    const keeps = { promised: [{ group: 'db', epoch: cluster.lease().epoch }] };
    for (let second = 0; second < 8; second++) {
      cluster.wait(1_000, ['carol']);
      cluster.report('bob', second > 3 ? keeps : {});
    }
    return cluster;
  };

  test('keeps the group, and whatever else happens it is not counted as free', () => {
    const simulation = simulate(unheard(), { down: ['carol'] });
    const { before, after, how } = db(simulation);
    deepEqual([before, how], [{ state: 'degraded', owner: 'alice' }, 'stays']);
    match(after?.reason ?? '', /alice does not reach the coordinator and runs it on by the promise of bob/);
  });

  test('and dies: who has promised takes over when it is asked no more', () => {
    const { how, after } = db(simulate(unheard(), { down: ['alice'] }));
    deepEqual([how, after?.owner], ['fails-over', 'bob']);
  });

  test('goes on when the coordinator goes away for all, until its voter is lost', () => {
    deepEqual(simulate(unheard(), { coordinatorDown: true }).down, []);
    const simulation = simulate(unheard(), { coordinatorDown: true, down: ['bob'] });
    deepEqual(simulation.down, ['db']);
  });
});

describe('a node that is no voter', () => {
  /** bob comes back after the owner has dropped it from its voters, and is not in again yet. */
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
    match(db(simulation).after?.reason ?? '', /bob was no voter when the owner was last heard of \(alice\)/);
  });

  test('is one again a moment after it has come back, also in a forecast', () => {
    const cluster = alone();
    cluster.report('bob', { endpoint });
    const drained = { standby: ['carol'], coordinatorDown: true };
    equal(db(simulate(cluster, drained)).how, 'stays');
    deepEqual(simulate(cluster, { ...drained, down: ['bob'] }).down, ['db']);
  });
});

describe('where all agents can abstain', () => {
  const abilities = [ABSTAINS, DELAYS_ABSTENTION];
  const able = () => {
    const cluster = promised(true, config({ db: ['alice', 'bob'] }));
    for (const node of ['alice', 'bob']) {
      const { epoch } = cluster.lease();
      const leases = node === 'alice' ? [{ group: 'db', epoch, voters: 1, backed: true }] : [];
      cluster.report(node, { abilities, leases, endpoint });
    }
    return cluster;
  };

  test('a voter that is lost while the coordinator is away costs nothing', () => {
    const simulation = simulate(able(), { down: ['bob'], coordinatorDown: true });
    deepEqual([db(simulation).how, simulation.down], ['stays', []]);
    deepEqual(simulation.warnings, [
      'bob is taken to be lost at least 30s after the coordinator; any earlier, db may stop',
    ]);
  });

  test('without its owner the group waits for that, or for a word about it', () => {
    const { interruption } = db(simulate(able(), { down: ['alice'], coordinatorDown: true }));
    equal(
      interruption,
      'until the coordinator is back; if alice is lost after the first 30s, also until it boots or is confirmed dead',
    );
  });
});
