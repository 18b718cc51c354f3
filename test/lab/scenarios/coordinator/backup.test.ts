/**
 * Backup, restore and deletion of a cluster with real agents: clients notice no restore, and the group fails over afterwards.
 * Covers: worker/cluster/lifecycle worker/cluster/copy worker/decide/operations/backup worker/decide/operations/deletion worker/routes/backups cli/backup cli/commands/cluster-backup cli/commands/cluster-delete
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertNeverTwo, Cluster, documentOf, labUnavailable, repoRoot, resources, until, VIP } from '../../index.ts';
import { releasedBinary, releaseUnavailable } from '../../product/released.ts';
import {
  adopt,
  freshCoordinator,
  lose,
  tokenFile,
  unnoticed,
  useCoordinator,
  waitForRecoverySnapshots,
} from '../adopt-steps.ts';
import { safe } from '../outage-steps.ts';
import { clusterTest, lasting, names, runningOnAlice, stateDir, step } from '../steps.ts';

const document = documentOf(names, [resources.vip, resources.server]);
const options = { document, services: ['server'], timeoutMs: 300_000, check: assertNeverTwo } as const;
const FILE = '/srv/lab.backup';
const KEY = ['--key-file', '/srv/backup.key'];
const SLOW = { deadlineMs: 90_000 };

async function backUp(cluster: Cluster): Promise<void> {
  await cluster.lab.arbiter.writeFile('/srv/backup.key', 'a key of more than sixteen bytes\n', 0o600);
  if (cluster.names.length === names.length) await waitForRecoverySnapshots(cluster);
  await cluster.product.mustCli(['cluster', 'backup', FILE, ...KEY]);
}

const restore = ({ product }: Cluster, ...more: readonly string[]) =>
  product.cli(['cluster', 'restore', FILE, ...KEY, ...more], SLOW);

async function succeeds(command: ReturnType<typeof restore>): Promise<void> {
  const { code, stdout, stderr } = await command;
  equal(code, 0, `${stdout}${stderr}`);
}

const epochOf = async (cluster: Cluster) => (await cluster.status()).groups.web?.epoch ?? 0;

async function grantsAgain(cluster: Cluster): Promise<void> {
  const isOver = async () => (await cluster.status()).restored === undefined;
  await until(isOver, { deadlineMs: 40_000, what: 'the coordinator to grant again' });
  await cluster.healthy();
  await safe(cluster);
}

async function failsOver(cluster: Cluster): Promise<void> {
  await grantsAgain(cluster);
  const [owner, epoch] = [await cluster.settled('running'), await epochOf(cluster)];
  await cluster.host(owner).powerCut();
  await until(async () => (await cluster.settled('running')) !== owner, { deadlineMs: 30_000, what: 'a takeover' });
  ok((await epochOf(cluster)) > epoch);
  await cluster.host(owner).boot();
  await cluster.healthy('web', 40_000);
}

/** Makes changes that the backup lacks: a new owner, new keys, a revoked token. */
async function changeMuch(cluster: Cluster): Promise<void> {
  const { product } = cluster;
  await product.mustCli(['move', 'web', '--to', 'carol']);
  await cluster.host('bob').mustExec([product.binary, 'rekey']);
  await product.mustCli(['token', 'revoke', 'leaked']);
  const { keys } = JSON.parse(await product.mustCli(['cluster', 'rotate-key', '--json']));
  for (const name of names) {
    const knows = async () => (await cluster.host(name).readFile(`${stateDir}/node.json`)).includes(keys[0].publicKey);
    await until(knows, { deadlineMs: 20_000, what: `${name} to know the new key` });
  }
  await cluster.healthy();
  await safe(cluster);
}

async function tokensOf({ product }: Cluster): Promise<string[]> {
  const { tokens } = JSON.parse(await product.mustCli(['token', 'list', '--json']));
  return tokens.map(({ name }: { name: string }) => name);
}

clusterTest('a backup is restored over the running cluster', options, async (cluster, t) => {
  const { product } = cluster;
  await runningOnAlice(cluster);
  await product.mustCli(['token', 'create', 'leaked', '--role', 'admin']);
  await backUp(cluster);
  equal((await cluster.lab.arbiter.mustExec(['stat', '-c', '%a', FILE])).trim(), '600');
  await changeMuch(cluster);

  await step(t, 'nobody notices, keys and revocations stay, and it fails over', async (inner) => {
    const epoch = await epochOf(cluster);
    await unnoticed(cluster, inner, () => succeeds(restore(cluster, '--confirm', 'lab')));
    deepEqual([await cluster.settled('running'), await epochOf(cluster)], ['carol', epoch]);
    deepEqual(await tokensOf(cluster), []);
    await product.mustCli(['audit', 'verify']);
    await failsOver(cluster);
  });

  await step(t, 'a later document stays in force on the nodes until an operator decides', async (inner) => {
    await product.apply(`${document}# later\n`);
    await grantsAgain(cluster);
    await unnoticed(cluster, inner, async () => {
      const { code, stderr } = await restore(cluster, '--confirm', 'lab');
      equal(code, 75, stderr);
      match(stderr, /the nodes use revision 2.*holdfast apply FILE.*confirm-history/s);
      const again = await product.cli(['apply', '-', '--yes'], { input: document });
      equal(again.code, 1, 'the restored document is neither ignored nor put in force');
      match(again.stderr, /this is the restored document.*confirm-history/s);
      await product.mustCli(['cluster', 'confirm-history']);
      await grantsAgain(cluster);
    });
    equal((await product.mustCli(['config', 'get'])).trimEnd(), document.trimEnd());
  });
});

clusterTest('the coordinator loses its disk, and a backup is restored at its URL', options, async (cluster, t) => {
  const { product, lab } = cluster;
  const replaceDisk = async () => {
    await lose(cluster);
    await product.startCoordinator();
  };
  await runningOnAlice(cluster);
  await product.mustCli(['token', 'create', 'leaked', '--role', 'admin']);
  await backUp(cluster);

  await step(t, 'only the owner has changed since: one command, and it fails over', async (inner) => {
    await product.mustCli(['move', 'web', '--to', 'bob']);
    await grantsAgain(cluster);
    await unnoticed(cluster, inner, async () => {
      await replaceDisk();
      await succeeds(restore(cluster));
    });
    equal(await cluster.settled('running'), 'bob');
    deepEqual(await tokensOf(cluster), ['leaked']);
    await failsOver(cluster);
  });

  await step(
    t,
    'keys and tokens have changed since: `coordinator adopt` recovers them from the nodes',
    async (inner) => {
      if ((await cluster.settled('running')) !== 'alice') await product.mustCli(['move', 'web', '--to', 'alice']);
      await backUp(cluster);
      await changeMuch(cluster);
      await waitForRecoverySnapshots(cluster);
      await unnoticed(cluster, inner, async () => {
        await replaceDisk();
        const { code, stderr } = await restore(cluster, '--wait', '5s');
        equal(code, 75, stderr);
        match(stderr, /another URL or a later key, on one of them: holdfast coordinator adopt/);
        const alice = cluster.host('alice');
        await alice.writeFile(tokenFile, await lab.arbiter.readFile(`${product.dataDir}/admin.token`), 0o600);
        await succeeds(adopt(cluster, alice, product.url));
        await grantsAgain(cluster);
      });
      equal(await cluster.settled('running'), 'carol');
      deepEqual(await tokensOf(cluster), []);
      await failsOver(cluster);
    },
  );
});

clusterTest(
  'a backup is restored on another machine while the old coordinator runs, then the cluster moves there and is deleted',
  { ...options, spare: ['dave'] },
  async (cluster, t) => {
    const { product } = cluster;
    await runningOnAlice(cluster);
    await backUp(cluster);
    const url = await freshCoordinator(cluster);
    const there = ['--url', url, '--token-file', tokenFile];

    await step(t, 'the restored coordinator grants nothing, and the old one still fails over', async () => {
      await succeeds(restore(cluster, ...there, '--wait', '0s'));
      await failsOver(cluster);
      const { restored } = JSON.parse(await product.mustCli(['status', '--json', ...there]));
      deepEqual(restored.waitingFor, names);
    });

    await step(t, 'the old coordinator is stopped, and the nodes switch without downtime', async (inner) => {
      await grantsAgain(cluster);
      await unnoticed(cluster, inner, async () => {
        await lose(cluster);
        await succeeds(adopt(cluster, cluster.host('bob'), url));
        await useCoordinator(cluster, url);
        await grantsAgain(cluster);
      });
      await failsOver(cluster);
    });

    await step(
      t,
      'the cluster is deleted only when no group runs, and a new cluster of that name rejects its nodes',
      async () => {
        const remove = ['cluster', 'delete', 'lab', '--confirm', 'lab'];
        match((await product.cli(remove)).stderr, /groups run or may run: web \(on \w+\)\. Stop them first/);
        await product.apply(`cluster: lab\nnodes: [${names.join(', ')}]\ngroups: {}\n`);
        await until(async () => (await product.cli(remove)).code === 0, { deadlineMs: 30_000, what: 'the deletion' });
        deepEqual(cluster.observer.holders(VIP), []);
        await product.createCluster();
        await product.apply(document);
        await lasting(8_000, 'two leases');
        deepEqual(cluster.observer.holders(VIP), []);
        ok(Object.values((await cluster.status()).nodes).every(({ joined }) => !joined));
        const doctor = await cluster.host('alice').exec([product.binary, 'doctor', '--node-only']);
        match(doctor.stdout, /is not the cluster lab that this machine has joined/);
      },
    );
  },
);

clusterTest(
  'a standby follows a restore, keeps its snapshot after a deletion, and replicates the next cluster once that snapshot is deleted',
  { hosts: ['alice'], services: [], document: null, spare: ['dave'], check: assertNeverTwo },
  async (cluster) => {
    const { product, lab } = cluster;
    const dave = lab.host('dave');
    const listen = `${dave.address('uplink')}:8443`;
    const there = ['--url', `http://${listen}/`];
    await dave.writeFile(tokenFile, await lab.arbiter.readFile(`${product.dataDir}/admin.token`), 0o600);
    const serve = [product.binary, 'serve', '--listen', listen, '--data', product.dataDir];
    await dave.unit('holdfast-coordinator', [...serve, '--standby-of', product.url, '--token-file', tokenFile]).start();
    const follows = (what: string) =>
      until(async () => (await cluster.status()).standbys?.[0]?.behindMs === 0, { deadlineMs: 60_000, what });
    await follows('the first snapshot');
    await backUp(cluster);
    const { parts } = JSON.parse(await product.mustCli(['upgrade', '--json']));
    equal(parts.find(({ kind }: { kind: string }) => kind === 'standby').state, 'current');
    match((await restore(cluster, ...there)).stderr, /this coordinator is a standby: restore at/);

    await product.mustCli(['node', 'token', 'create', '--node', 'bob']);
    await succeeds(restore(cluster, '--confirm', 'lab'));
    await follows('the standby to follow the restore');
    ok(!(await lab.logs()).includes('rolled back to an older state'));

    const remove = ['cluster', 'delete', 'lab', '--confirm', 'lab'];
    match((await product.cli(remove)).stderr, /the standby at .* keeps its copy/);
    await product.createCluster();
    const refuses = async () => (await lab.logs()).includes('another cluster of this name');
    await until(refuses, { deadlineMs: 60_000, what: 'the standby to keep its snapshot' });
    match(await product.mustCli([...remove, ...there]), /the copy of cluster lab is deleted/);
    const hasSnapshot = async () =>
      /it has a copy of the cluster/.test((await product.cli(['status', ...there])).stderr);
    await until(hasSnapshot, { deadlineMs: 60_000, what: 'a snapshot of the new cluster' });
  },
);

const skip = labUnavailable() ?? releaseUnavailable() ?? false;

test('agents of the first release keep running through both kinds of restore', {
  skip,
  timeout: 240_000,
}, async (t) => {
  await using cluster = await Cluster.start({ binary: await releasedBinary(), services: ['server'], document });
  const { product, lab } = cluster;
  const binary = join(repoRoot, 'dist/holdfast');
  const where = ['--url', product.url, '--cluster', 'lab', '--token-file', `${product.dataDir}/admin.token`];
  const cli = (...words: readonly string[]) => lab.arbiter.exec([binary, 'cluster', ...words, ...where], SLOW);
  await runningOnAlice(cluster);
  await product.upgrade(product.coordinator, binary);
  await succeeds(cli('backup', FILE));
  await cluster.healthy();
  await product.mustCli(['move', 'web', '--to', 'bob']);
  await grantsAgain(cluster);
  await unnoticed(cluster, t, async () => {
    await succeeds(cli('restore', FILE, '--confirm', 'lab'));
    await grantsAgain(cluster);
    await lose(cluster);
    await product.startCoordinator();
    equal((await cli('restore', FILE, '--wait', '10s')).code, 75, 'these agents cannot report that they have switched');
    await succeeds(cli('confirm-history'));
    await grantsAgain(cluster);
  });
  await failsOver(cluster);
  await assertNeverTwo(cluster);
});
