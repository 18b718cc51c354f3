import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withVolatile } from '../model/records.ts';
import { restoredFrom } from '../operations/backup.ts';
import { ABSTAINED, POWER, PowerCluster } from '../testing/power.ts';

const WATCHDOG = { fuse: { kind: 'watchdog', timeoutMs: 1_000 } };
const ORPHAN = { leftovers: [{ group: 'db', resource: 'ip', reason: 'busy' }] };

function withLostOwner(alice = { fuse: { kind: 'guard' } }) {
  const c = new PowerCluster(POWER, { alice, bob: { devices: [] }, carol: { devices: [] } });
  c.lose('alice');
  c.run(30);
  return c;
}

describe('fence: power', () => {
  it('allows no takeover from a lost owner without a proof', () => {
    const c = withLostOwner();
    assert.deepEqual([c.holder, c.status.groups.db.reasonCode], ['alice', 'awaits-fencing']);
    assert.equal(c.power().awaited.blocker, 'no-device');
    c.run(120);
    assert.deepEqual(c.cluster.group().failures, {}, 'the waiting successor is not at fault');
    c.handle({ type: 'confirm-dead', node: 'alice' });
    c.run(2);
    assert.equal(c.holder, 'bob');
  });

  it('does not confirm a stop without a proof', () => {
    const c = withLostOwner();
    c.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
    assert.deepEqual([c.lastOperation.state, c.status.groups.db.reasonCode], ['failed', 'stop-unconfirmed']);
  });

  it('accepts the expiry of a lease under a watchdog', () => {
    assert.equal(withLostOwner(WATCHDOG).holder, 'bob');
  });

  it('fences an owner with a watchdog if the voters abstain', () => {
    const c = new PowerCluster(POWER, { alice: WATCHDOG });
    c.lose('alice');
    c.set('bob carol', { abstained: ABSTAINED });
    assert.equal(c.nextOrder().node, 'alice');
  });

  it('accepts only a later boot that is past its quarantine and has no orphan', () => {
    const holderAfter = (fields) => {
      const c = withLostOwner();
      c.boot('alice', { claims: [], ...fields });
      c.run(1);
      c.lose('alice');
      c.run(20);
      return c.holder;
    };
    assert.deepEqual(
      [{ epochs: {} }, { machine: 'boot-1-alice' }, { quarantineMs: 4_000 }, ORPHAN, {}].map(holderAfter),
      ['alice', 'alice', 'alice', 'alice', 'bob'],
    );
  });

  it('lets the owner’s machine take the group again if the grant never arrived', () => {
    const c = withLostOwner();
    c.boot('alice', { epochs: {} });
    c.run(3);
    assert.equal(c.cluster.lease().incarnation, 'alice-2');
  });

  it('returns a moved group to an owner whose guard has restarted', () => {
    const c = new PowerCluster();
    c.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
    c.boot('alice', { machine: 'boot-1-alice' });
    c.run(120);
    assert.equal(c.cluster.lease().incarnation, 'alice-2');
  });

  it('frees an unconfirmed lease once the rebooted owner reports steadily', () => {
    const c = withLostOwner({ leases: [] });
    c.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
    c.boot('alice', { epochs: {} });
    c.run(3);
    assert.equal(c.holder, 'alice');
    c.run(5);
    assert.equal(c.holder, 'bob');
  });

  it('waits for a lost node that had an orphan, even after a coordinator restart', () => {
    const c = new PowerCluster();
    c.report('carol', ORPHAN);
    c.lose('carol');
    c.report('alice', { leases: [], releases: [{ group: 'db', epoch: 1 }] });
    c.cluster.restart();
    assert.deepEqual([c.nextOrder().node, c.cluster.lease().epoch], ['carol', 1]);
    c.answer('switched-off');
    c.run(2);
    assert.equal(c.cluster.lease().epoch, 2);
  });

  it('keeps an orphan on record until a restarted agent has verified the stop', () => {
    const c = new PowerCluster();
    c.report('carol', ORPHAN);
    c.set('carol', { unverified: ['db'] });
    c.report('alice', { leases: [], releases: [{ group: 'db', epoch: 1 }] });
    c.run(60);
    assert.deepEqual([c.cluster.lease().epoch, c.status.groups.db.reasonCode], [1, 'awaits-fencing']);
    c.set('carol', { unverified: undefined });
    c.run(3);
    assert.equal(c.cluster.lease().epoch, 2);
  });

  it('waits for both a lost owner and a lost node with an orphan', () => {
    const c = new PowerCluster();
    c.report('carol', ORPHAN);
    c.lose('alice', 'carol');
    c.answer('switched-off');
    assert.deepEqual([c.nextOrder().node, c.holder], ['carol', 'alice']);
  });

  it('trusts a watchdog only with an orphan that ends by the deadline', () => {
    const holderAfter = (seconds) => {
      const c = new PowerCluster(POWER, { alice: WATCHDOG });
      c.set('alice', { ...ORPHAN, leases: [], claims: [] });
      c.run(seconds);
      c.lose('alice');
      c.run(20);
      return c.holder;
    };
    assert.deepEqual([2, 10].map(holderAfter), ['bob', 'alice']);
  });

  it('remembers that the owner has booted', () => {
    const c = withLostOwner();
    c.boot('alice');
    c.report('alice');
    c.lose('alice');
    c.cluster.restart();
    c.run(20);
    assert.equal(c.holder, 'bob');
  });

  const edits = {
    'is removed': (groups) => delete groups.db,
    'no longer needs it': ({ db }) => Object.assign(db, { resources: [], fence: 'guard', powerFenced: undefined }),
  };
  for (const [name, edit] of Object.entries(edits))
    it(`still covers a moved resource if the group ${name}`, () => {
      const c = new PowerCluster(POWER, {}, { web: ['bob'] });
      c.boot('alice', { machine: 'boot-1-alice', claims: [] });
      c.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
      c.edit((groups) => {
        groups.web.resources.push({ ...groups.db.resources[0], id: 'moved' });
        edit(groups);
      });
      const sent = () => c.node('bob').reply.config.groups.find((one) => one.name === 'web').resources.length;
      c.run(30);
      assert.equal(sent(), 1);
      c.handle({ type: 'confirm-dead', node: 'alice' });
      c.run(2);
      assert.equal(sent(), 2);
    });

  it('demands a watchdog of an older agent', () => {
    const c = new PowerCluster(POWER, { alice: { abilities: [] } });
    assert.equal(c.holder, 'bob');
    c.report('alice');
    assert.equal(c.node('alice').reply.config.groups[0].fence, 'watchdog');
  });
});

describe('a stored orphan', () => {
  const STUCK = { leases: [], claims: [], leftovers: [{ ...ORPHAN.leftovers[0], stopFailed: true }] };

  function withFailedStop(rules) {
    const c = new PowerCluster(rules, { bob: { devices: [] }, carol: { devices: [] } }, { web: ['bob'] });
    c.set('alice', STUCK);
    c.run(20);
    c.lose('alice');
    c.run(10);
    return c;
  }

  for (const leftovers of [STUCK.leftovers, []])
    it(`outlasts an agent that exits and reports ${leftovers.length} orphans`, () => {
      const c = withFailedStop(POWER);
      c.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
      c.report('alice', { leftovers, retiring: true });
      c.boot('alice', { machine: 'boot-1-alice', leftovers: [] });
      c.run(20);
      assert.equal(c.holder, 'alice');
    });

  it('outlasts a renewal, and ends with the release', () => {
    const c = new PowerCluster({ onStopFailure: 'fence' });
    c.report('alice', STUCK);
    c.report('alice');
    assert.deepEqual(c.cluster.group().orphanedOn, ['alice']);
    c.report('alice', { leases: [], releases: [{ group: 'db', epoch: 1 }] });
    assert.deepEqual(c.cluster.group().orphanedOn, []);
  });

  it('results from a forced release without a verified stop', () => {
    const c = new PowerCluster();
    c.set('alice', { leases: [], claims: [], unverified: ['db'] });
    c.report('alice', { releases: [{ group: 'db', epoch: 1, forced: true }] });
    c.run(20);
    assert.equal(c.cluster.lease().epoch, 1);
    c.set('alice', { unverified: undefined });
    assert.deepEqual(c.cluster.group().orphanedOn, ['alice']);
    c.run(2);
    assert.deepEqual(c.cluster.group().orphanedOn, []);
  });

  it('outlasts the quarantine of a new incarnation', () => {
    const c = withFailedStop({ onStopFailure: 'fence' });
    c.boot('alice', { machine: 'boot-1-alice', leftovers: [], quarantineMs: 4_000 });
    c.run(3);
    assert.equal(c.holder, 'alice');
    c.set('alice', { quarantineMs: 0 });
    c.run(20);
    assert.deepEqual(c.cluster.group().orphanedOn, []);
  });

  it('withholds a moved resource until it has stopped', () => {
    const c = withFailedStop(POWER);
    c.boot('alice');
    c.run(5);
    c.edit((groups) => {
      groups.web.resources.push({ ...groups.db.resources[0], id: 'moved' });
      delete groups.db;
    });
    const sent = () => c.node('bob').reply.config.groups.find((one) => one.name === 'web').resources.length;
    c.run(5);
    assert.equal(sent(), 1);
    c.set('alice', { leftovers: [] });
    c.run(5);
    assert.equal(sent(), 2);
  });

  it('is neither dropped nor revived by a restore', () => {
    const c = new PowerCluster();
    const restored = (backup) => restoredFrom(backup, c.cluster.state.durable, 0, c.cluster.now).groups.db.orphanedOn;
    const healthy = c.cluster.state;
    c.report('carol', ORPHAN);
    const orphaned = c.cluster.state;
    assert.deepEqual(restored(healthy), ['carol']);
    c.report('carol');
    assert.deepEqual(restored(orphaned), []);
  });
});

it('fences the coordinator’s former host once another node hosts it', () => {
  const c = new PowerCluster();
  c.cluster.state = withVolatile(c.cluster.state, { machine: 'boot-1-alice' });
  c.handle({ type: 'tick' });
  c.lose('alice');
  c.cluster.restart();
  c.cluster.state = withVolatile(c.cluster.state, { machine: 'boot-1-bob' });
  assert.equal(c.nextOrder().node, 'alice');
});

it('remembers the coordinator’s host through a restore, but not from the backup', () => {
  const isSpared = (hasData) => {
    const c = new PowerCluster();
    c.cluster.state = withVolatile(c.cluster.state, { machine: 'boot-1-alice' });
    c.handle({ type: 'tick' });
    c.lose('alice');
    const { state, now } = c.cluster;
    c.cluster.state = { ...state, durable: restoredFrom(state, hasData ? state.durable : null, 0, now) };
    c.cluster.restart();
    c.cluster.state = withVolatile(c.cluster.state, { machine: hasData ? 'boot-1-alice' : 'another' });
    c.run(20);
    return c.cluster.state.durable.nodes.alice.power.hostsCoordinator;
  };
  assert.deepEqual([true, false].map(isSpared), [true, false]);
});

it('judges a boot by the uptime if the lease predates fence: power', () => {
  const holderAfter = (uptimeMs) => {
    const c = new PowerCluster({}, { bob: { devices: [] }, carol: { devices: [] } });
    c.lose('alice');
    c.edit(({ db }) => Object.assign(db, POWER));
    c.run(20);
    c.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
    c.boot('alice', { sentMs: uptimeMs });
    c.run(5);
    return c.holder;
  };
  assert.deepEqual([3_600_000, 1_000].map(holderAfter), ['alice', 'bob']);
});

it('restores no proof of death for a node that has returned since', () => {
  const c = new PowerCluster();
  c.lose('alice');
  c.answer('switched-off');
  const backup = c.cluster.state;
  c.boot('alice');
  c.run(10);
  assert.equal(restoredFrom(backup, c.cluster.state.durable, 0, c.cluster.now).nodes.alice.declaredDead, null);
});

it('withdraws an order when no successor is left', () => {
  const c = new PowerCluster();
  c.lose('alice');
  c.nextOrder();
  for (const node of ['bob', 'carol']) c.handle({ type: 'node-standby', node, operation: node });
  assert.equal(c.power().attempt.phase, 'withdrawn');
});
