/** Steps of the coordinator that a bug could produce: each is found, and a refused event loses no expiry, stop or release. */

import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { INVARIANT_REPEAT_MS } from '../../schemas/invariants.ts';
import { declare } from '../../schemas/resources/index.ts';
import { decide, refuseEvent } from './decide.ts';
import { brokenInvariant } from './invariants.ts';
import { leaseName } from './model/group-names.ts';
import { withDurable, withGroup, withLease } from './model/records.ts';
import { buildReply } from './reply.ts';
import { config, TAKEOVER_MS, TestCluster } from './testing/cluster.ts';

const reportOf = (node, fields = {}) => ({
  node,
  incarnation: `${node}-1`,
  leases: [],
  releases: [],
  claims: [],
  ...fields,
});
const verdicts = { problem: undefined, leases: [], grants: [], refused: [] };

describe('a wrong change of the records', () => {
  const { state, now } = TestCluster.running('alice');
  const changed = (change, of = state) => withLease(of, of.durable.groups.db, change);
  for (const [invariant, before, after] of [
    ['epoch-rises', state, changed({ epoch: 0 })],
    ['owner-stays', state, changed({ incarnation: 'alice-2' })],
    ['owner-votes', state, changed({ pendingVoters: ['bob'] })],
    ['release-is-final', changed({ released: true }), state],
    ['generation-rises', state, withDurable(state, { generation: 0 })],
    ['epoch-is-kept', state, withDurable(state, { groups: {} })],
    [undefined, changed({ pendingVoters: ['bob'] }), changed({ pendingVoters: ['bob'], expired: true })],
  ])
    test(`breaks ${invariant ?? 'nothing if the data was wrong before'}`, () => {
      equal(brokenInvariant(before, { type: 'tick' }, { state: after, effects: [] }, now)?.invariant, invariant);
    });

  test('and a renewal of another node’s lease are found', () => {
    const renewed = { ...verdicts, leases: [{ verdict: 'renewed', group: 'db', epoch: 1 }] };
    const event = { type: 'report', report: reportOf('bob') };
    equal(brokenInvariant(state, event, { state, effects: [], verdicts: renewed }, now).invariant, 'renews-the-owner');
  });
});

describe('a grant to bob', () => {
  const { state, now } = TestCluster.running('alice');
  const { db } = state.durable.groups;
  const later = now + TAKEOVER_MS;
  const restored = { since: now, reported: [], longestLeaseMs: 0, confirmed: false };
  const covering = { ...db, name: 'old', lease: { ...db.lease, things: { 'address 192.0.2.88': 'ip' } } };
  for (const [invariant, before, at] of [
    [undefined, state, later],
    ['lease-is-free', state, now + 4_000],
    ['lease-is-free', withLease(state, db, { rest: { forMs: 60_000, isKept: true } }), later],
    ['claimant-votes', withLease(state, db, { pendingVoters: ['alice'] }), later],
    ['epoch-rises', withDurable(state, { highestEpochs: { db: 2 } }), later],
    ['paused-stays', withGroup(state, { ...db, pause: { since: now, until: later + 1, reason: '' } }), later],
    ['restored-grants-nothing', withDurable(state, { restored }), later],
    ['resource-has-one-lease', withGroup(state, covering), later],
  ])
    test(`breaks ${invariant ?? 'nothing after the wait'}`, () => {
      const lease = { owner: 'bob', incarnation: 'bob-1', epoch: 2, pendingVoters: null };
      const after = withLease(before, before.durable.groups.db, lease);
      const outcome = { state: after, effects: [], verdicts: { ...verdicts, grants: [{ group: 'db', epoch: 2 }] } };
      equal(brokenInvariant(before, { type: 'report', report: reportOf('bob') }, outcome, at)?.invariant, invariant);
    });
});

describe('a grant in the step in which a trial expires', () => {
  const tried = config({ db: ['alice'], web: ['bob'] });
  const { db, web } = tried.groups;
  for (const [what, groups] of [
    ['a resource of another lease', { db: { ...db, resources: [...db.resources, ...web.resources] } }],
    ['no such group', { web }],
    ['another name for the group', { web, store: { ...db, name: 'store' } }],
  ])
    test(`breaks nothing if the returning document has ${what}`, () => {
      const cluster = new TestCluster({ ...tried, groups });
      cluster.handle({ type: 'apply', config: tried, trial: { forMs: 1_000, operation: 'op' } });
      const claim = (node, group) => cluster.report(node, { claims: [{ group, renewal: null, seenForMs: 0 }] });
      equal(claim('bob', leaseName(cluster.group('web'))).grants.length, 1);
      cluster.now += 1_001;
      equal(claim('alice', leaseName(cluster.group('db'))).grants.length, 1);
      equal(cluster.state.durable.revision, 3);
    });

  test('breaks nothing if another lease keeps a disk, and the claimant has not identified its own', () => {
    const withDisk = (group, name) => {
      const mount = { type: 'mount', id: name, device: `/dev/${name}`, directory: `/srv/${name}`, filesystem: 'ext4' };
      return { ...group, resources: [...group.resources, declare(mount)] };
    };
    const groups = { db: withDisk(db, 'sda'), web };
    const cluster = new TestCluster({ ...tried, groups });
    const changed = { ...tried, groups: { ...groups, web: withDisk(web, 'sdb') } };
    cluster.handle({ type: 'apply', config: changed, trial: { forMs: 1_000, operation: 'op' } });
    const claim = (node, name, disks) => {
      const claims = [{ group: leaseName(cluster.group(name)), renewal: null, seenForMs: 0 }];
      return cluster.report(node, { disks, claims });
    };
    equal(claim('bob', 'web', [{ device: '/dev/sdb', ids: ['uuid'] }]).grants.length, 1);
    cluster.now += 1_001;
    equal(claim('alice', 'db', []).grants.length, 1);
  });
});

describe('a refused event', () => {
  const broken = { invariant: 'owner-votes', group: 'db' };
  const kinds = ({ effects }) => effects.map(({ event }) => `${event.kind} ${event.severity}`);

  test('keeps the data, fails for the operator, and raises one error in ten minutes', () => {
    const { state, now } = TestCluster.running('alice');
    const apply = { type: 'apply', config: config({}) };
    const first = refuseEvent(state, apply, broken, now);
    equal(first.state.durable, state.durable);
    deepEqual([first.refused.code, kinds(first)], ['internal', ['invariant.broken error']]);
    match(first.refused.detail, /`apply` would break an invariant \(C3: /);
    deepEqual(kinds(refuseEvent(first.state, apply, broken, now)), []);
    equal(kinds(refuseEvent(first.state, apply, broken, now + INVARIANT_REPEAT_MS)).at(-1), 'invariant.broken error');
  });

  test('still releases, stops and expires', () => {
    const { state, now } = TestCluster.running('alice');
    const db = (event, at = now) => refuseEvent(state, event, broken, at).state.durable.groups.db;
    const report = reportOf('alice', { releases: [{ group: 'db', epoch: 1 }] });
    equal(db({ type: 'report', report }).lease.released, true);
    equal(refuseEvent(state, { type: 'report', report }, broken, now).verdicts.problem.code, 'malformed');
    equal(db({ type: 'group-stop', group: 'db', operation: 'op-1' }).desired, 'stopped');
    equal(db({ type: 'tick' }, now + TAKEOVER_MS).lease.expired, true);
  });

  test('still takes the lease of a stopped group from its owner', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op-1' });
    const report = reportOf('alice', { leases: [{ group: 'db', epoch: 1 }] });
    const { verdicts } = refuseEvent(cluster.state, { type: 'report', report }, broken, cluster.now);
    const reply = buildReply(cluster.state, report, verdicts, cluster.now);
    deepEqual([reply.problem.code, reply.leases.map(({ verdict }) => verdict)], ['malformed', ['refused']]);
  });

  test('is only the claims of a report, if the rest breaks nothing', () => {
    const { state, now } = TestCluster.running('alice');
    // stands in for a bug of the first attempt
    const values = [1, 0];
    const generation = { valueOf: () => values.pop() ?? 0 };
    const claims = [{ group: 'web', renewal: null, seenForMs: 0 }];
    const sender = {
      version: [1, 0],
      history: 'h1',
      revision: 1,
      quarantineMs: 0,
      leaseMs: 4_000,
      agentVersion: '0.1.0',
    };
    const report = reportOf('alice', { ...sender, leases: [{ group: 'db', epoch: 1 }], claims });
    const outcome = decide(withDurable(state, { generation }), { type: 'report', report }, now);
    deepEqual([outcome.verdicts.leases[0].verdict, kinds(outcome).at(-1)], ['renewed', 'invariant.broken error']);
  });

  test('of an agent is stored under the same kind', () => {
    const cluster = TestCluster.running('alice');
    const fields = {
      id: '1',
      kind: 'agent.events-dropped',
      breaksInvariant: true,
      severity: 'error',
      agoMs: 0,
      detail: 'x',
    };
    cluster.renew('alice', 1, { events: [fields] });
    deepEqual(cluster.eventKinds, ['invariant.broken']);
  });

  test('comes out of `decide` itself', () => {
    const { state, now } = TestCluster.running('alice');
    // stands in for a bug: the generation is lower after the step than before
    const generation = { valueOf: () => values.pop() ?? 0 };
    const values = [1, 0];
    const outcome = decide(withDurable(state, { generation }), { type: 'cleanup', group: 'db' }, now);
    deepEqual([outcome.refused.code, outcome.state.durable.groups.db.cleanups], ['internal', 0]);
  });
});
