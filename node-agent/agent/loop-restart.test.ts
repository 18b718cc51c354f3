/** What an agent takes up from its guard and its disk when it starts, and how it ends when its guard is lost. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { GUARD_LATENESS_MS, LEASE_PROFILES } from '../../schemas/limits.ts';
import { bootMs, Cgroups } from '../system/index.ts';
import { isAlive, until } from '../system/testing/system.ts';
import { EXIT_GUARD_LOST } from './loop.ts';
import { around, CONFIG } from './testing/loop.ts';
import {
  firstReport,
  hasCgroups,
  NOBODY,
  pause,
  phaseOf,
  release,
  reports,
  running,
  stateOf,
  T,
} from './testing/running.ts';

describe('P3: an agent that starts', () => {
  it('with a guard that remembers a lease goes on with it, as the same incarnation', async (t) => {
    const { dir, guard, coordinator, start } = await around(t);
    const deadline = bootMs() + T.leaseMs;
    guard.state = [
      'incarnation alice-7',
      `group db 4 ${deadline} ${deadline - 350} armed 2:alice,bob`,
      'note quarantine 0',
    ];
    // by what it has on disk it knows the group before it hears of anybody
    writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
    await start();
    const report = await reports(coordinator, 'it is renewed', (one) => one.leases.length > 0);
    deepEqual([report.incarnation, report.leases[0]?.epoch, report.leases[0]?.voters], ['alice-7', 4, 2]);
  });

  it('keeps its lease if the policy changes before the lease is adopted', async (t) => {
    const { dir, guard, coordinator, start } = await around(t);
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
    await pause(); // what must not happen has no condition
    answerDisarm();
    await started;
    const report = await firstReport(coordinator, 'it reports', () => true);
    deepEqual([report.leases[0]?.epoch, guard.asked('disarm db')], [4, []]);
  });

  it('with a guard that has fired renews nothing, and gives back when the guard has forgotten it', async (t) => {
    const { guard, coordinator, start } = await around(t);
    coordinator.grant = false;
    const deadline = bootMs() + T.leaseMs;
    guard.state = [
      'incarnation alice-7',
      `group db 4 ${deadline} ${deadline - 350} fired 2:alice,bob`,
      `fired db 4 ${deadline - 350} 100 clean`,
    ];
    await start();
    const report = await firstReport(coordinator, 'it is given back', (one) => one.releases.length > 0);
    deepEqual(report.releases, [{ group: 'db', epoch: 4, forced: true }]);
    deepEqual(
      coordinator.reports.flatMap(({ leases }) => leases),
      [],
    );
    // once before its resources are looked at, once more before it is given back
    deepEqual(guard.asked('disarm'), ['disarm db 4', 'disarm db 4']);
  });

  it('with a guard that had to end what could not be stopped says that the group has failed here', async (t) => {
    const deadline = bootMs() + T.leaseMs;
    const notes = { 'note stuck web=1 db=4': true, 'note stuck db=3': false };
    for (const known of [true, false])
      for (const [note, isFailure] of Object.entries(notes)) {
        const { dir, guard, coordinator, start } = await around(t);
        coordinator.grant = false;
        guard.state = [
          'incarnation alice-7',
          note,
          `group db 4 ${deadline} ${deadline - 350} fired 2:alice,bob`,
          `fired db 4 ${deadline - 350} 100 clean`,
        ];
        if (known) writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
        await start();
        const report = await firstReport(coordinator, 'it is given back', (one) => one.releases.length > 0);
        equal(report.releases[0]?.failure?.severity, isFailure ? 'hard' : undefined);
      }
  });

  it('with a guard that is about to fire leaves it the instant it has, and gives back as soon as everything is down', async (t) => {
    const { dir, guard, coordinator, start } = await around(t);
    coordinator.grant = false;
    const deadline = bootMs() + T.stopMs;
    const fire = deadline - T.stopMs + GUARD_LATENESS_MS;
    guard.state = ['incarnation alice-7', `group db 4 ${deadline} ${fire} armed 2:alice,bob`];
    writeFileSync(join(dir, 'config.json'), JSON.stringify(CONFIG));
    await start();
    const report = await firstReport(coordinator, 'it is given back', (one) => one.releases.length > 0);
    deepEqual(report.releases, [{ group: 'db', epoch: 4, forced: true }]);
    deepEqual(
      coordinator.reports.flatMap(({ leases }) => leases),
      [],
    );
    deepEqual([guard.asked('disarm'), guard.asked('pet'), guard.asked('arm')], [['disarm db 4'], [], []]);
  });

  it('with a guard that remembers its quarantine waits it out', async (t) => {
    const { guard, coordinator, start } = await around(t);
    const endMs = bootMs() + 600_000;
    guard.state = ['incarnation alice-7', `note quarantine ${endMs}`];
    await start();
    const report = await reports(coordinator, 'it waits', (one) => one.revision === 1);
    ok(report.sentMs + report.quarantineMs >= endMs, String(report.quarantineMs));
  });

  it('with a guard that remembers a promise keeps out, and says so', async (t) => {
    const { guard, coordinator, start } = await around(t);
    guard.state = ['incarnation alice-7', `promise db 3 ${bootMs() + 30_000} bob`];
    await start();
    await reports(coordinator, 'it says so', (one) => one.promised?.[0]?.epoch === 3);
    deepEqual(
      coordinator.reports.flatMap(({ claims }) => claims),
      [],
    );
  });

  it('with a new guard waits as long as the longest promise of the one before may run, and notes that before its own name', async (t) => {
    const { dir, guard, coordinator, start } = await around(t);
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

  it('waits as long as a promise of its own, whatever is on disk', async (t) => {
    const { dir, guard, start } = await around(t);
    writeFileSync(join(dir, 'epochs.json'), JSON.stringify({ history: 'h1', epochs: { db: 3 } }));
    const before = bootMs();
    await start();
    ok(Number(guard.asked('note')[0]?.split(' ')[2]) >= before + T.promiseMs);
  });

  it('does not begin with epochs that cannot be read', async (t) => {
    const { dir, start } = await around(t);
    writeFileSync(join(dir, 'epochs.json'), '{"epochs":');
    await rejects(start(), /damaged; it holds the highest epochs/);
  });

  it('with a new guard ends what it finds of groups that it knows nothing of', { skip: !hasCgroups }, async (t) => {
    const { coordinator, start } = await around(t);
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
    const known = () => readFileSync(join(dir, 'config.json'), 'utf8').includes('"db"');
    await until('it is on disk', () => existsSync(join(dir, 'config.json')) && known());
    coordinator.config = { ...CONFIG, revision: 2, groups: [] };
    await reports(coordinator, 'it is in force', (one) => one.revision === 2);
    await pause();
    ok(known());
    release(coordinator);
    await firstReport(coordinator, 'it is given back', (one) => one.releases.length > 0);
    await until('it is forgotten', () => !known());
  });
});

describe('a guard that is lost', () => {
  it('ends the agent with everything stopped and given back, and nothing is claimed any more', async (t) => {
    const { guard, coordinator, loop } = await running(t, NOBODY);
    const from = coordinator.reports.length;
    guard.end();
    const end = await loop.ended;
    equal(end.code, EXIT_GUARD_LOST);
    equal(stateOf(loop), 'stopped');
    const since = coordinator.reports.slice(from);
    ok(
      since.some(({ retiring, releases }) => retiring === true && releases.length > 0),
      'it says so',
    );
    deepEqual(
      since.flatMap(({ claims }) => claims),
      [],
    );
  });

  it('and may still live costs the lease at once, and is given back by nobody', async (t) => {
    const all = await around(t);
    const { guard, coordinator } = all;
    coordinator.config = { ...CONFIG, timing: LEASE_PROFILES.wan };
    const { loop } = await running(t, process.pid, all);
    // no renewal any more: nothing is petted, by which the loss would be noticed as well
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
    await reports(coordinator, 'it is renewed no more', (one) => one.leases.length === 0);
    await pause();
    const since = coordinator.reports.slice(from);
    deepEqual(
      since.flatMap(({ releases }) => releases),
      [],
    );
    ok(!since.some(({ retiring }) => retiring), 'nor may another incarnation follow yet');
  });

  it('while it holds nothing: what it claimed until then it claims no more', async (t) => {
    const { guard, coordinator, start } = await around(t);
    coordinator.changes = () => ({ grants: [] });
    await start();
    await reports(coordinator, 'it claims', ({ claims }) => claims.length > 0);
    guard.end();
    const last = await reports(coordinator, 'it says that it ends', ({ retiring }) => retiring === true);
    deepEqual(last.claims, []);
  });
});
