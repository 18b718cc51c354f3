/**
 * A cluster's Cloudflare usage, and the effect of sleeping on a failover, in simulated time. `npm run bench:cloudflare`
 * simulates more days.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { DAY_MS, ESTIMATES, FREE_A_DAY, LOGS, MESSAGES_PER_REQUEST, OBJECT_GB } from '../../schemas/cloudflare.ts';
import { customTiming, LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { BACKSTOP_ALARM_MS, SCHEDULE_GRACE_MS } from '../../schemas/limits.ts';
import { HEARTBEAT_MS } from '../../worker/cluster/publisher.ts';
import { sleepAlarmMs } from '../../worker/cluster/sleep.ts';
import { Day, type DayOptions } from './day.ts';

const MINUTE_MS = 60_000;
const ALWAYS_AWAKE_GB_S = (DAY_MS / 1_000) * OBJECT_GB;
const { wan, default: usual } = LEASE_PROFILES;

/** A cluster that has finished starting. */
async function settled(options: Partial<DayOptions>): Promise<Day> {
  const day = new Day({ seed: 1, timing: usual, tripsMs: [20, 25, 30], ...options });
  await day.pass(15 * (options.timing ?? usual).leaseMs);
  return day;
}

function assertNear(value: number, wanted: number, share: number): void {
  ok(Math.abs(value - wanted) <= share * wanted, `${value} is not within ${100 * share} % of ${wanted}`);
}

const isLost = ({ coordinator }: Day, node = '') => coordinator.state?.durable.nodes[node]?.lost === true;

test('nodes whose round trips are far apart share one row, and fit the free plan', async () => {
  const used = await (await settled({ tripsMs: [20, 90, 200] })).pass(2 * MINUTE_MS);
  assertNear(used.rowsWritten, DAY_MS / usual.renewMs + DAY_MS / BACKSTOP_ALARM_MS, 0.02);
  ok(used.rowsWritten < FREE_A_DAY.rowsWritten);
});

test('three `wan` clusters fit the free plan, including the heartbeats for the overview', async () => {
  const { rowsWritten } = await (await settled({ timing: wan })).pass(20 * MINUTE_MS);
  ok(3 * (rowsWritten + DAY_MS / HEARTBEAT_MS) < FREE_A_DAY.rowsWritten, `${rowsWritten} rows`);
});

test('a node that is too far to wait for gets a row of its own, and keeps its place', async () => {
  const day = await settled({ tripsMs: [20, 120, 400] });
  const used = await day.pass(MINUTE_MS);
  assertNear(used.rowsWritten, (2 * DAY_MS) / usual.renewMs, 0.05);
  assertNear(used.requests, (3 * DAY_MS) / usual.renewMs / MESSAGES_PER_REQUEST + DAY_MS / BACKSTOP_ALARM_MS, 0.1);
  equal(day.world.counts.get('lease lost'), undefined);
});

for (const [name, options] of Object.entries({
  'lease: wan': { timing: wan },
  'no lease': { timing: wan, groups: 0 },
}))
  test(`with ${name} the object sleeps between reports, and keeps its memory`, async () => {
    const day = await settled(options);
    const used = await day.pass(2 * MINUTE_MS);
    ok(used.durationGbS < ALWAYS_AWAKE_GB_S / 20, `${used.durationGbS} GB-s`);
    equal(day.world.counts.get('hibernated'), undefined);
  });

test('an engine that keeps its timer is billed for the whole day', async () => {
  const used = await (await settled({ timing: wan, sleeps: false })).pass(MINUTE_MS);
  assertNear(used.durationGbS, ALWAYS_AWAKE_GB_S, 0.01);
});

test('a failover takes as long with a coordinator that sleeps as with one that does not', async () => {
  const took = async (sleeps: boolean) => {
    const day = await settled({ timing: wan, tripsMs: [20, 30], sleeps });
    const { owner } = day;
    owner?.powerOff();
    const lostMs = await day.until(() => isLost(day, owner?.name), MINUTE_MS);
    return [lostMs, await day.until(() => day.owner !== undefined, MINUTE_MS)];
  };
  const [asleep, awake] = [await took(true), await took(false)];
  // timers drift against the coordinator's clock
  for (const [step, ms] of asleep.entries()) assertNear(ms, awake[step], 0.01);
});

for (const groups of [1, 0])
  test(`when all nodes fall silent at once, the alarm marks them lost (groups: ${groups})`, async () => {
    const day = await settled({ groups });
    for (const host of day.hosts) host.powerOff();
    await day.until(() => day.hosts.every(({ name }) => isLost(day, name)), BACKSTOP_ALARM_MS + 2 * usual.leaseMs);
    await day.pass(5 * MINUTE_MS);
    deepEqual(Object.values(await day.pass(10 * MINUTE_MS)), [0, 0, 0, 0], 'then it uses nothing');
  });

test('a hibernated object waits the full takeover time before it grants', async () => {
  const day = await settled({ timing: wan, tripsMs: [20, 30] });
  const other = day.hosts.find((host) => host !== day.owner);
  for (const host of day.hosts) host.powerOff();
  await day.until(() => day.world.counts.has('hibernated'), MINUTE_MS);
  other?.powerOn();
  await day.until(() => day.coordinator.state !== undefined, MINUTE_MS);
  ok((await day.until(() => day.owner === other, MINUTE_MS)) >= wan.takeoverMs);
});

test('two nodes whose reports are rare let the object sleep, and fail over just as fast', async () => {
  const measureFailover = async (sleeps: boolean) => {
    const day = new Day({ seed: 1, timing: customTiming(120_000, 30_000), tripsMs: [20, 30], sleeps });
    await day.pass(8 * MINUTE_MS);
    const { durationGbS } = await day.pass(2 * MINUTE_MS);
    day.owner?.powerOff();
    return { durationGbS, tookMs: await day.until(() => day.owner !== undefined, 5 * MINUTE_MS) };
  };
  const [asleep, awake] = [await measureFailover(true), await measureFailover(false)];
  ok(asleep.durationGbS < ALWAYS_AWAKE_GB_S / 20, `${asleep.durationGbS} GB-s`);
  equal(asleep.tookMs, awake.tookMs);
});

/** All nodes are off, and an operation waits for a time that is ten minutes away. */
async function withAllNodesOff(kind: 'trial' | 'schedule', { sleeps = true, restarts = false } = {}) {
  const day = new Day({ seed: 1, timing: wan, tripsMs: [20, 30], sleeps });
  await day.pass(MINUTE_MS);
  const { coordinator } = day;
  const [operation, forMs] = ['op1', 10 * MINUTE_MS];
  const at = coordinator.wall() + forMs;
  const config = coordinator.state?.durable.config;
  ok(config);
  if (kind === 'trial') coordinator.act({ type: 'apply', config, trial: { forMs, operation } });
  else coordinator.act({ type: 'schedule', action: { type: 'move', group: 'g0', to: null }, at, operation });
  for (const host of day.hosts) host.powerOff();
  await day.pass(MINUTE_MS);
  if (restarts) {
    coordinator.crash();
    coordinator.begin();
  }
  await day.pass(2 * MINUTE_MS);
  const hasEnded = () => coordinator.state !== undefined && !(operation in coordinator.state.durable.operations);
  const endsLateMs = async () => {
    await day.until(hasEnded, 60 * MINUTE_MS);
    return coordinator.wall() - at;
  };
  return { day, endsLateMs };
}

test('while all nodes are off, alarms keep the object in memory for a rollback, which comes on time', async () => {
  const { day, endsLateMs } = await withAllNodesOff('trial');
  ok((await day.pass(4 * MINUTE_MS)).durationGbS < ALWAYS_AWAKE_GB_S / 20);
  const lateMs = await endsLateMs();
  // the simulated wall clock drifts against the timer of the last two minutes
  ok(lateMs >= 0 && lateMs < 200, `${lateMs} ms late`);
});

test('an object to which no node has reported uses nothing until a scheduled operation fails, on time', async () => {
  const { day, endsLateMs } = await withAllNodesOff('schedule', { restarts: true });
  deepEqual(Object.values(await day.pass(4 * MINUTE_MS)), [0, 0, 0, 0]);
  assertNear(await endsLateMs(), SCHEDULE_GRACE_MS, 0.001);
});

test('an engine that does not sleep keeps its timer for a distant tick', async () => {
  const { day } = await withAllNodesOff('schedule', { sleeps: false });
  assertNear((await day.pass(4 * MINUTE_MS)).durationGbS, ALWAYS_AWAKE_GB_S, 0.01);
});

test('an alarm for a distant tick yields to the backstop when a node returns', async () => {
  const { day } = await withAllNodesOff('trial', { restarts: true });
  ok(day.coordinator.alarmInMs > MINUTE_MS);
  day.hosts[0]?.powerOn();
  await day.until(() => day.coordinator.state !== undefined, MINUTE_MS);
  ok(day.coordinator.alarmInMs <= BACKSTOP_ALARM_MS);
});

for (const [name, timing] of Object.entries({ overslept: customTiming(40_000, 10_000), hibernated: wan }))
  test(`an outage that begins while the object sleeps counts from the last renewal (${name})`, async () => {
    const day = await settled({ timing, tripsMs: [20, 30] });
    await day.until(() => day.coordinator.alarmInMs > 0.9 * sleepAlarmMs(timing), MINUTE_MS);
    const cutAt = day.coordinator.wall();
    for (const host of day.hosts) host.powerOff();
    const lastServedAt = () => day.coordinator.state?.durable.groups.g0?.lastServedAt;
    await day.until(() => lastServedAt() !== undefined, 2 * MINUTE_MS);
    const earlyMs = cutAt - (lastServedAt() ?? 0);
    ok(earlyMs >= -30 && earlyMs <= 1.25 * timing.renewMs, `${earlyMs} ms before the cut`);
  });

test('a whole day of rare reports: alarms keep the object in memory, and the forecast of the morning comes true', async () => {
  const day = new Day({ seed: 1, timing: customTiming(120_000, 30_000), tripsMs: [20] });
  await day.pass(DAY_MS + 10 * MINUTE_MS);
  equal(day.world.counts.get('hibernated'), undefined);
  const [morning, evening] = [0.25, 0.99].map((share) => day.shown.findLast(({ atMs }) => atMs < share * DAY_MS));
  for (const measure of ['rowsWritten', 'requests', 'durationGbS'] as const)
    assertNear(morning?.usage.measures[measure].forecast ?? 0, evening?.usage.measures[measure].used ?? 0, 0.03);
  ok((day.shown.at(-1)?.usage.measures.rowsWritten.used ?? 1e9) < 200, 'the next day starts from zero');
  ok(day.shown.every(({ usage }) => usage.exceeds === undefined));
});

test('wrangler.toml samples logs so that all reports that the free plan allows fit its limits for logs', () => {
  const config = readFileSync(new URL('../../wrangler.toml', import.meta.url), 'utf8');
  const rate = Number(/^head_sampling_rate = (.+)$/m.exec(config)?.[1]);
  const events = rate * FREE_A_DAY.requests * MESSAGES_PER_REQUEST;
  ok(rate > 0 && events <= LOGS.freeEventsADay && events * ESTIMATES.logEventBytes <= LOGS.freeBytesADay);
});
