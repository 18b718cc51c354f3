/** Runs the DRBD recipe of docs/recipes.md verbatim on three fresh machines, then cuts the power of the owner. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { monotonicMs } from '../lab/index.ts';
import { Writer } from './cluster/writer.ts';
import type { Machine } from './machines/machine.ts';
import { COMMAND_MS, recipeScenario, unknownAction, type Walk } from './recipes/walk.ts';

const MOST_COMMANDS = 9;
const VIP = '192.0.2.10';
/** Resets the image's database to Debian's directory and bind address. The tuning for emulation stays. */
const AS_INSTALLED = `sed -i '/^datadir/d; /^bind-address/d' /etc/mysql/mariadb.conf.d/99-vm.cnf; systemctl enable --now mariadb`;

/** The state between two actions of the recipe. */
interface State {
  writer?: Writer;
  owner?: Machine;
  cut?: { readonly machine: Machine; readonly atMs: number };
}

async function act(walk: Walk, state: State, words: readonly string[]): Promise<void> {
  const [action, subject = ''] = words;
  if (action === 'running') {
    state.owner = await walk.running(subject, state.cut?.machine);
    return await verifyRows(walk, state, state.owner);
  }
  if (action !== 'power-cut' || subject !== 'owner') return await unknownAction(words);
  ok(state.owner, 'the group has run before the power cut');
  state.cut = { machine: state.owner, atMs: monotonicMs() };
  await state.owner.powerCut();
}

/** Asserts that a client can write through the address, and that the owner has every acknowledged row. */
async function verifyRows(walk: Walk, state: State, owner: Machine): Promise<void> {
  state.writer ??= await Writer.start(walk.rack.network, VIP, owner);
  const { writer, cut } = state;
  await writer.acknowledgedAfter(monotonicMs(), COMMAND_MS);
  deepEqual(await writer.missing(owner), [], 'rows that were acknowledged');
  if (cut === undefined) return;
  const gap = writer.longestGap(cut.atMs);
  walk.log(`${writer.acknowledged.length} rows acknowledged, none lost; outage ${(gap.ms / 1000).toFixed(1)} s`);
}

recipeScenario(
  'the DRBD recipe of docs/recipes.md: nine commands on fresh machines, then a power cut',
  { section: 'DRBD', asInstalled: AS_INSTALLED },
  async (walk) => {
    const state: State = {};
    try {
      const commands = await walk.follow(async (words) => await act(walk, state, words));
      equal(commands, MOST_COMMANDS, 'the number of commands in the recipe');
      walk.log(`${commands} commands; holdfast incident show last:\n${await walk.holdfast('incident show last')}`);
    } finally {
      state.writer?.stop();
    }
  },
);
