/** The state that a starting agent adopts from its guard and its disk, and its exit when the guard is lost. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { GUARD_LATENESS_MS, LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { declare } from '../../schemas/resources/index.ts';
import { bootMs, Cgroups } from '../system/index.ts';
import { isAlive, until } from '../system/testing/system.ts';
import { EXIT_GUARD_LOST } from './exit.ts';
import { CONFIG, setUpAgent } from './testing/loop.ts';
import {
  firstReport,
  hasCgroups,
  pause,
  phaseOf,
  release,
  reports,
  running,
  stateOf,
  T,
  UNUSED_PID,
} from './testing/running.ts';

describe('P3: an agent that starts', () => {
  it('with a lease in the guard continues it as the same incarnation', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    const deadline = bootMs() + T.leaseMs;
    guard.state = [
      'incarnation alice-7',
      `group db 4 ${deadline} ${deadline - 350} armed 2:alice,bob`,
      'note quarantine 0',
    ];
    // the stored configuration defines the group before any reply arrives
    writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
    await start();
    const report = await reports(coordinator, 'it is renewed', (one) => one.leases.length > 0);
    deepEqual([report.incarnation, report.leases[0]?.epoch, report.leases[0]?.voters], ['alice-7', 4, 2]);
  });

  it('reports its saved peers with the first renewal', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    const deadline = bootMs() + T.leaseMs;
    guard.state = [
      'incarnation alice-7',
      `group db 4 ${deadline} ${deadline - 350} armed 1:alice`,
      'note quarantine 0',
    ];
    const key = generateKeyPairSync('x25519').publicKey.export({ format: 'jwk' }).x;
    const list = [{ node: 'bob', key, addresses: ['127.0.0.1'], port: 9 }];
    writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
    writeFileSync(join(dir, 'peers.json'), JSON.stringify({ version: 'saved', list }));
    await start();
    const { peers, members, contacts, endpoint } = await firstReport(coordinator, 'the first report', () => true);
    deepEqual({ peers, members, contacts }, { peers: 'saved', members: ['bob'], contacts: ['bob'] });
    equal(endpoint, undefined, 'the renewal precedes the bind, and must not withdraw the peer endpoint');
  });

  it('reports a group as unverified if it may not probe its resources', async (t) => {
    const { dir, coordinator, start } = await setUpAgent(t);
    const resources = [declare({ type: 'service' as const, unit: 'forbidden.service' })];
    coordinator.config = { ...CONFIG, groups: CONFIG.groups.map((group) => ({ ...group, resources })) };
    writeFileSync(join(dir, 'config.json'), JSON.stringify(coordinator.config));
    writeFileSync(join(dir, 'policy.yaml'), 'allow: [');
    await start();
    deepEqual((await firstReport(coordinator, 'it reports', () => true)).unverified, ['db']);
  });

  it('keeps its lease if the policy changes before the lease is adopted', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    coordinator.grant = false;
    const deadline = bootMs() + 600_000;
    guard.state = [
      'incarnation alice-7',
      `group db 4 ${deadline} ${deadline - 350} armed 2:alice,bob`,
      `group web 2 ${deadline} ${deadline - 350} fired 2:alice,bob`,
      `fired web 2 ${deadline - 350} 100 clean`,
    ];
    writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
    const lines = [];
    const answerDisarm = guard.hold('disarm');
    const started = start({ log: { info: (line) => lines.push(line), warn: () => undefined } });
    await until('the fired lease is being disarmed', () => guard.asked('disarm').length > 0);
    writeFileSync(join(dir, 'policy.yaml'), '{}');
    await until('the change is noticed', () => lines.some((line) => line.startsWith('policy.yaml has changed')));
    await pause(); // there is no condition to await for an event that must not happen
    answerDisarm();
    await started;
    const report = await firstReport(coordinator, 'it reports', () => true);
    deepEqual([report.leases[0]?.epoch, guard.asked('disarm db')], [4, []]);
  });

  it('with a fired guard renews nothing, and releases the lease once it is disarmed', async (t) => {
    const { guard, coordinator, start } = await setUpAgent(t);
    coordinator.grant = false;
    const deadline = bootMs() + T.leaseMs;
    guard.state = [
      'incarnation alice-7',
      `group db 4 ${deadline} ${deadline - 350} fired 2:alice,bob`,
      `fired db 4 ${deadline - 350} 100 clean`,
    ];
    await start();
    const report = await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    deepEqual(report.releases, [{ group: 'db', epoch: 4, forced: true }]);
    deepEqual(
      coordinator.reports.flatMap(({ leases }) => leases),
      [],
    );
    // once before the resources are probed, and again before the release
    deepEqual(guard.asked('disarm'), ['disarm db 4', 'disarm db 4']);
  });

  it('with a guard that has fenced a stuck group reports the group as failed', async (t) => {
    const deadline = bootMs() + T.leaseMs;
    const notes = { 'note stuck web=1 db=4': true, 'note stuck db=3': false };
    for (const known of [true, false])
      for (const [note, isFailure] of Object.entries(notes)) {
        const { dir, guard, coordinator, start } = await setUpAgent(t);
        coordinator.grant = false;
        guard.state = [
          'incarnation alice-7',
          note,
          `group db 4 ${deadline} ${deadline - 350} fired 2:alice,bob`,
          `fired db 4 ${deadline - 350} 100 clean`,
        ];
        if (known) writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
        await start();
        const report = await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
        equal(report.releases[0]?.failure?.severity, isFailure ? 'hard' : undefined);
      }
  });

  it('with a guard that is about to fire does not postpone it, and releases as soon as the group is down', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    coordinator.grant = false;
    const deadline = bootMs() + T.stopMs;
    const fire = deadline - T.stopMs + GUARD_LATENESS_MS;
    guard.state = ['incarnation alice-7', `group db 4 ${deadline} ${fire} armed 2:alice,bob`];
    writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
    await start();
    const report = await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    deepEqual(report.releases, [{ group: 'db', epoch: 4, forced: true }]);
    deepEqual(
      coordinator.reports.flatMap(({ leases }) => leases),
      [],
    );
    deepEqual([guard.asked('disarm'), guard.asked('pet'), guard.asked('arm')], [['disarm db 4'], [], []]);
  });

  it('with a guard that remembers its quarantine waits it out', async (t) => {
    const { guard, coordinator, start } = await setUpAgent(t);
    const endMs = bootMs() + 600_000;
    guard.state = ['incarnation alice-7', `note quarantine ${endMs}`];
    await start();
    const report = await reports(coordinator, 'it waits', (one) => one.revision === 1);
    ok(report.sentMs + report.quarantineMs >= endMs, String(report.quarantineMs));
  });

  it('with a promise in the guard claims nothing, and reports the promise', async (t) => {
    const { guard, coordinator, start } = await setUpAgent(t);
    guard.state = ['incarnation alice-7', `promise db 3 ${bootMs() + 30_000} bob`];
    await start();
    await reports(coordinator, 'the agent reports it', (one) => one.promised?.[0]?.epoch === 3);
    deepEqual(
      coordinator.reports.flatMap(({ claims }) => claims),
      [],
    );
  });

  it('with a new guard waits out the longest earlier promise, and notes that before the incarnation', async (t) => {
    const { dir, guard, coordinator, start } = await setUpAgent(t);
    const { promiseMs } = LEASE_PROFILES.wan;
    const saved = { history: 'h1', epochs: { db: 3 }, promiseMs, coordinator: null };
    writeFileSync(join(dir, 'epochs.json'), JSON.stringify(saved));
    const before = bootMs();
    await start();
    const noted = guard.lines.findIndex((line) => line.startsWith('note quarantine '));
    ok(noted >= 0 && noted < guard.lines.findIndex((line) => line.startsWith('incarnation ')));
    ok(Number(guard.lines[noted]?.split(' ')[2]) >= before + promiseMs);
    const report = await reports(coordinator, 'it reports', (one) => one.revision === 1);
    ok(report.sentMs + report.quarantineMs >= before + promiseMs);
    deepEqual(coordinator.reports[0]?.epochs, { db: 3 }, 'and it knows what it has seen');
    deepEqual(report.claims, []);
  });

  it('waits at least its own promise length, whatever is on disk', async (t) => {
    const { dir, guard, start } = await setUpAgent(t);
    writeFileSync(join(dir, 'epochs.json'), JSON.stringify({ history: 'h1', epochs: { db: 3 } }));
    const before = bootMs();
    await start();
    ok(Number(guard.asked('note')[0]?.split(' ')[2]) >= before + T.promiseMs);
  });

  it('does not begin with epochs that cannot be read', async (t) => {
    const { dir, start } = await setUpAgent(t);
    writeFileSync(join(dir, 'epochs.json'), '{"epochs":');
    await rejects(start(), /damaged; it holds the highest epochs/);
  });

  it('with a new guard kills the processes of unknown groups', { skip: !hasCgroups }, async (t) => {
    const { coordinator, start } = await setUpAgent(t);
    const located = Cgroups.locate();
    ok(!('problem' in located));
    const operation = located.group('web').operation();
    const child = spawn('sleep', ['1000'], { stdio: 'ignore' });
    t.after(() => child.kill('SIGKILL'));
    ok(child.pid !== undefined);
    writeFileSync(join(operation.path, 'cgroup.procs'), String(child.pid));
    await start();
    ok(!isAlive(child.pid), 'before anything else');
    await reports(coordinator, 'it reports', () => true);
  });
});

describe('P3: a group', () => {
  it('that leaves the configuration is known on disk until it is down', async (t) => {
    const { dir, coordinator } = await running(t);
    const isSaved = (group) => readFileSync(join(dir, 'config.json'), 'utf8').includes(`"${group}"`);
    await until('it is on disk', () => existsSync(join(dir, 'config.json')) && isSaved('db'));
    coordinator.config = { ...CONFIG, revision: 2, groups: [{ ...CONFIG.groups[0], name: 'web' }] };
    await until('the new group is on disk', () => isSaved('web'));
    await pause(); // no later write may drop it either
    ok(isSaved('db'));
    release(coordinator);
    await firstReport(coordinator, 'the lease is released', (one) => one.releases.length > 0);
    await until('it is forgotten', () => !isSaved('db'));
  });
});

describe('a guard that is lost', () => {
  it('makes the agent stop and release all groups, claim nothing more, and exit', async (t) => {
    const { guard, coordinator, loop } = await running(t, UNUSED_PID);
    const from = coordinator.reports.length;
    guard.end();
    const end = await loop.ended;
    equal(end.code, EXIT_GUARD_LOST);
    equal(stateOf(loop), 'stopped');
    const since = coordinator.reports.slice(from);
    ok(
      since.some(({ retiring, releases }) => retiring === true && releases.length > 0),
      'the agent reports it',
    );
    deepEqual(
      since.flatMap(({ claims }) => claims),
      [],
    );
  });

  it('but may still be alive costs the lease at once, which is not released', async (t) => {
    const all = await setUpAgent(t);
    const { guard, coordinator } = all;
    coordinator.config = { ...CONFIG, timing: LEASE_PROFILES.wan };
    const { loop } = await running(t, process.pid, all);
    // stop the renewals, because a failed pet would also reveal the loss
    coordinator.changes = () => ({ leases: [], observed: [] });
    const renewed = coordinator.reports.length;
    await until('nothing is under way', () => coordinator.reports.length > renewed + 2);
    guard.end();
    await until(
      'it is down',
      () => stateOf(loop) === 'stopped' && phaseOf(loop) === 'lost',
      LEASE_PROFILES.wan.leaseMs / 2,
    );
    const from = coordinator.reports.length;
    await reports(coordinator, 'renewals stop', (one) => one.leases.length === 0);
    await pause();
    const since = coordinator.reports.slice(from);
    deepEqual(
      since.flatMap(({ releases }) => releases),
      [],
    );
    ok(!since.some(({ retiring }) => retiring), 'nor may another incarnation follow yet');
  });

  it('while the node holds no lease ends its claims', async (t) => {
    const { guard, coordinator, start } = await setUpAgent(t);
    coordinator.changes = () => ({ grants: [] });
    await start();
    await reports(coordinator, 'it claims', ({ claims }) => claims.length > 0);
    guard.end();
    const last = await reports(coordinator, 'the agent reports its exit', ({ retiring }) => retiring === true);
    deepEqual(last.claims, []);
  });
});
