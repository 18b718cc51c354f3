/** How a resource's check affects the resource, and when the group runs the check. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { OPERATION_TIMES, UNRESPONSIVE_STOP_MS } from '../../schemas/limits.ts';
import { type Check, DEFAULT_POLICY, type FailurePolicy } from '../../schemas/resources/index.ts';
import type { ProbeResult, Verdict } from '../conditions/index.ts';
import type { Outcome, Probe, Resource } from '../resources/index.ts';
import { silent } from '../system/index.ts';
import { FakeClock } from '../system/testing/clock.ts';
import { Group } from './group.ts';
import type { PlannedCheck } from './health-check.ts';
import { declared } from './testing/track.ts';

const CHECK: Check = {
  kind: 'tcp',
  address: '127.0.0.1',
  port: 80,
  everyMs: 5_000,
  timeoutMs: 2_000,
  fall: 3,
  rise: 1,
  graceMs: 60_000,
};
/** Events whose detail carries no data, so that the kind is enough. */
const FIXED_TEXT = ['resource.recovered', 'resource.ignored'];
const BAD = { is: 'bad', reason: 'no answer, 3 times', sinceMs: 0 } as const;
const HEALTHY = { is: 'well', sinceMs: 0 } as const;

/** Keeps running regardless of its check. */
class Service implements Resource {
  readonly id = 'web';
  readonly type = 'service';
  readonly times = { ...OPERATION_TIMES.service, stopMs: Number.POSITIVE_INFINITY };
  runs = false;
  /** How often it was started. */
  life = 0;
  holdings = async () => [];
  probe = async (): Promise<Probe> => (this.runs ? { state: 'running', life: `${this.life}` } : { state: 'stopped' });
  start = async (): Promise<Outcome> => this.#setRunning(true);
  stop: Resource['stop'] = async () => this.#setRunning(false);
  forceStop = async (): Promise<Outcome> => this.#setRunning(false);
  changed: (what: string) => void = () => undefined;
  watch = (changed: (what: string) => void) => {
    this.changed = changed;
    return () => undefined;
  };
  #setRunning(runs: boolean): Outcome {
    if (runs) this.life += 1;
    this.runs = runs;
    return { ok: true };
  }
}

/** A group of one resource with a check, whose results the test supplies. */
async function started(policy: Partial<FailurePolicy> = {}, repairable = false) {
  const clock = new FakeClock();
  const resource = new Service();
  const events: string[] = [];
  const followed: {
    check: Check;
    onVerdict: (verdict: Verdict) => void;
    onProbe: (result: ProbeResult) => void;
    ended: boolean;
  }[] = [];
  const plan = (check: Check | undefined = CHECK) => {
    const follow: PlannedCheck['follow'] = (of, onVerdict, onProbe) => {
      const one = { check: of, onVerdict, onProbe, ended: false };
      followed.push(one);
      return () => {
        one.ended = true;
      };
    };
    const what = { ...declared('web'), times: resource.times, repairable, policy: { ...DEFAULT_POLICY, ...policy } };
    return [{ declared: what, resource, check: { check, follow } }];
  };
  const group = new Group(
    {
      name: 'web',
      clock,
      log: silent,
      guard: { hold: async () => undefined, unhold: async () => undefined },
      onEvent: ({ kind, detail }) => events.push(FIXED_TEXT.includes(kind) ? kind : `${kind}: ${detail}`),
      onDown: (failure) => events.push(`down: ${failure?.reason}`),
      onStuck: () => undefined,
      onChange: () => undefined,
    },
    plan(),
  );
  group.begin();
  await clock.pass(0);
  equal(followed.length, 0);
  group.up(1, false);
  await clock.pass(0);
  events.length = 0;
  const last = () => {
    const one = followed.at(-1);
    if (one === undefined) throw new Error('nothing is followed');
    return one;
  };
  const shown = () => {
    const [{ state = '', check = '', reason = '' } = {}] = group.report().resources;
    return [state, check, reason].join(' ').trim();
  };
  return { clock, resource, group, events, followed, last, shown, plan };
}

test('the check starts when the resource is up; a failure restarts both, and the reason is reported', async () => {
  const { clock, events, followed, last, shown, group } = await started();
  equal(shown(), 'running warming');
  last().onProbe({ ok: false, reason: 'nothing listens' });
  equal(shown(), 'running warming nothing listens');
  last().onProbe({ ok: true });
  last().onVerdict(HEALTHY);
  equal(shown(), 'running well');
  last().onProbe({ ok: false, reason: 'no answer' });
  equal(shown(), 'running failing no answer');
  deepEqual(events, []);
  last().onVerdict(BAD);
  await clock.pass(0);
  deepEqual(events, ['resource.failed: no answer, 3 times', 'resource.restarting: restart 1 of 2 in place']);
  equal(followed.length, 1);
  equal(last().ended, true);
  await clock.pass(10_000);
  equal(followed.length, 2);
  equal(shown(), 'running warming');
  group.down('graceful');
  await clock.pass(0);
  equal(last().ended, true);
  equal(shown(), 'stopped');
});

test('a hanging stop is forced after a failed check, but not during a planned stop', async () => {
  const { clock, resource, events, last, group } = await started();
  resource.stop = (signal) =>
    new Promise((done) => {
      signal.addEventListener('abort', () => done({ ok: false, severity: 'soft', reason: 'it does not stop' }));
    });
  last().onVerdict(BAD);
  await clock.pass(UNRESPONSIVE_STOP_MS - 1_000);
  equal(resource.runs, true);
  await clock.pass(2_000);
  equal(resource.life, 2);
  equal(events.includes('resource.stop-failed: it does not stop; it is being stopped by force'), true);
  last().onVerdict(HEALTHY);
  group.down('graceful');
  await clock.pass(10 * UNRESPONSIVE_STOP_MS);
  equal(resource.runs, true);
});

test('a check that keeps failing makes the node give up the group', async () => {
  const { clock, events, last } = await started();
  for (let time = 0; time < 3; time += 1) {
    last().onVerdict(BAD);
    await clock.pass(30_000);
  }
  equal(events.at(-1), 'down: no answer, 3 times (failed 3 times within 10m)');
});

test('a failed check restarts a repairable resource, because a repair would change nothing', async () => {
  const { clock, events, last } = await started({}, true);
  last().onVerdict(BAD);
  await clock.pass(0);
  deepEqual(events, ['resource.failed: no answer, 3 times', 'resource.restarting: restart 1 of 2 in place']);
});

test('`fall` of the resource does not count on top of that of its check', async () => {
  const { clock, events, last } = await started({ fall: 5 });
  last().onVerdict(BAD);
  await clock.pass(0);
  equal(events[0], 'resource.failed: no answer, 3 times');
});

test('an ignored failure is reported once, is still probed, and clears when the check passes', async () => {
  const { clock, events, followed, last, shown, resource } = await started({ onFail: 'ignore' });
  last().onVerdict(BAD);
  await clock.pass(60_000);
  equal(shown(), 'failed failing no answer, 3 times');
  equal(events.length, 2);
  last().onVerdict(HEALTHY);
  await clock.pass(0);
  equal(shown(), 'running well');
  equal(events.at(-1), 'resource.recovered');
  deepEqual([followed.length, resource.runs], [1, true]);
});

test('a failed check restarts nothing in a group that is paused or on hold', async () => {
  const { clock, group, last, resource, shown, events } = await started();
  group.pause(true);
  last().onVerdict(BAD);
  await clock.pass(60_000);
  equal(shown(), 'failed failing no answer, 3 times');
  equal(resource.runs, true);
  group.pause(false);
  await clock.pass(0);
  equal(events.at(-1), 'resource.restarting: restart 1 of 2 in place');
  const other = await started({ onFail: 'hold' });
  other.last().onVerdict(BAD);
  await other.clock.pass(60_000);
  deepEqual([other.group.report().state, other.resource.runs], ['held', true]);
});

test('a manual start gets the grace period, like any other start', async () => {
  const { clock, group, last, followed, resource, shown, events } = await started();
  last().onVerdict(HEALTHY);
  await clock.pass(resource.times.monitorIntervalMs + 1);
  group.pause(true);
  last().onVerdict(BAD);
  resource.life += 1;
  group.pause(false);
  await clock.pass(0);
  deepEqual([events.filter((one) => !one.startsWith('resource.failed')), shown()], [[], 'running warming']);
  equal(followed.length, 2);
  await clock.pass(60_000);
  equal(followed.length, 2, 'once for each start');
});

test('a changed check takes effect without a restart, and the old verdict is dropped', async () => {
  const { clock, group, last, followed, plan, resource, shown } = await started({ onFail: 'ignore' });
  last().onVerdict(BAD);
  await clock.pass(0);
  group.declare(plan());
  equal(followed.length, 1);
  group.declare(plan({ ...CHECK, everyMs: 1_000 }));
  await clock.pass(0);
  deepEqual([followed.length, followed[0]?.ended, last().check.everyMs], [2, true, 1_000]);
  equal(shown(), 'running warming');
  equal(resource.runs, true);
});

test('a changed check causes no restart until it has passed once or the resource has restarted', async () => {
  const { clock, group, last, plan, resource, shown, events } = await started();
  last().onVerdict(HEALTHY);
  group.declare(plan({ ...CHECK, port: 81 }));
  await clock.pass(0);
  last().onProbe({ ok: false, reason: 'nothing listens' });
  last().onVerdict(BAD);
  await clock.pass(60_000);
  const why = 'no answer, 3 times; no restart, because this check has not passed since it was changed';
  deepEqual([shown(), resource.life], [`failed failing ${why}`, 1]);
  deepEqual(events, [`resource.failed: ${why}`, 'resource.ignored']);

  group.declare(plan({ ...CHECK, port: 82 }));
  last().onVerdict(BAD);
  await clock.pass(60_000);
  equal(resource.life, 1, 'nor for the next one that is wrong');

  last().onProbe({ ok: true });
  last().onVerdict(HEALTHY);
  await clock.pass(0);
  deepEqual([shown(), events.at(-1)], ['running well', 'resource.recovered']);
  last().onVerdict(BAD);
  await clock.pass(0);
  equal(events.at(-1), 'resource.restarting: restart 1 of 2 in place');
  await clock.pass(10_000);

  last().onVerdict(HEALTHY);
  group.declare(plan({ ...CHECK, port: 83 }));
  last().onVerdict(BAD);
  await clock.pass(0);
  resource.life += 1;
  await clock.pass(resource.times.monitorIntervalMs + 1);
  last().onVerdict(BAD);
  await clock.pass(0);
  equal(events.at(-1)?.startsWith('resource.restarting'), true);
});

test('an external restart is detected even before the first monitor', async () => {
  const { clock, followed, resource } = await started();
  resource.life += 1;
  resource.changed('systemd: inactive (dead)');
  await clock.pass(0);
  equal(followed.length, 2);
});

test('a resource that was up before its check began keeps serving', async () => {
  const { clock, group, last, plan, resource } = await started();
  const serves = () =>
    group
      .report()
      .resources.map(({ check, wasUp = false }) => `${check} ${wasUp}`)
      .join();
  equal(serves(), 'warming false', 'it was started for this');
  last().onVerdict(HEALTHY);
  group.declare(plan({ ...CHECK, everyMs: 1_000 }));
  await clock.pass(0);
  equal(serves(), 'warming true');
  last().onProbe({ ok: false, reason: 'no answer' });
  equal(serves(), 'warming true', 'a single failed probe is no failure');
  last().onProbe({ ok: true });
  last().onVerdict(HEALTHY);
  await clock.pass(resource.times.monitorIntervalMs + 1);
  resource.life += 1;
  await clock.pass(resource.times.monitorIntervalMs + 1);
  equal(serves(), 'warming true', 'somebody has restarted it, which is mostly over by now');
  last().onProbe({ ok: false, reason: 'no answer' });
  equal(serves(), 'warming false');
});

test('a starting agent checks the resources that it adopts', async () => {
  const before = await started();
  const { group, clock, resource, followed } = await started();
  resource.runs = true;
  group.down('graceful');
  await clock.pass(0);
  resource.runs = true;
  group.up(2, false);
  await clock.pass(0);
  equal(followed.filter(({ ended }) => !ended).length, 1);
  before.group.dispose();
  equal(before.last().ended, true);
});
