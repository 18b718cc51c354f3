/** Counting and sleeping on real workerd, with the binding that Cloudflare has. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { after, test } from 'node:test';
import { consequencesOf } from '../../../cli/backup/contents.ts';
import { checkText, statusText } from '../../../cli/text/status.ts';
import { restoredSchema } from '../../../schemas/api/backup.ts';
import { copyPageSchema } from '../../../schemas/api/copy.ts';
import { statusSchema } from '../../../schemas/api/status.ts';
import { DAY_MS } from '../../../schemas/cloudflare.ts';
import { documentOf, PATIENT_MS, startCoordinator } from '../../../test/coordinator/harness.ts';
import { Receiver } from '../../../test/coordinator/receiver.ts';
import { until } from '../../../test/lab/tools/until.ts';

const coordinator = await startCoordinator({ CLOUDFLARE_PLAN: 'free', PRIVATE_RECEIVERS: '1' });
after(() => coordinator.close());

/** Sets the coordinator's clock so many minutes past 01:00 UTC of tomorrow: no test meets a midnight. */
const NIGHT_IN_MS = DAY_MS + 3_600_000 - (Date.now() % DAY_MS);
const at = (minutes: number) =>
  coordinator.admin('POST', '/v1/test/clock', { offsetMs: NIGHT_IN_MS + minutes * 60_000 });
await at(0);

async function statusOf(cluster: string) {
  const status = statusSchema.parse((await coordinator.admin('GET', `/v1/clusters/${cluster}/status`)).body);
  ok(status.usage !== undefined);
  return { ...status, usage: status.usage };
}

const rowsOf = async (cluster: string) => (await statusOf(cluster)).usage.measures.rowsWritten.used;

test('each renewal counts as a row, and the count outlives the object', async () => {
  await coordinator.createCluster('shop', documentOf('shop', ['alice']));
  const alice = await coordinator.joinOwner('shop', 'alice', PATIENT_MS);
  const socket = await alice.connect();
  const renew = () =>
    socket.ask(alice.report({ leaseMs: PATIENT_MS, leases: [{ group: 'web', epoch: 1, voters: 1 }] }));
  await renew();
  const before = await rowsOf('shop');
  for (let times = 0; times < 20; times++) await renew();
  const rows = await rowsOf('shop');
  // the rest is for reports to the ledger and an alarm
  ok(rows - before >= 20 && rows - before <= 25, `${rows - before} rows`);

  await coordinator.createCluster('other');
  // the next report to the ledger is due
  await at(10);
  await statusOf('shop');
  await coordinator.evict('other', 'close');
  const { clusters, measures } = (await statusOf('other')).usage;
  ok(clusters === 2 && measures.rowsWritten.used > rows, 'another cluster receives the sum');
  await coordinator.evict('other', 'close');
  ok((await rowsOf('other')) > measures.rowsWritten.used);
});

test('workerd can hibernate the object of a cluster whose lease is being renewed', { timeout: 60_000 }, async () => {
  await coordinator.createCluster('asleep', documentOf('asleep', ['alice']));
  const alice = await coordinator.joinOwner('asleep', 'alice', PATIENT_MS);
  const socket = await alice.connect();
  const report = () => alice.report({ leaseMs: PATIENT_MS, leases: [{ group: 'web', epoch: 1, voters: 1 }] });
  const before = await socket.ask(report());
  // waits for pending timers: that of an engine which is awake would take two minutes
  await coordinator.evict('asleep', 'hibernate');
  const woken = await socket.ask(report());
  ok(woken.instance !== before.instance);
  equal(woken.leases[0]?.verdict, 'renewed');
});

test('an approaching limit degrades the status, and webhooks are notified once', async (t) => {
  const receiver = await Receiver.start();
  t.after(() => receiver.close());
  await coordinator.createCluster('busy');
  await coordinator.admin('POST', '/v1/clusters/busy/webhooks', { url: receiver.url, allowPrivate: true });
  for (const minutes of [15, 20, 25]) {
    // each writes several rows: so many in five minutes are more than the free plan allows
    for (let n = 0; n < 70; n++) await coordinator.admin('POST', '/v1/clusters/busy/nodes/alice/token');
    await at(minutes);
    await statusOf('busy');
  }
  const status = await until(
    async () => {
      const shown = await statusOf('busy');
      return shown.usage.exceeds === undefined ? undefined : shown;
    },
    { deadlineMs: 20_000, what: 'a warning' },
  );
  const { exit, line } = checkText(status);
  equal(exit, 1);
  match(line, /Cloudflare’s free plan runs out today at about .* NOTHING FAILS OVER/);
  match(statusText(status, { paint: (_, text) => text }), /rows written +[\d,]+ +[\d,]+ +100,000.*`lease: wan`/s);
  await receiver.count(1);
  match(receiver.received[0]?.body ?? '', /coordinator\.limit-near/);

  await coordinator.evict('busy', 'close');
  ok((await statusOf('busy')).usage.exceeds !== undefined);
  const events = await coordinator.sql('busy', "SELECT severity FROM event WHERE kind = 'coordinator.limit-near'");
  deepEqual(
    events.map(({ severity }) => severity).filter((severity) => severity === 'error'),
    ['error'],
  );
});

test('a deletion and a restore are counted, and a dry run warns if they exceed today’s remaining rows', async () => {
  await coordinator.createCluster('saved');
  const copies = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
    INSERT INTO event (at, kind, severity, detail) SELECT at, kind, severity, detail FROM n, event WHERE seq = 1`;
  await coordinator.sql('saved', copies);
  const pages = async (query: string) => [
    copyPageSchema.parse((await coordinator.admin('GET', `/v1/backups/saved${query}`)).body),
  ];
  const backup = { schema: 'holdfast/backup/v1', cluster: await pages(''), webhooks: await pages('?part=webhooks') };
  const restore = async (query: string) =>
    restoredSchema.parse((await coordinator.admin('PUT', `/v1/backups/saved${query}`, backup)).body);
  // a new cluster reads the ledger
  const entered = async (reader: string) => {
    await coordinator.createCluster(reader);
    return await rowsOf(reader);
  };

  const before = await entered('first');
  equal((await coordinator.admin('DELETE', '/v1/clusters/saved?confirm=saved')).status, 200);
  const deleted = await entered('second');
  ok(deleted - before > 1_000, `${deleted - before} rows`);

  // the busy cluster of the test before leaves nothing to spare
  const plan = await restore('?dryRun=1');
  match(consequencesOf(plan).join(), /it writes about 2,0\d\d rows, .* has only 0 to spare today/);
  await at(60);
  equal((await restore('?dryRun=1')).exceedsFreePlan, undefined, 'it has gone idle');
  await restore('');
  const beyond = (await entered('third')) - deleted - (plan.exceedsFreePlan?.rows ?? 0);
  ok(beyond >= 0 && beyond < 250, `${beyond} rows more than planned`);
});
