/** The agent or its whole machine stops in the middle of its work, and resumes later. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monotonicMs, until } from '../lab/index.ts';
import { GROUP } from './cluster/cluster.ts';
import { AGENT_START_WAIT, LONG_LEASE } from './cluster/lease.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';
import type { Machine } from './machines/machine.ts';
import { newerPackage } from './machines/packages.ts';

/** When the kernel of this machine demoted DRBD for the last time; ms, on the clock of this process. */
async function demotedAtMs(machine: Machine): Promise<number> {
  const before = Date.now();
  const there = Number(await machine.mustExec('date +%s%3N'));
  const aheadMs = there - (before + Date.now()) / 2;
  const log = await machine.mustExec('journalctl -k -b -o short-unix --no-pager');
  const lines = log.split('\n').filter((line) => /drbd0: .*role\( Primary -> Secondary \)/.test(line));
  const at = Number(lines.at(-1)?.split(' ')[0]) * 1_000;
  ok(at > 0, `${machine.name} has demoted DRBD`);
  return at - aheadMs;
}

/** Reports how long before the grant to the other node the old owner was demoted, ms. */
async function demotedBeforeGrantMs({ log, cluster, owner }: Stage): Promise<number> {
  const { lastGrant } = await cluster.product.why(GROUP);
  equal(lastGrant?.cause, 'lease-expired');
  const earlierMs = Date.parse(lastGrant?.at ?? '') - (await demotedAtMs(owner));
  log(`demoted ${Math.round(earlierMs)} ms before the grant`);
  return earlierMs;
}

scenario('SIGSTOP of the agent: the guard fences the group, the other node is promoted', async (stage) => {
  const { cluster, owner, other } = stage;
  await owner.mustExec('systemctl kill --kill-whom=main --signal=SIGSTOP holdfast.service');
  await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 180_000 });
  await demotedBeforeGrantMs(stage);
  deepEqual(await cluster.holders(), [other.name]);
  equal((await owner.exec('pgrep -x mariadbd')).stdout, '', 'no database where the agent is stopped');
  // needed only if the guard has not killed the agent, which systemd would have restarted
  await owner.exec('systemctl kill --kill-whom=main --signal=SIGCONT holdfast.service');
});

/** The main process of each unit, and which version is installed. */
async function running(machine: Machine): Promise<Record<'agent' | 'guard' | 'database' | 'version', string>> {
  const pid = async (unit: string) => (await machine.mustExec(`systemctl show --value -p MainPID ${unit}`)).trim();
  const version = (await machine.mustExec('dpkg-query --show holdfast')).trim();
  const [agent, guard, database] = [await pid('holdfast'), await pid('holdfast-guard'), await pid('mariadb')];
  return { agent, guard, database, version };
}

scenario(
  'the package is upgraded on both nodes under load: new agents and guards, and the database does not notice',
  async (stage) => {
    const { log, cluster, owner, other, writer, sinceMs } = stage;
    const before = { owner: await running(owner), other: await running(other) };
    const epoch = (await cluster.product.why(GROUP)).lastGrant?.epoch;
    const dir = await mkdtemp(join(tmpdir(), 'holdfast-newer-'));
    try {
      const newer = await newerPackage(dir);
      for (const machine of [other, owner]) await cluster.product.install(machine, newer);
    } finally {
      await rm(dir, { recursive: true });
    }
    await cluster.product.healthy(GROUP);
    const after = { owner: await running(owner), other: await running(other) };
    for (const which of ['owner', 'other'] as const) {
      match(after[which].version, /\+newer\d+$/);
      notEqual(after[which].agent, before[which].agent, 'another agent');
      notEqual(after[which].guard, before[which].guard, 'another guard');
      equal(after[which].database, before[which].database, 'the same database');
    }
    equal((await cluster.product.why(GROUP)).lastGrant?.epoch, epoch, 'there was no new grant');
    log(`longest pause of the writer ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
    await cluster.configure({});
  },
  async (cluster) => {
    await cluster.configure({ lease: LONG_LEASE });
    await cluster.product.healthy(GROUP);
  },
);

/** A drop-in that keeps systemd from restarting the agent. */
const STAY_DOWN = '/run/systemd/system/holdfast.service.d/stay-down.conf';

scenario(
  'SIGKILL of the agent without a restart: the guard demotes DRBD before the group is granted elsewhere',
  async (stage) => {
    const { cluster, owner, other } = stage;
    await owner.mustExec('systemctl kill --kill-whom=main --signal=SIGKILL holdfast.service');
    try {
      await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 120_000 });
      equal((await owner.exec('pgrep -x mariadbd')).stdout, '', 'no database where there is no agent');
      equal((await owner.exec('findmnt --noheadings /srv/mysql')).stdout, '', 'no file system');
      deepEqual(await cluster.holders(), [other.name]);
      deepEqual(await cluster.roles(), { [owner.name]: 'Secondary', [other.name]: 'Primary' });
      equal(
        (await owner.exec('systemctl is-active holdfast.service')).stdout.trim(),
        'failed',
        'the agent was not restarted',
      );
      const earlierMs = await demotedBeforeGrantMs(stage);
      ok(earlierMs > 0, `demoted ${-earlierMs} ms after the grant`);
    } finally {
      await owner.mustExec(`rm -f ${STAY_DOWN} && systemctl daemon-reload && systemctl reset-failed holdfast.service`);
      await owner.mustExec('systemctl start holdfast.service', { deadlineMs: 60_000 });
    }
  },
  async (cluster) => {
    // on an emulated processor a daemon-reload can hold the agent up for longer than the default lease
    await cluster.configure({ lease: LONG_LEASE });
    await cluster.product.healthy(GROUP);
    const owner = await cluster.owner();
    await owner.mustExec(
      `mkdir -p $(dirname ${STAY_DOWN}) && printf '[Service]\\nRestart=no\\n' > ${STAY_DOWN} && systemctl daemon-reload`,
    );
    await cluster.configure({});
    await cluster.product.healthy(GROUP);
  },
);

scenario(
  'the whole machine is suspended for longer than its lease: when it resumes, it leaves the group to the next owner',
  async (stage) => {
    const { log, cluster, owner, other, epoch } = stage;
    owner.freeze();
    try {
      await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 120_000 });
    } finally {
      owner.thaw();
    }
    const resumedMs = monotonicMs();
    await owner.ready();
    deepEqual(await cluster.holders(), [other.name], 'the holders of the address at the first login');
    // The resumed kernel may answer queued ARP requests before it schedules the guard.
    // Its replies are tolerated up to this point; any later one fails the scenario.
    const late = cluster.addresses.discard(({ mac, atMs }) => cluster.nameOf(mac) === owner.name && atMs >= resumedMs);
    const last = late.at(-1);
    if (last !== undefined)
      log(`${late.length} ARP replies within ${Math.round(last.atMs - resumedMs)} ms of resuming`);
    await cluster.demoted(owner);
    // The address also expires in the kernel, so its absence does not prove that the guard ran.
    const isFenced = async () =>
      (await cluster.product.events()).some(
        (event) => event.kind === 'agent.fuse-fired' && event.node === owner.name && event.epoch === epoch,
      );
    await until(isFenced, { ...AGENT_START_WAIT, what: `${owner.name} to report that its guard fenced the group` });
  },
);
