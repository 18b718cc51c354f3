import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { restoredFrom } from '../operations/backup.ts';
import { deviceFor, POWER, PowerCluster } from '../testing/power.ts';

const ANONYMOUS = { identity: undefined };
const only = (fields) => ({ devices: [deviceFor('alice', fields)] });
const withDevice = (fields) => new PowerCluster(POWER, { bob: only(fields), carol: { devices: [] } });
const verification = (c) => c.power().devices[0].verification;
const uptime = (c, node) => c.cluster.now - c.node(node).bootedAt;

function switchOff(c) {
  c.fence();
  c.answer('switched-off');
  c.lose('alice');
  c.run(20);
  return c;
}

function verifiedByFence() {
  const c = switchOff(withDevice(ANONYMOUS));
  c.boot('alice');
  c.run(10);
  assert.equal(verification(c), 'fence');
  return c;
}

describe('a device', () => {
  it('is verified by an identity that only its node has', () => {
    const c = withDevice({});
    assert.equal(verification(c), 'identity');
    c.set('carol', { hardware: { ids: ['id-alice'] } });
    c.run(1);
    assert.equal(verification(c), 'none');
    assert.equal(verification(withDevice({ identity: 'id-carol' })), 'none');
    assert.equal(verification(withDevice({ state: 'off' })), 'none');
  });

  it('gives no proof while it is unverified', () => {
    const c = switchOff(withDevice(ANONYMOUS));
    assert.deepEqual([verification(c), c.power().attempt.phase, c.holder], ['pending', 'unproven', 'alice']);
    assert.equal(c.lastOperation.state, 'succeeded');
  });

  it('is not verified by fencing a node that was silent already', () => {
    const c = withDevice(ANONYMOUS);
    c.lose('alice');
    c.run(10);
    switchOff(c).boot('alice');
    c.run(10);
    assert.equal(verification(c), 'none');
  });

  it('stays verified across restarts of the coordinator and the executor', () => {
    const c = verifiedByFence();
    c.cluster.restart();
    c.boot('bob', only({ ...ANONYMOUS, state: 'unknown' }));
    c.run(10);
    assert.deepEqual([verification(c), c.power().devices[0].state], ['fence', 'on']);
  });

  const changes = {
    'its entry changes': (c) => c.set('bob', only({ ...ANONYMOUS, entry: 'other' })),
    'the node moves to other hardware': (c) => c.set('alice', { hardware: { ids: ['other'] } }),
  };
  for (const [name, change] of Object.entries(changes))
    it(`loses its verification when ${name}`, () => {
      const c = verifiedByFence();
      change(c);
      c.run(1);
      assert.deepEqual([verification(c), c.events('device.unverified').length], ['none', 1]);
    });

  it('is refuted if the node survives its fencing', () => {
    const c = withDevice({});
    c.fence();
    c.answer('switched-off');
    c.run(12);
    assert.deepEqual([verification(c), c.power().attempt.failure, c.holder], ['refuted', 'still-running', 'alice']);
  });

  it('is refuted if only the node’s guard restarts', () => {
    const c = withDevice(ANONYMOUS);
    c.fence();
    c.answer('switched-off');
    c.set('alice', { incarnation: 'alice-2' });
    c.run(12);
    assert.deepEqual([verification(c), c.lastOperation.state], ['refuted', 'failed']);
  });

  it('is neither refuted nor verified by the return of a node that reports no boot id', () => {
    const c = new PowerCluster({}, { alice: { machine: undefined }, bob: only(ANONYMOUS), carol: { devices: [] } });
    c.fence();
    c.answer('switched-off');
    c.set('alice', { incarnation: 'alice-2' });
    c.run(12);
    assert.equal(verification(c), 'none');
  });

  it('is refuted for good if a probe reads off while the node reports', () => {
    const c = withDevice({});
    const backup = c.cluster.state;
    c.set('bob', only({ state: 'off', probedMs: uptime(c, 'bob') }));
    c.run(12);
    c.set('bob', only({}));
    c.lose('alice');
    c.run(20);
    assert.deepEqual([verification(c), c.orders], ['refuted', []]);
    assert.equal(restoredFrom(backup, c.cluster.state.durable, 0, 0).nodes.alice.power.devices.bob.evidence, 'refuted');
  });

  it('is refuted if an incarnation reports that it has proven dead', () => {
    const c = withDevice({});
    c.lose('alice');
    c.cluster.restart();
    c.answer('already-off');
    c.run(20);
    c.report('alice');
    assert.equal(c.events('device.failed/refuted').length, 1);
  });

  it('is not refuted by a probe from before the node booted, even if the clock steps', () => {
    const c = withDevice({});
    c.lose('alice');
    c.set('bob', only({ state: 'off', probedMs: uptime(c, 'bob') }));
    c.answer('already-off');
    c.boot('alice');
    c.run(1);
    c.cluster.now += 60_000;
    for (const node of ['alice', 'bob', 'carol']) c.node(node).bootedAt += 60_000;
    c.handle({ type: 'late', byMs: 60_000 });
    c.run(60);
    assert.equal(verification(c), 'identity');
  });

  it('is not refuted by the last probe of a silent executor after the clock steps back', () => {
    const c = withDevice({});
    c.lose('alice');
    c.set('bob', only({ state: 'off', probedMs: uptime(c, 'bob') }));
    c.answer('already-off');
    c.lose('bob');
    c.boot('alice');
    c.run(30);
    c.cluster.now -= 60_000;
    for (const node of ['alice', 'carol']) c.node(node).bootedAt -= 60_000;
    c.run(30);
    assert.equal(verification(c), 'identity');
  });

  it('is not refuted by an old probe while only overtaken reports of its executor arrive', () => {
    const c = withDevice({});
    c.lose('alice');
    const sentMs = uptime(c, 'bob');
    c.set('bob', only({ state: 'off', probedMs: sentMs }));
    c.answer('already-off');
    c.set('bob', { sentMs: sentMs - 1 });
    c.boot('alice');
    c.run(40);
    c.handle({ type: 'tick' });
    c.run(60);
    assert.equal(verification(c), 'identity');
  });

  it('has one event when it fails, and one when it recovers', () => {
    const c = withDevice({ state: 'failed', detail: 'wrong password' });
    c.cluster.restart();
    c.run(10);
    c.set('bob', only({}));
    c.run(10);
    assert.deepEqual(
      c.events('device.failed').map(({ params }) => params),
      [{ via: 'bob', reason: 'wrong password' }],
    );
    assert.equal(c.events('device.healthy').length, 1);
  });

  it('causes no writes while nothing changes', () => {
    const c = new PowerCluster();
    const { durable } = c.cluster.state;
    c.run(30);
    c.handle({ type: 'tick' });
    assert.equal(c.cluster.state.durable, durable);
  });
});
