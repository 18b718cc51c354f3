/** A group's requests to the guard, and their order: before a start, after a stop, and on adoption. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'node:test';
import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { DEFAULT_POLICY, declare } from '../../schemas/resources/index.ts';
import { FakeGuard } from '../agent/testing/loop.ts';
import { GuardClient } from '../guard/index.ts';
import { AbsentResource, type Outcome, type Probe, type ReleaseHoldings, type Resource } from '../resources/index.ts';
import { silent, systemClock } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { Group, type GroupOptions } from './group.ts';
import { declared } from './testing/track.ts';

const OK: Outcome = { ok: true };

/** A fake address that logs its actions, interleaved with the requests to the guard. */
class Address implements Resource {
  readonly id = 'ip';
  readonly type = 'vip';
  readonly times = OPERATION_TIMES.vip;
  readonly #record: (what: string) => void;
  is: Probe = { state: 'stopped' };
  /** When a start ends. */
  started: Promise<void> = Promise.resolve();
  /** When the stop commands of a forced stop end; undefined: it has none. */
  stopped: Promise<void> | undefined;

  constructor(record: (what: string) => void) {
    this.#record = record;
  }

  holdings = async () => [{ kind: 'vip', interface: 'lan0', address: '192.0.2.10/24' } as const];
  probe = async () => this.is;
  blocker = async () => ({ reason: 'the link is down', passes: true }) as const;
  /** Triggers a probe. */
  changed: (what: string) => void = () => undefined;

  watch(changed: (what: string) => void): () => void {
    this.changed = changed;
    return () => undefined;
  }

  async start(): Promise<Outcome> {
    this.#record('start');
    await this.started;
    this.#record('started');
    this.is = { state: 'running' };
    return OK;
  }

  async stop(): Promise<Outcome> {
    this.#record('stop');
    this.is = { state: 'stopped' };
    return OK;
  }

  async forceStop(_: AbortSignal, release?: ReleaseHoldings): Promise<Outcome> {
    this.#record('force');
    if (this.stopped !== undefined) {
      await release?.();
      this.#record('stop commands');
      await this.stopped;
    }
    this.is = { state: 'stopped' };
    return OK;
  }
}

async function setUp(
  t: TestContext,
  options: Partial<GroupOptions> = {},
  policy = DEFAULT_POLICY,
  standsFor: (address: Address) => Resource = (address) => address,
) {
  const dir = mkdtempSync(join(tmpdir(), 'hf-group-'));
  const fake = await FakeGuard.listen(dir);
  const guard = await GuardClient.connect(dir);
  const log: string[] = [];
  fake.onLine = (line) => log.push(line.split(' ').slice(0, 3).join(' '));
  const address = new Address((what) => log.push(what));
  const downs: unknown[] = [];
  const group = new Group(
    {
      name: 'db',
      guard,
      clock: systemClock,
      log: silent,
      onEvent: () => undefined,
      onDown: (failure) => downs.push(failure),
      onStuck: () => log.push('stuck'),
      onOnlyStops: () => log.push('only stops'),
      onChange: () => undefined,
      ...options,
    },
    [{ declared: { ...declared('ip'), policy }, resource: standsFor(address), exclusiveKeys: ['address 192.0.2.10'] }],
  );
  t.after(() => {
    group.dispose();
    guard.close();
    fake.end();
    rmSync(dir, { recursive: true });
  });
  const state = (wanted: string) => until(`it is ${wanted}`, () => group.report().state === wanted);
  return { fake, address, group, log, downs, state };
}

it('the guard knows the holdings of a resource before its start begins', async (t) => {
  const { group, log, state } = await setUp(t);
  group.begin();
  group.up(1, false);
  await state('running');
  deepEqual(log, ['hold db vip', 'start', 'started']);
});

it('a group runs without a missing optional resource, and starts it under the guard once installed', async (t) => {
  const problem = 'it is not installed';
  let isInstalled = false;
  const { group, log, state } = await setUp(t, {}, { ...DEFAULT_POLICY, critical: false }, (address) => {
    const create = async () => (isInstalled ? address : ({ problem, absent: true } as const));
    const declaration = declare({ type: 'vip', id: 'ip', address: '192.0.2.10/24' });
    return new AbsentResource(declaration, { problem, create, cgroup: undefined });
  });
  group.begin();
  deepEqual([await group.blocker(), await group.blockedOptional()], [undefined, [{ resource: 'ip', reason: problem }]]);
  group.up(1, false);
  await state('degraded');
  equal(group.report().reason, `ip: start: ${problem}`);
  await until('it waits', () => group.waiting.length > 0);
  deepEqual(log, []);
  isInstalled = true;
  group.tryAgain(group.waiting[0]?.key ?? '');
  await state('running');
  deepEqual(log, ['hold db vip', 'start', 'started']);
});

it('a resource does not start if the guard refuses its holdings', async (t) => {
  const { fake, group, log } = await setUp(t);
  fake.refusals.set('hold', 'error late the instant to fire was 1, it is 2');
  group.begin();
  group.up(1, false);
  await until('it was asked', () => log.length > 0);
  await until('it has failed', () => group.report().resources[0]?.state !== 'starting');
  ok(!log.includes('start'), log.join());
});

it('a running resource is adopted only if the guard accepts its holdings', async (t) => {
  const { fake, address, group, log, state } = await setUp(t);
  address.is = { state: 'running' };
  group.up(1, false);
  await state('running');
  deepEqual(log[0], 'hold db vip');
  fake.refusals.set('hold', 'error unknown no such group');
  const other = await setUp(t);
  other.address.is = { state: 'running' };
  other.fake.refusals.set('hold', 'error unknown no such group');
  other.group.up(1, false);
  await until('it is stopped', () => other.log.includes('stop'));
});

it('holdings that a running resource gains are registered when a probe finds them', async (t) => {
  const { address, group, log, state } = await setUp(t);
  group.begin();
  group.up(1, false);
  await state('running');
  address.is = { state: 'running', holdsMore: true };
  address.changed('it holds more');
  await until('the guard has the new holding', () => log.filter((line) => line === 'hold db vip').length === 2);
});

it('holdings that a failed resource gains are registered before its stop', async (t) => {
  const { address, group, log, state } = await setUp(t);
  group.begin();
  group.up(1, false);
  await state('running');
  log.length = 0;
  address.blocker = async () => undefined;
  address.is = { state: 'failed', severity: 'soft', reason: 'a part has exited', ended: true, holdsMore: true };
  address.changed('a part has exited');
  await until('it is stopped', () => log.includes('stop'));
  deepEqual(log.slice(0, 2), ['hold db vip', 'stop']);
});

it('a start can register further holdings, and learns whether the guard has accepted them', async (t) => {
  const { fake, address, group, log, state } = await setUp(t);
  const accepted: boolean[] = [];
  const start = address.start.bind(address);
  address.start = async (_signal, hold) => {
    accepted.push((await hold()).ok);
    fake.refusals.set('hold', 'error late the instant to fire was 1, it is 2');
    accepted.push((await hold()).ok);
    return await start();
  };
  group.begin();
  group.up(1, false);
  await state('running');
  deepEqual(accepted, [true, false]);
  deepEqual(log, ['hold db vip', 'hold db vip', 'hold db vip', 'start', 'started']);
});

it('a running resource is given a newer declaration, without a restart', async (t) => {
  const { address, group, log, state } = await setUp(t);
  const given: Resource[] = [];
  Object.assign(address, { redeclare: (newer: Resource) => given.push(newer) });
  group.begin();
  group.up(1, false);
  await state('running');
  const newer = new Address((what) => log.push(`newer ${what}`));
  group.declare([{ declared: declared('ip'), resource: newer }]);
  ok(given.length === 1 && given[0] === newer);
  deepEqual([group.report().state, log], ['running', ['hold db vip', 'start', 'started']]);
});

it('a stop succeeds only if the guard finds no holding left; otherwise it is forced', async (t) => {
  const { fake, group, log, downs, state } = await setUp(t);
  group.begin();
  group.up(1, false);
  await state('running');
  fake.refusals.set('unhold', 'error held it is still there');
  group.down('graceful');
  await until('it is forced', () => log.includes('force'));
  await until('it is stuck', () => log.includes('stuck'));
  equal(downs.length, 0, 'the group is not reported as down');
  fake.refusals.delete('unhold');
  await until('it is down', () => downs.length === 1);
});

it('a stop waits until an aborted start has ended', async (t) => {
  const { address, group, log, downs } = await setUp(t);
  const { promise, resolve } = Promise.withResolvers<void>();
  address.started = promise;
  group.begin();
  group.up(1, false);
  await until('it starts', () => log.includes('start'));
  group.down('forced');
  await new Promise((done) => setTimeout(done, 50));
  ok(!log.includes('force'), log.join());
  resolve();
  await until('it is down', () => downs.length === 1);
  ok(log.indexOf('force') > log.indexOf('started'), log.join());
});

for (const action of ['start', 'monitor'])
  it(`a forced stop does not wait for the diagnosis of a failed ${action}`, async (t) => {
    const { address, group, log, downs, state } = await setUp(t);
    address.blocker = () => new Promise(() => log.push('blocker'));
    const failure = { severity: 'soft', reason: 'the runtime does not answer' } as const;
    if (action === 'start') address.start = async () => ({ ok: false, ...failure });
    group.begin();
    group.up(1, false);
    if (action === 'monitor') {
      await state('running');
      address.is = { state: 'failed', ...failure };
      address.changed('it has exited');
    }
    await until('its blocker is requested', () => log.includes('blocker'));
    group.down('forced');
    await until('it is down', () => downs.length === 1);
    ok(log.includes('force'), log.join());
  });

it('a resource that another group of this node owns is not an orphan', async (t) => {
  const asked: (readonly string[])[] = [];
  const isElsewhere = (keys: readonly string[]) => {
    asked.push(keys);
    return true;
  };
  const { address, group, log, downs } = await setUp(t, { isElsewhere });
  address.is = { state: 'running' };
  group.begin();
  await until('it counts as down', () => downs.length > 0);
  ok(group.isDown);
  deepEqual([log, asked], [[], [['address 192.0.2.10']]]);
});

it('holdings are released before the stop commands begin, and the group once only those remain', async (t) => {
  const { address, group, log, downs, state } = await setUp(t);
  const { promise, resolve } = Promise.withResolvers<void>();
  address.stopped = promise;
  group.begin();
  group.up(1, false);
  await state('running');
  log.length = 0;
  group.down('forced');
  await until('they run', () => log.includes('stop commands'));
  deepEqual(log, ['force', 'unhold db vip', 'only stops', 'stop commands']);
  resolve();
  await until('it is down', () => downs.length === 1);
});

it('the guard does not forget a group that still has a holding', async (t) => {
  const { address, fake, group, log, state } = await setUp(t);
  address.stopped = Promise.resolve();
  group.begin();
  group.up(1, false);
  await state('running');
  fake.refusals.set('unhold', 'error held it is still there');
  group.down('forced');
  await until('it has failed', () => log.includes('stuck'));
  ok(!log.includes('only stops'), log.join());
});

it('a blocked optional resource does not block its group', async (t) => {
  const needed = await setUp(t);
  deepEqual(await needed.group.blocker(), { resource: 'ip', reason: 'the link is down' });
  for (const policy of [{ critical: false }, { onFail: 'ignore' }] as const) {
    const { group } = await setUp(t, {}, { ...DEFAULT_POLICY, ...policy });
    equal(await group.blocker(), undefined);
  }
});
