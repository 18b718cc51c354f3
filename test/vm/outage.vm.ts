/** DRBD, the database and its writer while machines are lost one by one during a coordinator outage. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { monotonicMs, until } from '../lab/index.ts';
import { GROUP } from './cluster/cluster.ts';
import { assertNotPromoted, untilUpToDate } from './cluster/drbd.ts';
import { AGENT_START_WAIT, WATCHED_MS } from './cluster/lease.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';
import type { Machine } from './machines/machine.ts';

const GUARD_STATE = `perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new("/var/lib/holdfast/guard.sock"); print $s "state\\n"; while (<$s>) { print; last if /^end$/ }'`;

/** Stops the coordinator, and waits until the other node abstains. */
async function leaveAlone({ cluster, owner, other }: Stage): Promise<void> {
  await cluster.product.stopCoordinator();
  const needsNobody = async () =>
    new RegExp(`^group ${GROUP} .*~${other.name}`, 'm').test((await owner.exec(GUARD_STATE)).stdout);
  await until(needsNobody, { deadlineMs: 60_000, everyMs: 250, what: `${other.name} to abstain` });
}

const databaseOn = async (machine: Machine) => (await machine.mustExec('pgrep -x mariadbd')).trim();

scenario(
  'without the coordinator the standby is rebooted, then loses power: the database keeps writing, and the replica catches up each time',
  async (stage) => {
    const { log, cluster, owner, other, writer, epoch } = stage;
    const database = await databaseOn(owner);
    await leaveAlone(stage);
    for (const [what, lose] of [
      ['rebooted', () => other.reboot()],
      [
        'without power',
        async () => {
          await other.powerCut();
          await writer.acknowledgedAfter(monotonicMs(), 60_000);
          await other.start();
        },
      ],
    ] as const) {
      const sinceMs = monotonicMs();
      await lose();
      await writer.acknowledgedAfter(monotonicMs(), 60_000);
      log(`${other.name} ${what}: longest pause of the writer ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
      await untilUpToDate(cluster.machines);
      await writer.acknowledgedAfter(monotonicMs(), 60_000);
      log(`with its return: ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
    }
    deepEqual(await cluster.holders(), [owner.name]);
    await cluster.product.startCoordinator();
    await cluster.product.settled(GROUP, 'running', { on: owner.name });
    await cluster.product.healthy(GROUP);
    equal((await cluster.product.status()).groups[GROUP]?.epoch, epoch, 'it was never interrupted');
    equal(await databaseOn(owner), database, 'the same database');
    // move, so that all rows are verified on the replica that had to catch up
    await cluster.product.mustCli(['move', GROUP, '--to', other.name, '--wait', '3m']);
  },
);

/** The other node reports, and for as long as a takeover would take it serves nothing. */
async function keepsOut({ cluster, other }: Stage): Promise<void> {
  const reports = async () => typeof (await cluster.product.status()).nodes[other.name]?.lastSeenMs === 'number';
  await until(reports, { ...AGENT_START_WAIT, everyMs: 500, what: `${other.name} to report` });
  await assertNotPromoted(cluster, other);
  deepEqual(await cluster.holders(), []);
}

scenario(
  'without the coordinator the standby misses writes, then the owner dies: the outdated replica is not used, also after confirm-dead; the boot of the owner restores the group',
  async (stage) => {
    const { log, cluster, owner, other, writer } = stage;
    await leaveAlone(stage);
    await other.powerCut();
    await writer.acknowledgedAfter(monotonicMs(), 60_000);
    await owner.powerCut();
    await other.start();
    await cluster.product.startCoordinator();
    await keepsOut(stage);
    match((await cluster.product.cli(['why', GROUP])).stdout, new RegExp(`confirm-dead ${owner.name}`));

    await cluster.product.mustCli(['confirm-dead', owner.name, '--accept-risk=not-really-off']);
    await keepsOut(stage);
    const why = await cluster.product.why(GROUP);
    const refused = why.candidates.find(({ node }) => node === other.name);
    ok(refused?.eligible === false);
    log(`${other.name} is refused: ${JSON.stringify(refused.reasons)}`);

    await owner.start();
    await cluster.product.settled(GROUP, 'running', { on: owner.name, deadlineMs: 180_000 });
  },
);

scenario(
  'without the coordinator the standby is rebooted and catches up, then the owner dies and is confirmed dead: every acknowledged row is there',
  async (stage) => {
    const { log, cluster, owner, other, writer } = stage;
    await leaveAlone(stage);
    await other.reboot();
    await untilUpToDate(cluster.machines);
    await writer.acknowledgedAfter(monotonicMs(), 60_000);
    await owner.powerCut();
    await cluster.product.startCoordinator();
    await keepsOut(stage);
    await cluster.product.mustCli(['confirm-dead', owner.name, '--accept-risk=not-really-off']);
    const taken = await cluster.product
      .settled(GROUP, 'running', { on: other.name, deadlineMs: 2 * WATCHED_MS })
      .catch(() => undefined);
    if (taken !== undefined) return log(`${other.name} has taken it over`);
    // the coordinator may not know that the replica is complete: then an operator must confirm it, or the owner must
    // boot
    const refused = (await cluster.product.why(GROUP)).candidates.find(({ node }) => node === other.name);
    log(`${other.name} is refused: ${JSON.stringify(refused?.reasons)}`);
    await owner.start();
    await cluster.product.settled(GROUP, 'running', { on: owner.name, deadlineMs: 180_000 });
  },
);
