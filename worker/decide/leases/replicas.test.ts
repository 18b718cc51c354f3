import { deepEqual, doesNotMatch, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { describe, it } from 'node:test';
import { reasonText } from '../../../messages/reasons.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { DEFAULT_POLICY } from '../../../schemas/resources/index.ts';
import type { DrbdReplica } from '../../../schemas/wire/replicas.ts';
import { statusOf } from '../cluster-status.ts';
import { rank } from '../placement/ranking.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';

const replicated = { type: 'drbd', id: 'drbd-r0', resource: 'r0', times: {}, policy: DEFAULT_POLICY } as const;

function withDrbd(on: readonly string[] = ['alice', 'bob']): Config {
  const { db } = config({ db: on }).groups;
  return ruled({ db: { on, resources: [replicated, ...(db?.resources ?? [])] } });
}

type Peer = DrbdReplica['peers'][number];
/** Machines have the names of their nodes, with an `h` before them. */
const peer = (node: string, differs: Partial<Peer> = {}): Peer => ({
  host: `h${node}`,
  connection: 'Connected',
  role: 'Secondary',
  disk: 'UpToDate',
  ...differs,
});
const lost = (node: string): Peer => peer(node, { connection: 'Connecting', role: 'Unknown', disk: 'DUnknown' });

function copy(node: string, peers: readonly Peer[], differs: Partial<DrbdReplica> = {}): DrbdReplica {
  return {
    group: 'db',
    resource: 'drbd-r0',
    name: 'r0',
    host: `h${node}`,
    role: 'Secondary',
    disk: 'UpToDate',
    guarded: true,
    peers: [...peers],
    ...differs,
  };
}

/** Alice and bob, in sync. */
function pair(): TestCluster {
  const cluster = new TestCluster(withDrbd());
  cluster.report('alice', { copies: [copy('alice', [peer('bob')])] });
  cluster.report('bob', { copies: [copy('bob', [peer('alice')])] });
  return cluster;
}

/** … and alice is Primary. */
function running(): TestCluster {
  const cluster = pair();
  const epoch = cluster.runOn('alice');
  cluster.renew('alice', epoch, { copies: [copy('alice', [peer('bob')], { role: 'Primary' })] });
  return cluster;
}

/** Alice dies; bob notices that the connection is lost. */
function aliceDies(cluster: TestCluster, differs: Partial<DrbdReplica> = {}): void {
  cluster.wait(TAKEOVER_MS + 10, ['bob', 'carol']);
  cluster.report('bob', { copies: [copy('bob', [lost('alice')], differs)] });
}

const against = (cluster: TestCluster, node: string): Reason[] => {
  const found = rank(cluster.state, cluster.group(), cluster.now, { exceptOwner: true }).find(
    (one) => one.node === node,
  );
  return (found?.reasons ?? []).filter((reason) => /^(copy-|split)/.test(reason.rule));
};
const rules = (cluster: TestCluster, node: string) => against(cluster, node).map(({ rule }) => rule);

describe('a group is granted where its data is complete', () => {
  it('and nowhere before the node has reported its replica', () => {
    const cluster = new TestCluster(withDrbd());
    deepEqual(rules(cluster, 'alice'), ['copy-unknown']);
    equal(cluster.claim('alice').grants.length, 0);
    cluster.report('alice', { copies: [copy('alice', [peer('bob')])] });
    deepEqual(rules(cluster, 'alice'), []);
    equal(cluster.claim('alice').grants.length, 1);
  });

  it('never to a disk that is not UpToDate', () => {
    for (const disk of [
      'Inconsistent',
      'Outdated',
      'Diskless',
      'Failed',
      'Negotiating',
      'DUnknown',
      'Unconfigured',
      'Quantum',
    ]) {
      const cluster = running();
      aliceDies(cluster, { disk });
      deepEqual(rules(cluster, 'bob'), ['copy-unfit'], disk);
      equal(cluster.claim('bob').grants.length, 0, disk);
    }
  });

  it('without advice to force a disk that was resyncing from a lost peer', () => {
    const cluster = running();
    aliceDies(cluster, { disk: 'Inconsistent' });
    const detail = cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'o1' }).refused?.detail ?? '';
    match(detail, /its resync resumes when alice, the last Primary, is back/);
    doesNotMatch(detail, /--force/);
  });

  it('to the peer that had everything when its Primary died', () => {
    const cluster = running();
    aliceDies(cluster);
    equal(cluster.claim('bob').grants.length, 1);
  });

  it('not to a peer that the Primary had lost before it died, whatever that peer believes', () => {
    const cluster = running();
    const reply = cluster.renew('alice', 1, {
      copies: [copy('alice', [lost('bob')], { role: 'Primary', frozen: true })],
    });
    equal(reply.leases[0]?.verdict === 'renewed' && reply.leases[0].copies, 'stored', 'the handler may answer now');
    aliceDies(cluster);
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    equal(cluster.claim('bob').grants.length, 0);
    partialDeepStrictEqual(against(cluster, 'bob'), [{ owner: 'alice', connection: 'Connecting', disk: 'DUnknown' }]);
    equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'no-eligible-node');
    match(statusOf(cluster.state, cluster.now).groups.db?.reason ?? '', /bob .*--accept-risk=lose-newer-writes/);
    cluster.restart();
    cluster.report('bob');
    deepEqual(rules(cluster, 'bob'), ['copy-behind'], 'it is kept');
  });

  const departures: Record<string, (cluster: TestCluster) => void> = {
    'is removed': (cluster) => cluster.handle({ type: 'node-remove', node: 'alice', force: true }),
    'is replaced': (cluster) => cluster.handle({ type: 'enrol', node: 'alice', publicKey: 'another' }),
    'reports its copy no more': (cluster) => cluster.report('alice', { copies: [] }),
  };
  for (const [how, depart] of Object.entries(departures))
    for (const [seen, expected] of [
      [lost('bob'), ['copy-behind']],
      [peer('bob'), []],
    ] as const)
      it(`by the last report of a Primary that ${how}, in which the peer is ${seen.connection}`, () => {
        const cluster = running();
        cluster.renew('alice', 1, { copies: [copy('alice', [seen], { role: 'Primary' })] });
        aliceDies(cluster);
        depart(cluster);
        deepEqual(cluster.state.durable.nodes.alice?.copies ?? [], []);
        deepEqual(rules(cluster, 'bob'), expected);
      });

  it('not to a peer that DRBD has outdated while the device was in another group', () => {
    const cluster = pair();
    cluster.report('alice', { copies: [copy('alice', [{ ...lost('bob'), disk: 'Outdated' }], { group: 'former' })] });
    cluster.report('bob', { copies: [copy('bob', [lost('alice')])] });
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    cluster.report('alice', { copies: [copy('alice', [peer('bob')])] });
    deepEqual(rules(cluster, 'bob'), []);
  });

  for (const role of ['Promoting', 'Primary'] as const)
    it(`to the node that was last ${role}, unless a former writer has reported it outdated since`, () => {
      const cluster = new TestCluster(withDrbd(['bob', 'alice']));
      cluster.report('bob', { copies: [copy('bob', [peer('alice')])] });
      const epoch = cluster.runOn('bob');
      const outdates = { copies: [copy('alice', [{ ...lost('bob'), disk: 'Outdated' }])] };
      cluster.report('alice', outdates);
      cluster.renew('bob', epoch, { copies: [copy('bob', [lost('alice')], { role })] });
      cluster.report('bob', { releases: [{ group: 'db', epoch }], copies: [copy('bob', [lost('alice')])] });
      deepEqual(rules(cluster, 'bob'), []);
      // as when the coordinator's data is from before alice's writes
      cluster.report('alice', outdates);
      deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    });

  it('not to the outdated peer because an earlier report arrives after a restart of the coordinator', () => {
    const cluster = running();
    const reports = (sentMs: number, seen: Peer) =>
      cluster.renew('alice', 1, { sentMs, copies: [copy('alice', [seen], { role: 'Primary' })] });
    reports(10, lost('bob'));
    reports(30, lost('bob'));
    cluster.restart();
    reports(20, peer('bob'));
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    reports(40, peer('bob'));
    deepEqual(rules(cluster, 'bob'), []);
  });

  it('not to a peer of a removed writer whose DRBD was down', () => {
    const cluster = running();
    cluster.renew('alice', 1, { copies: [copy('alice', [], { disk: 'Unconfigured' })] });
    aliceDies(cluster);
    cluster.handle({ type: 'node-remove', node: 'alice', force: true });
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
  });

  it('by the writer’s report on the same device under an earlier id', () => {
    const cluster = running();
    cluster.renew('alice', 1, { copies: [copy('alice', [lost('bob')], { role: 'Primary', resource: 'former' })] });
    aliceDies(cluster);
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
  });

  it('to a peer that finishes synchronising after the writer was removed', () => {
    const cluster = running();
    cluster.renew('alice', 1, {
      copies: [copy('alice', [peer('bob', { disk: 'Inconsistent' })], { role: 'Primary' })],
    });
    cluster.handle({ type: 'node-remove', node: 'alice', force: true });
    cluster.report('bob', { copies: [copy('bob', [lost('alice')])] });
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    cluster.report('bob', { copies: [copy('bob', [peer('alice')])] });
    deepEqual(rules(cluster, 'bob'), []);
  });

  it('to that peer again as soon as the Primary has it back: nothing has to be removed', () => {
    const cluster = running();
    cluster.renew('alice', 1, { copies: [copy('alice', [lost('bob')], { role: 'Primary' })] });
    cluster.renew('alice', 1, {
      copies: [copy('alice', [peer('bob', { disk: 'Inconsistent' })], { role: 'Primary' })],
    });
    deepEqual(rules(cluster, 'bob'), ['copy-behind'], 'while it is synchronised');
    const before = cluster.wokenNodes.length;
    cluster.renew('alice', 1, { copies: [copy('alice', [peer('bob')], { role: 'Primary' })] });
    deepEqual(rules(cluster, 'bob'), []);
    equal(cluster.wokenNodes.includes('bob') && before >= 0, true, 'bob is woken at once');
    aliceDies(cluster);
    equal(cluster.claim('bob').grants.length, 1);
  });

  it('after a loss of power of both to the one that returns, if no write can be missing there', () => {
    const guarded = running();
    aliceDies(guarded, { disk: 'Consistent' });
    deepEqual(rules(guarded, 'bob'), [], 'alice would have reported before writing without bob');
    const unguarded = running();
    unguarded.renew('alice', 1, { copies: [copy('alice', [peer('bob')], { role: 'Primary', guarded: false })] });
    aliceDies(unguarded, { disk: 'Consistent' });
    deepEqual(rules(unguarded, 'bob'), ['copy-unfit']);
    const behind = running();
    behind.renew('alice', 1, { copies: [copy('alice', [lost('bob')], { role: 'Primary' })] });
    aliceDies(behind, { disk: 'Consistent' });
    deepEqual(rules(behind, 'bob'), ['copy-behind']);
  });

  it('to the node that wrote last, also when it comes back alone', () => {
    const cluster = running();
    cluster.renew('alice', 1, { copies: [copy('alice', [lost('bob')], { role: 'Primary' })] });
    cluster.wait(TAKEOVER_MS + 10, ['carol']);
    cluster.report('alice', { incarnation: 'alice-2', copies: [copy('alice', [lost('bob')], { disk: 'Consistent' })] });
    deepEqual(rules(cluster, 'alice'), []);
  });

  it('counts a promoting node as the last writer', () => {
    const cluster = running();
    aliceDies(cluster);
    const epoch = cluster.claim('bob').grants[0]?.epoch ?? 0;
    cluster.renew('bob', epoch, { copies: [copy('bob', [lost('alice')], { role: 'Promoting' })] });
    equal(cluster.group().writer, 'bob');
    deepEqual(rules(cluster, 'alice'), ['copy-behind']);
  });

  it('does not accept a node without the lease as the Primary', () => {
    const cluster = running();
    cluster.report('bob', { copies: [copy('bob', [lost('alice')], { role: 'Primary' })] });
    equal(cluster.group().writer, 'alice');
  });

  it('preferring, of two otherwise equal nodes, the replica with an up-to-date peer', () => {
    const cluster = new TestCluster(withDrbd(['alice', 'bob', 'carol']));
    cluster.report('alice', { copies: [copy('alice', [lost('bob'), lost('carol')])] });
    cluster.report('bob', { copies: [copy('bob', [lost('alice'), peer('carol')])] });
    cluster.report('carol', { copies: [copy('carol', [lost('alice'), peer('bob')])] });
    const ranked = rank(cluster.state, cluster.group(), cluster.now);
    deepEqual(
      ranked.map(({ node }) => node),
      ['bob', 'carol', 'alice'],
    );
    deepEqual(
      ranked[0]?.reasons.find(({ rule }) => rule === 'copy'),
      { rule: 'copy', resource: 'drbd-r0', disk: 'UpToDate', replicas: 1, weight: 50 },
    );
  });

  it('and a group without replicated data is not concerned', () => {
    const cluster = new TestCluster();
    deepEqual(rules(cluster, 'alice'), []);
    equal(cluster.claim('alice').grants.length, 1);
  });
});

describe('newer writes are discarded only on explicit request', () => {
  const forced = { type: 'move', group: 'db', to: 'bob', operation: 'o1', acceptsLoss: true } as const;

  it('and never while the group has an owner', () => {
    const cluster = running();
    cluster.renew('alice', 1, { copies: [copy('alice', [lost('bob')], { role: 'Primary' })] });
    const { acceptsLoss: _unsaid, ...unforced } = forced;
    const plain = cluster.handle(unforced);
    match(plain.refused?.detail ?? '', /bob cannot take db: it may lack writes/);
    match(cluster.handle(forced).refused?.detail ?? '', /alice has db, and its replica is the newest/);
  });

  it('then the node takes the group and becomes the last writer', () => {
    const cluster = running();
    cluster.renew('alice', 1, { copies: [copy('alice', [lost('bob')], { role: 'Primary' })] });
    aliceDies(cluster);
    equal(cluster.claim('bob').grants.length, 0);
    equal(cluster.handle(forced).refused, undefined);
    deepEqual(cluster.eventParams('group.move-requested')?.acceptsLoss, true);
    const epoch = cluster.claim('bob').grants[0]?.epoch;
    equal(epoch, 2);
    cluster.renew('bob', 2, { copies: [copy('bob', [lost('alice')], { role: 'Primary' })] });
    deepEqual(rules(cluster, 'alice'), ['copy-behind']);
  });

  it('but not for a disk that has no complete data at all', () => {
    const cluster = running();
    aliceDies(cluster, { disk: 'Inconsistent' });
    partialDeepStrictEqual(against(cluster, 'bob'), [
      { rule: 'copy-unfit', resource: 'drbd-r0', disk: 'Inconsistent' },
    ]);
    match(cluster.handle(forced).refused?.detail ?? '', /drbd-r0 .*Inconsistent/);
  });
});

describe('a split brain', () => {
  const ancestor = 'A000000000000000';
  const apart = (node: string, other: string, current: string, differs: Partial<DrbdReplica> = {}) =>
    copy(node, [peer(other, { connection: 'StandAlone', role: 'Unknown', disk: 'DUnknown', behindKiB: 64 })], {
      generation: `${current}:${ancestor}:0000000000000000:0000000000000000`,
      ...differs,
    });

  it('emits one event with both sides, and rules out the side that is not served', () => {
    const cluster = running();
    cluster.report('bob', { copies: [apart('bob', 'alice', 'B000000000000001')] });
    deepEqual(
      cluster.eventKinds.filter((kind) => kind === 'copy.split-brain'),
      [],
    );
    cluster.renew('alice', 1, { copies: [apart('alice', 'bob', 'C000000000000001', { role: 'Primary' })] });
    const event = cluster.events.find(({ kind }) => kind === 'copy.split-brain');
    equal(event?.params?.name, 'r0');
    match(
      String(event?.params?.sides),
      /alice is Primary, UpToDate, generation C0+1:A0+, 64 KiB written.*; bob is Secondary, UpToDate, was Primary when it last wrote, generation B0+1:A0+/,
    );
    deepEqual([event?.code, event?.params?.name], ['copy.split-brain', 'r0']);
    match(event?.detail ?? '', /resolve-split-brain r0/);
    deepEqual(rules(cluster, 'bob'), ['split-brain']);
    cluster.renew('alice', 1, {
      copies: [apart('alice', 'bob', 'C000000000000001', { role: 'Primary', disk: 'Failed' })],
    });
    equal(cluster.eventKinds.includes('copy.split-brain'), false, 'once');
  });

  it('is not reported when one side is merely ahead', () => {
    const cluster = running();
    cluster.report('bob', { copies: [apart('bob', 'alice', ancestor)] });
    cluster.renew('alice', 1, { copies: [apart('alice', 'bob', 'C000000000000001', { role: 'Primary' })] });
    equal(cluster.eventKinds.includes('copy.split-brain'), false);
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
  });

  it('is over when they are connected', () => {
    const cluster = running();
    cluster.report('bob', { copies: [apart('bob', 'alice', 'B000000000000001')] });
    cluster.renew('alice', 1, { copies: [apart('alice', 'bob', 'C000000000000001', { role: 'Primary' })] });
    cluster.renew('alice', 1, { copies: [copy('alice', [peer('bob')], { role: 'Primary' })] });
    cluster.report('bob', { copies: [copy('bob', [peer('alice', { role: 'Primary' })])] });
    deepEqual(rules(cluster, 'bob'), []);
  });
});

it('each change of the disk state of a replica emits an event', () => {
  const cluster = running();
  cluster.report('bob', { copies: [copy('bob', [peer('alice')], { disk: 'Inconsistent' })] });
  deepEqual(cluster.eventKinds, ['copy.behind']);
  deepEqual(cluster.eventParams('copy.behind'), {
    name: 'r0',
    disk: 'Inconsistent',
    was: 'UpToDate',
    peers: [{ host: 'halice', connection: 'Connected', disk: 'UpToDate' }],
  });
  cluster.report('bob', { copies: [copy('bob', [peer('alice')])] });
  deepEqual(cluster.eventKinds, ['copy.current']);
  cluster.report('bob', { copies: [copy('bob', [peer('alice')])] });
  deepEqual(cluster.eventKinds, []);
});

it('replicas in an overtaken report are ignored', () => {
  const cluster = running();
  cluster.renew('alice', 1, { sentMs: 20, copies: [copy('alice', [lost('bob')], { role: 'Primary' })] });
  cluster.renew('alice', 1, { sentMs: 10, copies: [copy('alice', [peer('bob')], { role: 'Primary' })] });
  deepEqual(rules(cluster, 'bob'), ['copy-behind']);
});

describe('an owner that may have written without a peer while the coordinator was away', () => {
  /** Bob has abstained; alice does not report any more. */
  const afterOutage = () => {
    const cluster = running();
    const { owner, incarnation, epoch } = cluster.lease();
    const abstained = [{ group: 'db', owner, incarnation, epoch }];
    cluster.wait(TAKEOVER_MS + 10);
    cluster.report('bob', { abstained, copies: [copy('bob', [lost('alice')])] });
    return cluster;
  };

  it('has the only replica known to be complete, even when it is confirmed dead', () => {
    const cluster = afterOutage();
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    cluster.report('bob');
    deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    match(
      reasonText(against(cluster, 'bob')[0] ?? { rule: 'unheard' }, { group: 'db', node: 'bob' }),
      /lose-newer-writes/,
    );
  });

  it('no longer counts once an operator has let another node write', () => {
    const cluster = afterOutage();
    cluster.handle({ type: 'confirm-dead', node: 'alice' });
    cluster.report('bob');
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'op_1', acceptsLoss: true });
    const epoch = cluster.runOn('bob');
    cluster.renew('bob', epoch, { copies: [copy('bob', [lost('alice')], { role: 'Primary' })] });
    cluster.wait(TAKEOVER_MS + 10);
    cluster.report('bob', { incarnation: 'bob-2', copies: [copy('bob', [lost('alice')])] });
    deepEqual(rules(cluster, 'bob'), []);
  });

  it('is authoritative again if it has booted and reported its replica before the abstention is known', () => {
    const cluster = running();
    const { owner, incarnation, epoch } = cluster.lease();
    cluster.wait(TAKEOVER_MS + 10);
    cluster.report('alice', { incarnation: 'alice-2', copies: [copy('alice', [peer('bob')])] });
    cluster.report('bob', { abstained: [{ group: 'db', owner, incarnation, epoch }] });
    cluster.report('bob');
    cluster.report('alice', { incarnation: 'alice-2' });
    deepEqual(rules(cluster, 'bob'), []);
  });

  it('is not authoritative after a boot until it reports its replica', () => {
    const cluster = afterOutage();
    const other = copy('alice', [peer('bob')], { group: 'files', name: 'r1' });
    for (const copies of [undefined, [other]]) {
      cluster.report('alice', { incarnation: 'alice-2', copies });
      cluster.report('bob');
      deepEqual(rules(cluster, 'bob'), ['copy-behind']);
    }
  });

  it('reports which peers are up to date when it returns', () => {
    const cluster = afterOutage();
    cluster.renew('alice', cluster.lease().epoch, { copies: [copy('alice', [peer('bob')], { role: 'Primary' })] });
    deepEqual(rules(cluster, 'bob'), []);
  });
});

describe('when the record of the last writer is lost with the coordinator', () => {
  const forget = (cluster: TestCluster) => {
    const group = { ...cluster.group(), writerLost: true } as const;
    cluster.state = { ...cluster.state, durable: { ...cluster.state.durable, groups: { db: group } } };
  };

  it('a replica counts only while its peers are connected and up to date, or an operator accepts the loss', () => {
    const cluster = pair();
    forget(cluster);
    deepEqual(against(cluster, 'bob'), []);
    cluster.report('bob', { copies: [copy('bob', [lost('alice')])] });
    const [reason] = against(cluster, 'bob');
    equal(reason?.rule, 'copy-unfit');
    match(reasonText(reason as Reason), /the record of the last Primary was lost/);
    const risky = { type: 'move', group: 'db', to: 'bob', operation: 'op_1', acceptsLoss: true } as const;
    equal(cluster.handle(risky).refused, undefined);
  });

  it('the writer is known again as soon as an owner is Primary', () => {
    const cluster = running();
    forget(cluster);
    cluster.renew('alice', 1, { copies: [copy('alice', [peer('bob')], { role: 'Primary' })] });
    equal(cluster.group().writerLost, undefined);
  });
});
