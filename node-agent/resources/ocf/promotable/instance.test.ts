/** The instance on alice: restarts of the node's agent, starts that wait, and Galera's promotion. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { REPLICATION_PROBE_MS } from '../../../../schemas/limits.ts';
import { fail } from '../../resource.ts';
import { Alice, FakeCgroup, OK, signal, TIMEOUT_MS } from '../../testing/instance.ts';

test('a server that is found promoted after an interrupted start is not adopted as the primary', async () => {
  const alice = new Alice();
  alice.server.hangsIn = 'start';
  void alice.instance.start(signal);
  await alice.view('stopped', 'unpromoted');
  // heartbeat:redis starts its server as a primary
  alice.server.role = 'promoted';
  alice.restartAgent();
  const found = await alice.instance.probe(signal);
  ok(found.state === 'failed');
  match(found.reason, /start was interrupted/);
  equal(alice.instance.report().role, 'stopped');

  deepEqual(await alice.instance.stop(signal, false), OK);
  alice.server.role = 'promoted';
  await alice.instance.probe(signal);
  equal(alice.instance.report().role, 'promoted', 'after a stop, a primary that was started by hand is adopted');
});

test('an interrupted start that has left a standby does not prevent its promotion', async () => {
  const alice = new Alice();
  alice.server.hangsIn = 'start';
  void alice.instance.start(signal);
  await alice.view('stopped', 'unpromoted');
  alice.server.role = 'unpromoted';
  alice.restartAgent();
  deepEqual(await alice.instance.probe(signal), { state: 'running' });
  await alice.becomePrimary();
});

const RELEASES: Readonly<Record<string, (alice: Alice) => Promise<void>>> = {
  'its node has released the group': (alice) => alice.view('stopped', 'unpromoted', { followers: ['bob'] }),
  'another instance is promoted': (alice) => alice.view('stopped', 'promoted'),
};

for (const [event, release] of Object.entries(RELEASES))
  test(`a Redis primary that was demoted and stopped in order is held until ${event}`, async () => {
    const alice = new Alice();
    await alice.becomePrimary();
    await alice.view('promoted', 'unpromoted', { catchUp: 'done' });
    deepEqual(await alice.instance.stop(signal, true), OK);
    // a view has no `followers` while the node has the lease
    await alice.view('stopped', 'unpromoted');
    const started = alice.instance.start(signal);
    await alice.clock.pass(10 * TIMEOUT_MS);
    deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', true]);
    await release(alice);
    deepEqual([alice.server.role, alice.isReportedHeld], ['unpromoted', false]);
    deepEqual(await started, OK);
  });

test('a Redis primary that crashes just after its demote is a suspect, and its start is held', async () => {
  const alice = new Alice();
  await alice.becomePrimary();
  await alice.view('promoted', 'unpromoted', { catchUp: 'done' });
  alice.server.crashesIn = 'demote';
  ok((await alice.instance.demote(signal, true)).ok);
  equal(alice.instance.report().demotion?.isClean, false);
  void alice.instance.start(signal);
  await alice.view('stopped', 'unpromoted', { followers: ['bob'] });
  deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', true]);
});

for (const isHeldFirst of [true, false])
  test(`a promotion fails when the start ${isHeldFirst ? 'is held' : 'before it comes to be held'}, so that the lease ends`, async () => {
    const alice = new Alice();
    await alice.view('stopped', 'stopped', { followers: ['bob'] });
    void alice.instance.start(signal);
    if (isHeldFirst) await alice.clock.pass(0);
    const outcome = await alice.instance.promote(signal, new FakeCgroup('lease', alice.server));
    deepEqual(outcome, fail('its instance does not run here', 'hard'));
    await alice.view('stopped', 'unpromoted', { followers: [] });
    equal(alice.instance.report().role, 'unpromoted');
  });

for (const isHeldFirst of [true, false])
  test(`the demote of a crashed primary ends when the start ${isHeldFirst ? 'is held' : 'before it comes to be held'}`, async () => {
    const alice = new Alice();
    await alice.becomePrimary();
    alice.server.role = 'stopped';
    await alice.instance.probe(signal);
    void alice.instance.start(signal);
    if (isHeldFirst) await alice.clock.pass(0);
    deepEqual(await alice.instance.demote(signal, false), OK);
    deepEqual([alice.instance.isUnderLease, alice.isReportedHeld], [false, true]);
  });

test('a promotion fails while the start waits for its first view, so that the lease ends', async () => {
  const alice = new Alice();
  void alice.instance.start(signal);
  const promoted = alice.instance.promote(signal, new FakeCgroup('lease', alice.server));
  await alice.clock.pass(TIMEOUT_MS);
  deepEqual(await promoted, fail('its instance does not run here', 'hard'));
});

test('a server that its demote has stopped is restarted as a standby', async () => {
  const alice = new Alice('script');
  await alice.view('promoted', 'unpromoted', { catchUp: 'done' });
  alice.server.role = 'promoted';
  await alice.instance.probe(signal);
  alice.server.crashesIn = 'demote';
  await Promise.all([alice.instance.demote(signal, true), alice.clock.pass(TIMEOUT_MS)]);
  equal(alice.instance.report().role, 'unpromoted');
});

test('a stop does not wait for a first view after a demote that has stopped the server', async () => {
  const alice = new Alice('unprobed');
  alice.server.role = 'promoted';
  await Promise.all([alice.instance.probe(signal), alice.clock.pass(TIMEOUT_MS)]);
  alice.server.crashesIn = 'demote';
  const stopMs = alice.instance.demote(signal, true).then(async () => {
    const beganMs = alice.clock.now();
    deepEqual(await alice.instance.stop(signal, true), OK);
    return alice.clock.now() - beganMs;
  });
  await alice.clock.pass(TIMEOUT_MS);
  deepEqual(await stopMs, 0);
});

test('a stop does not wait for a follower after a demote that has stopped the server', async () => {
  const alice = new Alice('script');
  await alice.view('promoted', 'promoted', { followedBy: ['carol'], catchUp: 'done' });
  alice.server.role = 'promoted';
  await alice.instance.probe(signal);
  alice.server.crashesIn = 'demote';
  await Promise.all([alice.instance.demote(signal, false), alice.clock.pass(TIMEOUT_MS)]);
  deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', false]);
  deepEqual(await alice.instance.probe(signal), { state: 'stopped' });
  const stopped = alice.instance.stop(signal, true);
  await alice.clock.pass(TIMEOUT_MS);
  deepEqual(await stopped, OK);
});

test('without a primary, a Redis standby is held while a node may still follow it', async () => {
  const alice = new Alice();
  await alice.view('stopped', 'stopped', { followers: ['bob'] });
  void alice.instance.start(signal);
  await alice.clock.pass(TIMEOUT_MS);
  equal(alice.server.role, 'stopped');
  // a lost primary is shown so after a restart of the coordinator
  await alice.view('stopped', 'promoted', { followers: ['carol'] });
  equal(alice.server.role, 'stopped');
  await alice.view('stopped', 'unpromoted', { followers: [] });
  equal(alice.server.role, 'unpromoted');
});

for (const followedBy of [undefined, ['carol']])
  test(`a Redis standby that boots without a coordinator ${followedBy ? 'is held for a follower' : 'starts'}`, async () => {
    const alice = new Alice();
    await alice.start('promoted');
    await alice.view('unpromoted', 'promoted', followedBy && { followedBy });
    for (const boot of ['first boot', 'second boot']) {
      alice.reboot();
      void alice.instance.start(signal);
      await alice.clock.pass(2 * TIMEOUT_MS);
      equal(alice.server.role, followedBy ? 'stopped' : 'unpromoted', boot);
    }
    await alice.view('stopped', 'promoted');
    equal(alice.server.role, 'unpromoted');
  });

async function stateAfterTimeout(alice: Alice) {
  const probed = alice.instance.probe(alice.clock.limit(TIMEOUT_MS));
  await alice.clock.pass(2 * TIMEOUT_MS);
  return (await probed).state;
}

for (const [persistence, probeError, state] of [
  ['none', undefined, 'running'],
  ['none', 'refused', 'failed'],
  ['stop', undefined, 'failed'],
])
  test(`a standby whose monitor times out is ${state} with persistence ${persistence} and ${probeError ? 'no' : 'an'} answer to its probe`, async () => {
    const alice = new Alice();
    await alice.start();
    Object.assign(alice.server, { persistence, probeError, hangsIn: 'monitor' });
    equal(await stateAfterTimeout(alice), state);
  });

test('a standby with data in memory fails when three monitors in a row time out', async () => {
  const alice = new Alice();
  await alice.start();
  alice.server.persistence = 'none';
  const states = [];
  for (const hangs of [true, true, false, true, true, true]) {
    alice.server.hangsIn = hangs ? 'monitor' : undefined;
    states.push(await stateAfterTimeout(alice));
  }
  deepEqual(states, ['running', 'running', 'running', 'running', 'running', 'failed']);
  alice.server.hangsIn = undefined;
  deepEqual(await alice.instance.stop(signal, false), OK);
  await alice.start();
  alice.server.hangsIn = 'monitor';
  equal(await stateAfterTimeout(alice), 'running');
});

test('a standby whose promote was never confirmed keeps its data in memory when a monitor times out', async () => {
  const alice = new Alice();
  await alice.start();
  Object.assign(alice.server, { persistence: 'none', hangsIn: 'monitor' });
  const promoted = alice.instance.promote(alice.clock.limit(TIMEOUT_MS), new FakeCgroup('lease', alice.server));
  await alice.clock.pass(2 * TIMEOUT_MS);
  equal((await promoted).ok, false);
  const demoted = alice.instance.demote(alice.clock.limit(TIMEOUT_MS), false);
  await alice.clock.pass(2 * TIMEOUT_MS);
  deepEqual([await demoted, alice.server.role], [OK, 'unpromoted']);
});

test('a server that was promoted by hand fails when its monitor times out', async () => {
  const alice = new Alice();
  await alice.start();
  Object.assign(alice.server, { role: 'promoted', persistence: 'none', hangsIn: 'monitor' });
  equal(await stateAfterTimeout(alice), 'failed');
});

for (const role of ['promoted', 'unpromoted'])
  test(`a server that is ${role} after a promote is killed if no monitor shows its role`, async () => {
    const alice = new Alice();
    await alice.start();
    Object.assign(alice.server, { persistence: 'none', hangsIn: 'monitor' });
    const promoted = alice.instance.promote(alice.clock.limit(TIMEOUT_MS), new FakeCgroup('lease', alice.server));
    await alice.clock.pass(0);
    await alice.view('promoting', 'unpromoted');
    await alice.clock.pass(2 * TIMEOUT_MS);
    equal((await promoted).ok, false);
    Object.assign(alice.server, { role });
    const demoted = alice.instance.demote(alice.clock.limit(TIMEOUT_MS), false);
    await alice.clock.pass(2 * TIMEOUT_MS);
    deepEqual([await demoted, alice.server.role], [OK, 'stopped']);
  });

test('a standby without a probe is not held for a lost node', async () => {
  const alice = new Alice('unprobed');
  await alice.view('stopped', 'stopped', { followers: ['bob'] });
  void alice.instance.start(signal);
  await alice.clock.pass(TIMEOUT_MS);
  equal(alice.server.role, 'unpromoted');
});

test('a Redis standby that was stopped in order is not held', async () => {
  const alice = new Alice();
  await alice.start();
  deepEqual(await alice.instance.stop(signal, true), OK);
  await alice.view('stopped', 'unpromoted');
  void alice.instance.start(signal);
  await alice.clock.pass(0);
  equal(alice.server.role, 'unpromoted');
});

function roleAndDemotion({ instance }: Alice) {
  const { role, demotion } = instance.report();
  return [role, demotion];
}

test('a planned demotion stays in the report when the agent restarts while the standbys catch up', async () => {
  const alice = new Alice();
  const demotion = { isPlanned: true, isClean: true, position: 7 };
  await alice.becomePrimary();
  void alice.instance.demote(signal, true);
  await alice.view('promoted', 'unpromoted', { catchUp: 'wait' });
  deepEqual(roleAndDemotion(alice), ['promoted', demotion]);
  alice.restartAgent();
  deepEqual(roleAndDemotion(alice), ['unpromoted', demotion]);
  await alice.instance.probe(signal);
  deepEqual(roleAndDemotion(alice), ['unpromoted', demotion]);
});

for (const [role, demotion] of [
  ['unpromoted', { isPlanned: true, isClean: false }],
  ['promoted', undefined],
] as const)
  test(`a monitor decides whether an interrupted demote is reported: the server is ${role}`, async () => {
    const alice = new Alice();
    await alice.becomePrimary();
    alice.server.hangsIn = 'demote';
    void alice.instance.demote(signal, true);
    await alice.clock.pass(0);
    deepEqual(roleAndDemotion(alice), ['promoted', undefined]);
    alice.server.role = role;
    alice.restartAgent();
    await alice.clock.pass(0);
    deepEqual(roleAndDemotion(alice), ['promoted', undefined]);
    equal(alice.instance.report().replication?.sample, undefined, 'it may be the sample of a standby');
    await alice.instance.probe(signal);
    deepEqual(roleAndDemotion(alice), [role, demotion]);
    alice.restartAgent();
    equal(alice.instance.isDemoteInterrupted, role === 'promoted');
    // the demote of heartbeat:pgsql stops the server
    alice.server.role = 'stopped';
    await alice.instance.probe(signal);
    deepEqual(roleAndDemotion(alice), ['stopped', { isPlanned: true, isClean: false }]);
  });

test('an interrupted demote without effect expires with its timeout', async () => {
  const alice = new Alice();
  await alice.becomePrimary();
  alice.server.hangsIn = 'demote';
  void alice.instance.demote(signal, true);
  await alice.clock.pass(0);
  alice.server.role = 'promoted';
  alice.restartAgent();
  await alice.clock.pass(TIMEOUT_MS);
  await alice.instance.probe(signal);
  equal(alice.instance.isDemoteInterrupted, false);
  equal(alice.instance.report().replication?.sample?.position, 7, 'samples resume');
  alice.server.role = 'stopped';
  await alice.instance.probe(signal);
  deepEqual(roleAndDemotion(alice), ['stopped', undefined], 'a later crash is no planned demotion');
});

test('while the replication probe fails, only a monitor that finds the primary promoted shows it to be healthy', async () => {
  const alice = new Alice();
  await alice.becomePrimary();
  alice.server.probeError = 'too many clients';
  const ageAfterMonitor = async () => {
    await alice.clock.pass(REPLICATION_PROBE_MS);
    await alice.instance.probe(signal);
    return alice.instance.report().replication?.health?.agoMs;
  };
  equal(await ageAfterMonitor(), 0);
  alice.server.role = 'unpromoted';
  equal(await ageAfterMonitor(), REPLICATION_PROBE_MS);
});

test('a Galera join is ended when no other instance is promoted any more', async () => {
  const alice = new Alice('galera');
  await alice.start('promoted');
  alice.server.hangsIn = 'promote';
  const joined = alice.instance.promote(signal);
  await alice.clock.pass(0);
  await alice.view('unpromoted', 'promoted');
  equal(alice.server.role, 'unpromoted');
  await alice.view('unpromoted', 'stopped');
  equal(alice.server.role, 'stopped');
  deepEqual(await joined, fail('the instances that it was joining have stopped or lost their quorum', 'soft'));
});

test('a Galera instance that boots without a coordinator waits for it, however long', async () => {
  const alice = new Alice('galera');
  await alice.start('promoted');
  alice.reboot();
  void alice.instance.start(signal);
  await alice.clock.pass(10 * TIMEOUT_MS);
  deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', false]);
  await alice.view('stopped', 'promoted');
  equal(alice.server.role, 'unpromoted');
});

test('a Galera bootstrap continues although no other instance is promoted', async () => {
  const alice = new Alice('galera');
  await alice.start();
  alice.server.hangsIn = 'promote';
  void alice.instance.promote(signal);
  await alice.clock.pass(0);
  await alice.view('unpromoted', 'stopped');
  equal(alice.server.role, 'unpromoted');
});

for (const [title, bob, isAllowedAtOnce] of [
  ['a score to bootstrap a Galera cluster counts only when the coordinator has stored it', 'unpromoted', false],
  ['a score to join a Galera cluster counts at once', 'promoted', true],
] as const)
  test(title, async () => {
    const alice = new Alice('galera');
    const mayBePromoted = async () => {
      const isAllowed = alice.instance.mayBePromoted(signal, TIMEOUT_MS);
      await alice.clock.pass(TIMEOUT_MS);
      return isAllowed;
    };
    await alice.start(bob);
    equal(await mayBePromoted(), false);
    await alice.answer?.({ tool: 'crm_master', args: ['-l', 'reboot', '-v', '100'], seen: '' });
    equal(await mayBePromoted(), isAllowedAtOnce);
    await alice.view('unpromoted', bob);
    equal(await mayBePromoted(), true);
  });

test('a Galera server that is being shut down is not probed', async () => {
  const alice = new Alice('galera');
  await alice.start('promoted');
  await alice.instance.promote(signal);
  Object.assign(alice.server, { hangsIn: 'demote', probeError: 'server has gone away' });
  void alice.instance.stop(signal, true);
  await alice.clock.pass(2 * REPLICATION_PROBE_MS);
  const { role, replication } = alice.instance.report();
  deepEqual([role, replication?.error], ['promoted', undefined]);
});
