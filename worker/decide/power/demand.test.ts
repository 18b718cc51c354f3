import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FENCES_POWER } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { withVolatile } from '../model/records.ts';
import { ClusterWithDatabase, PROBING_CAPABILITIES } from '../testing/database.ts';
import { ABSTAINED, deviceFor, POWER, PowerCluster, powerFacts } from '../testing/power.ts';

function assertSpared(c, blocker, seconds = 90) {
  c.run(seconds);
  assert.deepEqual(c.events('node.fencing'), []);
  assert.equal(c.power().awaited?.blocker, blocker);
}

describe('an owner is fenced', () => {
  it('if its voters abstain', () => {
    const c = new PowerCluster({});
    c.lose('alice');
    c.cluster.restart();
    c.set('bob carol', { abstained: ABSTAINED });
    c.run(6);
    assert.deepEqual(
      c.orders.map(({ node, evenIfAlive }) => [node, evenIfAlive]),
      [['alice', false]],
    );
    assert.equal(c.status.groups.db.reasonCode, 'awaits-fencing');
    c.answer('already-off');
    assert.deepEqual(c.node('bob').reply.over, [{ group: 'db', incarnation: 'alice-1' }]);
    c.run(2);
    assert.equal(c.holder, 'bob');
  });

  it('if it was the only voter, once it has had time to reconnect', () => {
    const c = new PowerCluster({});
    c.lose('bob', 'carol');
    c.run(60);
    c.lose('alice');
    c.run(60);
    for (const node of ['bob', 'carol']) c.node(node).isUp = true;
    assertSpared(c, 'delayed', 3);
    c.answer('switched-off');
    c.run(2);
    assert.equal(c.holder, 'bob');
  });

  it('only after a minute if most nodes are lost', () => {
    const c = new PowerCluster();
    c.lose('alice', 'carol');
    assertSpared(c, 'delayed', 55);
    assert.equal(c.nextOrder().node, 'alice');
  });

  it('only after a minute if the other nodes have just booted', () => {
    const c = new PowerCluster();
    c.lose('alice', 'bob', 'carol');
    c.run(100);
    for (const node of ['bob', 'carol']) c.boot(node);
    assertSpared(c, 'delayed', 55);
    assert.equal(c.nextOrder().node, 'alice');
  });

  it('one node at a time', () => {
    const c = new PowerCluster(POWER, {}, { web: ['carol', 'bob'] });
    c.lose('alice', 'carol');
    c.run(90);
    c.handle({ type: 'tick' });
    assert.equal(c.events('node.fencing').length, 1);
    c.answer('switched-off');
    assert.equal(c.nextOrder().node, 'carol');
  });

  it('in three attempts by alternating nodes, and again when a device recovers', () => {
    const c = new PowerCluster();
    c.lose('alice');
    for (let attempt = 0; attempt < 3; attempt++) c.answer('failed', 'Connection timed out');
    c.set('bob', { devices: [deviceFor('alice', { state: 'failed' })] });
    c.run(30);
    c.cluster.restart();
    c.run(90);
    assert.deepEqual(
      c.events('node.fencing').map(({ params }) => params.via),
      ['bob', 'carol', 'bob'],
    );
    assert.deepEqual(
      c.events('node.fence-failed').map(({ params }) => params.attemptsLeft),
      [2, 1, 0],
    );
    assert.match(c.status.groups.db.reason, /Connection timed out/);
    c.set('bob', { devices: [deviceFor('alice')] });
    assert.equal(c.nextOrder().via, 'bob');
  });

  it('again after three attempts if somebody has switched it off', () => {
    const c = new PowerCluster();
    c.lose('alice');
    for (let attempt = 0; attempt < 3; attempt++) c.answer('failed');
    c.set('bob', { devices: [deviceFor('alice', { state: 'off' })] });
    assert.equal(c.nextOrder().node, 'alice');
  });

  it('again after a pause if the orders only expired', () => {
    const c = new PowerCluster();
    c.lose('alice');
    for (let attempt = 0; attempt < 3; attempt++) c.answer('aborted');
    c.effects.length = 0;
    assertSpared(c, 'attempts-exhausted', 290);
    assert.equal(c.nextOrder().node, 'alice');
  });

  it('not at once by a node whose own device may still act', () => {
    const c = new PowerCluster(POWER, { carol: { devices: [] } });
    c.fence('bob');
    c.answer('failed');
    c.effects.length = 0;
    c.lose('alice');
    assertSpared(c, 'delayed', 55);
    assert.equal(c.nextOrder().via, 'bob');
  });
});

describe('an owner is spared', () => {
  it('in an ordinary failover', () => {
    const c = new PowerCluster({});
    c.lose('alice');
    assertSpared(c, undefined, 6);
    assert.equal(c.holder, 'bob');
    assertSpared(c, undefined);
  });

  it('while it reports, even without its lease', () => {
    const c = new PowerCluster();
    c.set('alice', { leases: [], claims: [] });
    assertSpared(c, undefined);
    assert.equal(c.holder, 'alice');
  });

  it('while its reports are rejected', () => {
    const c = new PowerCluster();
    c.set('alice', { version: [9, 0] });
    assertSpared(c, 'in-contact');
  });

  it('while its reports are rejected, also if the clock steps forward', () => {
    const c = new PowerCluster();
    c.set('alice', { version: [9, 0] });
    c.run(20);
    c.cluster.now += 60_000;
    c.handle({ type: 'late', byMs: 58_000 });
    assertSpared(c, 'in-contact', 5);
  });

  const pause = { forMs: 3_600_000, reason: 'work' };
  const cases = {
    'while another node has contact with it': ['in-contact', (c) => c.set('carol', { contacts: ['alice'] })],
    'while an older voter promises': ['in-contact', (c) => c.set('carol', { promised: [{ group: 'db', epoch: 1 }] })],
    'in maintenance': ['unmanaged', (c) => c.handle({ type: 'node-maintenance', node: 'alice', ...pause })],
    'if another of its groups is paused': ['unmanaged', (c) => c.handle({ type: 'pause', group: 'web', ...pause })],
    'if it can hibernate': ['hibernates', (c) => c.set('alice', { hardware: { ids: ['id-alice'], hibernates: true } })],
    'if its agent is too old': ['agent-too-old', (c) => c.set('alice', { abilities: [] })],
    'if no successor could start': ['no-successor', (c) => c.set('bob carol', { quarantineMs: 5_000 })],
  };
  for (const [name, [blocker, prepare]] of Object.entries(cases))
    it(name, () => {
      const c = new PowerCluster(POWER, {}, { web: ['alice', 'bob'] });
      prepare(c);
      c.run(1);
      c.lose('alice');
      assertSpared(c, blocker);
    });

  it('once it is removed, and status lists no device for it', () => {
    const c = new PowerCluster();
    c.lose('alice');
    c.handle({ type: 'node-remove', node: 'alice', force: true });
    c.run(90);
    assert.deepEqual(c.events('node.fencing'), []);
    assert.equal(c.status.nodes.alice.state, 'removed');
    assert.equal(c.power(), undefined);
    assert.match(c.status.groups.db.reason, /confirm-dead alice/);
    assert.match(c.fence('alice').refused.detail, /confirm-dead alice/);
  });

  it('if the coordinator on its machine starts before its agent', () => {
    const c = new PowerCluster();
    c.cluster.state = withVolatile(c.cluster.state, { machine: 'boot-1-alice' });
    c.handle({ type: 'tick' });
    c.lose('alice');
    c.cluster.restart();
    c.cluster.state = withVolatile(c.cluster.state, { machine: 'boot-2-alice' });
    assertSpared(c, 'hosts-coordinator');
  });

  it('while restored data is unconfirmed', () => {
    const c = new PowerCluster();
    c.lose('alice');
    c.cluster.restart();
    c.set('bob', { epochs: { db: 7 } });
    assertSpared(c, 'restored');
  });

  for (const [kind, synchronous, blocker] of [
    ['an asynchronous', undefined, 'newer-writes'],
    ['not a synchronous', ['bob'], undefined],
  ])
    it(`if it is ${kind} primary that may have run alone`, () => {
      const c = new ClusterWithDatabase();
      c.synchronous = synchronous;
      for (const [node, agent] of c.agents)
        agent.reportFields = { abilities: [...PROBING_CAPABILITIES, FENCES_POWER], ...powerFacts(node) };
      c.runSeconds(5);
      c.kill('alice');
      for (const node of ['bob', 'carol']) c.agents.get(node).reportFields.abstained = ABSTAINED;
      c.runSeconds(80);
      assert.deepEqual(statusOf(c.state, c.now).nodes.alice.power.awaited, { groups: ['db'], blocker });
    });
});

describe('a failed stop', () => {
  const stuck = (stopFailed) => ({
    leases: [],
    claims: [],
    leftovers: [{ group: 'db', resource: 'ip', reason: 'busy', stopFailed }],
  });

  it('is ended by fencing if the group says so', () => {
    const c = new PowerCluster({ onStopFailure: 'fence' });
    c.set('bob', { contacts: ['alice'] });
    c.set('alice', stuck(undefined));
    assertSpared(c, undefined);
    c.set('alice', stuck(true));
    assertSpared(c, 'delayed', 9);
    assert.equal(c.nextOrder().evenIfAlive, true);
    c.lose('alice');
    c.set('bob', { contacts: [] });
    c.run(20);
    assert.equal(c.holder, 'alice');
    c.answer('switched-off');
    c.run(2);
    assert.equal(c.holder, 'bob');
  });

  it('still blocks while a restarted agent has yet to probe, until it releases', () => {
    const c = new PowerCluster({ onStopFailure: 'fence' });
    c.set('alice', stuck(undefined));
    c.run(2);
    c.set('alice', { leftovers: [] });
    c.run(10);
    assert.equal(c.holder, 'alice');
    c.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
    c.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    c.run(2);
    assert.equal(c.holder, 'bob');
  });

  for (const relation of ['after', 'with'])
    it(`is fenced although the group runs ${relation} another on that node`, () => {
      const c = new PowerCluster({ onStopFailure: 'fence' }, {}, { web: ['alice', 'bob'] });
      c.set('alice', { groups: [{ group: 'web', epoch: 1, state: 'running', forMs: 0, resources: [] }] });
      c.edit(({ db }) => Object.assign(db, { [relation]: ['web'] }));
      c.set('alice', { ...stuck(true), leases: [{ group: 'web', epoch: 1, voters: 1 }] });
      assert.equal(c.nextOrder().node, 'alice');
    });

  it('does not get one node switched off twice in an hour', () => {
    const c = new PowerCluster({ onStopFailure: 'fence' });
    for (const node of ['alice', 'bob']) {
      const { fields } = structuredClone(c.node(node));
      c.set(node, stuck(true));
      c.answer('switched-off');
      c.lose(node);
      c.run(60);
      c.node(node).fields = fields;
      c.boot(node);
      c.run(5);
    }
    c.effects.length = 0;
    c.set('alice', stuck(true));
    assertSpared(c, 'repeated');
  });

  it('of an asynchronous primary is left to the operator', () => {
    const c = new ClusterWithDatabase({ db: { onStopFailure: 'fence' } });
    for (const [node, agent] of c.agents)
      agent.reportFields = { abilities: [...PROBING_CAPABILITIES, FENCES_POWER], ...powerFacts(node) };
    Object.assign(c.agents.get('alice').reportFields, stuck(true));
    c.runSeconds(30);
    assert.equal(statusOf(c.state, c.now).nodes.alice.power.awaited.blocker, 'newer-writes');
    c.crash('alice');
    c.restart();
    c.runSeconds(80);
    assert.equal(statusOf(c.state, c.now).nodes.alice.power.awaited.blocker, 'newer-writes');
  });

  it('blocks otherwise', () => {
    const c = new PowerCluster();
    c.set('alice', stuck(true));
    assertSpared(c, undefined);
  });

  it('does not switch off the coordinator’s machine', () => {
    const c = new PowerCluster({ onStopFailure: 'fence' });
    c.cluster.state = withVolatile(c.cluster.state, { machine: 'm1' });
    c.set('alice', { ...stuck(true), machine: 'm1' });
    assertSpared(c, 'hosts-coordinator');
    assert.equal(c.fence().refused.code, 'not-possible');
  });
});
