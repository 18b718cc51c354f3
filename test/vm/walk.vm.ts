/** Runs the DRBD recipe of docs/recipes.md verbatim on three fresh machines, then cuts the power of the owner. */
import { deepEqual, equal } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { monotonicMs, repoRoot, until } from '../lab/index.ts';
import { type Step, stepsOf } from '../lab/scenarios/walk.ts';
import { scenarioAlone } from './cluster/scenario.ts';
import { Writer } from './cluster/writer.ts';
import type { Machine } from './machines/machine.ts';
import { debFile } from './machines/packages.ts';
import { Rack } from './machines/rack.ts';

const SECTION = 'DRBD';
const MOST_COMMANDS = 9;
const VIP = '192.0.2.10';
const HOSTS = ['alice', 'bob', 'coordinator'];
/** The operator's workstation, with ssh to all three machines. Here that is the third machine itself. */
const YOURS = 'coordinator';
/** Long enough for an emulated processor to unpack packages or start a database. */
const COMMAND_MS = 240_000;
/** Resets the image's database to Debian's directory and bind address. The tuning for emulation stays. */
const AS_INSTALLED = `sed -i '/^datadir/d; /^bind-address/d' /etc/mysql/mariadb.conf.d/99-vm.cnf; systemctl enable --now mariadb`;

function section(document: string, title: string): string {
  const found = document.split(/^## /m).find((part) => part.startsWith(`${title}\n`));
  if (found === undefined) throw new Error(`there is no section “${title}”`);
  return found;
}

/** Prepares the machines as fresh Debian installations, before any step of the document. */
async function fresh(rack: Rack): Promise<void> {
  await Promise.all(
    rack.machines.map(async (machine) => {
      await machine.start();
      for (const file of [debFile('holdfast'), debFile('holdfast-coordinator')])
        await machine.copyIn(file, `/root/${basename(file)}`);
      if (machine.name !== YOURS) {
        await machine.mustExec(AS_INSTALLED, { deadlineMs: COMMAND_MS });
        return;
      }
      await machine.copyIn(rack.image.sshKey, '/root/.ssh/id_ed25519');
      await machine.write('/root/.ssh/config', 'StrictHostKeyChecking accept-new\n');
      await machine.mustExec('chmod 600 /root/.ssh/*');
    }),
  );
}

/** The state of the walk between two steps. */
interface Walk {
  readonly rack: Rack;
  readonly log: (text: string) => void;
  writer: Writer | undefined;
  /** The last known owner of the group. */
  owner: string;
  cutMs: number;
}

/** Waits until `holdfast status` shows that the group runs: on which node is the cluster's choice, but another one after a power cut. */
async function running(walk: Walk, group: string): Promise<void> {
  const line = new RegExp(`^${group} +running +(\\w+) .* (\\w+)$`, 'm');
  let seen = '';
  const there = async () => {
    seen = (await walk.rack.machine('coordinator').exec('holdfast status')).stdout;
    const [, node = '', next = ''] = line.exec(seen) ?? [];
    const isThere = node !== '' && (walk.cutMs === 0 ? next !== 'nobody' : node !== walk.owner && next === 'nobody');
    return isThere ? node : undefined;
  };
  const what = `${group} to run`;
  walk.owner = await until(there, { deadlineMs: COMMAND_MS, everyMs: 500, what }).catch((error: unknown) => {
    throw new Error(`${error instanceof Error ? error.message : error}; status shows:\n${seen}`, { cause: error });
  });
}

async function act(walk: Walk, [what = '', first = '']: readonly string[]): Promise<void> {
  switch (what) {
    case 'running':
      await running(walk, first);
      return await served(walk, walk.rack.machine(walk.owner));
    case 'power-cut':
      walk.cutMs = monotonicMs();
      return await walk.rack.machine(first === 'owner' ? walk.owner : first).powerCut();
    default:
      throw new Error(`the document asks for what this test cannot do: ${what}`);
  }
}

/** A client writes through the address, and every row that was acknowledged is there. */
async function served(walk: Walk, owner: Machine): Promise<void> {
  walk.writer ??= await Writer.start(walk.rack.network, VIP, owner);
  await walk.writer.acknowledgedAfter(monotonicMs(), COMMAND_MS);
  deepEqual(await walk.writer.missing(owner), [], 'rows that were acknowledged');
  if (walk.cutMs === 0) return;
  const { acknowledged } = walk.writer;
  const gap = walk.writer.longestGap(walk.cutMs);
  walk.log(`${acknowledged.length} rows acknowledged, none lost; outage ${(gap.ms / 1000).toFixed(1)} s`);
}

/** Runs one step. @returns the number of commands in it. */
async function follow(walk: Walk, step: Step): Promise<number> {
  switch (step.kind) {
    case 'action':
      await act(walk, step.words);
      return 0;
    case 'file':
      for (const place of step.places) {
        const [host = '', path = ''] = place.split(':');
        await walk.rack.machine(host).write(path, step.content);
      }
      return 0;
    case 'commands': {
      const { hosts, script } = step;
      const commands = script.trim().split('\n');
      for (const host of hosts)
        for (const command of commands)
          await walk.rack.machine(host === 'yours' ? YOURS : host).mustExec(command, { deadlineMs: COMMAND_MS });
      return commands.length;
    }
    default:
      return step satisfies never;
  }
}

scenarioAlone(
  'the DRBD recipe of docs/recipes.md: nine commands on fresh machines, then a power cut',
  async (log, signal) => {
    const rack = await Rack.create({ names: HOSTS, emptyDisks: true });
    const switchOff = () => void rack.close().catch(() => undefined);
    signal.addEventListener('abort', switchOff);
    const walk: Walk = { rack, log, writer: undefined, owner: '', cutMs: 0 };
    try {
      await fresh(rack);
      let commands = 0;
      for (const step of stepsOf(section(readFileSync(join(repoRoot, 'docs/recipes.md'), 'utf8'), SECTION)))
        commands += await follow(walk, step);
      equal(commands, MOST_COMMANDS, 'the number of commands in the recipe');
      const incident = await rack.machine('coordinator').mustExec('holdfast incident show last');
      log(`${commands} commands; holdfast incident show last:\n${incident}`);
    } catch (error) {
      const place = await rack.keep('walk');
      throw new Error(`${error instanceof Error ? error.message : error}\n(the machines' logs are in ${place})`, {
        cause: error,
      });
    } finally {
      signal.removeEventListener('abort', switchOff);
      walk.writer?.stop();
      await rack.close();
    }
  },
);
