/**
 * Runs the NFS recipe of docs/recipes.md verbatim. A kernel NFS client then keeps one file open and locked, and writes
 * through moves and failovers, while a second client requests the same lock.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { TWICE_RISK } from '../../schemas/resources/index.ts';
import { until } from '../lab/index.ts';
import { LEASE } from './cluster/lease.ts';
import type { Machine } from './machines/machine.ts';
import { longestPauseMs, NfsClient } from './recipes/nfs-client.ts';
import { COMMAND_MS, recipeScenario, type Walk } from './recipes/walk.ts';

const GROUP = 'files';
const EXPORT = '/srv/nfs/export';
const AS_INSTALLED = 'systemctl enable --now rpcbind.socket rpcbind nfs-client.target nfs-blkmap nfs-server';
const WAIT = { deadlineMs: COMMAND_MS, everyMs: 1_000 };

interface Clients {
  readonly writer: NfsClient;
  readonly contender: NfsClient;
}

async function startClients(machine: Machine, owner: Machine): Promise<Clients> {
  match(await machine.mustExec('findmnt --noheadings --output OPTIONS /mnt'), /vers=4\.2,.*hard/);
  await owner.mustExec(`install -d -o nobody ${EXPORT}/app`);
  const writer = await NfsClient.start(machine, 'writer', '/mnt/app/records');
  // On the same mount, the client's kernel would refuse the lock without asking the server. Another minor version has
  // its own client ID and connection.
  await machine.mustExec('mount -t nfs -o vers=4.1 192.0.2.10:/ /media');
  const contender = await NfsClient.start(machine, 'contender', '/media/app/records');
  equal((await owner.mustExec('ls /proc/fs/nfsd/clients | wc -l')).trim(), '2', 'clients that the server knows');
  return { writer, contender };
}

/** Asserts that the writer continues without an error, loses no record and keeps its lock. `fault` returns the next owner. */
async function survives(
  walk: Walk,
  { writer, contender }: Clients,
  name: string,
  fault: () => Promise<Machine>,
): Promise<void> {
  const before = (await writer.attempts()).length;
  const owner = await fault();
  const acknowledged = await writer.progress();
  const records = (await owner.mustExec(`cat ${EXPORT}/app/records`)).split('\n').slice(0, acknowledged.length);
  deepEqual(
    records,
    acknowledged.map((_, index) => String(index + 1)),
    `${name}: the records on ${owner.name}`,
  );
  const outcomes = new Set((await contender.progress()).map(({ outcome }) => outcome));
  deepEqual([...outcomes], ['refused'], `${name}: the lock requests of the second client`);
  const pause = (longestPauseMs(acknowledged.slice(before - 1)) / 1000).toFixed(1);
  walk.log(`${name}: writes paused for ${pause} s; ${owner.name} has all ${acknowledged.length} acknowledged records`);
}

async function move(walk: Walk, to: Machine): Promise<Machine> {
  await walk.holdfast(`move ${GROUP} --to ${to.name} --wait 3m`);
  const owner = await walk.running(GROUP);
  equal(owner.name, to.name);
  return owner;
}

/** Applies the document without `fence`, expects the warning, and applies the recipe's document again. */
async function warnsWithoutFence(walk: Walk): Promise<void> {
  equal((await walk.status(GROUP))?.risk, undefined);
  await walk.coordinator.mustExec("sed '/fence:/d' shop.yaml > unfenced.yaml");
  await walk.holdfast('apply unfenced.yaml --yes');
  const risk = await until(async () => (await walk.status(GROUP))?.risk, { ...WAIT, what: 'the warning' });
  deepEqual([risk.name, risk.resources.map(({ id }) => id)], [TWICE_RISK, ['nfs-server']]);
  await walk.holdfast('apply shop.yaml --yes');
}

/** Only a reset can stop the NFS server of a node whose agent hangs. */
async function freezeAgent(walk: Walk, owner: Machine): Promise<Machine> {
  const before = (await owner.console()).length;
  await owner.mustExec('systemctl kill --kill-whom=main --signal=SIGSTOP holdfast.service');
  const isReset = async () => (await owner.console()).slice(before).includes('Initiating system reboot');
  await until(isReset, { ...WAIT, what: `the watchdog to reset ${owner.name}` });
  const next = walk.peerOf(owner);
  await until(async () => (await walk.running(GROUP)) === next, { ...WAIT, what: `${next.name} to take over` });
  return next;
}

recipeScenario(
  'the NFS recipe of docs/recipes.md: a client keeps its open file and its lock through moves and failovers',
  { section: 'NFS server', asInstalled: AS_INSTALLED, lease: LEASE },
  async (walk) => {
    await walk.follow();
    const first = await walk.running(GROUP);
    const second = walk.peerOf(first);
    await warnsWithoutFence(walk);
    const clients = await startClients(walk.coordinator, first);

    await survives(walk, clients, 'move', async () => await move(walk, second));
    // the first node may still have the clients' former TCP connections
    await survives(walk, clients, 'immediate move back', async () => await move(walk, first));
    await survives(walk, clients, 'power cut', async () => {
      await first.powerCut();
      return await walk.running(GROUP, first);
    });
    await first.start();
    await walk.running(GROUP);
    await survives(walk, clients, 'move back after the boot', async () => await move(walk, first));
    await survives(walk, clients, 'frozen agent', async () => await freezeAgent(walk, first));

    await clients.writer.stop();
    const last = (await clients.contender.progress()).at(-1);
    ok(last?.outcome === 'granted', 'the second client gets the lock once the writer has ended');
  },
);
