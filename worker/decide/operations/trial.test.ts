import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Config } from '../../../schemas/document/config.ts';
import { MAX_STORED_REVISIONS } from '../../../schemas/limits.ts';
import { statusOf } from '../cluster-status.ts';
import { emptyState } from '../decide.ts';
import { ruled, SOON_MS, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { ClusterWithOperations as Cluster } from '../testing/operations.ts';

const FOR_MS = 20_000;
const on = (node: string) => ruled({ db: { on: [node] } });
const running = () => Cluster.settled({ db: { on: ['alice'] } });
const tryOut = (cluster: Cluster, config: Config, operation = 'op') =>
  cluster.handle({ type: 'apply', config, trial: { forMs: FOR_MS, operation } });
const unconfirmed = (cluster: Cluster) => statusOf(cluster.state, cluster.now).unconfirmed;

test('an unconfirmed document is rolled back when its trial expires', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.runFor(FOR_MS - 100);
  deepEqual([cluster.place('db'), unconfirmed(cluster)?.revision, unconfirmed(cluster)?.backTo], ['bob', 2, 1]);
  cluster.runFor(SOON_MS);
  deepEqual([cluster.place('db'), cluster.state.durable.revision, unconfirmed(cluster)], ['alice', 3, undefined]);
  match(cluster.outcome(), /^failed: nobody confirmed revision 2 .* revision 1 is in force again, as revision 3/);
  match(cluster.handle({ type: 'confirm', revision: null }).refused?.detail ?? '', /no document waits/);
});

test('a trial ends by confirming its revision, but not another revision, and cannot be cancelled', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  match(cluster.handle({ type: 'confirm', revision: 1 }).refused?.detail ?? '', /revision 2 waits .* not 1/);
  match(cluster.handle({ type: 'cancel', operation: 'op' }).refused?.detail ?? '', /config rollback 1/);
  cluster.handle({ type: 'confirm', revision: 2 });
  cluster.runLong(2 * FOR_MS);
  deepEqual([cluster.outcome(), cluster.place('db')], ['succeeded: revision 2 is confirmed', 'bob']);
});

test('a second trial restarts the timer, and rolls back to the last confirmed document', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.runLong(FOR_MS / 2);
  tryOut(cluster, on('carol'), 'second');
  cluster.runLong(FOR_MS - 1_000);
  deepEqual([cluster.outcome(), cluster.place('db')], ['cancelled: revision 3 has replaced it', 'carol']);
  cluster.runFor(2 * SOON_MS);
  equal(cluster.place('db'), 'alice');
});

test('a plain apply ends the trial, because a rollback would undo that document too', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.handle({ type: 'apply', config: on('carol') });
  cluster.runLong(2 * FOR_MS);
  deepEqual([cluster.place('db'), cluster.operation().state], ['carol', 'cancelled']);
});

test('a restart confirms nothing, however long the coordinator was away', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.runFor(SOON_MS);
  cluster.now += 86_400_000;
  cluster.restart();
  cluster.handle({ type: 'tick' });
  equal(cluster.state.durable.revision, 2, 'its data may be an old copy, until the nodes have reported');
  cluster.runFor(TAKEOVERS_MS);
  deepEqual([cluster.place('db'), cluster.operation().state], ['alice', 'failed']);
});

test('a clock that steps back does not lengthen the trial', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.runFor(SOON_MS);
  cluster.now -= 3_600_000;
  cluster.runLong(FOR_MS + 2_000);
  equal(cluster.operation().state, 'failed');
});

test('restored data rolls nothing back: it may lack the confirmation', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.restore();
  match(cluster.outcome(), /^failed: .* nobody knows whether revision 2 was confirmed/);
  match(tryOut(cluster, on('carol'), 'second').refused?.detail ?? '', /no safe rollback target/);
  cluster.runLong(2 * FOR_MS);
  equal(cluster.state.durable.revision, 2);
});

test('a stopped group that the trial removed returns stopped', () => {
  const cluster = Cluster.settled({ db: {}, old: {} });
  cluster.handle({ type: 'group-stop', group: 'old', operation: 'stop' });
  cluster.runFor(SOON_MS);
  tryOut(cluster, ruled({ db: {} }));
  cluster.runFor(SOON_MS);
  equal(cluster.state.durable.groups.old, undefined);
  cluster.runLong(2 * FOR_MS);
  deepEqual([cluster.group('old').shown, cluster.log], ['stopped', ['-old alice']]);
});

test('a trial without a rollback target is refused, and leaves no operation', () => {
  const cluster = running();
  for (let n = 1; n < MAX_STORED_REVISIONS; n++) equal(tryOut(cluster, on('bob'), `op${n}`).refused, undefined);
  match(tryOut(cluster, on('bob')).refused?.detail ?? '', /only 100 are kept/);
  cluster.state = emptyState('shop', 'h1', 'i1', cluster.now);
  match(tryOut(cluster, on('bob')).refused?.detail ?? '', /first document/);
  deepEqual([cluster.state.durable.revision, cluster.state.durable.operations], [0, {}]);
});

test('a copy from before the confirmation is known to be older, and rolls nothing back', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.runFor(SOON_MS);
  cluster.putBackAfter(() => cluster.handle({ type: 'confirm', revision: null }));
  cluster.runLong(2 * FOR_MS);
  deepEqual([cluster.state.durable.revision, cluster.place('db')], [2, 'bob']);
});

test('a coordinator delays the rollback until a node has reported', () => {
  const cluster = running();
  tryOut(cluster, on('bob'));
  cluster.restart();
  cluster.tickAfter(2 * FOR_MS);
  equal(cluster.state.durable.revision, 2);
  cluster.round();
  equal(cluster.state.durable.revision, 3);
});

test('a stopped group that one trial renamed and the next removed returns stopped', () => {
  const cluster = running();
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.runFor(SOON_MS);
  const renamed = Object.values(on('alice').groups).map((group) => ['sql', { ...group, name: 'sql' }] as const);
  tryOut(cluster, { ...on('alice'), groups: Object.fromEntries(renamed) });
  tryOut(cluster, ruled({}), 'second');
  cluster.runLong(2 * FOR_MS);
  deepEqual([cluster.group().shown, cluster.log], ['stopped', ['-db alice']]);
});
