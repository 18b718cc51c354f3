import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { whyOf } from '../cluster-status.ts';
import {
  reasonCodeOf,
  reasonOf,
  ruled,
  SOON_MS,
  settled,
  stateOf,
  TAKEOVERS_MS,
} from '../testing/cluster-with-agents.ts';
import { violationsOf } from './testing/reasons.ts';

describe('with', () => {
  const pair = { web: { with: ['db'] }, db: {} };

  test('the follower starts on the leader’s node, whatever its own `on` order', () => {
    const cluster = settled({ web: { on: ['carol', 'bob', 'alice'], with: ['db'] }, db: { on: ['bob', 'alice'] } });
    deepEqual(cluster.log, ['+db bob', '+web bob']);
    const why = whyOf(cluster.state, 'web', cluster.now, { lastGrant: null, refusals: [] });
    const carol = why?.candidates.find(({ node }) => node === 'carol');
    deepEqual(carol?.reasons[0], { rule: 'not-with', group: 'db', owner: 'bob' });
  });

  test('in a planned move the follower stops first, and starts beside the leader', () => {
    const cluster = settled(pair);
    cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'm' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-web alice', '-db alice', '+db carol', '+web carol']);
    equal(cluster.state.durable.operations.m, undefined);
  });

  test('the follower moves with the leader after a failure or a power cut', () => {
    const cluster = settled(pair);
    cluster.fail('db');
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-db alice', '-web alice', '+db bob', '+web bob']);
    cluster.kill('bob');
    cluster.runFor(TAKEOVERS_MS);
    deepEqual(cluster.log.slice(8), ['+db carol', '+web carol']);
  });

  test('the follower stops before the leader, and waits', () => {
    const cluster = settled(pair);
    cluster.handle({ type: 'group-stop', group: 'db', operation: 's' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['-web alice', '-db alice']);
    equal(stateOf(cluster, 'web'), 'waiting');
    equal(reasonCodeOf(cluster, 'web'), 'waits-for');
    match(reasonOf(cluster, 'web'), /db, .*stopped .*operator/);
    cluster.handle({ type: 'group-start', group: 'db', operation: 's2' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { web: 'alice', db: 'alice' });
  });

  test('the leader may go where its follower cannot, which then waits with a reason', () => {
    const cluster = settled({ web: { on: ['alice'], with: ['db'] }, db: {} });
    cluster.standby('alice');
    cluster.runFor(SOON_MS);
    deepEqual(cluster.places, { web: '', db: 'bob' });
    deepEqual(violationsOf(cluster, 'web'), { alice: { rule: 'standby' } });
    cluster.handle({ type: 'node-ready', node: 'alice' });
    cluster.runFor(SOON_MS);
    deepEqual(violationsOf(cluster, 'web'), { alice: { rule: 'not-with', group: 'db', owner: 'bob' } });
  });

  test('a failure of the follower does not move the leader', () => {
    const cluster = settled(pair);
    cluster.fail('web');
    cluster.runFor(1_000);
    deepEqual(cluster.places, { web: '', db: 'alice' });
    equal(stateOf(cluster, 'web'), 'failed');
  });

  test('a chain of followers goes together', () => {
    const cluster = settled({ web: { with: ['app'] }, app: { with: ['db'] }, db: {} });
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'm' });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(3), ['-web alice', '-app alice', '-db alice', '+db bob', '+app bob', '+web bob']);
  });

  test('a move of the follower is refused with what to do instead', () => {
    const cluster = settled(pair);
    const to = cluster.handle({ type: 'move', group: 'web', to: 'bob', operation: 'm' }).refused;
    equal(to?.code, 'not-possible');
    match(to?.detail ?? '', /^bob .*db.*alice.*; move db instead.*move db --to bob`$/);
    const anywhere = cluster.handle({ type: 'move', group: 'web', to: null, operation: 'm' }).refused;
    match(anywhere?.detail ?? '', /^no other node can take web: .*move db instead, .*`holdfast move db`$/);
  });

  test('a new constraint moves the follower, but not while the leader has yet to start', () => {
    const cluster = settled({ web: { on: ['bob', 'alice'] }, db: {} });
    deepEqual(cluster.places, { web: 'bob', db: 'alice' });
    cluster.handle({
      type: 'apply',
      config: ruled({ web: { with: ['new'] }, db: {}, new: { on: ['bob'], after: ['db'] } }),
    });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(2), ['+new bob']);
    cluster.handle({ type: 'apply', config: ruled({ web: { with: ['db'] }, db: {}, new: { on: ['bob'] } }) });
    cluster.runFor(SOON_MS);
    deepEqual(cluster.log.slice(3), ['-web bob', '+web alice']);
  });
});
