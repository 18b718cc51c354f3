import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Operation } from '../../../schemas/api/api.ts';
import { ABSTAINS, DRILLS } from '../../../schemas/wire/capabilities.ts';
import type { DrillFindings, DrillOrder } from '../../../schemas/wire/drill.ts';
import type { DrbdReplica } from '../../../schemas/wire/replicas.ts';
import { type ClusterWithAgents, settled } from '../testing/cluster-with-agents.ts';
import { random } from '../testing/random.ts';

const MINUTE_MS = 60_000;
const SECOND_MS = 1_000;

/** alice runs db, bob runs web. */
function cluster(capabilities: Readonly<Record<string, readonly string[]>> = {}): ClusterWithAgents {
  const all = settled({ db: { on: ['alice', 'bob'] }, web: { on: ['bob', 'alice'] } });
  for (const [node, agent] of all.agents)
    agent.reportFields = { abilities: [...(capabilities[node] ?? [DRILLS, ABSTAINS])] };
  all.runFor(SECOND_MS);
  return all;
}

const drill = (all: ClusterWithAgents, forMs = MINUTE_MS, operation = 'op') =>
  all.handle({ type: 'drill', forMs, operation });

/** The node's agent reports this from now on. */
function reports(all: ClusterWithAgents, node: string, findings: Partial<DrillFindings> = {}): void {
  const agent = all.agent(node);
  if (agent.reportFields.abilities?.includes(DRILLS) !== true) return;
  agent.reportFields = {
    ...agent.reportFields,
    drill: { id: 'op', forMs: 1_000, isOver: false, stops: [], ...findings },
  };
}

/** Both owners have finished the drill. */
function ends(all: ClusterWithAgents, stops: Partial<Record<string, DrillFindings['stops']>> = {}): Operation {
  for (const node of ['alice', 'bob']) reports(all, node, { stops: stops[node] ?? [] });
  all.round();
  let ended: Operation | undefined;
  for (const node of ['alice', 'bob']) {
    reports(all, node, { isOver: true, stops: stops[node] ?? [] });
    orderFor(all, node);
    ended = endOf(all) ?? ended;
  }
  if (ended === undefined) throw new Error('it has not ended');
  return ended;
}

const endOf = (all: ClusterWithAgents): Operation | undefined =>
  all.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation] : []))[0];

/** The drill order that the node receives. */
function orderFor(all: ClusterWithAgents, node: string): DrillOrder | undefined {
  const agent = all.agent(node);
  const leases = [...agent.groups].map(([group, { epoch }]) => ({ group, epoch }));
  return all.report(node, { ...agent.reportFields, leases }).drill;
}

const running = (all: ClusterWithAgents) => all.state.durable.operations.op;

describe('a drill', () => {
  test('ends with the results of all owners when they have finished', () => {
    const all = cluster();
    equal(drill(all).refused, undefined);
    all.runFor(MINUTE_MS);
    equal(running(all)?.state, 'running', 'no owner has reported yet');
    const ended = ends(all);
    deepEqual(
      [ended.state, ended.drill?.groups],
      ['succeeded', { db: { verdict: 'goes-on', node: 'alice' }, web: { verdict: 'goes-on', node: 'bob' } }],
    );
    match(ended.progress, /every group .* would have kept running/);
    const { type, state } = all.events.find(({ code }) => code === 'operation.finished')?.params ?? {};
    deepEqual([type, state], ['drill', 'succeeded']);
  });

  test('warns of the groups that would have stopped, with time and cause', () => {
    const all = cluster();
    drill(all);
    const ended = ends(all, { alice: [{ group: 'db', afterMs: 12_400, silent: ['bob'] }] });
    equal(ended.state, 'failed');
    equal(ended.progress, 'db would have stopped after 12s: bob gave no promise');
    equal(all.events.find(({ kind }) => kind === 'operation.finished')?.severity, 'warning');
  });

  test('is sent only to agents that support it, for as long as it lasts', () => {
    const all = cluster({ carol: [] });
    equal(orderFor(all, 'alice'), undefined);
    drill(all);
    all.runFor(10 * SECOND_MS);
    deepEqual(orderFor(all, 'alice'), { id: 'op', leftMs: 50 * SECOND_MS, abstainers: ['alice', 'bob'] });
    equal(orderFor(all, 'carol'), undefined);
    all.handle({ type: 'cancel', operation: 'op' });
    match(endOf(all)?.progress ?? '', /ended early/);
    equal(orderFor(all, 'alice'), undefined);
  });

  test('names voters that must not be lost, as their agents cannot abstain', () => {
    const all = cluster({ bob: [DRILLS] });
    drill(all);
    deepEqual(ends(all).drill?.groups.db, { verdict: 'goes-on', node: 'alice', needs: ['bob'] });
  });

  test('has no result for a group whose owner has an older agent', () => {
    const all = cluster({ bob: [] });
    drill(all);
    const ended = ends(all);
    equal(ended.state, 'failed');
    equal(ended.progress, 'web has no result: the agent of bob is too old');
  });

  test('survives a restart of the coordinator', () => {
    const all = cluster();
    drill(all);
    reports(all, 'alice', { stops: [{ group: 'db', afterMs: 5_000, silent: ['bob'] }] });
    all.round();
    all.restart();
    reports(all, 'alice');
    all.runFor(10 * SECOND_MS);
    equal(running(all)?.state, 'running');
    equal(
      ends(all).drill?.groups.db?.verdict,
      'stops',
      'the restarted agent has forgotten it, the coordinator has not',
    );
  });

  test('keeps its results if a coordinator outage outlasts it', () => {
    const all = cluster();
    drill(all);
    all.now += 10 * MINUTE_MS;
    all.restart();
    for (const node of ['alice', 'bob']) reports(all, node, { forMs: MINUTE_MS, isOver: true });
    let ended: Operation | undefined;
    for (const node of ['alice', 'bob']) {
      orderFor(all, node);
      ended = endOf(all) ?? ended;
    }
    deepEqual([ended?.state, ended?.drill?.groups.db?.verdict], ['succeeded', 'goes-on']);
  });

  test('continues through a planned move, and ends when no group runs', () => {
    const all = cluster();
    drill(all);
    all.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
    all.runFor(5 * SECOND_MS);
    equal(all.place('db'), 'bob');
    equal(running(all)?.state, 'running');
    for (const group of ['db', 'web']) all.handle({ type: 'group-stop', group, operation: `stop ${group}` });
    all.runFor(5 * SECOND_MS);
    equal(running(all), undefined);
  });

  test('continues when an idle node is lost', () => {
    const all = cluster();
    drill(all);
    all.kill('carol');
    all.runFor(10 * SECOND_MS);
    equal(running(all)?.state, 'running');
  });
});

test('the verdict follows from the document if it does not depend on a lease', () => {
  const all = settled({
    db: { on: ['alice'] },
    uplink: { on: ['alice'], requires: 'uplink' },
    each: { on: ['alice', 'bob'], everywhere: true },
    down: { on: ['carol'] },
  });
  all.handle({ type: 'group-stop', group: 'down', operation: 'stop' });
  all.agent('alice').reportFields = { abilities: [DRILLS, ABSTAINS] };
  all.runFor(SECOND_MS);
  drill(all);
  const { state, drill: found } = ends(all);
  equal(state, 'succeeded');
  const { db, uplink, each, down } = found?.groups ?? {};
  deepEqual([db?.verdict, each?.verdict, down?.verdict], ['goes-on', 'goes-on', 'idle']);
  deepEqual([uplink?.verdict, uplink?.afterMs, uplink?.wanted], ['stops', 2_500, true]);
});

describe('a DRBD peer that is lost meanwhile freezes the writes', () => {
  const copy = (host: string, peer: string, connection: string): DrbdReplica => ({
    group: 'db',
    resource: 'data',
    name: 'r0',
    host,
    role: 'Primary',
    disk: 'UpToDate',
    guarded: true,
    peers: [{ host: peer, connection, role: 'Secondary', disk: 'UpToDate' }],
  });
  for (const [what, capabilities, verdict] of [
    ['unless it would have abstained by then', [DRILLS, ABSTAINS], 'goes-on'],
    ['if its agent cannot abstain', [DRILLS], 'stops'],
  ] as const)
    test(what, () => {
      const all = cluster({ bob: capabilities });
      const has = (node: string, copies: DrbdReplica[]) => {
        all.agent(node).reportFields = { ...all.agent(node).reportFields, copies };
      };
      has('alice', [copy('a', 'b', 'Connected')]);
      has('bob', [copy('b', 'a', 'Connected')]);
      all.round();
      drill(all);
      reports(all, 'alice');
      all.runFor(5 * SECOND_MS);
      has('alice', [copy('a', 'b', 'Connecting')]);
      all.round();
      const { db } = ends(all).drill?.groups ?? {};
      equal(db?.verdict, verdict);
      if (verdict === 'stops') match(db?.reason ?? '', /^DRBD freezes the writes to r0, which has lost bob$/);
    });
});

describe('a real failure aborts the drill', () => {
  const failures: Readonly<Record<string, (all: ClusterWithAgents) => void>> = {
    'an owner that is lost': (all) => all.kill('alice'),
    'a group that fails': (all) => all.fail('db'),
  };
  for (const [what, happen] of Object.entries(failures))
    test(what, () => {
      const all = cluster();
      drill(all);
      let ended: Operation | undefined;
      happen(all);
      for (let round = 0; round < 100 && ended === undefined; round++) {
        all.now += 100;
        for (const node of ['bob', 'carol', 'alice'])
          if (ended === undefined && all.agent(node).alive) {
            const { releases, reportFields } = all.agent(node);
            const leases = [...all.agent(node).groups].map(([group, { epoch }]) => ({ group, epoch }));
            all.report(node, { ...reportFields, leases, releases });
            ended = endOf(all);
          }
        if (ended === undefined) all.handle({ type: 'tick' });
        ended ??= endOf(all);
      }
      equal(ended?.state, 'cancelled');
      match(ended?.progress ?? '', /aborted .* because of a real failure: .*db/);
    });
});

describe('refused', () => {
  const refused: Readonly<Record<string, readonly [make: () => ClusterWithAgents, forMs: number, why: RegExp]>> = {
    'beside another': [
      () => {
        const all = cluster();
        drill(all, MINUTE_MS, 'first');
        return all;
      },
      MINUTE_MS,
      /a drill is under way, first, .*holdfast op cancel first/,
    ],
    'too short to find anything': [cluster, 4_000, /a lease lasts 4s .* the shortest is 5s/],
    'no groups': [() => settled({}), MINUTE_MS, /no node runs a group/],
    'old agents': [() => cluster({ alice: [], bob: [] }), MINUTE_MS, /agents of alice and bob are too old/],
  };
  for (const [what, [make, forMs, why]] of Object.entries(refused))
    test(what, () => match(drill(make(), forMs).refused?.detail ?? '', why));
});

/** The replies and placements of a random scenario. */
function story(seed: number, withDrill: boolean): { trace: unknown[]; drills: number } {
  const chance = random(seed);
  const all = cluster();
  const trace: unknown[] = [];
  let drills = 0;
  const pick = <T>(list: readonly T[]): T => {
    const one = list[Math.floor(chance() * list.length)];
    if (one === undefined) throw new Error('an empty list');
    return one;
  };
  for (let step = 0; step < 60; step++) {
    if (withDrill && step % 10 === 5 && drill(all, 10 * SECOND_MS).refused === undefined) drills += 1;
    const node = pick(['alice', 'bob', 'carol']);
    const group = pick(['db', 'web']);
    const what = chance();
    const operation = `o${step}`;
    if (what < 0.1) all.kill(node);
    else if (what < 0.3) all.reboot(node);
    else if (what < 0.4) all.handle({ type: 'move', group, to: null, operation });
    else if (what < 0.5) all.handle({ type: pick(['group-stop', 'group-start'] as const), group, operation });
    else if (what < 0.55) all.restart(`i${step}`);
    else if (what < 0.6 && all.place(group) !== '') all.fail(group);
    if (withDrill) reports(all, node, { isOver: step % 3 === 0, stops: [{ group, afterMs: step }] });
    all.runFor(SECOND_MS);
    const { durable, volatile } = all.state;
    const { operations: _operations, ...rest } = durable;
    trace.push(structuredClone({ places: all.places, log: [...all.log], rest, volatile }));
  }
  return { trace, drills };
}

test('a drill changes no grant, renewal or stop in random scenarios', () => {
  let drills = 0;
  for (let seed = 1; seed <= 5; seed++) {
    const drilled = story(seed, true);
    deepEqual(drilled.trace, story(seed, false).trace, `seed ${seed}`);
    drills += drilled.drills;
  }
  ok(drills > 5, `only ${drills} drills began`);
});
