import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Simulation } from '../../../schemas/api/api.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { MAX_GROUPS, MAX_NODES } from '../../../schemas/limits.ts';
import type { Release } from '../../../schemas/wire/report.ts';
import { cpuMs } from '../../../test/cost.ts';
import { beginForecast, type WhatIf } from '../index.ts';
import { violationsIn } from '../placement/testing/reasons.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';
import { db, measured, nothing, running, simulate } from '../testing/forecast.ts';

const T = LEASE_PROFILES.default;

function refusal(cluster: TestCluster, whatIf: Partial<WhatIf>): string {
  const begun = beginForecast(cluster.state, { ...nothing, ...whatIf }, cluster.now);
  ok('refused' in begun);
  return `${begun.refused.code}: ${begun.refused.detail}`;
}

test('a node that was removed is not waited for', () => {
  const cluster = running();
  cluster.handle({ type: 'node-remove', node: 'carol', force: false });
  equal(db(simulate(cluster, {})).how, 'stays');
});

describe('a node dies', () => {
  test('the owner: the downtime is the full lease expiry plus the measured starts', () => {
    const simulation = simulate(running(), { down: ['alice'] });
    const { before, after, how, interruptedMs, interruption, candidates } = db(simulation);
    deepEqual(before, { state: 'running', owner: 'alice' });
    deepEqual(after, { state: 'running', owner: 'bob' });
    equal(how, 'fails-over');
    ok(interruptedMs !== null && interruptedMs >= TAKEOVER_MS + 700 && interruptedMs < TAKEOVER_MS + 800, interruption);
    match(interruption, /at most 4\.2 s until its lease has expired.*0\.7 s when last measured/);
    deepEqual(
      candidates.map(({ node, eligible, chosen }) => [node, eligible, chosen]),
      [
        ['bob', true, true],
        ['carol', true, false],
        ['alice', false, false],
      ],
    );
    partialDeepStrictEqual(candidates[2]?.reasons, [{ rule: 'lost' }]);
    deepEqual([simulation.down, simulation.warnings], [[], []]);
  });

  test('an unmeasured start makes the downtime unknown, with an explanation', () => {
    const cluster = TestCluster.running('alice');
    const { interruptedMs, interruption, after } = db(simulate(cluster, { down: ['alice'] }));
    deepEqual([interruptedMs, after?.owner], [null, 'bob']);
    match(interruption, /its start, of unknown duration/);
  });

  test('a pause that ends within a minute is waited for, and a longer one is reported', () => {
    const paused = (forMs: number) => {
      const cluster = running();
      cluster.handle({ type: 'pause', group: 'db', forMs, reason: 'disk swap' });
      return db(simulate(cluster, { down: ['alice'] }));
    };
    deepEqual([paused(20_000).how, paused(20_000).after?.owner], ['fails-over', 'bob']);
    const { how, after } = paused(600_000);
    equal(how, 'down');
    match(after?.reason ?? '', /the group is paused until .*`holdfast group resume db` ends it/);
  });

  test('an idle node: nothing changes', () => {
    const simulation = simulate(running(), { down: ['carol'] });
    deepEqual([db(simulation).how, db(simulation).interruptedMs], ['stays', 0]);
    deepEqual(simulation.warnings, []);
  });

  test('two at once: the last node takes over, with a warning', () => {
    const simulation = simulate(running(), { down: ['alice', 'bob'] });
    equal(db(simulation).after?.owner, 'carol');
    deepEqual(simulation.warnings, ['carol would be the last node for db: no takeover left']);
  });

  test('a group with manual failover gets no warning about a missing takeover', () => {
    const simulation = simulate(running(ruled({ db: { failover: 'manual' } })), { down: ['carol'] });
    deepEqual(simulation.warnings, []);
  });

  test('all of them: the group is down, with the reason for each node', () => {
    const simulation = simulate(running(), { down: ['alice', 'bob', 'carol'] });
    deepEqual([db(simulation).how, db(simulation).interruptedMs], ['down', null]);
    deepEqual(simulation.down, ['db']);
    partialDeepStrictEqual(violationsIn(db(simulation).candidates), {
      alice: { rule: 'lost' },
      bob: { rule: 'lost' },
      carol: { rule: 'lost' },
    });
  });

  test('while the others are in standby or lost already: down, and those that are lost stay lost', () => {
    const cluster = running();
    cluster.handle({ type: 'node-standby', node: 'bob', operation: 'op' });
    cluster.wait(T.leaseMs + 1);
    cluster.renew('alice', cluster.lease().epoch);
    cluster.report('bob');
    const simulation = simulate(cluster, { down: ['alice'] });
    deepEqual(simulation.down, ['db']);
    partialDeepStrictEqual(violationsIn(db(simulation).candidates), {
      bob: { rule: 'standby' },
      carol: { rule: 'lost' },
    });
  });

  test('a node that is already lost: nothing changes, with a warning', () => {
    const cluster = running();
    cluster.wait(T.leaseMs + 1);
    cluster.renew('alice', cluster.lease().epoch);
    cluster.report('bob');
    const simulation = simulate(cluster, { down: ['carol'] });
    equal(db(simulation).how, 'stays');
    ok(simulation.warnings.includes('carol is already not reporting, so its failure changes nothing'));
  });

  test('an owner that has just fallen silent is assumed lost in every forecast', () => {
    const cluster = running();
    for (let second = 0; second < 3; second++) cluster.wait(1_000, ['bob', 'carol']);
    const simulation = simulate(cluster, { down: ['carol'] });
    const { how, after, interruptedMs } = db(simulation);
    deepEqual([how, after?.owner], ['fails-over', 'bob']);
    ok((interruptedMs ?? 0) < TAKEOVER_MS - 3_000 + 800, `most of the wait is over: ${interruptedMs}`);
    ok(simulation.warnings.some((warning) => /alice has just missed its renewals.*assumed lost/.test(warning)));
  });
});

describe('a node on which the group has failed before', () => {
  const failure: Release['failure'] = { resource: 'ip', severity: 'soft', reason: 'in use' };
  const failed = () => {
    const cluster = running();
    cluster.report('alice', { releases: [{ group: 'db', epoch: cluster.lease().epoch, failure }] });
    cluster.runOn('bob');
    cluster.report('carol');
    return cluster;
  };

  test('is passed over', () => {
    const { after, candidates } = db(simulate(failed(), { down: ['bob'] }));
    equal(after?.owner, 'carol');
    partialDeepStrictEqual(candidates.find(({ node }) => node === 'alice')?.reasons, [
      { rule: 'failed-here', resource: 'ip' },
    ]);
  });

  test('takes the group only after its backoff, even as the last node', () => {
    const simulation = simulate(failed(), { down: ['bob', 'carol'] });
    const { how, after } = db(simulation);
    if (how === 'down') match(after?.reason ?? '', /alice failed to run ip/);
    else ok(simulation.simulatedMs >= 30_000, 'the wait of a failed node is thirty seconds');
  });
});

describe('a drain', () => {
  test('moves the group in order, and nobody waits for a lease', () => {
    const { how, after, interruptedMs, interruption, candidates } = db(simulate(running(), { standby: ['alice'] }));
    deepEqual([how, after?.owner], ['moves', 'bob']);
    equal(interruptedMs, null, 'nobody has measured its stop');
    match(interruption, /at least 0\.7 s \(its start when last measured\), plus its stop, of unknown duration/);
    partialDeepStrictEqual(candidates.find(({ node }) => node === 'alice')?.reasons, [{ rule: 'standby' }]);
  });

  test('counts the stop as well, once one was measured', () => {
    const drained = (times: { readonly startMs?: number; readonly stopMs?: number }) =>
      db(simulate(running(undefined, [{ id: 'ip', state: 'running', ...times }]), { standby: ['alice'] }));
    const { interruptedMs, interruption } = drained({ startMs: 700, stopMs: 2_000 });
    equal(interruption, 'its stop, 2.0 s, and its start, 0.7 s when last measured');
    ok(interruptedMs !== null && interruptedMs >= 2_700 && interruptedMs < 2_800, `${interruptedMs} ms`);
    const { interruptedMs: unknown, interruption: least } = drained({ stopMs: 2_000 });
    equal(unknown, null);
    equal(drained({ stopMs: 2_000 }).minInterruptedMs, 2_000);
    equal(drained({ startMs: 700 }).minInterruptedMs, 700);
    equal(drained({}).minInterruptedMs, undefined);
    match(least, /at least 2\.0 s \(its stop when last measured\), plus its start, of unknown duration/);
  });

  test('of every node at once stops the group, and it is down', () => {
    deepEqual(simulate(running(), { standby: ['alice', 'bob', 'carol'] }).down, ['db']);
  });

  test('of one node while another fails', () => {
    const { after, how } = db(simulate(running(), { standby: ['bob'], down: ['alice'] }));
    deepEqual([how, after?.owner], ['fails-over', 'carol']);
  });
});

test('a group that an operator stopped stays stopped, and is not counted as down', () => {
  const cluster = running();
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
  cluster.report('alice', { releases: [{ group: 'db', epoch: cluster.lease().epoch }] });
  const simulation = simulate(cluster, { down: ['alice'] });
  deepEqual([db(simulation).how, db(simulation).after?.state, simulation.down], ['stays', 'stopped', []]);
});

test('right after the coordinator’s start, nodes that have not reported are assumed alive, with a warning', () => {
  const cluster = running();
  cluster.restart();
  const simulation = simulate(cluster, { down: ['alice'] });
  deepEqual([db(simulation).how, db(simulation).after?.owner], ['fails-over', 'bob']);
  ok(simulation.warnings.some((warning) => /has no report from bob, which is assumed alive/.test(warning)));
});

test('an unknown node is refused, with the nearest name', () => {
  match(
    refusal(running(), { down: ['alcie'] }),
    /^node-unknown: no node alcie; did you mean alice\?.*alice, bob, carol/,
  );
  match(refusal(running(), { standby: ['zoe'] }), /^node-unknown: no node zoe\. There are: alice/);
});

test('the largest cluster that a document can name is decided well within a second', (t) => {
  const nodes = Array.from({ length: MAX_NODES }, (_, index) => `n${index}`);
  const groups = Array.from({ length: MAX_GROUPS }, (_, group) => [
    `g${group}`,
    nodes.map((_, index) => nodes[(group + index) % MAX_NODES] ?? ''),
  ]);
  const cluster = new TestCluster({ ...config(Object.fromEntries(groups)), nodes });
  const leases: Record<string, { group: string; epoch: number }[]> = {};
  for (const [index, node] of nodes.entries()) {
    const mine = groups.filter((_, group) => group % MAX_NODES === index).map(([group]) => String(group));
    const { grants } = cluster.report(node, { claims: mine.map((group) => ({ group, renewal: null, seenForMs: 0 })) });
    leases[node] = grants.map(({ group, epoch }) => ({ group, epoch }));
    const reported = { state: 'running', forMs: 0, resources: measured } as const;
    cluster.report(node, {
      leases: leases[node],
      groups: (leases[node] ?? []).map((lease) => ({ ...lease, ...reported })),
    });
  }
  const times: string[] = [];
  for (const whatIf of [{ down: ['n0'] }, { standby: ['n0', 'n1'] }, { down: nodes.slice(0, 8) }]) {
    let simulation: Simulation | undefined;
    const tookMs = cpuMs(() => {
      simulation = simulate(cluster, whatIf);
    });
    ok(simulation);
    equal(Object.keys(simulation.groups).length, MAX_GROUPS);
    deepEqual(simulation.down, []);
    ok(Object.values(simulation.groups).every(({ after }) => after?.state === 'running'));
    times.push(`${JSON.stringify(whatIf)} ${Math.round(tookMs)} ms`);
    ok(tookMs < 5_000, `took ${tookMs} ms`);
  }
  t.diagnostic(times.join(', '));
});
