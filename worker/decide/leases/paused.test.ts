/** O6: how long nobody is granted a group that was paused while its owner was cut off. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { ABANDONED_MS } from '../../../schemas/limits.ts';
import { EXTENDS_PAUSED_LEASES } from '../../../schemas/wire/capabilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { judge } from '../../webhooks/attention.ts';
import { statusOf } from '../cluster-status.ts';
import { restart } from '../decide.ts';
import type { CoordinatorEvent } from '../model/events.ts';
import { withLease } from '../model/records.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

const { leaseMs } = LEASE_PROFILES.default;
const HOUR = 3_600_000;
const pause: CoordinatorEvent = { type: 'pause', group: 'db', forMs: HOUR, reason: 'new switch' };
const resume: CoordinatorEvent = { type: 'resume', group: 'db' };
const maintenance: CoordinatorEvent = { type: 'node-maintenance', node: 'alice', forMs: HOUR, reason: 'new memory' };
const able = { abilities: [EXTENDS_PAUSED_LEASES] };

/** db runs on alice, whose guard can leave it alone. */
class Paused extends TestCluster {
  readonly epoch: number;
  constructor(event = pause) {
    super();
    this.report('alice', able);
    this.epoch = this.runOn('alice');
    this.report('alice', able);
    this.handle(event);
  }

  names(forMs: number | undefined, fields: Partial<Report> = {}, isKept = true) {
    const rest = forMs === undefined ? {} : { rest: { forMs, isKept } };
    const leases = [{ group: 'db', epoch: this.epoch, voters: this.lease().voters.version, ...rest }];
    const [answer] = this.report('alice', { ...able, leases, ...fields }).leases;
    return answer?.verdict === 'renewed' ? answer.pausedMs : undefined;
  }

  get shown() {
    return statusOf(this.state, this.now).groups.db;
  }

  /** Claims as soon as the claimant has waited for the `waitMs` that it received. */
  isGranted(after: number): boolean {
    this.wait(after, ['bob']);
    const seen = this.report('bob').observed.find(({ group }) => group === 'db');
    if (seen === undefined || seen.claim === 'never') return false;
    return this.claim('bob', { seenForMs: after }).grants.length === 1;
  }
}

test('the owner receives the remaining pause, if its guard supports pause extensions', () => {
  for (const event of [pause, maintenance]) {
    const cluster = new Paused(event);
    equal(cluster.names(undefined), HOUR);
    cluster.now += 60_000;
    equal(cluster.names(HOUR - 60_000), HOUR - 60_000);
    cluster.handle(event === pause ? resume : { type: 'node-ready', node: 'alice' });
    equal(cluster.names(undefined), undefined);
  }
  const older = new Paused();
  equal(older.names(undefined, { abilities: [] }), undefined);
  equal(older.shown?.cutOff, 'stopped');
});

test('status shows whether the owner keeps running the group when cut off', () => {
  const cluster = new Paused();
  equal(cluster.shown?.cutOff, 'unconfirmed');
  cluster.names(HOUR, {}, false);
  equal(cluster.shown?.cutOff, 'unconfirmed');
  cluster.names(HOUR);
  equal(cluster.shown?.cutOff, 'runs-on');
  cluster.handle(resume);
  equal(cluster.shown?.cutOff, 'runs-on', 'it has not heard of the end');
  cluster.names(undefined);
  equal(cluster.shown?.cutOff, undefined);
});

test('status shows that a cut-off owner is unaware of a longer pause', () => {
  const cluster = new Paused();
  cluster.names(HOUR);
  cluster.now += HOUR / 2;
  equal(cluster.shown?.cutOff, 'runs-on');
  cluster.handle({ ...pause, forMs: HOUR });
  equal(cluster.shown?.cutOff, 'unconfirmed');
  cluster.names(HOUR);
  equal(cluster.shown?.cutOff, 'runs-on');
});

test('stop, start and move report that the owner is unaware of the end of the pause, and the maximum wait', () => {
  const cluster = new Paused();
  cluster.names(HOUR);
  cluster.wait(3 * TAKEOVER_MS, ['bob']);
  cluster.handle(resume);
  const progress = () =>
    Object.values(cluster.state.durable.operations)
      .map((one) => one.progress)
      .join();
  const actions: CoordinatorEvent[] = [
    { type: 'move', group: 'db', to: 'bob', operation: 'op-1' },
    { type: 'group-stop', group: 'db', operation: 'op-2' },
    { type: 'group-start', group: 'db', operation: 'op-3' },
  ];
  for (const action of actions) {
    cluster.handle(action);
    match(progress(), /^alice is lost and may still run it, as it does not know .* its lease expires at /);
  }
});

test('removing the owner reports that no node gets the group before the pause ends', () => {
  const cluster = new Paused();
  const remove = () => cluster.handle({ type: 'node-remove', node: 'alice', force: false }).refused?.detail ?? '';
  equal(remove().includes('pause'), false, 'it relies on none yet');
  cluster.names(HOUR);
  match(remove(), /; db not before \S+, because of a pause: end that first\)$/);
});

test('the loss of an owner with a pause extension alerts once the pause or maintenance is over', () => {
  const cases = [
    [pause, resume],
    [maintenance, { type: 'node-ready', node: 'alice' }],
  ] as const;
  for (const [begin, end] of cases) {
    const cluster = new Paused(begin);
    cluster.names(HOUR);
    const notice = {
      cluster: 'shop',
      seq: 1,
      kind: 'group.waiting',
      group: 'db',
      at: new Date(cluster.now).toISOString(),
      detail: '',
    };
    const judgement = () => {
      equal(cluster.isGranted(20 * TAKEOVER_MS), false);
      return judge(notice, statusOf(cluster.state, cluster.now), cluster.now);
    };
    equal(judgement().kind, 'wait', begin.type);
    cluster.handle({ ...begin, forMs: 2 * HOUR });
    equal(judgement().kind, 'wait', `a longer ${begin.type}`);
    cluster.handle(end);
    match(judgement().notice?.detail ?? '', /holdfast confirm-dead alice/, begin.type);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op_stop' });
    cluster.now += HOUR / 10;
    match(judgement().notice?.detail ?? '', /holdfast confirm-dead alice/, 'also while it is to stop');
  }
});

describe('after the end of a pause nobody is granted the group', () => {
  test('whose owner is unaware of the end, until its pause extension expires', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.now += leaseMs + 1;
    cluster.handle(resume);
    equal(cluster.isGranted(2 * TAKEOVER_MS), false);
    equal(cluster.shown?.reasonCode, 'pause-extension');
    match(cluster.shown?.reason ?? '', /^alice .*pause is over.*`holdfast confirm-dead alice`.*switched off.* bob /);
    equal(cluster.isGranted(1.01 * HOUR), true);
  });

  test('because the coordinator’s clock jumped forward: the claimant counts as long', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.now += 2 * HOUR;
    cluster.handle({ type: 'tick' });
    const { refused } = cluster.claim('bob', { seenForMs: 2 * TAKEOVER_MS });
    deepEqual([refused.length, cluster.decision?.reasons[0]?.rule], [1, 'lease-runs']);
  });

  test('but as soon as an ordinary lease ends, once its owner has learned of the end', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.handle(resume);
    cluster.names(HOUR);
    ok(cluster.lease().rest !== undefined, 'its guard does not know yet');
    cluster.names(undefined);
    equal(cluster.isGranted(TAKEOVER_MS + 1), true);
  });

  test('but as soon as an ordinary lease ends, when its owner has lost it and cannot release it', () => {
    const cluster = new Paused();
    cluster.names(HOUR, { sentMs: 10 });
    cluster.handle(resume);
    cluster.report('alice', { ...able, sentMs: 5 });
    ok(cluster.lease().rest !== undefined, 'this report was overtaken');
    cluster.report('alice', { ...able, sentMs: 20 });
    equal(cluster.isGranted(TAKEOVER_MS + 1), true);
  });

  test('but at once when its owner is declared dead', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.now += leaseMs + 1;
    cluster.handle(resume);
    const lastAt = cluster.now;
    cluster.wait(60_000, ['bob']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.isGranted(0), true);
    ok((cluster.decision?.lastRenewalAt ?? Number.POSITIVE_INFINITY) <= lastAt, 'the outage began with its silence');
  });

  test('but as soon as an ordinary lease ends, when its machine has rebooted', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.now += TAKEOVER_MS + 1;
    const incarnation = 'alice-2';
    equal(cluster.report('alice', { ...able, incarnation, epochs: { db: cluster.epoch } }).problem, undefined);
    cluster.handle(resume);
    equal(cluster.isGranted(TAKEOVER_MS + 1), true);
  });

  test('but not before that machine has had time to report its orphans', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.now += TAKEOVER_MS + 1;
    cluster.handle(resume);
    cluster.report('bob');
    cluster.wait(TAKEOVER_MS + 1, ['bob']);
    cluster.report('alice', {
      ...able,
      incarnation: 'alice-2',
      epochs: { db: cluster.epoch },
      quarantineMs: TAKEOVER_MS,
    });
    equal(cluster.claim('bob').grants.length, 0);
    equal(cluster.isGranted(TAKEOVER_MS + 1), true);
  });

  test('but after an ordinary wait when its owner is declared dead that had not confirmed the lease', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.state = withLease(cluster.state, cluster.group(), { confirmedAt: null });
    cluster.now += leaseMs + 1;
    cluster.handle(resume);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    equal(cluster.isGranted(TAKEOVER_MS + 1), true);
  });

  test('by data that was saved before the pause', () => {
    const cluster = new Paused();
    const { durable } = cluster.state;
    cluster.names(HOUR);
    const { generation, instance } = cluster.report('bob');
    cluster.state = restart(durable, 'i2', cluster.now).state;
    cluster.report('bob', { coordinator: { generation, instance } });
    ok(cluster.state.durable.restored !== null);
    equal(cluster.isGranted(2 * TAKEOVER_MS), false);
  });

  test('on the report of a machine with the same name that has never seen the epoch', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.now += TAKEOVER_MS + 1;
    cluster.report('alice', { ...able, incarnation: 'alice-2', epochs: {} });
    cluster.handle(resume);
    equal(cluster.isGranted(TAKEOVER_MS + 1), false);
  });
});

describe('for a silent owner that is unaware of the end of the pause, status shows', () => {
  const silent = (then: (cluster: Paused) => void) => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.wait(TAKEOVER_MS + 1, ['bob', 'carol']);
    cluster.handle(resume);
    then(cluster);
    return { reason: '', ...cluster.shown };
  };
  const until = /20\S+Z.*`holdfast confirm-dead alice`/;

  test('until when a stopped or removed group may still run there', () => {
    const stopped = silent((cluster) => cluster.handle({ type: 'group-stop', group: 'db', operation: 'o1' }));
    const removed = silent((cluster) => cluster.handle({ type: 'apply', config: config({ web: ['bob'] }) }));
    for (const { state, reason } of [stopped, removed]) {
      equal(state, 'stopping');
      match(reason, until);
    }
    deepEqual([stopped.reasonCode, removed.reasonCode], ['pause-extension', 'group-removed']);
  });

  test('that no node takes over a group that may run nowhere else', () => {
    const { state, reason, reasonCode } = silent((cluster) =>
      cluster.handle({ type: 'apply', config: config({ db: ['alice'] }) }),
    );
    equal(state, 'waiting');
    match(reason, until);
    equal(reasonCode, 'pause-extension');
    match(reason, /then no other node can take it/);
  });

  test('that the machine which reports under its name is another one', () => {
    const { reason, reasonCode } = silent((cluster) => {
      cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'of another disk' });
      cluster.report('alice', { ...able, incarnation: 'alice-2', epochs: {} });
    });
    equal(reasonCode, 'owner-replaced');
    match(reason, until);
  });

  test('that its machine has rebooted, and is not lost', () => {
    const { reason, reasonCode } = silent((cluster) =>
      cluster.report('alice', {
        ...able,
        incarnation: 'alice-2',
        epochs: { db: cluster.epoch },
        quarantineMs: TAKEOVER_MS,
      }),
    );
    equal(reasonCode, 'owner-restarted');
    match(reason, /^alice .* bob /);
  });

  test('the remaining wait of the claimant after the extension has expired', () => {
    const { state, reason, reasonCode } = silent((cluster) => cluster.wait(1.01 * HOUR, ['bob', 'carol']));
    equal(state, 'waiting');
    equal(reasonCode, 'claimant-waits');
    match(reason, /^bob .*`holdfast confirm-dead alice`/);
  });

  test('during the pause that the owner may still run the group', () => {
    const cluster = new Paused();
    cluster.names(HOUR);
    cluster.wait(leaseMs + 1, ['bob', 'carol']);
    equal(cluster.shown?.reasonCode, 'group-paused');
    match(cluster.shown?.reason ?? '', /^alice .*may still run it;/);
  });
});

describe('the stored pause extension', () => {
  test('is little more than the owner relies on, also of a long pause', () => {
    const cluster = new Paused();
    cluster.names(100 * HOUR);
    cluster.names(99 * HOUR);
    equal(cluster.lease().rest?.forMs, 99 * HOUR);
  });

  test('is never less than the owner has reported, and is not written with every renewal', () => {
    const cluster = new Paused();
    let written = 0;
    for (let left = HOUR; left > 0; left -= 1_000) {
      const before = cluster.lease().rest;
      cluster.now += 1_000;
      cluster.names(left);
      const { rest } = cluster.lease();
      ok((rest?.forMs ?? 0) >= left);
      written += rest === before ? 0 : 1;
    }
    ok(written < 100, `${written} of 3600`);
  });

  test('does not begin again by a report that arrives after the end of the pause', () => {
    const cluster = new Paused();
    cluster.names(HOUR, { sentMs: 10 });
    cluster.handle(resume);
    cluster.names(undefined, { sentMs: 30 });
    cluster.names(HOUR, { sentMs: 20 });
    equal(cluster.lease().rest, undefined);
    cluster.names(ABANDONED_MS, { sentMs: 25 });
    equal(cluster.lease().rest?.forMs, ABANDONED_MS, 'but by `holdfast leave`');
  });

  test('is not shortened by a report that was overtaken, and lengthened by it', () => {
    const cluster = new Paused();
    cluster.names(60_000, { sentMs: 10 });
    cluster.names(undefined, { sentMs: 5 });
    equal(cluster.lease().rest?.forMs, 60_000);
    cluster.names(HOUR, { sentMs: 7 });
    equal(cluster.lease().rest?.forMs, HOUR, 'its answer may still come');
  });

  test('is not shortened after a restart of the coordinator, until a report has answered the new instance', () => {
    const cluster = new Paused();
    cluster.names(HOUR, { sentMs: 10 });
    cluster.restart('i2');
    const late = { epochs: {}, newestOnly: true, coordinator: { generation: 1, instance: 'i1' } } as const;
    for (const sentMs of [5, 5, 6]) cluster.names(undefined, { ...late, sentMs });
    equal(cluster.lease().rest?.forMs, HOUR);
    const coordinator = { generation: cluster.state.durable.generation, instance: 'i2' };
    for (const sentMs of [20, 21]) cluster.names(undefined, { ...late, coordinator, sentMs });
    equal(cluster.lease().rest, undefined);
  });
});
