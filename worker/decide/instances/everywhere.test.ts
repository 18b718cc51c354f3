import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { CHANGE_STEADY_MS, NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { needDeclaration } from '../../../schemas/resources/conditions.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { REPORTS_NEEDS, RUNS_EVERYWHERE } from '../../../schemas/wire/capabilities.ts';
import { statusOf, whyOf } from '../cluster-status.ts';
import { restart } from '../decide.ts';
import {
  ClusterWithAgents,
  reasonCodeOf,
  reasonOf,
  ruled,
  SOON_MS,
  settledEverywhere,
  stateOf,
  TAKEOVERS_MS,
} from '../testing/cluster-with-agents.ts';
import { servingNodes } from './instances.ts';

/** Enough for a change of all nodes. */
const ROLLED_MS = 3 * (CHANGE_STEADY_MS + SOON_MS);
const unit = (name: string) => declare({ type: 'service', id: 'web', unit: `${name}.service` });
const everywhere = { everywhere: true, resources: [unit('nginx')] } as const;

const servedOn = (cluster: ClusterWithAgents, group = 'web') =>
  [...cluster.agents]
    .filter(([, { instances }]) => instances.running.get(group)?.state === 'running')
    .map(([node]) => node);
const turnOf = ({ state }: ClusterWithAgents) => state.durable.groups.web?.everywhere?.turn?.node;
const whyWeb = (cluster: ClusterWithAgents) =>
  whyOf(cluster.state, 'web', cluster.now, { lastGrant: null, refusals: [] })?.everywhere?.heldUp ?? '';

function apply(cluster: ClusterWithAgents, groups: Record<string, Partial<GroupConfig>>, change: Partial<Config> = {}) {
  cluster.handle({ type: 'apply', config: { ...ruled(groups), ...change } });
}
const downed = (cluster: ClusterWithAgents) =>
  [...cluster.agents].flatMap(([node, { instances }]) => instances.takenDown.map(() => node));

test('a group that runs everywhere runs on each of its nodes, and takes no lease', () => {
  const cluster = settledEverywhere({ web: everywhere });
  deepEqual(servedOn(cluster), ['alice', 'bob', 'carol']);
  equal(cluster.group('web').lease, null);
  const shown = statusOf(cluster.state, cluster.now).groups.web;
  deepEqual([shown?.state, shown?.owner, shown?.reason], ['running', null, undefined]);
});

test('a leased group that has yet to start is not taken for an instance without a lease', () => {
  const cluster = settledEverywhere({ web: { resources: everywhere.resources } });
  const { owner = '', epoch = 0 } = cluster.group('web').lease ?? {};
  const groups = [{ group: 'web', epoch: 0, state: 'stopping', forMs: 0, resources: [] } as const];
  cluster.report(owner, { ...cluster.agent(owner).reportFields, leases: [{ group: 'web', epoch }], groups });
  equal(cluster.group('web').everywhere, undefined);
});

test('an instance that was up stays served while its check warms up, as after an agent restart', () => {
  const cluster = settledEverywhere({ web: everywhere });
  const reportWith = (resource: object) => {
    const web = { id: 'web', state: 'running', check: 'warming', ...resource } as const;
    const groups = [{ group: 'web', epoch: 0, state: 'running', forMs: 0, resources: [web] } as const];
    cluster.report('alice', { ...cluster.agent('alice').reportFields, groups });
    return servingNodes(cluster.state, 'web', cluster.now);
  };
  deepEqual(reportWith({ wasUp: true }), ['alice', 'bob', 'carol']);
  deepEqual(reportWith({}), ['bob', 'carol']);
});

test('an agent without the capability is not sent the group, and status shows that', () => {
  const cluster = settledEverywhere({ web: everywhere });
  const { config } = cluster.report('bob', { revision: 0, abilities: [] });
  deepEqual(config?.groups, []);
  cluster.agent('bob').reportFields = { abilities: [] };
  cluster.runFor(SOON_MS);
  equal(stateOf(cluster, 'web'), 'degraded');
  equal(reasonCodeOf(cluster, 'web'), 'instances-down');
  match(reasonOf(cluster, 'web'), /bob .*too old/);
});

test('a leased group keeps running if no agent can run it without a lease', () => {
  const cluster = new ClusterWithAgents(ruled({ web: { resources: everywhere.resources } }));
  cluster.runFor(SOON_MS);
  apply(cluster, { web: everywhere });
  cluster.runFor(10 * SOON_MS);
  equal(cluster.log.join(), '+web alice');
  for (const agent of cluster.agents.values()) agent.reportFields = { abilities: [RUNS_EVERYWHERE] };
  cluster.runFor(SOON_MS);
  deepEqual([servedOn(cluster), cluster.place('web')], [['alice', 'bob', 'carol'], '']);
});

describe('a change', () => {
  test('reaches one node after the other, in the order of the list', () => {
    const cluster = settledEverywhere({ web: everywhere });
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    const least: number[] = [];
    for (const endMs = cluster.now + ROLLED_MS; cluster.now < endMs;) {
      cluster.round();
      least.push(servedOn(cluster).length);
      equal(stateOf(cluster, 'web'), 'running', 'nobody is alarmed by a change');
    }
    equal(Math.min(...least), 2);
    deepEqual(downed(cluster), ['alice', 'bob', 'carol']);
    equal(turnOf(cluster), undefined);
  });

  test('continues when the clock of the coordinator steps back', () => {
    const cluster = settledEverywhere({ web: everywhere });
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    while (downed(cluster).length === 0) cluster.round();
    cluster.runFor(SOON_MS);
    cluster.now -= 3_600_000;
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'bob', 'carol']);
  });

  test('that breaks its first node stops there, and the next document goes to that node first', () => {
    const cluster = settledEverywhere({ web: everywhere });
    for (const { instances } of cluster.agents.values()) instances.failing.set('web', 'broken');
    apply(cluster, { web: { ...everywhere, resources: [unit('broken')] } });
    cluster.runFor(10 * SOON_MS);
    deepEqual(servedOn(cluster), ['bob', 'carol']);
    equal(stateOf(cluster, 'web'), 'degraded');
    match(
      whyWeb(cluster),
      /^the change waits on bob and carol for alice, which began it at .*: it failed on alice; .*alice gets it first$/,
    );
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'alice', 'bob', 'carol']);
    deepEqual(servedOn(cluster), ['alice', 'bob', 'carol']);
  });

  test('that lets its first node start, and break a moment later, stops there as well', () => {
    const cluster = settledEverywhere({ web: everywhere });
    apply(cluster, { web: { ...everywhere, resources: [unit('broken')] } });
    while (downed(cluster).length === 0) cluster.round();
    cluster.runFor(SOON_MS);
    deepEqual(servedOn(cluster), ['alice', 'bob', 'carol']);
    for (const { instances } of cluster.agents.values()) instances.failing.set('web', 'broken');
    cluster.runFor(10 * SOON_MS);
    deepEqual([servedOn(cluster), downed(cluster)], [['bob', 'carol'], ['alice']]);
  });

  test('waits for a node that was broken before, and says how to continue without it', () => {
    const cluster = settledEverywhere({ web: everywhere });
    const { instances } = cluster.agent('bob');
    instances.failing.set('web', 'web');
    cluster.runFor(SOON_MS);
    const resources = [unit('apache2')];
    // a stopped instance applies a change without the rollout slot
    Object.assign(instances.running.get('web') ?? {}, { declared: JSON.stringify(resources) });
    apply(cluster, { web: { ...everywhere, resources } });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), []);
    equal(
      whyWeb(cluster),
      'the change waits on alice and carol: it failed on bob; fix that, or `holdfast node drain bob` to continue without it',
    );
    cluster.standby('bob');
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'carol']);
  });

  test('skips a node that refuses the group and runs none of it', () => {
    const cluster = settledEverywhere({ web: everywhere });
    const { instances, reportFields: reportWith } = cluster.agent('carol');
    const refusals = [{ group: 'web', resource: 'web', reason: 'there is no such unit' }];
    cluster.agent('carol').reportFields = { ...reportWith, refusals };
    instances.refusing.add('web');
    cluster.runFor(SOON_MS);
    deepEqual([servedOn(cluster), stateOf(cluster, 'web')], [['alice', 'bob'], 'degraded']);
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'bob']);
    cluster.handle({ type: 'group-restart', group: 'web', operation: 'o1' });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'alice', 'bob', 'bob']);
    deepEqual(Object.keys(cluster.state.durable.operations), []);
  });

  test('skips a node that begins to refuse the group in its rollout slot', () => {
    const cluster = settledEverywhere({ web: everywhere });
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    while (!cluster.agent('alice').instances.hasTurn('web')) cluster.round();
    const { instances, reportFields: reportWith } = cluster.agent('alice');
    const refusals = [{ group: 'web', resource: 'web', reason: 'the policy does not allow it any more' }];
    cluster.agent('alice').reportFields = { ...reportWith, refusals };
    instances.refusing.add('web');
    cluster.runFor(10 * SOON_MS);
    deepEqual([servedOn(cluster), turnOf(cluster)], [['bob', 'carol'], undefined]);
    deepEqual(downed(cluster).slice(-2), ['bob', 'carol']);
  });

  test('skips a node that was already lost, and waits for one that is lost in its rollout slot', () => {
    const cluster = settledEverywhere({ web: everywhere });
    cluster.kill('alice');
    cluster.runFor(10 * SOON_MS);
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    for (let round = 0; round < 3; round++) cluster.round();
    equal(turnOf(cluster), 'bob');
    cluster.kill('bob');
    cluster.runFor(10 * SOON_MS);
    deepEqual(downed(cluster), ['bob']);
    match(whyWeb(cluster), /^the change waits on carol for bob, .*: bob is lost, .*confirm-dead bob/);
    cluster.restart();
    cluster.runFor(10 * SOON_MS);
    equal(turnOf(cluster), 'bob', 'also after a restart of the coordinator');
    cluster.handle({ type: 'confirm-dead', node: 'bob' });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['bob', 'carol']);
  });
});

describe('an operator', () => {
  const operation = (cluster: ClusterWithAgents) =>
    cluster.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation.progress] : []));

  test('stops and starts it on all nodes', () => {
    const cluster = settledEverywhere({ web: everywhere });
    cluster.handle({ type: 'group-stop', group: 'web', operation: 'o1' });
    cluster.runFor(SOON_MS);
    deepEqual([servedOn(cluster), stateOf(cluster, 'web')], [[], 'stopped']);
    deepEqual(Object.keys(cluster.state.durable.operations), []);
    cluster.handle({ type: 'group-start', group: 'web', operation: 'o2' });
    cluster.runFor(SOON_MS);
    deepEqual([servedOn(cluster).length, stateOf(cluster, 'web')], [3, 'running']);
    deepEqual(Object.keys(cluster.state.durable.operations), []);
  });

  test('restarts it, one node after the other', () => {
    const cluster = settledEverywhere({ web: everywhere });
    equal(cluster.handle({ type: 'group-restart', group: 'web', operation: 'o1' }).refused, undefined);
    match(cluster.handle({ type: 'group-restart', group: 'web', operation: 'o2' }).refused?.detail ?? '', /already/);
    for (const endMs = cluster.now + ROLLED_MS; cluster.now < endMs;) {
      cluster.round();
      equal(servedOn(cluster).length >= 2, true, `at ${cluster.now}`);
    }
    deepEqual(downed(cluster), ['alice', 'bob', 'carol']);
    deepEqual(Object.keys(cluster.state.durable.operations), []);
  });

  test('restarts it: an address that goes with it leaves its node once', () => {
    const cluster = settledEverywhere({ web: everywhere, entry: { with: ['web'] } });
    const shown = () => statusOf(cluster.state, cluster.now).groups.entry;
    const { epoch = 0 } = shown() ?? {};
    cluster.handle({ type: 'group-restart', group: 'web', operation: 'o1' });
    cluster.runFor(10 * SOON_MS);
    deepEqual([downed(cluster).length, shown()?.epoch], [3, epoch + 1]);
  });

  test('cannot move it', () => {
    const cluster = settledEverywhere({ web: everywhere });
    const { refused } = cluster.handle({ type: 'move', group: 'web', to: 'bob', operation: 'o1' });
    match(refused?.detail ?? '', /runs on each of its nodes .*node drain NODE/);
  });

  test('takes a node out of service and back, without degrading the group', () => {
    const cluster = settledEverywhere({ web: everywhere });
    cluster.standby('bob');
    cluster.runFor(SOON_MS);
    deepEqual([servedOn(cluster), stateOf(cluster, 'web')], [['alice', 'carol'], 'running']);
    deepEqual(operation(cluster), []);
    deepEqual(Object.keys(cluster.state.durable.operations), []);
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'carol'], 'it is passed over');
    cluster.handle({ type: 'node-ready', node: 'bob' });
    cluster.runFor(SOON_MS);
    deepEqual(servedOn(cluster), ['alice', 'bob', 'carol']);
  });

  test('pauses it: nothing changes before that ends', () => {
    const cluster = settledEverywhere({ web: everywhere });
    cluster.handle({ type: 'pause', group: 'web', forMs: 60_000, reason: 'backup' });
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), []);
    cluster.handle({ type: 'resume', group: 'web' });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'bob', 'carol']);
  });

  test('puts a node into maintenance in its rollout slot, which blocks no other node', () => {
    const cluster = settledEverywhere({ web: everywhere });
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] } });
    while (turnOf(cluster) === undefined) cluster.round();
    cluster.handle({ type: 'node-maintenance', node: 'alice', forMs: 3_600_000, reason: 'new memory' });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['bob', 'carol']);
    cluster.handle({ type: 'node-ready', node: 'alice' });
    cluster.runFor(ROLLED_MS);
    deepEqual(downed(cluster), ['alice', 'bob', 'carol']);
  });

  test('removes a node that it has drained, and its instance is forgotten', () => {
    const cluster = settledEverywhere({ web: everywhere });
    const removed = (force: boolean) => cluster.handle({ type: 'node-remove', node: 'bob', force }).refused?.code;
    equal(removed(false), 'node-owns-groups');
    cluster.standby('bob');
    cluster.runFor(SOON_MS);
    equal(removed(false), undefined);
    deepEqual(Object.keys(cluster.group('web').everywhere?.nodes ?? {}), ['alice', 'carol']);
  });
});

describe('by a new document', () => {
  const leased = { resources: everywhere.resources };

  test('a group with one owner runs everywhere: another node starts it before its owner releases the lease', () => {
    const cluster = settledEverywhere({ web: leased });
    equal(cluster.place('web'), 'alice');
    apply(cluster, { web: everywhere });
    for (let round = 0; round < 20; round++) {
      cluster.round();
      const runs = servedOn(cluster).length + (cluster.place('web') === '' ? 0 : 1);
      equal(runs > 0, true, `round ${round}`);
    }
    deepEqual([servedOn(cluster), cluster.place('web')], [['alice', 'bob', 'carol'], '']);
    equal(cluster.lease('web').released, true);
  });

  test('a group that ran everywhere gets an owner when every node has stopped it', () => {
    const cluster = settledEverywhere({ web: everywhere });
    cluster.cutOff('carol');
    cluster.runFor(10 * SOON_MS);
    apply(cluster, { web: leased });
    cluster.runFor(10 * SOON_MS);
    deepEqual([cluster.place('web'), stateOf(cluster, 'web')], ['', 'waiting']);
    equal(reasonCodeOf(cluster, 'web'), 'refuses');
    match(reasonOf(cluster, 'web'), /^carol .*web of web.*confirm-dead carol/);
    cluster.cutOff('carol', false);
    cluster.runFor(SOON_MS);
    deepEqual([servedOn(cluster), cluster.place('web')], [[], 'alice']);
  });

  test('C7: restored data that gives it an owner grants nothing while nodes run it without a lease', () => {
    const cluster = settledEverywhere({ web: leased });
    const old = cluster.state.durable;
    apply(cluster, { web: everywhere });
    cluster.runFor(SOON_MS);
    const { state } = restart(old, 'i2', cluster.now);
    cluster.state = state;
    cluster.round();
    cluster.round();
    deepEqual(Object.keys(cluster.group('web').everywhere?.nodes ?? {}), ['alice', 'bob', 'carol']);
    equal(cluster.place('web'), '');
  });

  test('a removed group is stopped everywhere, and stays on record until that is certain', () => {
    const cluster = settledEverywhere({ web: everywhere });
    cluster.cutOff('carol');
    cluster.runFor(10 * SOON_MS);
    apply(cluster, {});
    cluster.runFor(SOON_MS);
    equal(stateOf(cluster, 'web'), 'stopping');
    equal(reasonCodeOf(cluster, 'web'), 'group-removed');
    match(reasonOf(cluster, 'web'), /confirm-dead carol/);
    cluster.handle({ type: 'confirm-dead', node: 'carol' });
    equal(stateOf(cluster, 'web'), undefined);
  });

  test('a unit that leaves it for a group with one owner starts there when every node has released it', () => {
    const both = { everywhere: true, resources: [unit('nginx'), { ...unit('app'), id: 'app' }] } as const;
    const cluster = settledEverywhere({ web: both });
    cluster.cutOff('carol');
    cluster.runFor(10 * SOON_MS);
    apply(cluster, { web: everywhere, app: { resources: [{ ...unit('app'), id: 'app' }] } });
    cluster.runFor(10 * SOON_MS);
    deepEqual([cluster.place('app'), stateOf(cluster, 'app')], ['', 'waiting']);
    equal(reasonCodeOf(cluster, 'app'), 'waits-for');
    match(reasonOf(cluster, 'app'), /carol .*unit app.*confirm-dead carol/);
    cluster.cutOff('carol', false);
    cluster.runFor(SOON_MS);
    equal(cluster.place('app'), 'alice');
  });
});

describe('an address with a group that runs everywhere', () => {
  const entry = { with: ['web'] };
  const steady = (groups: Record<string, Partial<GroupConfig>> = { web: everywhere, entry }) => {
    const cluster = settledEverywhere(groups);
    cluster.runFor(NEEDS_STEADY_MS + SOON_MS);
    return cluster;
  };
  const breakOn = (cluster: ClusterWithAgents, ...nodes: string[]) => {
    for (const node of nodes) cluster.agent(node).instances.failing.set('web', 'nginx');
  };

  test('goes to a node where the group is served, and leaves one where it is not', () => {
    const cluster = steady();
    equal(cluster.place('entry'), 'alice');
    breakOn(cluster, 'alice');
    cluster.runFor(SOON_MS);
    equal(cluster.place('entry'), 'bob');
    equal(cluster.log.join(), '+entry alice,-entry alice,+entry bob');
  });

  test('stays where it is when the group is served nowhere, and does not start then', () => {
    const cluster = steady();
    breakOn(cluster, 'alice', 'bob', 'carol');
    cluster.runFor(10 * SOON_MS);
    equal(cluster.place('entry'), 'alice');
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.place('entry'), '');
    match(reasonOf(cluster, 'entry'), /carol does not meet `with: web` since .*: web has failed there/);
    cluster.agent('carol').instances.failing.clear();
    cluster.runFor(SOON_MS);
    equal(cluster.place('entry'), 'carol');
  });

  test('leaves a drained node before the instance is stopped there', () => {
    const cluster = steady();
    cluster.standby('alice');
    for (let round = 0; round < 20; round++) {
      cluster.round();
      if (cluster.place('entry') === 'alice') equal(servedOn(cluster).includes('alice'), true, `round ${round}`);
    }
    deepEqual([cluster.place('entry'), servedOn(cluster)], ['bob', ['bob', 'carol']]);
  });

  test('moves once, to an updated node, before a change stops the instance', () => {
    const cluster = steady();
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] }, entry });
    for (const endMs = cluster.now + ROLLED_MS; cluster.now < endMs;) {
      cluster.round();
      const place = cluster.place('entry');
      if (place !== '') equal(servedOn(cluster).includes(place), true, `at ${cluster.now} it is served on ${place}`);
    }
    deepEqual(downed(cluster).toSorted(), ['alice', 'bob', 'carol']);
    equal(cluster.log.join(), '+entry alice,-entry alice,+entry bob');
    deepEqual(
      cluster.events.filter(({ kind }) => kind === 'node.refuses'),
      [],
      'and that is no trouble',
    );
  });

  test('counts no such change as a failure beside other needs', () => {
    const needs = [
      needDeclaration.parse({ kind: 'interface', name: 'eth1', everyMs: 1_000, timeoutMs: 1_000, fall: 1, rise: 2 }),
    ];
    const cluster = settledEverywhere({ web: everywhere, entry: { ...entry, needs } });
    for (const agent of cluster.agents.values()) {
      const { abilities = [] } = agent.reportFields;
      agent.reportFields = {
        abilities: [...abilities, REPORTS_NEEDS],
        get standings() {
          return [{ group: 'entry', revision: cluster.state.durable.revision, sinceMs: 0, unmet: [] }];
        },
      };
    }
    cluster.runFor(SOON_MS);
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] }, entry: { ...entry, needs } });
    cluster.runFor(ROLLED_MS);
    equal(cluster.log.join(), '+entry alice,-entry alice,+entry bob');
    equal(cluster.state.volatile.yields.entry?.count, 0, 'the next move waits for nothing');
  });

  test('stays where nobody else can take it, and the change continues', () => {
    const cluster = steady({ web: everywhere, entry: { ...entry, on: ['alice'] } });
    apply(cluster, { web: { ...everywhere, resources: [unit('apache2')] }, entry: { ...entry, on: ['alice'] } });
    cluster.runFor(10 * SOON_MS);
    deepEqual(downed(cluster).toSorted(), ['alice', 'bob', 'carol']);
    equal(cluster.log.join(), '+entry alice');
  });

  test('`after` it waits until one node serves it', () => {
    const cluster = settledEverywhere({ web: { ...everywhere, resources: [unit('none')] }, app: { after: ['web'] } });
    equal(cluster.place('app'), 'alice');
    const late = new ClusterWithAgents(ruled({ web: everywhere, app: { after: ['web'] } }));
    late.runFor(SOON_MS);
    equal(late.place('app'), '');
  });
});
