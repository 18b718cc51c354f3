/** A scenario as a test, on a cluster that it shares with the others. */
import { after, test } from 'node:test';
import { vmUnavailable } from '../machines/tools.ts';
import { type Disks, VmCluster } from './cluster.ts';
import { playOn, type Stage } from './play.ts';

/** Includes the set-up of a cluster, for a scenario that finds none. */
const SCENARIO_MS = 1_500_000;

interface SharedScenario {
  readonly name: string;
  /** Causes the fault and waits until the group runs again. */
  readonly play: (stage: Stage) => Promise<void>;
  /** Prepares the healthy cluster, before the checks begin. */
  readonly prepare: (cluster: VmCluster) => Promise<void>;
  readonly disks: Disks;
}

interface OwnScenario {
  readonly name: string;
  /** Makes its own machines, and switches them off at its end or when the signal comes. */
  readonly alone: (log: (text: string) => void, signal: AbortSignal) => Promise<void>;
}

/** One cluster for all scenarios: a boot takes longer than most of them. One that failed is not used again. */
let shared: Promise<VmCluster> | undefined;
let sharedDisks: Disks = 'replicated';

/**
 * A test on two virtual machines. After `play` every acknowledged row must be there, and exactly one node must be Primary
 * and have the address. What is still broken is repaired for the next test.
 */
export function scenario(
  name: string,
  play: SharedScenario['play'],
  prepare: SharedScenario['prepare'] = async () => undefined,
  disks: Disks = 'replicated',
): void {
  playAsTest({ name, play, prepare, disks });
}

/** A test on machines of its own. The shared ones are switched off before it. */
export function scenarioAlone(name: string, alone: OwnScenario['alone']): void {
  playAsTest({ name, alone });
}

function playAsTest(one: SharedScenario | OwnScenario): void {
  void test(one.name, { timeout: SCENARIO_MS }, async (t) => {
    const why = await vmUnavailable();
    if (why !== undefined) return t.skip(why);
    if ('alone' in one) {
      await closeShared();
      return await one.alone((text) => t.diagnostic(text), t.signal);
    }
    const { name, play, prepare, disks } = one;
    if (disks !== sharedDisks) await closeShared();
    sharedDisks = disks;
    shared ??= VmCluster.start(disks);
    const own = shared;
    const giveUp = () => {
      if (shared === own) shared = undefined;
    };
    let ended = false;
    // A timeout ends the test, but not its work, so close its cluster. The next test gets a new one.
    t.signal.addEventListener('abort', () => {
      if (ended) return;
      giveUp();
      own.then((cluster) => cluster.close()).catch(() => undefined);
    });
    try {
      const cluster = await own;
      await prepare(cluster);
      await playOn(cluster, play, (text) => t.diagnostic(text));
    } catch (error) {
      giveUp();
      const cluster = await own.catch(() => undefined);
      const failure =
        (await cluster?.failed(name, error)) ?? (error instanceof Error ? error : new Error(String(error)));
      // the reporter prints failures only at the end of the run
      process.stderr.write(`vm: ${name}: ${failure.message}\n`);
      throw failure;
    } finally {
      ended = true;
    }
  });
}

async function closeShared(): Promise<void> {
  const cluster = await shared?.catch(() => undefined);
  shared = undefined;
  await cluster?.close();
}

after(closeShared);
