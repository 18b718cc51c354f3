/**
 * Documents with random rules, under random failures and orders, in the pure core: too slow for `npm test`. `RULES_SEEDS=5000` tries more of them.
 * Covers: worker/decide/placement worker/decide/reconcile/release worker/decide/placement/instance-order
 */

import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Config } from '../../../../schemas/document/config.ts';
import { parseDocument } from '../../../../schemas/document/document.ts';
import { RUNS_EVERYWHERE } from '../../../../schemas/wire/capabilities.ts';
import { statusOf } from '../../../../worker/decide/cluster-status.ts';
import { awaitedOn } from '../../../../worker/decide/placement/instance-order.ts';
import { isPlacedBefore } from '../../../../worker/decide/placement/precedence.ts';
import { notReady, relationsOf } from '../../../../worker/decide/placement/relations.ts';
import { ClusterWithAgents } from '../../../../worker/decide/testing/cluster-with-agents.ts';

const NODES = ['alice', 'bob', 'carol'];
const GROUPS = ['a', 'b', 'c', 'd', 'e'];
const RULES: readonly ((other: string) => readonly [word: string, entry: unknown])[] = [
  (group) => ['after', group],
  (group) => ['after', { group, optional: true }],
  (group) => ['after', { group, only: 'start' }],
  (group) => ['after', { group, only: 'stop' }],
  (group) => ['with', group],
  (group) => ['apart', { group, givesWay: true }],
  (group) => ['apart', { group, givesWay: true }],
  (group) => ['apart', group],
  (group) => ['near', group],
  (group) => ['near', { not: group }],
  () => ['failback', '1s'],
];
const [aGroup, aNode] = [fc.constantFrom(...GROUPS), fc.constantFrom(...NODES)];

/** `e` runs everywhere. A rule that the document refuses is dropped. */
const documents = fc
  .tuple(
    fc.array(fc.shuffledSubarray(NODES, { minLength: 2 }), { minLength: GROUPS.length, maxLength: GROUPS.length }),
    fc.array(fc.tuple(aGroup, fc.constantFrom(...RULES), aGroup), { minLength: 4, maxLength: 14 }),
  )
  .map(([lists, rules]) => {
    let groups: Record<string, Record<string, unknown>> = Object.fromEntries(
      GROUPS.map((name, index) => [
        name,
        { on: lists[index], everywhere: name === 'e', resources: [{ service: name }] },
      ]),
    );
    const text = (some: unknown) => JSON.stringify({ cluster: 'shop', nodes: NODES, groups: some });
    for (const [name, rule, other] of rules) {
      const [word, entry] = rule(other);
      const value = word === 'failback' ? entry : [groups[name]?.[word] ?? [], entry].flat();
      const next = { ...groups, [name]: { ...groups[name], [word]: value } };
      if (parseDocument(text(next)).ok) groups = next;
    }
    return text(groups);
  });

const actions = fc.array(
  fc.tuple(
    fc.constantFrom('power', 'drain', 'stop', 'move', 'fail', 'pause'),
    aGroup,
    aNode,
    fc.constantFrom(0, 1, 3, 30),
  ),
  { maxLength: 6 },
);

function started(config: Config, nodes = NODES): ClusterWithAgents {
  const cluster = new ClusterWithAgents(config);
  const agents = cluster.agents as Map<string, ReturnType<ClusterWithAgents['agent']>>;
  for (const node of nodes) {
    const agent = cluster.agent(node);
    agent.reportFields = { abilities: [RUNS_EVERYWHERE] };
    // the last in the map reports last
    agents.delete(node);
    agents.set(node, agent);
  }
  return cluster;
}

function run(cluster: ClusterWithAgents, rounds: number): void {
  for (let round = 0; round < rounds; round++) {
    cluster.round(500);
    for (const name of GROUPS)
      for (const other of relationsOf(cluster.state, name).apart)
        ok(cluster.place(name) === '' || cluster.place(name) !== cluster.place(other), `${name} is beside ${other}`);
  }
}

/** Runs until nothing has started or stopped for longer than a takeover and a failback take. */
function settle(cluster: ClusterWithAgents): void {
  for (let tries = 0, seen = -1; seen !== cluster.log.length; tries++) {
    ok(tries < 8, `the cluster does not settle: ${cluster.log.slice(-12).join(', ')}`);
    seen = cluster.log.length;
    run(cluster, 20);
  }
}

function assertNobodyWaitsInVain(cluster: ClusterWithAgents): void {
  const { state, now } = cluster;
  for (const [name, { state: shown, reason }] of Object.entries(statusOf(state, now).groups)) {
    const isSettled = !['starting', 'stopping', 'moving'].includes(shown) || reason?.includes('confirm-dead') === true;
    ok(name === 'e' || isSettled, `${name} is still ${shown}: ${reason}`);
    const firm = relationsOf(state, name).startsAfter.flatMap(({ group, optional }) => (optional ? [] : [group]));
    const needed = [...firm, ...(state.durable.config?.groups[name]?.with ?? [])];
    const awaited =
      name === 'e'
        ? NODES.flatMap((node) => awaitedOn(state, cluster.group(name), node, now))
        : notReady(state, name, now);
    for (const other of awaited) ok(needed.includes(other), `${name} waits for ${other}: ${reason}`);
    ok(!reason?.includes('is about to run'), `${name}: ${reason}`);
  }
}

/** True if placement is independent of claim order. With a plain `apart` or a `near` cycle, the first claim wins. */
function hasOneOrder(config: Config): boolean {
  const { state } = new ClusterWithAgents(config);
  return Object.values(config.groups).every(({ name, apart, near = [] }) =>
    [...apart, ...near.map(({ group }) => group)].every(
      (other) =>
        isPlacedBefore(state, other, name) &&
        (!apart.includes(other) || config.groups[name]?.givesWayTo?.includes(other)),
    ),
  );
}

const numRuns = Number(process.env.RULES_SEEDS ?? 200);

test('under any rules groups that are kept apart never share a node, all settle, and none waits in vain', async () => {
  const holds = fc.property(documents, actions, (text, steps) => {
    const read = parseDocument(text);
    ok(read.ok);
    const cluster = started(read.config);
    run(cluster, 6);
    steps.forEach(([what, group, node, rounds], index) => {
      const operation = `op-${index}`;
      if (what === 'power' && cluster.agent(node).alive) cluster.kill(node);
      else if (what === 'power') cluster.reboot(node);
      else if (what === 'move') cluster.handle({ type: 'move', group, to: node, operation });
      else if (what === 'pause') cluster.handle({ type: 'pause', group, forMs: 3_000, reason: 'an inspection' });
      else if (what === 'fail') cluster.place(group) === '' || cluster.fail(group);
      else if (what === 'stop')
        cluster.handle({
          type: cluster.group(group).desired === 'started' ? 'group-stop' : 'group-start',
          group,
          operation,
        });
      else if (cluster.state.durable.nodes[node]?.mode === 'ready') cluster.standby(node);
      else cluster.handle({ type: 'node-ready', node });
      run(cluster, rounds);
    });
    settle(cluster);
    assertNobodyWaitsInVain(cluster);
  });
  await fc.assert(holds, { seed: 21, numRuns });
});

test('a cold start gives the same placement in whatever order the nodes report', async () => {
  const holds = fc.property(documents, (text) => {
    const read = parseDocument(text);
    ok(read.ok);
    fc.pre(hasOneOrder(read.config));
    const [one, other] = [NODES, NODES.toReversed()].map((nodes) => {
      const cluster = started(read.config, nodes);
      for (const [node, { reportFields: told }] of cluster.agents) cluster.report(node, told);
      settle(cluster);
      return cluster.places;
    });
    deepEqual(one, other);
  });
  await fc.assert(holds, { seed: 21, numRuns: numRuns / 2 });
});
