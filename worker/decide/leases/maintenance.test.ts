import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { reasonText } from '../../../messages/reasons.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { statusOf, whyOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import type { CoordinatorEvent } from '../model/events.ts';
import { iso } from '../model/records.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';

const { renewMs } = LEASE_PROFILES.default;
const ALL = ['alice', 'bob', 'carol'];
const HOUR = 3_600_000;

const pause = (group: string | null = 'db', forMs = HOUR): CoordinatorEvent => ({
  type: 'pause',
  group,
  forMs,
  reason: 'disk swap',
});
const resume = (group: string | null = 'db'): CoordinatorEvent => ({ type: 'resume', group });
const beginMaintenance = (node = 'alice', forMs = HOUR): CoordinatorEvent => ({
  type: 'node-maintenance',
  node,
  forMs,
  reason: 'new kernel',
});
const standby: CoordinatorEvent = { type: 'node-standby', node: 'alice', operation: 'drain' };
const ready = (node = 'alice'): CoordinatorEvent => ({ type: 'node-ready', node });

const shown = (cluster: TestCluster, group = 'db') => statusOf(cluster.state, cluster.now).groups[group];
const order = (cluster: TestCluster, epoch: number, node = 'alice') => {
  const [answer] = cluster.renew(node, epoch).leases;
  return answer?.verdict === 'renewed' ? answer.order : answer?.reason;
};
const claim = (cluster: TestCluster, node: string) =>
  cluster.report(node).observed.find(({ group }) => group === 'db')?.claim;
const runs = () => {
  const cluster = new TestCluster();
  return { cluster, epoch: cluster.runOn('alice') };
};

describe('the owner is ordered to leave the group as it is', () => {
  const causes: [string, CoordinatorEvent, CoordinatorEvent][] = [
    ['while the group is paused', pause(), resume()],
    ['while every group is', pause(null), resume(null)],
    ['while its node is in maintenance', beginMaintenance(), ready()],
  ];
  for (const [when, begin, end] of causes) {
    test(`${when}, and may act again after it`, () => {
      const { cluster, epoch } = runs();
      cluster.handle(begin);
      deepEqual(cluster.wokenNodes, ALL);
      equal(order(cluster, epoch), 'pause');
      deepEqual([shown(cluster)?.state, shown(cluster)?.owner], ['running', 'alice']);
      cluster.handle(end);
      deepEqual(cluster.wokenNodes, ALL);
      equal(order(cluster, epoch), 'run');
    });

    const leaves: [string, CoordinatorEvent][] = [
      ['a standby of its node', standby],
      ['its removal from the configuration', { type: 'apply', config: config({}) }],
      ['another `on` list', { type: 'apply', config: config({ db: ['bob'] }) }],
    ];
    for (const [what, leave] of leaves)
      test(`${when}: ${what} waits for its end`, () => {
        const { cluster, epoch } = runs();
        cluster.handle(begin);
        cluster.handle(leave);
        equal(order(cluster, epoch), 'pause');
        cluster.handle(end);
        equal(order(cluster, epoch), what === 'a standby of its node' && end.type === 'node-ready' ? 'run' : 'release');
      });

    test(`${when}: a shutdown of its host still moves the group`, () => {
      const { cluster, epoch } = runs();
      cluster.handle(begin);
      const [answer] = cluster.renew('alice', epoch, { leaving: true }).leases;
      equal(answer?.verdict === 'renewed' && answer.order, 'release');
    });

    for (const type of ['move', 'group-stop', 'group-start'] as const)
      test(`${when}: ${type} is refused, with the command to run first`, () => {
        const { cluster } = runs();
        cluster.handle(begin);
        const { refused } = cluster.handle({ type, group: 'db', to: 'bob', operation: 'o' });
        equal(refused?.code, 'not-possible');
        match(
          refused?.detail ?? '',
          end.type === 'resume' ? /`holdfast group resume db` first/ : /`holdfast node ready alice` first/,
        );
        deepEqual(cluster.state.durable.operations, {});
      });
  }

  test('a move that had begun goes on after the pause, and says what it waits for', () => {
    const { cluster, epoch } = runs();
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
    cluster.handle(pause());
    equal(order(cluster, epoch), 'pause');
    match(cluster.state.durable.operations.move?.progress ?? '', /waiting: the group is paused until .*\(disk swap\)/);
    cluster.handle(resume());
    equal(order(cluster, epoch), 'release');
    match(cluster.state.durable.operations.move?.progress ?? '', /waiting for alice to stop and release/);
  });

  test('a standby names the paused groups that it waits for, and the others by name alone', () => {
    const cluster = new TestCluster(config({ db: ['alice', 'bob'], web: ['alice', 'bob'] }));
    cluster.report('alice', {
      claims: [
        { group: 'db', renewal: null, seenForMs: 0 },
        { group: 'web', renewal: null, seenForMs: 0 },
      ],
    });
    cluster.handle(pause());
    cluster.handle(standby);
    match(
      cluster.state.durable.operations.drain?.progress ?? '',
      /^waiting for db \(the group is paused until .*`holdfast group resume db` ends it\), web$/,
    );
  });

  test('a standby in a maintenance says when it begins, and how it begins at once', () => {
    const { cluster } = runs();
    cluster.handle(beginMaintenance());
    cluster.handle(standby);
    match(
      cluster.state.durable.operations.drain?.progress ?? '',
      /maintenance of alice is over, .*\(new kernel\); at once: `holdfast node ready alice && holdfast node drain alice`$/,
    );
  });
});

describe('no node is granted a group', () => {
  test('that is paused, also not its owner or after a release', () => {
    const { cluster, epoch } = runs();
    cluster.handle(pause());
    cluster.report('alice', { releases: [{ group: 'db', epoch }] });
    for (const node of ALL) {
      equal(claim(cluster, node), 'never');
      equal(cluster.claim(node).refused.length, 1);
      deepEqual(cluster.decision?.reasons, [
        { rule: 'group-paused', until: iso(cluster.group().pause?.until ?? 0), detail: 'disk swap' },
      ]);
    }
    deepEqual([shown(cluster)?.state, shown(cluster)?.paused?.reason], ['waiting', 'disk swap']);
    cluster.handle(resume());
    equal(cluster.claim('alice').grants.length, 1);
  });

  test('that is paused and was granted before: the grant is not given a second time', () => {
    const cluster = new TestCluster();
    equal(cluster.claim('alice').grants.length, 1);
    cluster.handle(pause());
    deepEqual([cluster.claim('alice').grants.length, cluster.claim('alice').refused.length], [0, 1]);
  });

  test('that is paused, when its owner dies; the status says both', () => {
    const { cluster } = runs();
    cluster.handle(pause());
    cluster.wait(TAKEOVER_MS - 1, ['bob', 'carol']);
    equal(shown(cluster)?.reasonCode, 'group-paused');
    match(shown(cluster)?.reason ?? '', /^alice /);
    cluster.wait(TAKEOVER_MS, ['bob', 'carol']);
    equal(claim(cluster, 'bob'), 'never');
    equal(shown(cluster)?.state, 'waiting');
    equal(shown(cluster)?.reasonCode, 'group-paused');
    equal(shown(cluster)?.reason?.includes('alice'), false);
    cluster.handle(resume());
    equal(claim(cluster, 'bob'), 'after');
  });

  test('that is paused, when its owner is declared dead, and the command to run first is named', () => {
    const { cluster } = runs();
    cluster.handle(pause());
    cluster.wait(TAKEOVER_MS - 1, ['bob', 'carol']);
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    match(
      String(cluster.eventParams('node.declared-dead')?.blocked),
      /^db is paused until .*`holdfast group resume db` first$/,
    );
    equal(claim(cluster, 'bob'), 'never');
  });

  test('whose owner is in maintenance and lost its lease, by time or by force', () => {
    const forced = runs();
    forced.cluster.handle(beginMaintenance());
    forced.cluster.report('alice', { releases: [{ group: 'db', epoch: forced.epoch, forced: true }] });
    const lost = runs();
    lost.cluster.handle(beginMaintenance());
    lost.cluster.wait(2 * TAKEOVER_MS, ['bob', 'carol']);
    for (const { cluster } of [forced, lost]) {
      for (const node of ['bob', 'carol']) equal(claim(cluster, node), 'never');
      match(cluster.claim('bob').refused[0]?.reason ?? '', /`holdfast node ready alice`/);
      deepEqual(cluster.decision?.reasons, [
        {
          rule: 'maintenance',
          node: 'alice',
          until: iso(cluster.state.durable.nodes.alice?.maintenance?.until ?? 0),
          detail: 'new kernel',
        },
      ]);
      equal(shown(cluster)?.reasonCode, 'maintenance');
      match(shown(cluster)?.reason ?? '', /alice.*maintenance/);
    }
    equal(claim(forced.cluster, 'alice'), 'never');
    forced.cluster.handle(ready());
    equal(claim(forced.cluster, 'alice'), 'now');
  });

  test('unless its owner released it cleanly, even if that owner is now in maintenance', () => {
    const { cluster, epoch } = runs();
    cluster.handle(standby);
    cluster.handle(beginMaintenance());
    cluster.report('alice', { releases: [{ group: 'db', epoch }] });
    equal(cluster.claim('bob').grants.length, 1);
  });
});

describe('a node in maintenance', () => {
  test('is granted nothing, with the reason', () => {
    const cluster = new TestCluster();
    cluster.handle(beginMaintenance());
    equal(claim(cluster, 'alice'), 'never');
    equal(claim(cluster, 'bob'), 'now');
    const reason = shown(cluster)?.candidates.find(({ node }) => node === 'alice')?.reasons[0];
    partialDeepStrictEqual(reason, { rule: 'maintenance', detail: 'new kernel' });
    match(reasonText(reason ?? { rule: 'owner' }), /`holdfast node ready NODE`/);
    equal(statusOf(cluster.state, cluster.now).nodes.alice?.maintenance?.reason, 'new kernel');
  });

  test('is no target of a move, also not of one that had begun', () => {
    const { cluster } = runs();
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
    cluster.handle(beginMaintenance('bob'));
    equal(cluster.group().target, null);
    match(
      cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'o' }).refused?.detail ?? '',
      /bob cannot take db: it is in maintenance/,
    );
  });

  test('is ready when its maintenance is over, by an operator or by itself', () => {
    const { cluster } = runs();
    cluster.handle(beginMaintenance());
    deepEqual(cluster.eventKinds, ['node.maintenance']);
    cluster.handle(ready());
    deepEqual([cluster.eventKinds, cluster.events[0]?.code], [['node.ready'], 'node.ready/maintenance-ended']);
    cluster.handle(beginMaintenance());
    cluster.now += HOUR;
    cluster.handle({ type: 'tick' });
    deepEqual(cluster.eventParams('node.ready/maintenance-expired'), { reason: 'new kernel' });
    equal(statusOf(cluster.state, cluster.now).nodes.alice?.maintenance, undefined);
  });

  test('must have joined', () =>
    equal(new TestCluster().handle(beginMaintenance('dave')).refused?.code, 'node-unknown'));
});

describe('a pause', () => {
  test('expires on time, with an event', () => {
    const { cluster } = runs();
    cluster.handle(pause('db', 2 * renewMs));
    cluster.wait(2 * renewMs - 1, ALL);
    equal(nextTick(cluster.state, cluster.now), cluster.now + 1);
    cluster.tickAfter(1);
    deepEqual(cluster.eventKinds, ['group.resumed']);
    deepEqual(cluster.eventParams('group.resumed/expired'), { reason: 'disk swap' });
    equal(cluster.group().pause, null);
    deepEqual(cluster.wokenNodes, ALL);
  });

  test('ended by an operator emits an event that says so', () => {
    const { cluster } = runs();
    cluster.handle(pause());
    deepEqual(cluster.eventParams('group.paused'), {
      until: iso(cluster.group().pause?.until ?? 0),
      reason: 'disk swap',
    });
    cluster.handle(resume());
    deepEqual(
      cluster.events.map(({ code }) => code),
      ['group.resumed'],
    );
  });

  test('asked for again gets a new end and a new reason, and lasts from its beginning', () => {
    const { cluster } = runs();
    cluster.handle(pause());
    const { pause: first } = cluster.group();
    cluster.now += 60_000;
    cluster.handle({ type: 'pause', group: 'db', forMs: 120_000, reason: 'longer' });
    deepEqual(cluster.group().pause, { since: first?.since, until: cluster.now + 120_000, reason: 'longer' });
  });

  test('of every group covers the existing groups', () => {
    const cluster = new TestCluster(config({ db: ALL, web: ALL }));
    cluster.handle(pause(null));
    deepEqual([shown(cluster)?.paused?.reason, shown(cluster, 'web')?.paused?.reason], ['disk swap', 'disk swap']);
    equal(whyOf(cluster.state, 'web', cluster.now, { lastGrant: null, refusals: [] })?.paused?.reason, 'disk swap');
    cluster.handle(resume('web'));
    deepEqual([shown(cluster)?.paused?.reason, shown(cluster, 'web')?.paused], ['disk swap', undefined]);
  });

  test('needs a group', () => {
    const { refused } = new TestCluster().handle(pause('web'));
    equal(refused?.code, 'group-unknown');
    match(refused?.detail ?? '', /web .* db/);
    equal(new TestCluster(config({})).handle(pause(null)).refused?.code, 'not-possible');
    equal(new TestCluster().handle(resume('web')).refused?.code, 'group-unknown');
  });

  test('that does not exist counts as resumed, unless the group is unmanaged for another reason', () => {
    const { cluster } = runs();
    equal(cluster.handle(resume()).refused, undefined);
    deepEqual(cluster.eventKinds, []);
    cluster.handle(beginMaintenance());
    match(cluster.handle(resume()).refused?.detail ?? '', /it is not paused, but .*`holdfast node ready alice` first/);
    equal(cluster.handle(resume(null)).refused, undefined);
  });

  test('survives a restart of the coordinator, and ends while there was none', () => {
    const { cluster, epoch } = runs();
    cluster.handle(pause());
    cluster.restart();
    equal(order(cluster, epoch), 'pause');
    cluster.now += HOUR;
    cluster.restart('i3');
    equal(order(cluster, epoch), 'run');
    cluster.handle({ type: 'tick' });
    equal(cluster.group().pause, null);
  });

  for (const between of [false, true])
    test(`never lasts longer than asked when the clock steps back ${between ? 'between two instances' : 'in an instance'}`, () => {
      const { cluster } = runs();
      cluster.handle(pause('db', 60_000));
      cluster.handle(beginMaintenance('bob', 60_000));
      if (!between) cluster.wait(20_000, ALL);
      cluster.now -= 24 * HOUR;
      if (between) cluster.restart();
      for (const node of ALL) cluster.report(node);
      const left = between ? 60_000 : 40_000;
      equal(cluster.group().pause?.until, cluster.now + left);
      equal(cluster.state.durable.nodes.bob?.maintenance?.until, cluster.now + left);
      ok((cluster.group().pause?.since ?? 0) <= cluster.now);
    });

  test('of a group that left the configuration can still be ended', () => {
    const { cluster } = runs();
    cluster.handle(pause());
    cluster.handle({ type: 'apply', config: config({}) });
    equal(cluster.handle(resume()).refused, undefined);
    equal(cluster.group().pause, null);
  });
});

describe('a host that is shut down', () => {
  test('hands over its groups and is granted none, as in standby, with one event', () => {
    const { cluster, epoch } = runs();
    const [answer] = cluster.renew('alice', epoch, { leaving: true }).leases;
    equal(answer?.verdict === 'renewed' && answer.order, 'release');
    deepEqual([cluster.eventKinds, cluster.wokenNodes], [['node.leaving'], ALL]);
    deepEqual([shown(cluster)?.state, shown(cluster)?.reasonCode], ['stopping', 'releasing']);
    match(shown(cluster)?.reason ?? '', /shutting down/);
    equal(statusOf(cluster.state, cluster.now).nodes.alice?.note, 'shutting down');
    cluster.report('alice', { leaving: true, releases: [{ group: 'db', epoch }] });
    deepEqual(cluster.eventKinds.includes('node.leaving'), false);
    deepEqual([claim(cluster, 'bob'), cluster.report('alice', { leaving: true }).observed[0]?.claim], ['now', 'never']);
  });

  test('is as any other node in its next incarnation', () => {
    const cluster = new TestCluster();
    cluster.report('alice', { leaving: true });
    equal(claim(cluster, 'bob'), 'now');
    cluster.report('alice', { leaving: true, retiring: true });
    cluster.wait(60_000, ['bob', 'carol']);
    equal(cluster.report('alice', { incarnation: 'alice-2' }).observed[0]?.claim, 'now');
  });
});
