import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { FENCE_TIMEOUT_MS } from '../../../schemas/wire/power.ts';
import { deviceMayActUntil, orderValidUntil } from '../leases/power-off.ts';
import { POWER, PowerCluster } from '../testing/power.ts';

function ordered() {
  const c = new PowerCluster();
  c.lose('alice');
  return { c, order: c.nextOrder() };
}

describe('an order', () => {
  it('ends in a proof of death, whose times the grant records', () => {
    const { c } = ordered();
    const { orderedAt } = c.power().attempt;
    c.run(3);
    c.answer('switched-off');
    const provenAt = c.status.at;
    c.run(1);
    const { decision } = c.effects.findLast((one) => one.decision?.kind === 'grant');
    assert.deepEqual([decision.node, decision.cause], ['bob', 'declared-dead']);
    assert.deepEqual(decision.fenced, { via: 'bob', orderedAt, provenAt });
    assert.equal(c.status.nodes.alice.note, 'fenced');
  });

  const changes = {
    'the node reports again': (c) => c.report('alice'),
    'a voter has contact again': (c) => c.set('carol', { contacts: ['alice'] }),
    'the group is paused': (c) => c.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'work' }),
    'the coordinator restarts': (c) => c.cluster.restart(),
    'the node joins again': (c) => c.handle({ type: 'enrol', node: 'alice', publicKey: 'another key' }),
    'the device is removed': (c) => c.set('bob', { devices: [] }),
  };
  for (const [name, change] of Object.entries(changes))
    it(`is withdrawn when ${name}`, () => {
      const { c } = ordered();
      change(c);
      c.run(2);
      assert.deepEqual([c.orders, c.power().attempt.phase], [[], 'withdrawn']);
    });

  it('ignores the result of an earlier order, and of another node', () => {
    const { c, order } = ordered();
    c.cluster.restart();
    c.run(1);
    const { id } = c.nextOrder();
    c.report('bob', { fenced: { id: order.id, outcome: 'switched-off' } });
    c.report('carol', { fenced: { id, outcome: 'switched-off' } });
    assert.equal(c.power().attempt.phase, 'ordered');
  });

  it('keeps groups from a node that boots while the executor may still act', () => {
    const { c } = ordered();
    c.boot('alice');
    c.run(3);
    assert.equal(c.holder, 'bob');
  });

  it('delays the next order also if its target joins again', () => {
    const { c } = ordered();
    c.handle({ type: 'enrol', node: 'alice', publicKey: 'another key' });
    c.boot('alice', { epochs: {} });
    c.run(1);
    assert.match(c.fence('bob').refused.detail, /an order to switch alice off is still valid/);
  });

  it('is held for the longest lease with which it was sent', () => {
    const { c } = ordered();
    const { config } = c.cluster.state.durable;
    for (const timing of [LEASE_PROFILES.wan, LEASE_PROFILES.fast])
      c.handle({ type: 'apply', config: { ...config, timing } });
    c.report('alice');
    assert.equal(orderValidUntil(c.cluster.state, 'alice'), c.cluster.now + LEASE_PROFILES.wan.takeoverMs);
  });

  it('passes its hold on to the next order for the same node', () => {
    const { c } = ordered();
    const { config } = c.cluster.state.durable;
    for (const timing of [LEASE_PROFILES.wan, LEASE_PROFILES.fast])
      c.handle({ type: 'apply', config: { ...config, timing } });
    c.report('alice');
    const validUntil = orderValidUntil(c.cluster.state, 'alice');
    assert.equal(c.fence('alice', 'carol').refused, undefined);
    for (const node of ['bob', 'carol']) c.report(node);
    c.answer('failed', 'Connection refused');
    assert.equal(orderValidUntil(c.cluster.state, 'alice'), validUntil);
  });

  it('restarts its wait if the clock steps forward after it has ended', () => {
    const { c } = ordered();
    c.report('alice');
    const { state, now } = c.cluster;
    const waitMs = orderValidUntil(state, 'alice') - now;
    c.cluster.now += 60_000;
    c.handle({ type: 'late', byMs: 60_000 - waitMs });
    assert.equal(orderValidUntil(c.cluster.state, 'alice'), c.cluster.now + waitMs);
  });

  it('extends the wait for a late device by a forward clock step', () => {
    const { c } = ordered();
    c.boot('alice');
    c.run(30);
    const until = deviceMayActUntil(c.cluster.state, 'alice');
    c.cluster.now += 60_000;
    c.handle({ type: 'late', byMs: 60_000 });
    assert.equal(deviceMayActUntil(c.cluster.state, 'alice'), until + 60_000);
  });

  it('ends its waits although the coordinator stalls every 25 s', () => {
    const { c } = ordered();
    c.boot('alice');
    for (let stall = 0; stall < 3; stall++) {
      c.run(25);
      c.cluster.now += 1_500;
      c.handle({ type: 'late', byMs: 1_500 });
      assert.ok(orderValidUntil(c.cluster.state, 'alice') < c.cluster.now);
    }
    assert.ok(deviceMayActUntil(c.cluster.state, 'alice') < c.cluster.now);
  });

  it('does not cover an incarnation that began after it', () => {
    const { c } = ordered();
    c.report('bob', { contacts: ['alice'], fenced: { id: c.nextOrder().id, outcome: 'switched-off' } });
    c.boot('alice');
    c.run(2);
    assert.equal(c.power().attempt.phase, 'proven');
    assert.equal(c.node('alice').reply.problem, undefined);
  });

  it('does not cover the machine that had the name before', () => {
    const c = new PowerCluster();
    c.set('bob', { contacts: ['alice'] });
    c.lose('alice');
    c.run(10);
    c.handle({ type: 'enrol', node: 'alice', publicKey: 'another key' });
    c.boot('alice', { epochs: {} });
    c.set('bob', { contacts: [] });
    c.run(10);
    c.fence();
    c.answer('switched-off');
    c.lose('alice');
    c.run(20);
    assert.equal(c.power().attempt.phase, 'proven');
    assert.deepEqual([c.cluster.lease().epoch, c.cluster.lease().provenDeadAt], [1, null]);
  });

  it('fails if the executor is lost', () => {
    const { c } = ordered();
    c.lose('bob');
    c.run(6);
    assert.equal(c.power().attempt.failure, 'executor-lost');
    assert.equal(c.nextOrder().via, 'carol');
  });

  it('times out, even if the clock steps back', () => {
    const { c } = ordered();
    c.cluster.now -= 1_800_000;
    for (const node of ['bob', 'carol']) c.node(node).bootedAt -= 1_800_000;
    c.run(FENCE_TIMEOUT_MS / 1_000 + 20);
    assert.equal(c.events('node.fence-failed')[0].params.failure, 'timeout');
  });
});

describe('node fence', () => {
  it('proves a running node off once it is silent', () => {
    const c = new PowerCluster();
    c.fence('alice', 'carol');
    assert.deepEqual([c.nextOrder().via, c.nextOrder().evenIfAlive], ['carol', true]);
    c.answer('switched-off');
    assert.equal(c.cluster.lease().provenDeadAt, null);
    c.lose('alice');
    c.run(7);
    assert.deepEqual([c.lastOperation.state, c.holder], ['succeeded', 'bob']);
  });

  it('fails with the fence agent’s last line', () => {
    const c = new PowerCluster();
    c.fence();
    c.answer('failed', 'Unable to connect');
    assert.equal(c.lastOperation.state, 'failed');
    assert.match(c.lastOperation.progress, /Unable to connect/);
  });

  it('can be cancelled', () => {
    const c = new PowerCluster();
    c.fence();
    c.handle({ type: 'cancel', operation: c.nextOrder().id });
    c.run(1);
    assert.deepEqual([c.orders, c.lastOperation.state], [[], 'cancelled']);
  });

  it('is refused without a device, beside another order, and just after a start', () => {
    const c = new PowerCluster(POWER, { carol: { devices: [] } });
    assert.match(c.fence('alice', 'carol').refused.detail, /use --via with bob/);
    assert.equal(c.fence('dave').refused.code, 'node-unknown');
    c.fence();
    assert.match(c.fence('bob').refused.detail, /still valid/);
    c.cluster.restart();
    assert.match(c.fence().refused.detail, /just started/);
  });
});
