/**
 * `fence: power` and `onStopFailure: fence`: the successor starts only after the owner is off (F5, F6).
 * Covers: node-agent/power worker/decide/power worker/decide/leases/power-off
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import {
  disksUnavailable,
  labUnavailable,
  monotonicMs,
  mustRun,
  resources,
  SharedDisk,
  setFault,
  signalAll,
  until,
} from '../../index.ts';
import { redfish } from '../../power/redfish.ts';
import { installServerNodes } from '../../product/packaged-node.ts';
import { leaseMs, runsOnlyOn, SETTLED_MS, takeoverMs } from '../outage-steps.ts';
import { fenceable, hang, ownedByAlice, pair, servedByBob, verifiedBmc, webWith } from '../power-steps.ts';
import { clusterTest, guardPid, lasting, step, webClient } from '../steps.ts';

const RECORDS = '/srv/data/records';
/** Prints each record's number once it is on the disk. */
const WRITER = `n=1; while echo $n >>${RECORDS} && sync ${RECORDS} /srv/data; do echo $n; n=$((n + 1)); sleep 0.05; done`;

clusterTest(
  'a hung owner that still writes to a shared disk is switched off before the successor mounts it',
  { ...fenceable, allow: ['mount=/srv/*'], skip: labUnavailable() ?? (await disksUnavailable()) },
  async (cluster, t) => {
    const { product, lab } = cluster;
    const disk = await SharedDisk.create(lab);
    const { power } = await verifiedBmc(cluster);
    await product.apply(
      webWith('fence: power', [`      - mount: ${disk.device} /srv/data ext4`, resources.vip, resources.server]),
    );
    const alice = await ownedByAlice(cluster);
    const client = await webClient(cluster);
    const acknowledged: { record: string; atMs: number }[] = [];
    await alice.spawn(['sh', '-c', WRITER], { onLine: (record) => acknowledged.push({ record, atMs: monotonicMs() }) });
    await until(() => acknowledged.length, { deadlineMs: 10_000, what: 'the first record' });

    // a successor that did not wait for the proof would have time to mount the disk
    power.offDelayMs = takeoverMs;
    product.agent(alice).kill('SIGSTOP');
    signalAll([guardPid(alice)], 'SIGSTOP');
    const hungMs = monotonicMs();
    await until(() => disk.users().includes('bob'), { deadlineMs: 90_000, everyMs: 2, what: 'bob to mount the disk' });
    deepEqual({ alice: alice.state.is, users: disk.users() }, { alice: 'off', users: ['bob'] });
    deepEqual(power.commands, ['off']);
    ok(
      acknowledged.some(({ atMs }) => atMs > hungMs + leaseMs),
      'alice kept writing after its lease had expired',
    );
    await servedByBob(client, hungMs);
    t.diagnostic(`${acknowledged.length} acknowledged records`);

    const stored = (await cluster.host('bob').readFile(RECORDS)).split('\n');
    deepEqual(
      stored.slice(0, acknowledged.length),
      acknowledged.map(({ record }) => record),
    );
    await product.mustCli(['group', 'stop', 'web']);
    await until(() => disk.users().length === 0, { deadlineMs: 30_000, what: 'bob to unmount the disk' });
    await mustRun(['e2fsck', '-fn', disk.image]);
  },
);

clusterTest('a stop fails for good', { ...fenceable, allow: ['ocf=holdfast-test:hangstop'] }, async (cluster, t) => {
  const { product } = cluster;
  const { power } = await verifiedBmc(cluster, redfish);
  const lines = [resources.vip, '      - { ocf: { agent: "holdfast-test:hangstop" }, timeouts: { stop: 2s } }'];
  const failToMove = async (setting: string) => {
    await product.apply(webWith(setting, lines));
    await setFault(await ownedByAlice(cluster), 'hangstop', 'hangstop', 'on');
    await product.cli(['move', 'web', '--to', 'bob', '--wait', '1s']);
  };

  await step(t, 'by default the group is blocked, and the node stays on', async () => {
    await failToMove('');
    await cluster.settled('waiting', { deadlineMs: 60_000 });
    await lasting(2 * SETTLED_MS, 'more than the delay before fencing');
    deepEqual(power.commands, []);
    await setFault(power.host, 'hangstop', 'hangstop', undefined);
    await cluster.settled('running', { deadlineMs: 60_000 });
  });

  await step(t, 'with `onStopFailure: fence` the node is switched off, and the group moves', async () => {
    await failToMove('onStopFailure: fence');
    await cluster.settled('running', { on: 'bob', deadlineMs: 90_000 });
    deepEqual(power.commands, ['off']);
    equal(power.host.state.is, 'off');
    equal((await cluster.status()).nodes.alice?.power?.attempt?.cause, 'stop-failed');
  });
});

clusterTest(
  'under systemd, the packaged unit runs fence_ipmilan and takes over from a hung owner',
  { ...fenceable, hosts: [], spare: pair, init: 'systemd' },
  async (cluster) => {
    const { lab, product } = cluster;
    const alice = cluster.host('alice');
    await installServerNodes([...lab.hosts.values()], lab.dir, product);
    await alice.onBoot(async () => void (await alice.mustExec(['systemctl', 'start', 'holdfast'])));
    const { power } = await verifiedBmc(cluster);
    await product.apply(webWith('fence: power'));
    await ownedByAlice(cluster);
    const client = await webClient(cluster);
    await hang(alice);
    await servedByBob(client, monotonicMs());
    deepEqual(power.commands, ['off']);
    await runsOnlyOn(cluster, 'bob');
  },
);
