/**
 * The reset of the machine: when the guard pets a watchdog, when it stops, and when it resets by sysrq.
 * Covers: node-agent/guard
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { guardArguments } from '../leases/reset-choice.ts';
import { bootMs } from '../system/index.ts';
import { OLD_KERNEL } from '../system/testing/compile.ts';
import { isAlive, until } from '../system/testing/system.ts';
import { GuardClient, GuardError } from './index.ts';
import { Agent, fired, kill, missing, TIMED } from './testing/guard.ts';
import {
  binary,
  holders,
  isOpen,
  LATENCY,
  lease,
  type Machine,
  machine,
  refusal,
  replaceGuard,
  root,
  sendAtOnce,
  setUp,
  useMachines,
  W,
} from './testing/reset.ts';

const pets = (at: Machine) => at.log().filter(({ what }) => what === 'pet');
const passed = (what: string, ms: number) => until(what, () => bootMs() > ms, 10_000);

describe('the reset of the machine', { skip: missing(['cc', 'unshare', 'nsenter']), timeout: 120_000 }, () => {
  useMachines();

  it('is refused in a container, where it would reset the whole machine', () => {
    const dir = mkdtempSync(join(root, 'contained-'));
    for (const how of ['watchdog', 'sysrq'])
      assert.match(
        refusal(
          'unshare',
          '--pid',
          '--fork',
          '--kill-child',
          binary,
          '--state-dir',
          dir,
          '--foreground',
          `--reset=${how}`,
        ),
        new RegExp(`^1 holdfast-guard: --reset=${how} .*refused in a container.*--reset=none`),
      );
  });

  it('is refused with an invalid mode or device', () => {
    const dir = mkdtempSync(join(root, 'words-'));
    const guard = (...args: string[]) => refusal(binary, '--state-dir', dir, '--foreground', ...args);
    assert.match(guard('--reset=reboot'), /^2 .*must be none, watchdog or sysrq/);
    assert.match(guard('--watchdog', '/dev/null'), /^2 .*needs --reset=watchdog/);
    assert.match(guard('--reset=watchdog', '--watchdog', 'wd'), /^2 .*absolute path/);
    const { program, device } = machine('watchdog');
    rmSync(device);
    assert.match(refusal(program, '--state-dir', dir, '--foreground'), /^1 .*No such file.*modprobe softdog/);
    writeFileSync(device, '');
    assert.match(refusal(program, '--state-dir', dir, '--foreground'), /^1 .*not a device/);
  });

  it('arms the watchdog before the first lease counts, pets it, and stops it with the last', TIMED, async (t) => {
    const at = await setUp(t, machine('watchdog', { min_timeout: '1', max_timeout: '600', nowayout: '0' }));
    assert.deepEqual((await at.reader.resetReport()).reset, {
      kind: 'watchdog',
      device: at.device,
      leastS: 1,
      mostS: 600,
      noWayOut: false,
    });
    assert.deepEqual(at.log(), [], 'a guard without a lease does not arm it');
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.deepEqual(
      at
        .log()
        .slice(0, 2)
        .map(({ what, value }) => [what, value]),
      [
        ['open', 0],
        ['timeout', 1],
      ],
    );
    await until('it is petted', () => pets(at).length >= 5);
    assert.equal(await at.call('arm', lease(60_000, { group: 'web' })), undefined);
    assert.equal(await at.call('disarm', 'web', 1), undefined);
    const report = await at.reader.resetReport();
    assert.deepEqual([report.open, report.timeoutS, report.latencyMs], [true, 1, LATENCY]);
    assert.ok((report.pettedAtMs ?? 0) > bootMs() - 500);
    assert.equal(await at.call('disarm', 'db', 1), undefined);
    await until('it is stopped', () => at.log().at(-1)?.what === 'stop');
    assert.equal((await at.reader.resetReport()).open, false);
    assert.equal(at.log().filter(({ what }) => what === 'open').length, 1);
  });

  it('pets only while a reset would still finish before every lease’s deadline', TIMED, async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000, { group: 'web' })), undefined);
    const short = lease(3_000, { fencingMs: 100 });
    assert.equal(await at.call('arm', short), undefined);
    await until('it is petted again when nothing is held', () => (pets(at).at(-1)?.atMs ?? 0) > short.fireAtMs);
    const last = pets(at).findLast(({ atMs }) => atMs < short.fireAtMs)?.atMs ?? 0;
    assert.ok(last + W + LATENCY <= short.deadlineMs, `petted ${short.deadlineMs - last} ms before the deadline`);
    assert.ok(last + W + LATENCY > short.deadlineMs - 300, 'and not given up before');
    assert.equal((await fired(at.reader)).clean, true);
  });

  it('lets the watchdog expire if a holding remains after firing', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    const short = lease(3_000);
    assert.equal(await at.call('arm', short), undefined);
    await at.holds();
    at.setEvents('populated 1\n');
    await passed('the machine would be reset', short.deadlineMs + 500);
    assert.ok((pets(at).at(-1)?.atMs ?? 0) + W + LATENCY <= short.deadlineMs);
    assert.equal(
      at.log().some(({ what }) => what === 'stop'),
      false,
    );
    at.setEvents('populated 0\n');
    await until(
      'nothing is held any more, so it is petted again',
      () => (pets(at).at(-1)?.atMs ?? 0) > short.deadlineMs,
    );
  });

  it('always lets the watchdog expire after firing for a group that needs a reset', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    const short = lease(3_000);
    assert.equal(await at.call('arm', short), undefined);
    assert.equal(await at.call('end', 'db', 1, 'reset'), undefined);
    await at.holds();
    await passed('the machine would be reset', short.deadlineMs + 500);
    assert.ok((pets(at).at(-1)?.atMs ?? 0) + W + LATENCY <= short.deadlineMs);
    assert.equal((await fired(at.reader)).clean, false);
    const successor = await Agent.ready(t, at.dir);
    const { code, message } = await successor.call('disarm', 'db', 1);
    assert.equal(new GuardError(code, message).isResetDue, true, 'the reset cannot be cancelled');
  });

  it('fires at once on the agent’s request, and stops petting', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.equal(await at.call('end', 'db', 1, 'reset'), undefined);
    assert.equal((await at.call('fire', 'db', 2))?.code, 'epoch');
    await at.call('fire', 'db', 1);
    const { firedAtMs } = await fired(at.reader);
    await passed('the machine would be reset', firedAtMs + W + LATENCY);
    assert.ok((pets(at).at(-1)?.atMs ?? 0) <= firedAtMs + 1);
  });

  it('does not let a disarm cancel the reset before the guard has fired', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    sendAtOnce(t, at, ['end db 1 reset', 'fire db 1', 'disarm db 1']);
    assert.equal((await fired(at.reader)).clean, false);
  });

  it('keeps the device open when the guard is killed, because the last close would pet it', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    kill(at.guardPid);
    await until('the guard is dead', () => !isAlive(at.guardPid));
    assert.equal(isOpen(at), true);
    const next = await setUp(t, at);
    assert.equal((await next.call('arm', lease(60_000, { epoch: 2 })))?.code, 'watchdog', 'no guard cancels the reset');
  });

  it('refuses a lease if the holder cannot be started', async (t) => {
    const on = machine('watchdog');
    const copy = join(on.dir, 'holdfast-guard');
    copyFileSync(binary, copy);
    writeFileSync(on.program, readFileSync(on.program, 'utf8').replace(binary, copy));
    const at = await setUp(t, on);
    chmodSync(copy, 0o644);
    assert.equal((await at.call('arm', lease(60_000)))?.code, 'watchdog');
    await until('the device is closed', () => !isOpen(at));
    assert.equal(at.log().at(-1)?.what, 'stop');
  });

  it('closes the device in every process with the last lease, and opens it again for the next', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    for (const epoch of [1, 2]) {
      assert.equal(await at.call('arm', lease(60_000, { epoch })), undefined);
      assert.equal(await at.call('disarm', 'db', epoch), undefined);
      await until('the guard has closed it', async () => !(await at.reader.resetReport()).open);
      assert.equal(isOpen(at), false);
    }
  });

  it('restarts the holder after it was killed, and after an aborted handover', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    const first = await until('a holder runs', () => holders()[0]);
    kill(first);
    await until('another holder runs', () => holders().some((pid) => pid !== first));
    const successor = sendAtOnce(t, at, ['handover']);
    await until('no holder runs', () => holders().length === 0);
    successor.kill('SIGKILL');
    await until('a holder runs again', () => holders().length === 1);
  });

  it('leaves no holder of the old guard after a handover, which would keep the watchdog from stopping', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    const old = await until('a holder runs', () => holders()[0]);
    replaceGuard(t, at);
    await until('only the new guard has a holder', () => holders().length === 1 && holders()[0] !== old);
    const agent = await Agent.ready(t, at.dir);
    await agent.must('disarm', 'db', 1);
    await until('the device is closed', () => !isOpen(at));
  });

  it('does not reset for a group that stopped gracefully, or whose latest mode is sweep', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.equal(await at.call('end', 'db', 1, 'reset'), undefined);
    assert.equal(await at.call('disarm', 'db', 1), undefined);
    assert.equal(await at.call('arm', lease(3_000, { epoch: 2 })), undefined);
    assert.equal(await at.call('end', 'db', 2, 'reset'), undefined);
    assert.equal(await at.call('end', 'db', 2, 'perhaps').then((refused) => refused?.code), 'syntax');
    assert.equal(await at.call('end', 'db', 2, 'sweep'), undefined);
    assert.equal((await fired(at.reader)).clean, true);
  });

  it('refuses a lease that would expire before the watchdog, since arming also pets it', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal((await at.call('arm', lease(W + LATENCY - 50)))?.code, 'late');
    assert.deepEqual(at.log(), []);
  });

  it('refuses a lease if the driver rejects the timeout, and leaves the watchdog stopped', async (t) => {
    const at = await setUp(t, machine('watchdog', { min_timeout: '2', max_timeout: '600', nowayout: '0' }));
    const refused = await at.call('arm', lease(60_000));
    assert.equal(refused?.code, 'watchdog');
    assert.match(refused?.message ?? '', /\(fake\) does not take a time-out of 1 s: it has 2 s, and takes 2 to 600 s/);
    assert.deepEqual(
      at.log().map(({ what }) => what),
      ['open', 'timeout', 'stop'],
    );
    assert.deepEqual((await at.reader.state()).groups.size, 0);
    assert.equal(await at.call('setReset', 2, LATENCY), undefined);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
  });

  it('relies on a driver’s behaviour, not on the options that it advertises', async (t) => {
    const core = { nowayout: '0' };
    const table: readonly [Driver, Readonly<Record<string, string>>, done: string][] = [
      ['written', core, 'open timeout pet'],
      ['fixed', { ...core, timeout: '1' }, 'open pet'],
      ['ipmi', {}, 'open pretimeout timeout pet'],
    ];
    for (const [driver, attributes, done] of table) {
      const at = await setUp(t, machine('watchdog', attributes, driver));
      assert.equal(await at.call('arm', lease(60_000)), undefined, driver);
      assert.ok(
        at
          .log()
          .map(({ what }) => what)
          .join(' ')
          .startsWith(done),
        `${driver} is armed when the lease counts`,
      );
      await until(`${driver} is petted`, () => pets(at).length >= 5);
      assert.equal(await at.call('disarm', 'db', 1), undefined);
      await until(`${driver} is stopped`, () => at.log().at(-1)?.what === 'stop');
    }
  });

  it('refuses a lease with a device that would not reset the machine of a killed guard, and leaves none armed', async (t) => {
    const table: readonly [Driver, Readonly<Record<string, string>>, output: RegExp][] = [
      ['plain', { nowayout: '0' }, /\(fake\) is not suitable for fencing: it is stopped whenever it is closed/],
      ['alarm', { nowayout: '0' }, /\(fake\) is not suitable for fencing: it raises an alarm and resets nothing/],
      ['fixed', { nowayout: '0' }, /does not take a time-out of 1 s: it has 60 s/],
    ];
    for (const [driver, attributes, output] of table) {
      const at = await setUp(t, machine('watchdog', attributes, driver));
      const refused = await at.call('arm', lease(60_000));
      assert.equal(refused?.code, 'watchdog', driver);
      assert.match(refused?.message ?? '', output);
      assert.deepEqual([at.log().at(-1)?.what, (await at.reader.resetReport()).open], ['stop', false], driver);
    }
    const idle = machine('watchdog', {}, 'ipmi');
    writeFileSync(`${idle.device}.action`, 'none\n');
    const refused = await (await setUp(t, idle)).call('arm', lease(60_000));
    assert.match(refused?.message ?? '', /its module has action=none and resets nothing/);
    const kept = await setUp(t, machine('watchdog', { nowayout: '1' }, 'plain'));
    assert.equal(await kept.call('arm', lease(60_000)), undefined, 'one that nothing stops is one');
  });

  it('does not close a watchdog of IPMI that cannot be stopped', async (t) => {
    const on = machine('watchdog', {}, 'ipmi');
    writeFileSync(`${on.device}.nowayout`, 'Y\n');
    const at = await setUp(t, on);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.equal(await at.call('disarm', 'db', 1), undefined);
    const disarmed = bootMs();
    await until('it is petted on', () => (pets(at).at(-1)?.atMs ?? 0) > disarmed + 200);
    assert.equal((await at.reader.resetReport()).open, true);
  });

  it('refuses a lease while another process has the watchdog', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    writeFileSync(`${at.device}.busy`, '');
    const refused = await at.call('arm', lease(60_000));
    assert.equal(refused?.code, 'watchdog');
    assert.match(refused?.message ?? '', /in use by/);
    rmSync(`${at.device}.busy`);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
  });

  it('uses the longer timeout until the next lease applies the new one', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('setReset', 3, LATENCY), undefined);
    assert.equal(await at.call('arm', lease(60_000, { group: 'web' })), undefined);
    assert.equal(await at.call('setReset', 1, LATENCY), undefined);
    assert.equal((await at.call('arm', lease(2_000)))?.code, 'late', 'the device still has three seconds');
    assert.equal(await at.call('arm', lease(5_000)), undefined);
    assert.equal((await at.reader.resetReport()).timeoutS, 1);
  });

  it('hands the watchdog to a replacement guard, petted and never closed', TIMED, async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    await until('it is petted', () => pets(at).length >= 3);
    replaceGuard(t, at);
    const sinceMs = bootMs();
    assert(!isAlive(at.guardPid));
    await until('it is petted on', () => pets(at).filter(({ atMs }) => atMs > sinceMs).length >= 3);
    const times = pets(at).map(({ atMs }) => atMs);
    const pause = Math.max(...times.slice(1).map((atMs, index) => atMs - (times[index] ?? 0)));
    assert.ok(pause < W, `${pause} ms without a pet`);
    assert.deepEqual([...new Set(at.log().map(({ what }) => what))], ['open', 'timeout', 'pet']);
    const reader = await GuardClient.connect(at.dir);
    t.after(() => reader.close());
    const { reset, open, timeoutS, latencyMs } = await reader.resetReport();
    assert.deepEqual([reset.kind, open, timeoutS * 1_000, latencyMs], ['watchdog', true, W, LATENCY]);
    const agent = await Agent.ready(t, at.dir);
    await agent.must('disarm', 'db', 1);
    await until('it is stopped with the last lease', () => at.log().at(-1)?.what === 'stop');
  });

  it('is replaced on a kernel without pidfd_getfd only while its watchdog is stopped', async (t) => {
    const at = await setUp(t, machine('watchdog'));
    assert.equal(await at.call('arm', lease(110_000)), undefined);
    replaceGuard(t, at, OLD_KERNEL, /drain this node/);
    const refusedMs = bootMs();
    await until('the old guard pets on', () => pets(at).some(({ atMs }) => atMs > refusedMs));
    const agent = await Agent.ready(t, at.dir);
    await agent.must('disarm', 'db', 1);
    await until('it is stopped with the last lease', () => at.log().at(-1)?.what === 'stop');
    replaceGuard(t, at, OLD_KERNEL);
    assert(!isAlive(at.guardPid));
  });

  it('warns at startup of a nowayout watchdog, never closes it, and leaves its successor a minute', async (t) => {
    const on = machine('watchdog', { nowayout: '1', min_timeout: '1', max_timeout: '65535' });
    const output = spawnSync(on.program, ['--state-dir', on.dir], { encoding: 'utf8', timeout: 10_000 });
    assert.match(output.stderr, /cannot be stopped once it is armed \(nowayout\)/);
    const at = await setUp(t, on);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.equal(await at.call('disarm', 'db', 1), undefined);
    const disarmed = bootMs();
    await until('it is petted on', () => (pets(at).at(-1)?.atMs ?? 0) > disarmed + 200);
    process.kill(at.guardPid, 'SIGTERM');
    await until('the guard ends', () => !isAlive(at.guardPid));
    assert.deepEqual(
      at
        .log()
        .slice(-2)
        .map(({ what, value }) => [what, value]),
      [
        ['timeout', 60],
        ['pet', 0],
      ],
    );
    writeFileSync(`${at.device}.sys/state`, 'active\n');
    writeFileSync(`${at.device}.sys/timeout`, '60\n');
    const successor = await setUp(t, on);
    assert.equal((await successor.reader.resetReport()).open, true, 'it is taken up without a lease');
  });

  it('resets by sysrq only if a holding remains shortly before the deadline', async (t) => {
    const at = await setUp(t, machine('sysrq'));
    const clean = lease(3_000);
    assert.equal(await at.call('arm', clean), undefined);
    await at.holds();
    await passed('the deadline', clean.deadlineMs + 100);
    assert.equal((await fired(at.reader)).clean, true);
    assert.equal(at.sysrq(), '', 'the sweep succeeded');
    at.setEvents('populated 1\n');
    await until('it has come back, and cannot', () => at.sysrq().startsWith('b'));
  });

  it('resets by sysrq before the deadline, but only after trying to sweep', TIMED, async (t) => {
    const at = await setUp(t, machine('sysrq'));
    const short = lease(3_000);
    assert.equal(await at.call('arm', short), undefined);
    await at.holds();
    at.setEvents('populated 1\n');
    const reset = await until('it is reset', () => at.log().find(({ what }) => what === 'sysrq'), 10_000);
    assert.ok(reset.atMs >= short.deadlineMs - LATENCY, `${short.deadlineMs - reset.atMs} ms before the deadline`);
    assert.ok(reset.atMs <= short.deadlineMs, `${reset.atMs - short.deadlineMs} ms after the deadline`);
  });

  it('follows the options of the agent that starts the guard', async (t) => {
    const { dir, device, program } = machine('unset');
    const guardArgs = guardArguments({ kind: 'watchdog', device });
    const reader = await GuardClient.connect(dir, { spawn: program, arguments: guardArgs });
    t.after(() => {
      reader.close();
      process.kill(Number(readFileSync(join(dir, 'guard.lock'), 'utf8')), 'SIGKILL');
    });
    const { reset } = await reader.hello();
    assert.deepEqual(reset.kind === 'watchdog' && reset.device, device);
  });

  it('is off by default', async (t) => {
    const dir = mkdtempSync(join(root, 'none-'));
    const reader = await GuardClient.connect(dir, { spawn: binary });
    t.after(() => {
      reader.close();
      process.kill(Number(readFileSync(join(dir, 'guard.lock'), 'utf8')), 'SIGKILL');
    });
    assert.deepEqual((await reader.hello()).reset, { kind: 'none' });
    await assert.rejects(reader.setReset(0, 0), (error) => error instanceof GuardError && error.code === 'range');
  });
});
