/** How the dashboard describes lost nodes. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { headlineOf } from '../../worker/dashboard/text/headline.ts';
import { needsOf } from '../../worker/dashboard/text/needs.ts';
import { Cluster } from './cluster.ts';

test('a node cut off only from the coordinator keeps running its groups, and is listed once', () => {
  const cluster = new Cluster({ db: { on: ['alice', 'bob'] }, web: { on: ['alice', 'bob'] } });
  cluster.kill('alice');
  cluster.runFor(4_100);
  cluster.keepReporting('bob', { promised: ['db', 'web'].map((group) => ({ group, epoch: 1 })) });
  cluster.runFor(20_000);
  const needs = needsOf(cluster.view);
  deepEqual(
    needs.map(({ note }) => note.kind),
    ['lost'],
  );
  match(needs[0]?.lines[0] ?? '', /^db and web keep running there, .* Check its connection to the coordinator\.$/);
});

test('a group that somebody has stopped is not called served', () => {
  const cluster = new Cluster({ db: { on: ['alice', 'bob'] }, web: { on: ['alice', 'bob'] } });
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.runFor(5_000);
  const { title, text } = headlineOf(cluster.view);
  deepEqual([title, text], ['db is stopped on purpose', 'Everything else is served.']);
  cluster.kill('bob');
  cluster.runFor(20_000);
  equal(headlineOf(cluster.view).title, 'Everything else is served, but bob is silent');
  match(cluster.descriptions.why, /^db is stopped and runs nowhere\n.*`holdfast group start db` starts it$/m);
  cluster.kill('alice');
  cluster.runFor(20_000);
  match(headlineOf(cluster.view).text, /db is stopped on purpose\.$/);
});

test('a group without a failover target is listed under the lost node that could run it', () => {
  const cluster = new Cluster({ db: { on: ['alice', 'carol'] }, mail: { on: ['bob', 'carol'] } });
  cluster.kill('alice');
  cluster.runFor(30_000);
  cluster.kill('bob');
  cluster.runFor(30_000);
  const alone = needsOf(cluster.view).map(({ note, lines }) => [
    note.subject,
    /Until it is back, no other node could take over .*?\./.exec(lines.join(' '))?.[0],
  ]);
  deepEqual(alone, [
    ['alice', 'Until it is back, no other node could take over db.'],
    ['bob', 'Until it is back, no other node could take over mail.'],
  ]);
});
