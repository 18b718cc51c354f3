/** Backup, restore and deletion against the coordinator on workerd. test/lab/scenarios/coordinator/backup.test.ts does them with real agents. */
import { deepEqual, doesNotReject, equal, match, ok } from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Backup } from '../../schemas/api/backup.ts';
import { ADMIN_TOKEN, documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';
import { Receiver } from '../../test/coordinator/receiver.ts';
import { until } from '../../test/lab/tools/until.ts';
import { pack, unpack } from '../backup/format.ts';
import { type Machine, ran } from '../testing/terminal.ts';

const coordinator = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
const receiver = await Receiver.start();
const directory = await mkdtemp(join(tmpdir(), 'holdfast-backup-'));
after(() => Promise.all([coordinator.close(), receiver.close(), rm(directory, { recursive: true })]));

const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: ADMIN_TOKEN };
const cli = (line: string, machine: Machine = {}) =>
  ran(line.split(' '), { ...machine, env: { ...env, ...machine.env } });

async function must(line: string, machine?: Machine): Promise<string> {
  const { exit, out, err } = await cli(line, machine);
  equal(exit, 0, `${line}: ${err}`);
  return out;
}

const get = async (cluster: string, path: string) =>
  (await coordinator.admin('GET', `/v1/clusters/${cluster}/${path}`)).body;
const post = async (cluster: string, path: string, body: object = {}) =>
  (await coordinator.admin('POST', `/v1/clusters/${cluster}/${path}`, body)).body;
const webhookOf = (cluster: string) =>
  post(cluster, 'webhooks', { url: receiver.url, allowPrivate: true, events: ['*'] });
const reported = (cluster: string) =>
  receiver.received.map(({ json }) => json.data).filter((data) => data.cluster === cluster);
const isNotified = (cluster: string, kind: string) =>
  until(() => reported(cluster).some((data) => data.kind === kind), { deadlineMs: 30_000, what: kind });

async function backUp(cluster: string): Promise<string> {
  const file = join(directory, `${cluster}.backup`);
  await must(`cluster backup ${file} --cluster ${cluster}`);
  return file;
}

/** A file with a good checksum and other contents. */
async function edited(file: string, edit: (backup: Backup) => void): Promise<string> {
  const read = unpack(await readFile(file));
  ok(read.ok);
  edit(read.backup);
  return pack(read.head, JSON.stringify(read.backup)).text;
}

test('a deleted cluster is fully restored, is marked as restored, and sends no notice twice', async () => {
  await coordinator.createCluster('shop', documentOf('shop', ['alice']));
  await webhookOf('shop');
  await coordinator.join('shop', 'alice');
  await post('shop', 'groups/web/stop');
  await post('shop', 'tokens', { name: 'ci', role: 'admin' });
  await isNotified('shop', 'group.stop-requested');
  const file = await backUp('shop');
  equal((await stat(file)).mode & 0o777, 0o600);
  equal((await get('shop', 'status')).standbys, undefined, 'a backup is no standby');
  const lasting = () => Promise.all(['config', 'config/history', 'keys', 'tokens'].map((path) => get('shop', path)));
  const before = await lasting();
  const [{ events }, { lines }] = [await get('shop', 'events'), await get('shop', 'audit/chain')];
  match(lines.at(-1).what, /^GET \/v1\/backups\/shop/);
  await must('cluster delete shop --confirm shop');

  match(await must(`cluster restore ${file} --dry-run`), /1 node, 1 group, 1 token, 1 webhook.*work again.*: ci/s);
  equal((await get('shop', 'status')).code, 'cluster-unknown');
  const result = JSON.parse(await must('cluster restore - --wait 0s --json', { stdin: await readFile(file) }));
  deepEqual([result.replaces, result.waiting.waitingFor, result.waiting.gathers], ['nothing', ['alice'], {}]);
  deepEqual(await lasting(), before);
  deepEqual((await get('shop', 'events')).events.slice(0, events.length), events);
  deepEqual((await get('shop', 'audit/chain')).lines.slice(0, lines.length), lines);
  match((await get('shop', 'audit')).entries.at(-1).what, /^PUT \/v1\/backups\/shop/);
  await must('audit verify --cluster shop');
  await isNotified('shop', 'coordinator.restored');
  equal(reported('shop').filter(({ kind }) => kind === 'group.stop-requested').length, 1);
  match((await cli('cluster delete shop --confirm shop')).err, /does not know yet what runs/);
});

test('a backup without members is restored at once, and the output names the next step', async () => {
  await coordinator.createCluster('vacant', documentOf('vacant', ['alice']));
  const file = await backUp('vacant');
  await must('cluster delete vacant --confirm vacant');
  match(
    await must(`cluster restore ${file}`),
    /waits for a node to report\n.*coordinator adopt.*if there is none, join one/,
  );
});

test('opening an incident leaves no cursor open, which would keep a restore from dropping its table', async () => {
  await coordinator.createCluster('outage', documentOf('outage', ['alice', 'bob']));
  await webhookOf('outage');
  await coordinator.joinOwner('outage', 'alice');
  // the search for the incident's first sign ends at the newest of these events, with rows left to read
  const running = `(${Date.now()}, 'group.running', 'info', 'web', '')`;
  await coordinator.sql(
    'outage',
    `INSERT INTO event (at, kind, severity, service_group, detail) VALUES ${Array(3).fill(running)}`,
  );
  await isNotified('outage', 'group.lease-expired');
  await coordinator.sql('outage', 'CREATE TABLE scratch (id)');
  await doesNotReject(coordinator.sql('outage', 'DROP TABLE scratch'));
});

test('a restore over the same cluster asks for its name, and keeps keys, members, revocations and logs', async () => {
  await coordinator.createCluster('live', documentOf('live', ['alice', 'bob', 'carol']));
  const { webhook } = await webhookOf('live');
  await coordinator.join('live', 'bob');
  await post('live', 'tokens', { name: 'leaked', role: 'admin' });
  const file = await backUp('live');
  await coordinator.admin('DELETE', '/v1/clusters/live/tokens/leaked');
  await coordinator.admin('DELETE', '/v1/clusters/live/nodes/bob');
  const { keys } = await post('live', 'keys/rotate');
  const { secret } = await post('live', `webhooks/${webhook.id}/rotate-secret`);
  const later = await webhookOf('live');
  const alice = await coordinator.joinOwner('live', 'alice', PATIENT_MS);
  const socket = await alice.connect();
  await coordinator.apply('live', documentOf('live', ['alice', 'carol']));
  const { events } = await get('live', 'events');

  const restore = `cluster restore ${file} --wait 0s`;
  const unasked = await cli(restore);
  equal(unasked.exit, 64);
  match(
    unasked.err,
    new RegExp(`revision 2 .* by revision 1.*stay revoked: leaked.*${later.webhook.id}.*--confirm live`, 's'),
  );
  match((await cli(restore, { answer: 'yes' })).err, /that is not “live”; nothing was changed/);
  equal((await cli(`${restore} --confirm shop`)).exit, 64);
  equal((await get('live', 'status')).restored, undefined);

  await must(restore, { answer: 'live' });
  await socket.closed;
  const status = await get('live', 'status');
  deepEqual([status.revision, status.restored.revision, status.restored.waitingFor], [1, 2, ['alice']]);
  equal(status.nodes.bob.state, 'removed');
  deepEqual((await get('live', 'keys')).keys, keys);
  deepEqual((await get('live', 'tokens')).tokens, []);
  deepEqual((await get('live', 'events')).events.slice(0, events.length), events);
  deepEqual(await coordinator.sql('live', 'SELECT id, secret FROM webhook', 'WEBHOOKS'), [{ id: webhook.id, secret }]);
  deepEqual(await coordinator.sql('live', 'SELECT epoch FROM highest_epoch'), [{ epoch: 1 }]);
  const claims = [{ group: 'web', renewal: null, seenForMs: 0 }];
  deepEqual((await alice.signedPost('report', alice.report({ claims }))).body.grants, [], 'nothing is granted');
  await must('audit verify --cluster live');
});

test('a backup that is newer, foreign or cannot be written changes nothing, and one of an older schema is migrated', async () => {
  await coordinator.createCluster('strict', documentOf('strict', ['alice']));
  await webhookOf('strict');
  const file = await backUp('strict');
  await coordinator.apply('strict', documentOf('strict', ['bob']));
  const versioned = (part: 'cluster' | 'webhooks', version: number) => (backup: Backup) => {
    for (const page of backup[part]) page.version = version;
  };
  const changesOf = (backup: Backup, table: string) =>
    backup.cluster.flatMap(({ changes }) => changes).filter((change) => change.table === table);
  const refused: readonly (readonly [(backup: Backup) => void, RegExp])[] = [
    [versioned('cluster', 99), /of a newer release \(data of version 99/],
    [versioned('webhooks', 99), /webhooks of the backup cannot be restored: they are of a newer release/],
    [
      (backup) => changesOf(backup, 'cluster')[0]?.rows[0]?.splice(2, 1, 'other'),
      /another cluster with the name strict/,
    ],
    [
      (backup) => changesOf(backup, 'revision')[0]?.columns.splice(1, 1, 'odd'),
      /nothing was changed: revision has no column/,
    ],
  ];
  const restore = 'cluster restore - --confirm strict --wait 0s';
  for (const [edit, message] of refused) {
    const { exit, err } = await cli(restore, { stdin: await edited(file, edit) });
    match(err, message);
    equal(exit, 1);
  }
  match((await cli(`cluster restore ${file} --cluster shop`)).err, /is of the cluster strict, not shop/);
  const { revision, restored } = await get('strict', 'status');
  deepEqual([revision, restored, (await get('strict', 'webhooks')).webhooks.length], [2, undefined, 1]);
  equal((await get('strict', 'audit')).entries.at(-1).status, 409);

  const older = await edited(file, (backup) => {
    versioned('cluster', 6)(backup);
    for (const page of backup.cluster) page.changes = page.changes.filter(({ table }) => table !== 'cluster_key');
  });
  const { keys } = await get('strict', 'keys');
  await must(restore, { stdin: older });
  deepEqual([(await get('strict', 'status')).revision, (await get('strict', 'keys')).keys], [1, keys]);
  deepEqual((await get('strict', 'incidents')).incidents, []);
});

test('a backup replaces data that a newer release has left, and an interrupted deletion is completed', async () => {
  await coordinator.createCluster('back', documentOf('back', ['alice']));
  const file = await backUp('back');
  await coordinator.sql('back', 'UPDATE schema_version SET version = 99');
  await coordinator.evict('back', 'close');
  match((await cli('cluster delete back --confirm back')).err, /cannot tell what runs: .* schema version 99/);
  equal(JSON.parse(await must(`cluster restore ${file} --confirm back --wait 0s --json`)).replaces, 'unreadable');
  equal((await get('back', 'status')).revision, 1);

  await coordinator.createCluster('half');
  await coordinator.sql('half', 'DROP TABLE schema_version');
  await coordinator.evict('half', 'close');
  match((await cli('cluster delete half', { answer: 'half' })).err, /an earlier deletion was interrupted/);
  match(await must('cluster delete half'), /was deleted already/);
});

test('a restore that was interrupted before the webhooks completes at the next start', async () => {
  await coordinator.createCluster('cut');
  const { webhook } = await webhookOf('cut');
  const read = unpack(await readFile(await backUp('cut')));
  ok(read.ok);
  await coordinator.admin('DELETE', `/v1/clusters/cut/webhooks/${webhook.id}`);
  const webhooks = {
    pages: read.backup.webhooks,
    cluster: 'cut',
    origin: coordinator.origin,
    newest: 0,
    keepsLogs: true,
  };
  const line = { who: 'a', whoId: 'a', role: 'admin', what: 'PUT /v1/backups/cut', before: null, repeatable: null };
  const record = JSON.stringify({ id: '1', result: { cluster: 'cut', revision: 0 }, line, webhooks });
  await coordinator.sql('cut', 'CREATE TABLE unfinished_restore (id TEXT PRIMARY KEY, record TEXT NOT NULL)');
  await coordinator.sql('cut', `INSERT INTO unfinished_restore VALUES ('1', '${record.replaceAll("'", "''")}')`);
  await coordinator.evict('cut', 'close');
  const isRecorded = async () => (await get('cut', 'audit')).entries.at(-1).what === line.what;
  await until(isRecorded, { deadlineMs: 30_000, what: 'the restore to be completed' });
  equal((await get('cut', 'webhooks')).webhooks[0].id, webhook.id);
});

test('a backup needs the administrator’s token, replaces no other file, and goes encrypted through a pipe', async () => {
  await coordinator.createCluster('piped');
  const { secret } = await post('piped', 'tokens', { name: 'own', role: 'admin' });
  for (const line of ['cluster backup -', 'cluster delete piped --confirm piped'])
    equal((await cli(`${line} --cluster piped`, { env: { HOLDFAST_TOKEN: secret } })).exit, 77);
  const key = join(directory, 'key');
  await writeFile(key, 'a key of sixteen bytes or more\n', { mode: 0o600 });
  for (const target of [key, directory])
    match((await cli(`cluster backup ${target} --cluster piped`)).err, /exists and is not a backup/);
  equal((await cli(`cluster backup ${directory}/no/file --cluster piped`)).exit, 74);
  match(
    (await cli('cluster backup - --cluster piped --key-file -', { stdin: 'short' })).err,
    /has 5 bytes, and needs 16/,
  );
  equal((await cli('cluster backup - --cluster piped', { terminal: true })).exit, 64);
  const stdin = await must(`cluster backup - --cluster piped --key-file ${key}`);
  const checked = await ran(['cluster', 'restore', '-', '--key-file', key, '--dry-run', '--offline', '--json'], {
    stdin,
  });
  const { schema, encrypted, contents } = JSON.parse(checked.out);
  deepEqual([schema, encrypted, contents.tokens], ['holdfast/backup-checked/v1', true, 1]);
  match((await cli('cluster restore -', { stdin })).err, /standard input is encrypted; nothing was changed/);
});

test('a deletion waits until nothing runs, leaves nothing, can be repeated, and frees the name', async () => {
  await coordinator.createCluster('old', documentOf('old', ['alice']));
  await webhookOf('old');
  const { secret } = await post('old', 'tokens', { name: 'ci', role: 'viewer' });
  const alice = await coordinator.joinOwner('old', 'alice', PATIENT_MS);
  const remove = 'cluster delete old --confirm old';
  match((await cli(remove)).err, /groups run or may run: web \(on alice\)\. Stop them first/);
  match((await cli(`${remove} --accept-risk not-really-off`)).err, /not every node is off: alice/);
  equal((await coordinator.admin('DELETE', '/v1/clusters/old?confirm=old')).status, 409);
  equal((await get('old', 'audit')).entries.at(-1).status, 409);
  await post('old', 'groups/web/stop');
  match((await cli(remove)).err, /web \(on alice\)/, 'its owner has not stopped it yet');
  const socket = await alice.connect();
  await socket.ask(alice.report({ leaseMs: PATIENT_MS, releases: [{ group: 'web', epoch: 1 }] }));
  match((await cli('cluster delete old')).err, /no terminal to ask.*--confirm old/s);
  equal((await coordinator.admin('DELETE', '/v1/clusters/old')).status, 422);

  const context = join(directory, 'holdfast', 'context.json');
  await mkdir(join(directory, 'holdfast'));
  await writeFile(context, JSON.stringify({ url: `${coordinator.origin}/`, cluster: 'old' }));
  await must('cluster delete old', { answer: 'old', env: { XDG_CONFIG_HOME: directory } });
  await socket.closed;
  deepEqual(JSON.parse(await readFile(context, 'utf8')), { url: `${coordinator.origin}/` });
  for (const object of ['CLUSTER', 'WEBHOOKS'] as const)
    deepEqual(await coordinator.sql('old', "SELECT name FROM sqlite_master WHERE name NOT GLOB '_*'", object), []);
  const { clusters, deleted } = JSON.parse(await must('cluster list --json'));
  ok(clusters.every(({ name }: { name: string }) => name !== 'old'));
  deepEqual([deleted[0].name, deleted[0].by], ['old', 'administrator']);
  match(await must(remove), /was deleted already/);
  match((await cli('cluster delete never --confirm never')).err, /there is no cluster never/);

  await coordinator.createCluster('old');
  deepEqual((await get('old', 'webhooks')).webhooks, []);
  equal((await alice.post('nonce', { node: 'alice' })).status, 401);
  equal((await cli('status --cluster old', { env: { HOLDFAST_TOKEN: secret } })).exit, 77);
});

test('a restore ends operations scheduled before and after the backup, with an event for each', async () => {
  await coordinator.createCluster('timed', documentOf('timed', ['alice', 'bob']));
  await coordinator.join('timed', 'alice');
  await must('move web --to alice --at +1h --cluster timed');
  const file = await backUp('timed');
  await must('move web --to bob --at +2h --cluster timed');
  await must(`cluster restore ${file} --confirm timed --wait 0s`);
  equal((await get('timed', 'status')).scheduled, undefined);
  const output = JSON.stringify((await get('timed', 'events')).events);
  match(output, /nobody knows whether the move of web to alice/);
  match(output, /the move of web to bob at \S+ will not happen/);
});

test('a backup follows a dangling symlink, and does not replace another cluster’s backup', async () => {
  for (const name of ['linked', 'neighbour']) await coordinator.createCluster(name);
  const [link, target] = [join(directory, 'link.backup'), join(directory, 'target.backup')];
  await symlink('target.backup', link);
  await must(`cluster backup ${link} --cluster linked`);
  match((await cli(`cluster backup ${link} --cluster neighbour`)).err, /is a backup of the cluster linked/);
  ok(unpack(Buffer.concat([Buffer.from('\ufeff'), await readFile(target)])).ok, 'also with a byte order mark');
});
