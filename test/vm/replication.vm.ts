/** Replication between the disks is cut: then one of them has old data, and must not be used. */
import { deepEqual, equal, notEqual, ok } from 'node:assert/strict';
import { monotonicMs, until } from '../lab/index.ts';
import { GROUP } from './cluster/cluster.ts';
import { assertNotPromoted, untilUpToDate } from './cluster/drbd.ts';
import { WATCHED_MS } from './cluster/lease.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';
import type { Machine } from './machines/machine.ts';
import { linkNames } from './machines/network.ts';

/** Asserts that a node without complete data does not get the group, for as long as a takeover would take. */
async function notTakenOver({ log, cluster, other }: Stage): Promise<void> {
  await assertNotPromoted(cluster, other);
  const why = await cluster.product.why(GROUP);
  notEqual(why.state, 'running');
  notEqual(why.lastGrant?.node, other.name, 'no grant to it');
  const refused = why.candidates.find(({ node }) => node === other.name);
  equal(refused?.eligible, false);
  ok(refused !== undefined && refused.reasons.length > 0);
  log(`${other.name} is refused: ${JSON.stringify(refused.reasons)}`);
  deepEqual(await cluster.holders(), []);
}

/** Waits until one machine's own view of DRBD, by `drbdadm COMMAND r0`, is this. */
async function waitForDrbd(machine: Machine, command: 'cstate' | 'dstate', matches: (text: string) => boolean) {
  await until(async () => matches((await machine.exec(`drbdadm ${command} r0`)).stdout.trim()), {
    deadlineMs: 60_000,
    everyMs: 250,
    what: `drbdadm ${command} on ${machine.name}`,
  });
}

scenario(
  'replication is cut, later the primary dies: the outdated node is not promoted, and the old one serves again',
  async (stage) => {
    const { log, cluster, owner, other, writer, sinceMs } = stage;
    await other.cut('replication');
    await waitForDrbd(owner, 'cstate', (text) => text !== 'Connected');
    // writes wait until the coordinator knows of the lost peer; then the owner continues alone
    await writer.acknowledgedAfter(monotonicMs(), 60_000);
    log(`writes were frozen for ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
    equal(await cluster.product.settled(GROUP, 'running'), owner.name);

    await owner.powerCut();
    await notTakenOver(stage);

    await owner.start();
    await cluster.product.settled(GROUP, 'running', { on: owner.name, deadlineMs: 120_000 });
    // replication is still cut
    await writer.acknowledgedAfter(monotonicMs(), 60_000);
  },
);

scenario(
  'the primary dies while its peer catches up: nothing is granted to the Inconsistent replica, and the old primary serves again',
  async (stage) => {
    const { cluster, owner, other, writer } = stage;
    await other.cut('replication');
    await waitForDrbd(owner, 'cstate', (text) => text !== 'Connected');
    await writer.acknowledgedAfter(monotonicMs(), 60_000);
    // so much that the peer cannot catch up before the power is cut
    await owner.mustExec('dd if=/dev/zero of=/srv/mysql/much bs=1M count=40 conv=fsync');
    for (const machine of cluster.machines) await machine.mustExec('drbdadm disk-options --resync-rate=1M r0');
    await other.repair('replication');
    await waitForDrbd(other, 'dstate', (text) => text.startsWith('Inconsistent'));
    await owner.powerCut();
    equal((await other.mustExec('drbdadm dstate r0')).trim().split('/')[0], 'Inconsistent');
    await notTakenOver(stage);

    await other.mustExec('drbdadm adjust r0');
    await owner.start();
    await cluster.product.settled(GROUP, 'running', { on: owner.name, deadlineMs: 180_000 });
    await owner.mustExec('rm /srv/mysql/much');
  },
);

scenario(
  'a peer is lost and the handler has given up: the agent asks in its place, and writes continue',
  async (stage) => {
    const { log, cluster, owner, other, writer, sinceMs } = stage;
    const handler = '/usr/lib/holdfast/holdfast-drbd';
    await owner.mustExec(`mv ${handler} ${handler}.kept && ln -s /bin/false ${handler}`);
    await other.cut('replication');
    await waitForDrbd(owner, 'cstate', (text) => text !== 'Connected');
    await writer.acknowledgedAfter(monotonicMs(), 90_000);
    log(`writes were frozen for ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
    await owner.mustExec(`mv ${handler}.kept ${handler}`);
    ok((await owner.mustExec('dmesg')).includes('fence-peer helper broken, returned 1'), 'the kernel had no answer');
    equal(await cluster.product.settled(GROUP, 'running'), owner.name);
    await other.repair('replication');
  },
);

scenario(
  'the disk of the secondary fails: the primary keeps running, and the diskless node is refused',
  async (stage) => {
    const { log, cluster, owner, other, writer } = stage;
    const { lastGrant: before } = await cluster.product.why(GROUP);
    await other.pullDisk();
    const refused = await until(
      async () =>
        (await cluster.product.why(GROUP)).candidates.find(({ node, eligible }) => node === other.name && !eligible),
      { deadlineMs: 60_000, everyMs: 250, what: `${other.name} to be refused` },
    );
    log(`${other.name} is refused: ${JSON.stringify(refused.reasons)}`);
    await writer.acknowledgedAfter(monotonicMs(), 60_000);
    equal(await cluster.product.settled(GROUP, 'running'), owner.name);
    equal((await cluster.product.why(GROUP)).lastGrant?.epoch, before?.epoch);
    // its disk is there again when it is switched on
    await other.powerCut();
  },
);

scenario('the agent dies in the middle of drbdadm up: the next agent attaches the disk', async (stage) => {
  const { cluster, owner, other } = stage;
  // recreates the state after an interrupted `up`: a connection and no disk
  const interrupted = [
    '#!/bin/sh',
    '[ "$1" = up ] || exec /sbin/drbdadm.real "$@"',
    'kill -STOP $PPID',
    'mv /sbin/drbdadm.real /sbin/drbdadm',
    'drbdadm up r0 && until drbdadm detach r0; do sleep 0.2; done && touch /run/up-interrupted',
    'kill -KILL $PPID',
  ];
  await other.mustExec(`cat > /sbin/drbdadm.new <<'END'\n${interrupted.join('\n')}\nEND`);
  await other.mustExec(
    'cd /sbin && chmod +x drbdadm.new && cp drbdadm drbdadm.real && mv drbdadm.new drbdadm && drbdsetup down r0',
  );
  await until(async () => (await other.exec('rm /run/up-interrupted')).code === 0, {
    deadlineMs: 120_000,
    everyMs: 500,
    what: 'drbdadm up to be interrupted',
  });
  await untilUpToDate([other]);
  await cluster.product.healthy(GROUP);
  equal(await cluster.product.settled(GROUP, 'running'), owner.name);
});

scenario('a new agent brings up a standby that has neither disk nor connection', async ({ cluster, owner, other }) => {
  await other.mustExec('drbdadm disconnect r0 && until drbdadm detach r0; do sleep 0.2; done');
  await other.mustExec('systemctl restart holdfast.service', { deadlineMs: 120_000 });
  await untilUpToDate([other]);
  await cluster.product.healthy(GROUP);
  equal(await cluster.product.settled(GROUP, 'running'), owner.name);
});

for (const link of linkNames)
  scenario(`${link} late and lossy: nothing is taken over, nothing is lost`, async (stage) => {
    const { log, cluster, owner, writer } = stage;
    const { lastGrant: before } = await cluster.product.why(GROUP);
    for (const machine of cluster.machines) await machine.impair(link, { delayMs: 40, lossPercent: 5 });
    const sinceMs = monotonicMs();
    for (let rows = 0; rows < 20 || monotonicMs() - sinceMs < WATCHED_MS; rows++)
      await writer.acknowledgedAfter(monotonicMs(), 60_000);
    const dropped = await until(async () => await owner.dropped(link), {
      deadlineMs: 60_000,
      everyMs: 500,
      what: 'a packet to be lost',
    });
    equal(await cluster.product.settled(GROUP, 'running'), owner.name);
    equal((await cluster.product.why(GROUP)).lastGrant?.epoch, before?.epoch);
    log(`${dropped} packets lost, longest pause ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
    for (const machine of cluster.machines) await machine.unimpair(link);
  });
