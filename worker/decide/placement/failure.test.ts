import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { FAILURE_WINDOW_MS, RETRY_FIRST_MS, RETRY_FORGET_MS, RETRY_LAST_MS, retryMs } from '../../../schemas/limits.ts';
import type { Release } from '../../../schemas/wire/report.ts';
import { statusOf, whyOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';
import { eventOf, violationsOf } from './testing/reasons.ts';

const { renewMs } = LEASE_PROFILES.default;
const ALL = ['alice', 'bob', 'carol'];
const soft = { resource: 'ip', severity: 'soft', reason: 'no carrier' } as const;

/** The node acquires the group and releases it with a failure. */
function failsOn(cluster: TestCluster, node: string, failure: Partial<Release['failure']> = {}): void {
  const epoch = cluster.runOn(node);
  cluster.report(node, { releases: [{ group: 'db', epoch, failure: { ...soft, ...failure } }] });
}

/** Advances time: every node reports, the owner renews, and ticks fire when due. */
function lasts(cluster: TestCluster, ms: number, owner?: { node: string; epoch: number }): string[] {
  const kinds: string[] = [];
  const until = cluster.now + ms;
  while (cluster.now < until) {
    cluster.wait(Math.min(renewMs, until - cluster.now));
    for (const node of ALL) {
      if (node === owner?.node) cluster.renew(node, owner.epoch);
      else cluster.report(node);
      kinds.push(...cluster.eventKinds);
    }
    cluster.handle({ type: 'tick' });
    kinds.push(...cluster.eventKinds);
  }
  return kinds;
}

const alone = () => new TestCluster(config({ db: ['alice'] }));
const away = (cluster: TestCluster, node: string) =>
  statusOf(cluster.state, cluster.now)
    .groups.db?.candidates.find((candidate) => candidate.node === node)
    ?.reasons.find((reason) => reason.rule === 'failed-here');
const shown = (cluster: TestCluster) => statusOf(cluster.state, cluster.now).groups.db;

describe('a node on which a group has failed', () => {
  test('doubles its backoff with each failure, up to the maximum', () => {
    deepEqual([1, 2, 3, 6, 7, 100].map(retryMs), [
      RETRY_FIRST_MS,
      2 * RETRY_FIRST_MS,
      4 * RETRY_FIRST_MS,
      32 * RETRY_FIRST_MS,
      RETRY_LAST_MS,
      RETRY_LAST_MS,
    ]);
    const cluster = alone();
    for (const count of [1, 2, 3]) {
      failsOn(cluster, 'alice');
      equal(cluster.group().failures.alice?.count, count);
      equal(cluster.group().failures.alice?.until, cluster.now + retryMs(count));
      lasts(cluster, retryMs(count));
    }
  });

  test('is ineligible during its backoff, and becomes eligible automatically', () => {
    const cluster = new TestCluster();
    failsOn(cluster, 'alice');
    lasts(cluster, RETRY_FIRST_MS - 1);
    equal(away(cluster, 'alice')?.until, new Date(cluster.now + 1).toISOString());
    const before = cluster.state.durable.groups.db;
    cluster.wait(1);
    equal(away(cluster, 'alice'), undefined);
    cluster.handle({ type: 'tick' });
    equal(cluster.group().failures, before?.failures, 'the end of a wait writes nothing');
  });

  test('is eligible at once when the files of the failed resource change, but not those of another', () => {
    const cluster = alone();
    failsOn(cluster, 'alice');
    cluster.report('alice', { mended: [{ group: 'db', resource: 'mount' }] });
    equal(away(cluster, 'alice')?.rule, 'failed-here');
    cluster.report('alice', { mended: [{ group: 'db', resource: 'ip' }] });
    equal(away(cluster, 'alice'), undefined);
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('gets no backoff from a failure on another node', () => {
    const cluster = new TestCluster();
    failsOn(cluster, 'alice');
    deepEqual(Object.keys(cluster.group().failures), ['alice']);
    failsOn(cluster, 'bob', { severity: 'fatal' });
    deepEqual(
      Object.entries(cluster.group().failures).map(([node, { count, severity }]) => [node, count, severity]),
      [
        ['alice', 1, 'soft'],
        ['bob', 1, 'fatal'],
      ],
    );
  });

  test('keeps its count while it runs the group for less than the window, and starts at one after it', () => {
    for (const [ranMs, count] of [
      [FAILURE_WINDOW_MS - 30_000, 2],
      [FAILURE_WINDOW_MS, 1],
    ] as const) {
      const cluster = alone();
      failsOn(cluster, 'alice');
      lasts(cluster, RETRY_FIRST_MS);
      const epoch = cluster.runOn('alice');
      lasts(cluster, ranMs, { node: 'alice', epoch });
      equal(Object.keys(cluster.group().failures).length, count - 1, `after ${ranMs} ms`);
      cluster.report('alice', { releases: [{ group: 'db', epoch, failure: soft }] });
      equal(cluster.group().failures.alice?.count, count, `after ${ranMs} ms`);
    }
  });

  test('has its failure cleared an hour after the backoff, if it has not run the group since', () => {
    const cluster = new TestCluster();
    failsOn(cluster, 'alice');
    cluster.tickAfter(RETRY_FIRST_MS + RETRY_FORGET_MS - 1, ALL);
    equal(cluster.group().failures.alice?.count, 1);
    cluster.tickAfter(1);
    deepEqual(cluster.group().failures, {});
  });

  test('does not back off longer when the clock steps back, with or without a coordinator restart', () => {
    for (const restarts of [false, true]) {
      const cluster = new TestCluster();
      failsOn(cluster, 'alice');
      cluster.now -= 24 * 3_600_000;
      if (restarts) cluster.restart();
      for (const node of ALL) cluster.report(node);
      equal(cluster.group().failures.alice?.until, cluster.now + RETRY_FIRST_MS);
      lasts(cluster, RETRY_FIRST_MS);
      equal(away(cluster, 'alice'), undefined);
    }
  });
});

describe('a group that failed on every node', () => {
  test('shows the time of the next retry, and is retried then', () => {
    const cluster = alone();
    failsOn(cluster, 'alice');
    equal(shown(cluster)?.state, 'failed');
    const until = new Date(cluster.now + RETRY_FIRST_MS).toISOString();
    partialDeepStrictEqual(violationsOf(cluster, 'db'), { alice: { rule: 'failed-here', until } });
    ok(shown(cluster)?.reason?.includes(until));
    ok((nextTick(cluster.state, cluster.now) ?? Number.POSITIVE_INFINITY) <= cluster.now + RETRY_FIRST_MS);
    const kinds = lasts(cluster, RETRY_FIRST_MS);
    deepEqual(
      kinds.filter((kind) => kind === 'group.retried'),
      ['group.retried'],
    );
    equal(shown(cluster)?.state, 'starting');
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('is retried by the node whose backoff ends first, which is woken at once', () => {
    const cluster = new TestCluster();
    for (const node of ALL) {
      failsOn(cluster, node);
      lasts(cluster, 2 * renewMs);
    }
    equal(shown(cluster)?.state, 'failed');
    cluster.tickAfter(RETRY_FIRST_MS - 6 * renewMs, ALL);
    const [event] = cluster.events;
    deepEqual([event?.kind, event?.node, event?.group], ['group.retried', 'alice', 'db']);
    partialDeepStrictEqual(event?.params, { failures: 1, reason: 'no carrier' });
    deepEqual(cluster.wokenNodes, ALL);
    equal(cluster.report('alice').observed[0]?.claim, 'now');
    equal(cluster.report('bob').observed[0]?.claim, 'never');
  });

  test('emits the retry event even if the claim arrives before any tick', () => {
    const cluster = alone();
    failsOn(cluster, 'alice');
    cluster.wait(RETRY_FIRST_MS);
    equal(cluster.report('alice').observed[0]?.claim, 'now');
    equal(cluster.claim('alice').grants.length, 1);
    equal(cluster.eventKinds.includes('group.retried'), true);
  });

  test('emits no retry event after a cleanup', () => {
    const cluster = alone();
    failsOn(cluster, 'alice');
    cluster.handle({ type: 'cleanup', group: 'db' });
    deepEqual(cluster.eventKinds, ['group.cleaned-up']);
    equal(shown(cluster)?.state, 'starting');
    deepEqual(cluster.group().failures, {});
  });
});

describe('a failure with the policy stop', () => {
  const stopped = () => {
    const cluster = new TestCluster();
    failsOn(cluster, 'alice', { verdict: 'stop' });
    return cluster;
  };

  test('blocks the group on every node, and shows the reason', () => {
    const cluster = stopped();
    equal(cluster.eventKinds.includes('group.failed'), true);
    deepEqual([shown(cluster)?.state, shown(cluster)?.halted?.kind], ['failed', 'stop']);
    equal(shown(cluster)?.reasonCode, 'group-halted');
    match(shown(cluster)?.reason ?? '', /ip .*alice .*no carrier.*`holdfast group cleanup db`/);
    equal(cluster.report('bob').observed[0]?.claim, 'never');
    cluster.claim('bob');
    partialDeepStrictEqual(cluster.decision, {
      kind: 'refusal',
      reasons: [{ rule: 'group-halted', node: 'alice', resource: 'ip' }],
    });
    lasts(cluster, RETRY_FIRST_MS);
    equal(shown(cluster)?.state, 'failed', 'time alone does not end it');
    equal(whyOf(cluster.state, 'db', cluster.now, { lastGrant: null, refusals: [] })?.halted?.node, 'alice');
  });

  test('refuses to move it before a cleanup, and lets it be stopped', () => {
    const cluster = stopped();
    const { refused } = cluster.handle({ type: 'move', group: 'db', to: null, operation: 'o' });
    match(refused?.detail ?? '', /`holdfast group cleanup db` first/);
    equal(cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' }).refused, undefined);
    equal(shown(cluster)?.halted?.kind, 'stop', 'a stop does not clear the failure');
  });

  test('is cleared by an operator’s start, with an event', () => {
    const cluster = stopped();
    equal(cluster.handle({ type: 'group-start', group: 'db', operation: 'o' }).refused, undefined);
    deepEqual(cluster.eventKinds, ['group.start-requested', 'group.cleaned-up']);
    partialDeepStrictEqual(eventOf(cluster, 'group.cleaned-up'), {
      params: { failures: [{ node: 'alice', resource: 'ip' }], halt: { node: 'alice', resource: 'ip' } },
    });
    deepEqual([cluster.group().halt, cluster.group().failures, cluster.group().cleanups], [null, {}, 1]);
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('is not cleared by a start that a pause forbids', () => {
    const cluster = stopped();
    cluster.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'disk swap' });
    const { refused } = cluster.handle({ type: 'group-start', group: 'db', operation: 'o' });
    match(refused?.detail ?? '', /`holdfast group resume db` first/);
    equal(shown(cluster)?.halted?.kind, 'stop');
  });

  test('a start of a running group clears and changes nothing', () => {
    const cluster = new TestCluster();
    failsOn(cluster, 'alice');
    cluster.runOn('bob');
    cluster.handle({ type: 'group-start', group: 'db', operation: 'o' });
    deepEqual([Object.keys(cluster.group().failures), cluster.group().cleanups], [['alice'], 0]);
  });

  test('survives a restart of the coordinator, and ends with a cleanup', () => {
    const cluster = stopped();
    cluster.restart();
    cluster.wait(TAKEOVER_MS, ALL);
    equal(shown(cluster)?.state, 'failed');
    cluster.handle({ type: 'cleanup', group: 'db' });
    partialDeepStrictEqual(eventOf(cluster, 'group.cleaned-up'), {
      params: { halt: { node: 'alice', resource: 'ip' } },
    });
    equal(cluster.claim('alice').grants.length, 1);
  });
});

describe('a failure with the policy hold', () => {
  const held = () => {
    const cluster = new TestCluster();
    const epoch = cluster.runOn('alice');
    const resources = [{ id: 'ip', state: 'failed', reason: 'no carrier' } as const];
    const reported = { group: 'db', epoch, state: 'held', forMs: 0, resources } as const;
    cluster.renew('alice', epoch, { groups: [reported] });
    return { cluster, epoch, reported };
  };
  const order = (cluster: TestCluster, epoch: number) => {
    const [answer] = cluster.renew('alice', epoch).leases;
    return answer?.verdict === 'renewed' ? answer.order : answer?.reason;
  };

  test('emits one error event, and the owner leaves the resources untouched', () => {
    const { cluster, epoch, reported } = held();
    deepEqual(cluster.eventKinds, ['group.held']);
    equal(cluster.events[0]?.severity, 'error');
    deepEqual(
      [shown(cluster)?.state, shown(cluster)?.halted?.kind, shown(cluster)?.owner],
      ['failed', 'hold', 'alice'],
    );
    equal(order(cluster, epoch), 'pause');
    cluster.renew('alice', epoch, { groups: [reported] });
    deepEqual(cluster.eventKinds, []);
  });

  test('survives restarts of the coordinator and of the agent', () => {
    const { cluster, epoch } = held();
    cluster.restart();
    const resources = [{ id: 'ip', state: 'unknown' } as const];
    cluster.renew('alice', epoch, { groups: [{ group: 'db', epoch, state: 'starting', forMs: 0, resources }] });
    equal(order(cluster, epoch), 'pause');
    equal(shown(cluster)?.state, 'failed');
  });

  test('ends with an operator’s stop, which orders the owner to release the group', () => {
    const { cluster, epoch } = held();
    equal(cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' }).refused, undefined);
    equal(order(cluster, epoch), 'release');
    deepEqual([shown(cluster)?.state, cluster.group().cleanups], ['stopping', 0]);
  });

  test('ends with an operator’s start, as with a cleanup', () => {
    const { cluster, epoch } = held();
    equal(cluster.handle({ type: 'group-start', group: 'db', operation: 'o' }).refused, undefined);
    const [answer] = cluster.renew('alice', epoch).leases;
    deepEqual(answer, { verdict: 'renewed', group: 'db', epoch, order: 'run', cleanups: 1 });
  });

  test('refuses a move, and delays a drain', () => {
    const { cluster, epoch } = held();
    const { refused } = cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'o' });
    match(refused?.detail ?? '', /ip of db failed on alice .*`holdfast group cleanup db` first/);
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
    match(cluster.state.durable.operations.drain?.progress ?? '', /waiting for db \(ip failed on alice/);
    equal(order(cluster, epoch), 'pause');
    cluster.handle({ type: 'cleanup', group: 'db' });
    equal(order(cluster, epoch), 'release');
  });

  test('ends with a cleanup, which reaches the owner with its next renewal', () => {
    const { cluster, epoch, reported } = held();
    cluster.handle({ type: 'cleanup', group: 'db' });
    deepEqual([cluster.eventKinds, cluster.wokenNodes], [['group.cleaned-up'], ALL]);
    const [answer] = cluster.renew('alice', epoch, {
      groups: [{ ...reported, reason: 'reported before the cleanup' }],
    }).leases;
    deepEqual(answer, { verdict: 'renewed', group: 'db', epoch, order: 'run', cleanups: 1 });
    equal(cluster.group().halt, null);
    equal(shown(cluster)?.state, 'starting');
  });

  test('emits another event when it recurs after a cleanup, even with no report in between', () => {
    const { cluster, epoch, reported } = held();
    cluster.handle({ type: 'cleanup', group: 'db' });
    cluster.renew('alice', epoch, { groups: [{ ...reported, cleanups: 0 }] });
    equal(cluster.group().halt, null, 'reported before the cleanup');
    for (const times of ['once', 'not twice']) {
      cluster.renew('alice', epoch, { groups: [{ ...reported, cleanups: 1 }] });
      deepEqual(cluster.eventKinds, times === 'once' ? ['group.held'] : [], times);
      deepEqual([shown(cluster)?.state, order(cluster, epoch)], ['failed', 'pause']);
    }
  });

  test('is ignored if it was cleared before it was reported, unless its node still holds it', () => {
    const { cluster, epoch, reported } = held();
    cluster.handle({ type: 'cleanup', group: 'db' });
    cluster.renew('alice', epoch, { groups: [{ ...reported, state: 'running', resources: [] }] });
    cluster.handle({ type: 'cleanup', group: 'db' });
    cluster.renew('alice', epoch, { groups: [{ ...reported, cleanups: 1 }] });
    equal(cluster.group().halt, null);
    cluster.renew('alice', epoch, { groups: [{ ...reported, cleanups: 2 }] });
    equal(cluster.group().halt?.kind, 'hold');
  });

  test('ends with the lease: by a release, and when another node has taken it', () => {
    const given = held();
    given.cluster.report('alice', { releases: [{ group: 'db', epoch: given.epoch, forced: true }] });
    equal(given.cluster.group().halt, null);

    const lost = held();
    lost.cluster.report('bob');
    lost.cluster.wait(5_000, ['bob', 'carol']);
    equal(shown(lost.cluster)?.halted, undefined);
    equal(shown(lost.cluster)?.state, 'starting');
    const renewal = lost.cluster.report('bob').observed[0]?.renewal ?? null;
    const reply = lost.cluster.report('bob', { claims: [{ group: 'db', renewal, seenForMs: 5_000 }] });
    equal(reply.grants.length, 1);
    equal(lost.cluster.group().halt, null);
  });

  test('does not block a renewal that arrives after the lease seemed lost', () => {
    const { cluster, epoch } = held();
    cluster.wait(5_000, ['bob', 'carol']);
    equal(order(cluster, epoch), 'pause');
    equal(shown(cluster)?.halted?.kind, 'hold');
  });
});

describe('a group that is up without all of its resources', () => {
  const reported = (cluster: TestCluster, epoch: number, state: 'running' | 'degraded') =>
    cluster.renew('alice', epoch, {
      groups: [{ group: 'db', epoch, state, reason: 'log is down', forMs: 0, resources: [] }],
    });

  test('is shown as degraded, with a warning, and counts as served', () => {
    const cluster = new TestCluster();
    const epoch = cluster.claim('alice').grants[0]?.epoch ?? 0;
    reported(cluster, epoch, 'degraded');
    deepEqual([shown(cluster)?.state, shown(cluster)?.reason], ['degraded', 'log is down']);
    deepEqual(
      cluster.events.map(({ kind, severity }) => [kind, severity]),
      [['group.degraded', 'warning']],
    );
    equal(cluster.effects.filter((effect) => effect.kind === 'answering').length, 1);
    reported(cluster, epoch, 'running');
    deepEqual(cluster.eventKinds, ['group.running']);
    equal(cluster.effects.filter((effect) => effect.kind === 'answering').length, 0);
  });

  test('ends a start and a move', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
    const epoch = cluster.claim('alice').grants[0]?.epoch ?? 0;
    reported(cluster, epoch, 'degraded');
    equal(cluster.state.durable.operations.start, undefined);
    partialDeepStrictEqual(eventOf(cluster, 'operation.finished'), { params: { type: 'start', state: 'succeeded' } });
    match(String(cluster.eventParams('operation.finished')?.progress), /degraded/);

    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
    cluster.report('alice', { releases: [{ group: 'db', epoch }] });
    const next = cluster.claim('bob').grants[0]?.epoch ?? 0;
    cluster.renew('bob', next, { groups: [{ group: 'db', epoch: next, state: 'degraded', forMs: 0, resources: [] }] });
    equal(cluster.state.durable.operations.move, undefined);
    equal(cluster.group().target, null);
  });
});

describe('the cause of a failure is repaired', () => {
  const isAway = (cluster: TestCluster, group: string) =>
    statusOf(cluster.state, cluster.now).groups[group]?.candidates.some(({ reasons }) =>
      reasons.some(({ rule }) => rule === 'failed-here'),
    );

  test('by a corrected document: the group is retried at once; an unrelated edit changes nothing', () => {
    const cluster = alone();
    failsOn(cluster, 'alice');
    const before = config({ db: ['alice'] });
    const { db } = before.groups;
    ok(db);
    cluster.handle({ type: 'apply', config: { ...before, groups: { db: { ...db, on: ['alice', 'bob'] } } } });
    ok(away(cluster, 'alice'));
    const resources = db.resources.map((one) => ({ ...one, times: { startMs: 90_000 } }));
    cluster.handle({ type: 'apply', config: { ...before, groups: { db: { ...db, resources } } } });
    equal(away(cluster, 'alice'), undefined);
  });

  test('by an `after` group coming back up: the group is retried at once', () => {
    const cluster = new TestCluster(ruled({ db: { on: ['alice'], after: ['disk'] }, disk: { on: ['bob'] } }));
    const comesUp = () => {
      const [grant] = cluster.report('bob', {
        claims: [{ group: 'disk', renewal: null, seenForMs: TAKEOVER_MS }],
      }).grants;
      ok(grant);
      const up = { group: 'disk', epoch: grant.epoch, state: 'running' as const, forMs: 0, resources: [] };
      const leases = [{ group: 'disk', epoch: grant.epoch, voters: grant.voters.version }];
      cluster.report('bob', { leases, groups: [up] });
      return { ...grant, leases };
    };
    const { epoch } = comesUp();
    failsOn(cluster, 'alice');
    ok(isAway(cluster, 'db'));
    cluster.now += 1_000;
    cluster.report('bob', { releases: [{ group: 'disk', epoch }] });
    ok(isAway(cluster, 'db'));
    comesUp();
    equal(isAway(cluster, 'db'), false);
  });
});
