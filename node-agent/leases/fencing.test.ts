import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { GuardError, type GuardReset } from '../guard/index.ts';
import { NodeFencing } from './fencing.ts';

const WATCHDOG: GuardReset = { kind: 'watchdog', device: '/dev/watchdog', leastS: 1, mostS: 600, noWayOut: false };

function nodeFencing(reset: GuardReset, asked: string = reset.kind, flaw?: string) {
  const sent: [number, number][] = [];
  const logged: string[] = [];
  /** Mutable by tests: the device's holder, and the guard's report about it. */
  const seen: { holder?: string; open?: boolean; hidden?: boolean; busy?: boolean } = {};
  const events: string[] = [];
  let changes = 0;
  const fencing = new NodeFencing({
    guard: {
      setReset: async (seconds, latencyMs) => {
        sent.push([seconds, latencyMs]);
      },
      resetReport: async () => ({ reset, open: seen.open ?? false, timeoutS: 0, latencyMs: 0, pettedAtMs: undefined }),
    },
    reset,
    requestedReset: asked,
    log: { info: (text) => logged.push(text), warn: (text) => logged.push(text) },
    isIdle: () => seen.busy !== true,
    seen: {
      flaw: () => flaw,
      runs: (device) => device === '/dev/watchdog' && (seen.holder !== undefined || seen.open === true),
      holder: () => (seen.hidden === true ? undefined : seen.holder),
    },
    journal: { add: ({ kind }) => events.push(kind) },
    onChange: () => {
      changes += 1;
    },
  });
  return { fencing, sent, logged, seen, events, changes: () => changes };
}

test('without a reset the node reports guard fencing, and sends the guard no request', () => {
  const { fencing, sent, logged } = nodeFencing({ kind: 'none' });
  fencing.follow(LEASE_PROFILES.fast);
  deepEqual(fencing.report(), { kind: 'guard' });
  deepEqual([sent, logged], [[], []]);
  equal(fencing.isEnoughFor('guard'), true);
  equal(fencing.isEnoughFor('watchdog'), false);
});

test('the guard gets the watchdog timeout once for each timing', () => {
  const { fencing, sent } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  fencing.follow(LEASE_PROFILES.default);
  deepEqual(fencing.report(), { kind: 'watchdog', timeoutMs: 1_000 });
  fencing.follow(LEASE_PROFILES.wan);
  deepEqual(sent, [
    [1, 200],
    [3, 500],
  ]);
  equal(fencing.isEnoughFor('watchdog'), true);
});

test('a timing that the watchdog cannot meet is reported with the sum, and blocks claims', () => {
  const { fencing, logged, changes } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  fencing.follow(LEASE_PROFILES.fast);
  const { problem } = fencing.report();
  match(
    problem ?? '',
    /watchdog 1000 \+ reset 50 = 1050 ms exceeds the stop budget 600 ms .*\(I2\); use the profile default/,
  );
  match(logged.join(), /nothing is started here: watchdog 1000/);
  equal(fencing.isEnoughFor('guard'), false);
  equal(changes(), 1);
  fencing.follow(LEASE_PROFILES.default);
  equal(fencing.report().problem, undefined);
  equal(changes(), 2);
});

test('a watchdog that could not be armed blocks claims for a minute, and is then retried', (t: TestContext) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { fencing, changes } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  fencing.notArmed('/dev/watchdog is in use by systemd (process 1)');
  equal(fencing.isEnoughFor('guard'), false);
  match(fencing.report().problem ?? '', /in use by systemd/);
  t.mock.timers.tick(60_000);
  equal(fencing.isEnoughFor('watchdog'), true);
  equal(changes(), 2);
});

test('a watchdog in use by another process is reported before any claim, and again when it is free', async () => {
  const { fencing, logged, seen, events, changes } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  await fencing.checkWatchdog();
  seen.holder = 'sh (process 77)';
  await fencing.checkWatchdog();
  equal(fencing.report().problem, '/dev/watchdog is in use by sh (process 77)');
  equal(fencing.isEnoughFor('watchdog'), false);
  await fencing.checkWatchdog();
  deepEqual([events, changes()], [['agent.watchdog-taken'], 1], 'once');
  delete seen.holder;
  await fencing.checkWatchdog();
  equal(fencing.report().problem, undefined);
  deepEqual(logged, [
    'nothing is started here: /dev/watchdog is in use by sh (process 77)',
    '/dev/watchdog is free again',
  ]);
  deepEqual([events.at(-1), changes()], ['agent.watchdog-free', 2]);
});

test('the watchdog’s holder may be unknown; it is not taken while the guard has it or the node holds a lease', async () => {
  const { fencing, seen, changes } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  seen.open = true;
  await fencing.checkWatchdog();
  equal(fencing.report().problem, undefined);
  Object.assign(seen, { open: false, holder: 'systemd (process 1)', busy: true });
  await fencing.checkWatchdog();
  deepEqual([fencing.report().problem, changes()], [undefined, 0]);
  Object.assign(seen, { busy: false, hidden: true });
  await fencing.checkWatchdog();
  equal(fencing.report().problem, '/dev/watchdog is in use by an unknown process');
});

test('a watchdog that is free again may be armed at once, although arming it had failed', async () => {
  const { fencing, seen } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  seen.holder = 'sh (process 77)';
  fencing.notArmed('/dev/watchdog is in use by sh (process 77)');
  await fencing.checkWatchdog();
  delete seen.holder;
  await fencing.checkWatchdog();
  equal(fencing.isEnoughFor('watchdog'), true);
  fencing.dispose();
});

test('the watchdog is checked every ten seconds until disposal', async (t: TestContext) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { fencing, seen } = nodeFencing(WATCHDOG);
  fencing.follow(LEASE_PROFILES.default);
  seen.holder = 'sh (process 77)';
  t.mock.timers.tick(10_000);
  await Promise.resolve();
  await Promise.resolve();
  match(fencing.report().problem ?? '', /in use by sh/);
  fencing.dispose();
  delete seen.holder;
  t.mock.timers.tick(60_000);
  await Promise.resolve();
  await Promise.resolve();
  match(fencing.report().problem ?? '', /in use by sh/, 'not after its end');
});

test('a guard started with another --reset keeps its setting, with a warning', () => {
  const { fencing, logged } = nodeFencing({ kind: 'none' }, 'watchdog');
  match(logged.join(), /the guard that runs has --reset=none, and this agent --reset=watchdog/);
  deepEqual(fencing.report(), { kind: 'guard' });
});

test('a nowayout watchdog and a refused timing are logged', async () => {
  match(nodeFencing({ ...WATCHDOG, noWayOut: true }).logged.join(), /cannot be stopped once it is armed \(nowayout\)/);
  const logged: string[] = [];
  const fencing = new NodeFencing({
    guard: {
      setReset: () => Promise.reject(new GuardError('range', 'out of range')),
      resetReport: () => Promise.reject(new GuardError('range', 'out of range')),
    },
    reset: WATCHDOG,
    requestedReset: 'watchdog',
    log: { info: () => undefined, warn: (text) => logged.push(text) },
    isIdle: () => true,
    seen: { flaw: () => undefined, runs: () => false, holder: () => undefined },
    journal: { add: () => undefined },
    onChange: () => undefined,
  });
  fencing.follow(LEASE_PROFILES.default);
  await Promise.resolve();
  await Promise.resolve();
  match(logged.join(), /did not accept the reset timing.*out of range/);
});

test('an unsuitable watchdog is reported from the start, and blocks groups that require one', () => {
  const { fencing, logged } = nodeFencing(WATCHDOG, 'watchdog', 'it raises an alarm and resets nothing');
  const problem = '/dev/watchdog is not suitable for fencing: it raises an alarm and resets nothing';
  deepEqual(fencing.report(), { kind: 'watchdog', problem });
  deepEqual(logged, [`nothing is started here: ${problem}`]);
  equal(fencing.isEnoughFor('watchdog'), false);
});
