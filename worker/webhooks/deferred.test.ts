/** Deferred notices, tested with the coordinator's real decisions and storage. */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ANY_START } from '../../messages/refusals.ts';
import { ATTENTION, FAILOVER, noticeSchema } from '../../schemas/api/webhook.ts';
import { Cluster } from '../../test/situations/cluster.ts';
import { addDevices, execute, loseOwner, POWER_FENCED, TIMED_OUT } from '../../test/situations/devices.ts';
import { newDatabase } from '../cluster/testing/storage.ts';
import { attentionAfterMs, isOfFullDisk } from './attention.ts';
import { type Addressed, sendDeferred, trackEvent } from './deferred.ts';
import { DEFERRED_TABLES, DeferredStore } from './deferred-store.ts';
import { endsAlarm, subjectOf, titleOf } from './formats/index.ts';
import { noticeOf, testNotice } from './notice.ts';

const ON = { on: ['alice', 'bob'] };
const MINUTE_MS = 60_000;
const origin = 'https://ha.example.org';

/** Follows a cluster as the object of webhooks does, each second. */
class Followed extends Cluster {
  readonly sent: string[] = [];
  /** The alarms that are open in PagerDuty. */
  readonly alarms = new Set<string>();
  /** How often the object's own alarm fired. Each time writes a row. */
  wakeUps = 0;
  readonly #deferred: DeferredStore;
  #taken: number;

  constructor(groups: ConstructorParameters<typeof Cluster>[0] = { db: ON, web: ON }) {
    super(groups);
    const { sql } = newDatabase();
    for (const table of DEFERRED_TABLES) sql.exec(table);
    this.#deferred = new DeferredStore(sql);
    this.#taken = this.ledger?.records.newestEvent() ?? 0;
  }

  async advance(ms: number): Promise<void> {
    for (const until = this.now + ms; this.now < until;) {
      this.runFor(1_000);
      await this.#follow();
    }
  }

  async #follow(): Promise<void> {
    const { records, incidents } = this.ledger ?? {};
    if (records === undefined || incidents === undefined) return;
    const events = records.eventsWithGrants(this.#taken, 1_000);
    const last = records.newestEvent();
    if (last === this.#taken) {
      if ((this.#deferred.dueAt() ?? Number.POSITIVE_INFINITY) > this.now) return;
      this.wakeUps += 1;
    }
    const ended = incidents.endedBetween(this.#taken + 1, last);
    for (const event of events) {
      const notice = noticeOf('shop', event, origin);
      this.#send(trackEvent(this.#deferred, notice, ended, this.now));
    }
    this.#taken = last;
    const reader = {
      outcome: async (opening: number) => ({ ok: true, value: incidents.outcome(opening, this.now) }) as const,
      status: async () => ({ ok: true, value: this.answers.status }) as const,
    };
    await sendDeferred(
      { cluster: 'shop', origin, taken: last },
      this.#deferred,
      reader,
      this.now,
      (addressed, settle) => {
        this.#send(addressed);
        settle();
      },
    );
  }

  #send(addressed: readonly Addressed[]): void {
    const events = [FAILOVER, ATTENTION];
    for (const { notice, isFor } of addressed) {
      noticeSchema.parse(notice);
      if (isFor({ events, format: 'slack' })) this.sent.push(notice.summary);
      if (!isFor({ events, format: 'pagerduty' })) continue;
      if (endsAlarm(notice.kind)) this.alarms.delete(subjectOf(notice));
      else this.alarms.add(subjectOf(notice));
    }
  }
}

/** `…` stands for anything. */
function matchAll(sent: readonly string[], ...wanted: readonly string[]): void {
  const pattern = (text: string) => new RegExp(`^${text.split('…').map(RegExp.escape).join('.*')}$`);
  equal(sent.length, wanted.length, sent.join('\n'));
  for (const [index, text] of wanted.entries()) match(sent[index] ?? '', pattern(text));
}

test('a node loses power: one notice for all its groups, and later that it does not come back', async () => {
  const cluster = new Followed();
  cluster.kill('alice');
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent, 'shop: failover of db, web from alice to bob: alice stopped answering; outage 4.… s at most');
  await cluster.advance(5 * MINUTE_MS);
  matchAll(cluster.sent.slice(1), 'shop: alice is lost: does not come back; no other node could take over db and web');
  cluster.reboot('alice');
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent.slice(2), 'shop: alice is back');
  deepEqual([...cluster.alarms], ['incident/inc_9']);
});

test('a resource warning that lasts alerts once, and its end resolves the alarm', async () => {
  const cluster = new Followed();
  async function report(warning: string | undefined, forMs: number): Promise<void> {
    cluster.agents.get('alice')?.groupReports.set('db', { resources: [{ id: 'ip', state: 'running', warning }] });
    await cluster.advance(forMs);
  }
  await report('transient', 10_000);
  await report(undefined, 10_000);
  await report('its job failed', 3 * MINUTE_MS);
  matchAll(cluster.sent, 'shop: db/ip has a warning on alice: its job failed');
  equal(cluster.alarms.size, 1);
  await report(undefined, 10_000);
  deepEqual([cluster.sent.length, cluster.alarms.size], [2, 0]);
});

test('a reboot causes only a failover notice', async () => {
  const cluster = new Followed();
  cluster.kill('alice');
  await cluster.advance(2 * MINUTE_MS);
  cluster.reboot('alice');
  await cluster.advance(10 * MINUTE_MS);
  equal(cluster.sent.length, 1, cluster.sent.join('\n'));
});

test('neither a planned move nor the shutdown of a drained node alerts', async () => {
  const cluster = new Followed();
  cluster.standby('alice');
  await cluster.advance(MINUTE_MS);
  cluster.kill('alice');
  await cluster.advance(10 * MINUTE_MS);
  deepEqual(cluster.sent, []);
});

test('no node is left for ten groups: people get one message at once, and one when all run again', async () => {
  const names = ['db', ...Array.from({ length: 9 }, (_, index) => `web${index}`)];
  const cluster = new Followed(Object.fromEntries(names.map((name) => [name, ON])));
  cluster.kill('alice');
  cluster.kill('bob');
  await cluster.advance(10_000);
  matchAll(cluster.sent, 'shop: db, web0, web1, web2, web3, web4, web5, web6 and 2 more are not served: …');
  equal(cluster.alarms.size, 10);
  await cluster.advance(MINUTE_MS);
  cluster.reboot('bob');
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent.slice(1), 'shop: failover of db, web0, …and 2 more from alice to bob: …');
  deepEqual([...cluster.alarms], []);
});

test('a node in maintenance may be cut off; an unserved group still alerts, and so does the node if it stays lost', async () => {
  const cutOff = new Followed({ db: ON });
  cutOff.handle({ type: 'node-maintenance', node: 'alice', forMs: 10 * MINUTE_MS, reason: 'a new disk' });
  await cutOff.advance(5_000);
  cutOff.cutOff('alice');
  await cutOff.advance(9 * MINUTE_MS);
  deepEqual(cutOff.sent, []);
  const dead = new Followed({ db: ON });
  dead.handle({ type: 'node-maintenance', node: 'alice', forMs: 10 * MINUTE_MS, reason: 'a new disk' });
  dead.kill('alice');
  await dead.advance(9 * MINUTE_MS);
  matchAll(dead.sent, 'shop: db is not served: alice, which has it, is in maintenance until …');
  await dead.advance(5 * MINUTE_MS);
  matchAll(dead.sent.slice(1), 'shop: failover of db from alice to bob: …', 'shop: alice is lost: …');
});

test('a node that is powered off in maintenance is rechecked with backoff', async () => {
  const cluster = new Followed({ db: ON, web: ON });
  cluster.handle({ type: 'node-maintenance', node: 'alice', forMs: 60 * MINUTE_MS, reason: 'a new disk' });
  await cluster.advance(5_000);
  cluster.cutOff('alice');
  await cluster.advance(30 * MINUTE_MS);
  ok(cluster.wakeUps > 10 && cluster.wakeUps < 100, `${cluster.wakeUps} times`);
  deepEqual(cluster.sent, []);
});

test('a paused group does not alert', async () => {
  const cluster = new Followed({ db: ON });
  cluster.handle({ type: 'pause', group: 'db', forMs: 60 * MINUTE_MS, reason: 'a new disk' });
  await cluster.advance(5_000);
  cluster.fail('db');
  await cluster.advance(10 * MINUTE_MS);
  deepEqual(cluster.sent, []);
});

test('groups that are down for different reasons are one message, which has each reason', async () => {
  const cluster = new Followed({ db: ON, web: { ...ON, after: ['db'] } });
  cluster.kill('alice');
  cluster.kill('bob');
  await cluster.advance(10_000);
  matchAll(cluster.sent, 'shop: db, web are not served: db: …; web: waits for db…');
});

test('a group that fails again meanwhile has a notice for each', async () => {
  const cluster = new Followed({ db: ON });
  cluster.fail('db');
  await cluster.advance(3_000);
  equal(cluster.place('db'), 'bob');
  cluster.kill('bob');
  cluster.handle({ type: 'cleanup', group: 'db' });
  await cluster.advance(MINUTE_MS);
  matchAll(
    cluster.sent,
    'shop: failover of db from alice to bob: it died; outage …',
    'shop: failover of db from bob to alice: bob stopped answering; outage …',
  );
});

test('a group that an operator stops during an outage sends no failover notice, and its alarm is resolved', async () => {
  const cluster = new Followed({ db: ON });
  cluster.kill('alice');
  cluster.kill('bob');
  await cluster.advance(10_000);
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent, 'shop: db is not served: …', 'shop: db is stopped');
  deepEqual([...cluster.alarms], []);
});

test('an owner cut off from the coordinator alerts once, after five minutes, naming the groups that it still runs', async () => {
  const cluster = new Followed();
  cluster.kill('alice');
  cluster.runFor(4_100);
  cluster.keepReporting('bob', { promised: ['db', 'web'].map((group) => ({ group, epoch: 1 })) });
  await cluster.advance(4 * MINUTE_MS);
  deepEqual([cluster.sent, cluster.alarms.size], [[], 0]);
  await cluster.advance(2 * MINUTE_MS);
  matchAll(
    cluster.sent,
    'shop: alice is lost: does not reach the coordinator; db and web keep running there; every group has another node',
  );
});

test('a node is drained while the other one dies: the alert names the command that helps', async () => {
  const cluster = new Followed({ db: ON, mail: { on: ['bob', 'carol'] } });
  cluster.standby('bob');
  await cluster.advance(10_000);
  cluster.kill('alice');
  await cluster.advance(6 * MINUTE_MS);
  matchAll(
    cluster.sent,
    'shop: db is not served: alice is lost, last seen …:… UTC; bob is drained: `holdfast node ready bob` lets it run there',
    'shop: alice is lost: does not come back; every group has another node',
  );
});

test('a node that refuses ten groups for one reason is one message', async () => {
  const names = ['db', ...Array.from({ length: 9 }, (_, index) => `web${index}`)];
  const cluster = new Followed(Object.fromEntries(names.map((name) => [name, ON])));
  const reason = 'the link of eth0 is down';
  cluster.keepReporting('bob', { refusals: names.map((group) => ({ group, resource: 'ip', reason })) });
  await cluster.advance(5 * MINUTE_MS);
  matchAll(cluster.sent, `shop: bob could not take over db, …and 2 more: ${reason}`);
  cluster.keepReporting('bob', { refusals: [] });
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent.slice(1), 'shop: bob could take over again');
  deepEqual([...cluster.alarms], []);
});

test('a full disk alerts once, and its alarm ends when there is room', async () => {
  const cluster = new Followed({ db: ON });
  const reason = 'nothing can be written in /var/lib/holdfast: no space left on the device';
  const event = { kind: 'agent.state-not-writable', severity: 'error', detail: reason } as const;
  cluster.keepReporting('bob', { refusals: [{ ...ANY_START, reason, ofNode: true }] });
  await cluster.advance(50_000);
  cluster.keepReporting('bob', { events: [{ ...event, id: 'bob-1', agoMs: 0 }] });
  await cluster.advance(5 * MINUTE_MS);
  matchAll(cluster.sent, `shop: bob could start nothing: ${reason}`);
  cluster.keepReporting('bob', { refusals: [], events: [] });
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent.slice(1), 'shop: bob could take over again');
  deepEqual([...cluster.alarms], []);
});

test('a node that dies again and again: the third failover within an hour says so', async () => {
  const cluster = new Followed({ db: ON });
  for (const operation of ['a', 'b', 'c']) {
    cluster.kill('alice');
    await cluster.advance(30_000);
    cluster.reboot('alice');
    await cluster.advance(30_000);
    cluster.handle({ type: 'move', group: 'db', to: 'alice', operation });
    await cluster.advance(10_000);
  }
  const failover = 'shop: failover of db from alice to bob: alice stopped answering; ';
  matchAll(
    cluster.sent,
    `${failover}outage …`,
    `${failover}outage …`,
    `${failover}3 failovers within an hour; outage …`,
  );
});

test('a scheduled move that fails alerts, although the group runs again at once; a manual one does not', async () => {
  const cluster = new Followed({ db: ON });
  cluster.failingStarts.add('db/bob');
  const move = { type: 'move', group: 'db', to: 'bob' } as const;
  const ofOperations = () => cluster.sent.filter((line) => line.includes('move failed'));
  cluster.handle({ ...move, operation: 'by-hand' });
  await cluster.advance(10_000);
  deepEqual(ofOperations(), []);
  cluster.handle({ type: 'cleanup', group: 'db' });
  cluster.handle({ type: 'schedule', action: move, at: cluster.now + 2_000, operation: 'at-night' });
  await cluster.advance(10_000);
  match(ofOperations().join('\n'), /^[^\n]*scheduled move failed: db[^\n]*at-night[^\n]*$/);
});

test('a notice is judged by its code, and by its text only if an older release stored it', () => {
  const base = { ...testNotice('shop', origin, '2026-11-22T11:00:00.000Z'), severity: 'error' } as const;
  const stored = { ...base, kind: 'operation.finished', detail: 'scheduled move failed: no node (op_1)' };
  equal(attentionAfterMs(stored), 0);
  equal(titleOf(stored), 'shop: scheduled move failed');
  const params = { type: 'move', state: 'failed', scheduled: false };
  equal(attentionAfterMs({ ...stored, code: 'operation.finished', params }), null);
  equal(attentionAfterMs({ ...stored, code: 'operation.finished/lost', detail: '' }), 0);
  const refusal = { ...base, kind: 'node.refuses', detail: 'could start nothing: the disk is full' };
  equal(isOfFullDisk(refusal), true);
  equal(isOfFullDisk({ ...refusal, code: 'node.refuses' }), false);
});

test('a timestamp in a node’s reason stays as written', async () => {
  const cluster = new Followed();
  const reason = 'the certificate expired at 2026-03-04T05:06:07.000Z';
  cluster.keepReporting('bob', { refusals: ['db', 'web'].map((group) => ({ group, resource: 'ip', reason })) });
  await cluster.advance(2 * MINUTE_MS);
  cluster.kill('alice');
  await cluster.advance(MINUTE_MS);
  matchAll(cluster.sent, `…could not take over…${reason}`, `…not served…last seen …:… UTC…${reason}…`);
});

test('a failed power device alerts at once, until it recovers', async () => {
  const cluster = new Followed();
  addDevices(cluster, { state: 'failed', detail: TIMED_OUT });
  await cluster.advance(1_000);
  deepEqual([...cluster.alarms], ['device/alice/bob']);
  addDevices(cluster);
  await cluster.advance(1_000);
  deepEqual([...cluster.alarms], []);
  matchAll(cluster.sent, `shop: a power device of alice has failed: …${TIMED_OUT}`, '… no longer fails');
});

test('a failed fencing alerts at once, until an attempt succeeds', async () => {
  const cluster = new Followed(POWER_FENCED);
  loseOwner(cluster, 'failed');
  await cluster.advance(1_000);
  deepEqual([...cluster.alarms], ['fence/alice']);
  execute(cluster, 'switched-off');
  await cluster.advance(1_000);
  deepEqual([...cluster.alarms], []);
  matchAll(cluster.sent, `shop: alice could not be fenced: …${TIMED_OUT}…`, 'shop: alice was fenced');
});
