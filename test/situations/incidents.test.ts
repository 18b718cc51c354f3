/** `incident`: outages as the clients of a group saw them, by the coordinator's own decisions and storage. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { incidentText } from '../../cli/text/incident.ts';
import { incidentStorySchema } from '../../schemas/api/incident.ts';
import { storyText } from '../../worker/dashboard/text/incidents.ts';
import { ruled } from '../../worker/decide/testing/cluster-with-agents.ts';
import { titleOf } from '../../worker/webhooks/formats/index.ts';
import { Cluster } from './cluster.ts';

const HOUR_MS = 3_600_000;

test('a power cut counts from the last renewal until the next node serves the group', () => {
  const cluster = new Cluster();
  const servedAt = cluster.now;
  cluster.kill('alice');
  cluster.runFor(20_000);
  const [incident, ...others] = cluster.incidents;
  deepEqual(others, []);
  deepEqual(
    [incident?.from, incident?.to, incident?.cause, incident?.state],
    ['alice', 'bob', 'lease-expired', 'over'],
  );
  equal(incident?.lastServedAt, new Date(servedAt).toISOString());
  equal(incident?.outageMs, Date.parse(incident?.closedAt ?? '') - servedAt);
});

test('one cause is one incident, whatever number of groups it hits; each of them has its own outage', () => {
  const on = ['alice', 'bob'];
  const cluster = new Cluster({ db: { on }, web: { on, after: ['db'] }, mail: { on } });
  cluster.kill('alice');
  cluster.runFor(20_000);
  const [incident, ...others] = cluster.incidents;
  deepEqual([others, incident?.groups?.toSorted()], [[], ['db', 'mail', 'web']]);
  const story = incidentStorySchema.parse({ schema: 'holdfast/incident/v1', alerts: [], ...cluster.incident('last') });
  equal(story.outages?.length, 3);
  match(
    incidentText(story),
    /^inc_\d+ {2}3 groups\n.*\n\nGROUP.*\n(?:(?:db|mail|web) +alice -> bob +over; outage .*\n){3}/,
  );
  for (const { id } of story.outages ?? []) equal(cluster.incident(id)?.incident.id, incident?.id, 'by any of them');

  cluster.reboot('alice');
  cluster.runFor(HOUR_MS);
  cluster.kill('bob');
  cluster.runFor(20_000);
  equal(cluster.incidents.length, 2, 'the next cause is another one');
});

test('of several groups, those that are served again are distinguished from those that are not', () => {
  const cluster = new Cluster({ db: { on: ['alice', 'bob'] }, web: { on: ['alice', 'carol'] } });
  cluster.kill('bob');
  cluster.runFor(10_000);
  cluster.kill('alice');
  cluster.runFor(60_000);
  const [open] = cluster.incidents;
  deepEqual([open?.groups?.toSorted(), open?.unserved], [['db', 'web'], ['db']]);
  equal(open && storyText(open), 'db is not served; web is again');
  match(cluster.descriptions.incident[0] ?? '', /^db, web {2}open: db {2}/);
  equal(cluster.failover(open?.id ?? ''), undefined);

  cluster.reboot('alice');
  cluster.runFor(30_000);
  const notice = cluster.failover(open?.id ?? '');
  match(
    notice?.summary ?? '',
    /^shop: failover of db, web: db runs again on alice; web from alice to carol: alice stopped answering; outage 1m 00s at most$/,
  );
  deepEqual([notice?.to, notice && titleOf(notice)], [undefined, 'shop: db, web run again']);
});

test('a failure shortly afterwards on another node is another incident', () => {
  const on = ['alice', 'bob'];
  const cluster = new Cluster({ db: { on }, mail: { on } });
  cluster.failingStarts.add('db/bob');
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
  cluster.runFor(8_000);
  cluster.failingStarts.clear();
  deepEqual([cluster.place('db'), cluster.place('mail'), cluster.incidents.length], ['alice', 'alice', 1]);
  for (const group of ['mail', 'db']) cluster.fail(group);
  cluster.runFor(8_000);
  deepEqual(
    cluster.incidents.map(({ group, groups = [group] }) => groups),
    [['mail', 'db'], ['db']],
  );
});

test('`from` is the last node that served the group, even after failed starts on others', () => {
  const cluster = new Cluster({ db: { on: ['alice', 'bob', 'carol'] } });
  cluster.failingStarts.add('db/bob');
  cluster.kill('alice');
  cluster.runFor(20_000);
  const [incident, ...others] = cluster.incidents;
  deepEqual([others, incident?.from, incident?.to], [[], 'alice', 'carol']);
  match(cluster.descriptions.why, /alice -> carol, epoch 3/);
});

test('a document that stopped a group is the cause of the incident', () => {
  const cluster = new Cluster();
  for (const node of ['alice', 'bob']) cluster.failingStarts.add(`db/${node}`);
  const servedAt = cluster.now;
  cluster.handle({ type: 'apply', config: ruled({ db: { on: ['alice', 'bob'], requires: 'uplink' } }) });
  cluster.fail('db');
  cluster.runFor(5_000);
  const [incident] = cluster.incidents;
  deepEqual([incident?.state, incident?.applied?.revision], ['open', 2]);
  match(incident?.trigger ?? '', /^revision 2; group\.failed-on-node on alice: /);
  equal(Date.parse(incident?.lastServedAt ?? '') >= servedAt, true);
});

test('status says since when a group is not served: as its incident, through every retry, until it is served', () => {
  const cluster = new Cluster({ db: { on: ['alice', 'bob', 'carol'] }, idle: { on: ['bob'] } });
  cluster.handle({ type: 'group-stop', group: 'idle', operation: 'stop' });
  cluster.runFor(5_000);
  const shown = () => cluster.answers.status.groups;
  deepEqual([shown().db?.unservedSince, shown().idle?.unservedSince], [undefined, undefined]);

  const failsAt = cluster.now + 100;
  const failed = { id: 'e1', kind: 'resource.failed', severity: 'warning', detail: 'ip: gone', group: 'db' } as const;
  cluster.keepReporting('alice', { events: [{ ...failed, agoMs: 0 }] });
  cluster.round();
  cluster.keepReporting('alice', { events: [] });
  for (const node of ['alice', 'bob', 'carol']) cluster.failingStarts.add(`db/${node}`);
  cluster.runFor(1_000);
  cluster.fail('db');
  cluster.round();
  const states = new Set<string | undefined>();
  const both = () => [shown().db?.unservedSince, cluster.incidents[0]?.lastServedAt];
  const since = new Date(failsAt).toISOString();
  for (let rounds = 0; rounds < 300; rounds++) {
    cluster.round();
    states.add(shown().db?.state);
    if (rounds % 50 === 0) deepEqual(both(), [since, since]);
  }
  deepEqual([...states].toSorted(), ['failed', 'starting']);
  cluster.failingStarts.clear();
  cluster.runFor(60_000);
  deepEqual([shown().db?.state, ...both()], ['running', undefined, since]);
});

test('in a planned move, too, status says since when a group is not served', () => {
  const cluster = new Cluster();
  cluster.agent('bob').groupReports.set('db', { state: 'starting' });
  const movedAt = cluster.now;
  cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'move' });
  cluster.runFor(5_000);
  const { state, unservedSince } = cluster.answers.status.groups.db ?? {};
  deepEqual([state, unservedSince, cluster.incidents], ['moving', new Date(movedAt).toISOString(), []]);
  cluster.agent('bob').groupReports.clear();
  cluster.runFor(1_000);
  equal(cluster.answers.status.groups.db?.unservedSince, undefined);
});

test('no incident opens for a move, or for an owner that was cut off in a pause and came back', () => {
  const cluster = new Cluster();
  cluster.handle({ type: 'pause', group: 'db', forMs: HOUR_MS, reason: 'a new switch' });
  cluster.runFor(5_000);
  cluster.cutOff('alice');
  cluster.runFor(60_000);
  cluster.cutOff('alice', false);
  cluster.runFor(5_000);
  deepEqual([cluster.place('db'), cluster.incidents], ['alice', []]);
});

test('an incident opens if an owner was assumed to keep running on a promise, and did not', () => {
  const cluster = new Cluster();
  const servedAt = cluster.now;
  cluster.kill('alice');
  cluster.runFor(4_100);
  cluster.keepReporting('bob', { promised: [{ group: 'db', epoch: 1 }] });
  cluster.runFor(4_000);
  deepEqual([cluster.descriptions.status.split(':')[0], cluster.incidents], ['DEGRADED', []]);
  cluster.keepReporting('bob', { promised: [] });
  cluster.runFor(5_000);
  const [incident, ...others] = cluster.incidents;
  deepEqual([others, incident?.from, incident?.to, incident?.state], [[], 'alice', 'bob', 'over']);
  equal(incident?.lastServedAt, new Date(servedAt).toISOString());
});

test('a group that is stopped after its owner died, and started later, opens no second incident', () => {
  const cluster = new Cluster();
  for (const node of ['alice', 'bob']) cluster.kill(node);
  cluster.runFor(10_000);
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.runFor(HOUR_MS / 10);
  cluster.reboot('bob');
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  cluster.runFor(8_000);
  const [incident, ...others] = cluster.incidents;
  deepEqual([cluster.place('db'), others, incident?.outageMs], ['bob', [], 10_000]);
});

test('a group that is down in a pause has an incident until it is served again', () => {
  const cluster = new Cluster();
  cluster.handle({ type: 'pause', group: 'db', forMs: HOUR_MS, reason: 'a new disk' });
  cluster.runFor(5_000);
  const fares = (state: 'running' | 'degraded', ip: 'running' | 'stopped') =>
    cluster.agent('alice').groupReports.set('db', { state, resources: [{ id: 'ip', state: ip }] });
  fares('degraded', 'stopped');
  cluster.runFor(30_000);
  equal(cluster.incidents[0]?.state, 'open');
  fares('running', 'running');
  cluster.runFor(1_000);
  const [incident] = cluster.incidents;
  deepEqual([incident?.state, incident?.outageMs, incident?.from], ['over', 30_000, 'alice']);
});

test('an owner that lost its lease while the coordinator was away counts from then, by its own event', () => {
  const { cluster, lostAt } = lostMeanwhile({ reportsEvent: true });
  const [incident, ...others] = cluster.incidents;
  deepEqual([others, incident?.state, incident?.from], [[], 'over', 'alice']);
  equal(incident?.lastServedAt, new Date(lostAt).toISOString());
  const seconds = ((incident?.outageMs ?? 0) / 1_000).toFixed(2);
  equal((incident?.outageMs ?? 0) > 28_000, true);
  match(cluster.descriptions.why, new RegExp(`outage +${seconds} s at most`));
});

test('without that event it counts from when it last held the lease, as far as is known', () => {
  const { cluster } = lostMeanwhile({ reportsEvent: false });
  const [, seconds] = /outage +(\S+) s at most/.exec(cluster.descriptions.why) ?? [];
  equal(Number(seconds) > 28, true, cluster.descriptions.why);
});

/** The coordinator is away for 30 s; after 2 s of them alice stops db, as no voter gives a promise. */
function lostMeanwhile({ reportsEvent }: { reportsEvent: boolean }): { cluster: Cluster; lostAt: number } {
  const cluster = new Cluster();
  const alice = cluster.agent('alice');
  const lost = { group: 'db', epoch: alice.groups.get('db')?.epoch ?? 0 };
  const lostAt = cluster.now + 2_000;
  cluster.now += 30_000;
  cluster.restart();
  alice.groups.clear();
  alice.releases.push({ ...lost, forced: true });
  const event = { id: 'e1', kind: 'agent.lease-lost', severity: 'error', detail: 'no promises', ...lost } as const;
  // it is sent 100 ms later
  if (reportsEvent) cluster.keepReporting('alice', { events: [{ ...event, agoMs: 28_100 }] });
  cluster.round();
  cluster.keepReporting('alice', { events: [] });
  cluster.runFor(20_000);
  return { cluster, lostAt };
}
