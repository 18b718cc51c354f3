/**
 * Orderings that only the agent's shell enforces: disk, guard, start; disk, guard, reply; guard, release. Runs a real
 * agent against a guard and a coordinator that delay or refuse.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { describe, it, type TestContext } from 'node:test';
import { DEFAULT_POLICY } from '../../schemas/resources/index.ts';
import type { PeerAnswer } from '../../schemas/wire/peer.ts';
import { Peers } from '../peers/socket.ts';
import { bootMs, silent } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import type { AgentLoop } from './loop.ts';
import { type AgentFixture, CONFIG, setUpAgent } from './testing/loop.ts';
import {
  breakDisk,
  epochsOf,
  firstReport,
  pause,
  phaseOf,
  release,
  reports,
  running,
  stateOf,
  T,
} from './testing/running.ts';

describe('P2, O4: a grant', () => {
  it('is on disk before the guard is armed, and the group starts after the guard’s reply', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    const answer = guard.hold('arm');
    let onDisk: unknown;
    guard.onLine = (line) => {
      if (line.startsWith('arm ')) onDisk = epochsOf(dir);
    };
    const loop = await start();
    await until('the guard is asked', () => guard.asked('arm').length > 0);
    deepEqual(onDisk, { db: 1 });
    await pause();
    equal(stateOf(loop), 'stopped');
    ok((coordinator.last?.leases.length ?? 0) > 0, 'it is renewed meanwhile');
    equal(coordinator.last?.leases[0]?.voters, undefined, 'and confirms nothing');
    const reported = coordinator.reports.flatMap(({ groups = [] }) => groups);
    deepEqual(reported, [], 'and it is not reported as running without a lease');
    answer();
    await until('it starts', () => stateOf(loop) === 'running');
    await reports(coordinator, 'it is confirmed', (report) => report.leases[0]?.voters === 1);
  });

  it('that cannot be written to disk is neither armed nor started, and is released', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    breakDisk(dir);
    const loop = await start();
    const report = await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    match(report.releases[0]?.failure?.reason ?? '', /not started: cannot write/);
    deepEqual(guard.asked('arm'), []);
    equal(stateOf(loop), 'failed');
  });

  it('that the guard refuses to arm is not started', async (t) => {
    const { guard, coordinator, start } = await setUpAgent(t);
    guard.refusals.set('arm', 'error full 200 groups are the limit');
    const loop = await start();
    await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    equal(stateOf(loop), 'stopped');
  });

  it('that is being released while the guard arms it is not started', async (t) => {
    const { guard, coordinator, start } = await setUpAgent(t);
    const answer = guard.hold('arm');
    const loop = await start();
    await until('the guard is asked', () => guard.asked('arm').length > 0);
    // this node's policy forbids the new declaration
    const service = { type: 'service', id: 'x', unit: 'x.service', times: {} } as const;
    const [db] = CONFIG.groups;
    ok(db);
    coordinator.config = {
      ...CONFIG,
      revision: 2,
      groups: [{ ...db, resources: [{ ...service, policy: DEFAULT_POLICY }] }],
    };
    coordinator.grant = false;
    await reports(coordinator, 'it is in force', (one) => one.revision === 2 && one.refusals !== undefined);
    answer();
    await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    equal(stateOf(loop), 'stopped');
  });
});

describe('a guard that cannot be petted', () => {
  it('costs the lease', async (t) => {
    const { guard, coordinator, loop } = await running(t);
    guard.refusals.set('pet', 'error late it is 1 already');
    guard.hold('disarm');
    await reports(coordinator, 'renewals stop', (one) => one.leases.length === 0);
    equal(phaseOf(loop), 'lost');
  });
});

describe('a lease that only a reset ends', () => {
  const [db] = CONFIG.groups;
  ok(db);
  const always = { ...CONFIG, groups: [{ ...db, fence: 'watchdog' as const, resetAlways: true }] };

  /** A running agent whose guard replies to `hello` with these fields. */
  async function fenced(t: TestContext, hello: string): Promise<AgentFixture & { readonly loop: AgentLoop }> {
    const all = await setUpAgent(t);
    all.guard.refusals.set('hello', `ok ${process.pid} 0 - ${hello}`);
    all.coordinator.config = always;
    return running(t, process.pid, all);
  }

  it('is known to the guard before the group starts, and fires when it is lost', async (t) => {
    const { guard, coordinator } = await fenced(t, 'watchdog:1:600:-:/dev/no-watchdog resets');
    ok(coordinator.last?.abilities?.includes('resets-always'));
    const verbs = guard.lines.map((line) => line.split(' ')[0]);
    ok(verbs.indexOf('arm') < verbs.indexOf('end') && verbs.indexOf('end') < verbs.indexOf('hold'), verbs.join(' '));
    deepEqual(guard.asked('end'), ['end db 1 reset']);
    coordinator.grant = false;
    coordinator.changes = ({ leases }) => ({
      leases: leases.map(({ group, epoch }) => ({ verdict: 'refused', group, epoch, reason: 'a test' })),
    });
    await until('the guard is to fire', () => guard.asked('fire').length > 0);
    deepEqual(guard.asked('fire'), ['fire db 1']);
  });

  it('is not sent to an older guard, and the agent does not report that capability', async (t) => {
    const { guard, coordinator, warnings } = await fenced(t, 'watchdog:1:600:-:/dev/no-watchdog');
    equal(coordinator.last?.abilities?.includes('resets-always'), false);
    deepEqual(guard.asked('end'), []);
    match(warnings.join('\n'), /db: the guard is older than this agent/);
  });
});

describe('C3: new voters', () => {
  it('are reported once the guard has them', async (t) => {
    const { guard, coordinator } = await running(t);
    const answer = guard.hold('arm');
    const voters = { version: 2, names: ['alice', 'carol'] };
    const renewed = { verdict: 'renewed', order: 'run', cleanups: 0 } as const;
    coordinator.changes = ({ leases }) => ({
      leases: leases.map(({ group, epoch }) => ({ ...renewed, group, epoch, voters })),
    });
    await until('the guard gets the request', () => guard.asked('arm').some((line) => line.endsWith(' 2:alice,carol')));
    await pause();
    equal(coordinator.last?.leases[0]?.voters, 1);
    answer();
    await reports(coordinator, 'they are named', (report) => report.leases[0]?.voters === 2);
  });
});

describe('O5: a release', () => {
  it('is reported once the lease is disarmed, and renewals continue until then', async (t) => {
    const { guard, coordinator } = await running(t);
    const answer = guard.hold('disarm');
    release(coordinator);
    await until('the guard is asked', () => guard.asked('disarm').length > 0);
    await pause();
    deepEqual([coordinator.last?.releases, coordinator.last?.leases.length], [[], 1]);
    answer();
    const report = await reports(coordinator, 'the release is reported', (one) => one.releases.length > 0);
    deepEqual(report.releases, [{ group: 'db', epoch: 1 }]);
  });

  it('is not reported while the guard still finds a holding', async (t) => {
    const { guard, coordinator, loop } = await running(t);
    guard.refusals.set('disarm', 'error held an address is still there');
    release(coordinator);
    await reports(coordinator, 'renewals stop', (one) => one.leases.length === 0);
    await pause();
    deepEqual(
      coordinator.reports.flatMap(({ releases }) => releases),
      [],
    );
    equal(phaseOf(loop), 'stuck');
  });

  it('is not reported if the guard fails while its holdings are removed', async (t) => {
    const { guard, coordinator } = await running(t);
    guard.refusals.set('disarm', 'error held an address is still there');
    guard.refusals.set('state', 'error syntax malformed request');
    release(coordinator);
    await until('the guard is asked again', () => guard.asked('disarm').length > 1);
    ok(coordinator.reports.every(({ releases }) => releases.length === 0));
  });

  it('of a `fence: power` group is retried, and the holding is reported as a failed stop', async (t) => {
    const fixture = await setUpAgent(t);
    const groups = CONFIG.groups.map((group) => ({ ...group, fence: 'watchdog' as const, powerFenced: true }));
    fixture.coordinator.config = { ...CONFIG, revision: 2, groups };
    const { guard, coordinator } = await running(t, process.pid, fixture);
    guard.refusals.set('disarm', 'error held a process is still there');
    release(coordinator);
    await firstReport(coordinator, 'the orphan is reported', (one) => one.leftovers?.[0]?.stopFailed === true);
    ok(coordinator.reports.every(({ releases }) => releases.length === 0));
    guard.refusals.delete('disarm');
    const report = await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    deepEqual(report.leftovers ?? [], []);
  });

  it('is not reported without a reliable reply from the guard', async (t) => {
    const { guard, coordinator } = await running(t);
    guard.refusals.set('disarm', 'error syntax malformed request');
    release(coordinator);
    await until('the guard is asked', () => guard.asked('disarm').length > 0);
    await pause();
    deepEqual(
      coordinator.reports.flatMap(({ releases }) => releases),
      [],
    );
  });
});

/** A peer, bob, that asks alice for promises. */
async function withBob(t: TestContext, { coordinator }: AgentFixture) {
  const answers: PeerAnswer[] = [];
  const bob = new Peers({
    node: 'bob',
    cluster: 'shop',
    incarnation: 'bob-1',
    key: generateKeyPairSync('x25519').privateKey,
    listen: { address: '127.0.0.1', port: 0 },
    bootMs,
    log: silent,
    onAsk: () => undefined,
    onAnswer: (answer) => answers.push(answer),
    onWhere: () => undefined,
    onThere: () => undefined,
  });
  await bob.start();
  t.after(() => bob.close());
  coordinator.grant = false;
  coordinator.changes = ({ peers }) =>
    peers === 'v1' ? {} : { peers: { version: 'v1', list: [{ node: 'bob', ...bob.endpoint(new Set()) }] } };
  const asks = async (epoch: number) => {
    const reported = await until('alice reports its endpoint and knows bob', () => {
      const endpoint = coordinator.reports.findLast((one) => one.endpoint != null)?.endpoint;
      return (coordinator.last?.peers === 'v1' && endpoint) || undefined;
    });
    bob.setPeers([{ node: 'alice', ...reported }]);
    bob.ask('alice', { id: randomUUID(), leaseMs: T.leaseMs, leases: [{ group: 'db', epoch }] });
  };
  return { answers, asks };
}

describe('P1: a promise', () => {
  it('is answered when its epoch is on disk and the guard has it', async (t) => {
    const all = await setUpAgent(t);
    const { answers, asks } = await withBob(t, all);
    await all.start();
    await asks(3);
    await until('it is answered', () => answers.length > 0);
    deepEqual(epochsOf(all.dir), { db: 3 });
    // the same epoch needs no write, so only the guard delays the second answer
    const answer = all.guard.hold('promise');
    await asks(3);
    const line = await until('the guard gets the request', () => all.guard.asked('promise')[1]);
    match(line, /^promise db 3 \d+ bob$/);
    await pause();
    equal(answers.length, 1);
    answer();
    await until('it is answered again', () => answers.length > 1);
    for (const { promised } of answers) deepEqual(promised, [{ group: 'db', epoch: 3 }]);
  });

  it('is not answered when its epoch cannot be written', async (t) => {
    const all = await setUpAgent(t);
    const { answers, asks } = await withBob(t, all);
    await all.start();
    breakDisk(all.dir);
    await asks(3);
    await until('the failure is logged', () =>
      all.warnings.some((line) => line.startsWith('could not promise to bob: cannot write')),
    );
    await asks(4);
    await asks(5);
    await pause();
    equal(answers.length, 0);
    const reported = all.coordinator.reports.flatMap(({ events }) => events ?? []);
    const ids = new Set(reported.filter(({ kind }) => kind === 'agent.state-not-writable').map(({ id }) => id));
    equal(ids.size, 1, 'reported once, however often it is asked');
    equal(all.warnings.filter((line) => line.startsWith('could not promise to bob')).length, 1);
  });

  it('is not answered when the guard refuses it', async (t) => {
    const all = await setUpAgent(t);
    const { answers, asks } = await withBob(t, all);
    all.guard.refusals.set('promise', 'error armed who has the group armed or fired promises nothing');
    await all.start();
    await asks(3);
    await until('the failure is logged', () =>
      all.warnings.some((line) => line.startsWith('could not promise to bob')),
    );
    await pause();
    equal(answers.length, 0);
  });
});
