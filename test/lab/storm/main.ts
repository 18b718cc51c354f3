/**
 * `npm run storm`: random faults on real processes, real kernels' addresses and real time, with a client that polls
 * every 20 ms and the observer of the laboratory watching all the time.
 *
 * The seed decides which faults come, in which order, how long they last and where they strike; CPU scheduling is not
 * controlled, so a repeated run meets the same faults and not the same microseconds. Ends with 1 if two hosts ever had
 * an address or ran nginx at the same time, if an invariant is reported as broken, or if the cluster does not settle
 * after its faults have ended.
 *
 * An operator's actions are mixed with the faults: see operations.ts, members.ts and replacement.ts. Watchdog resets
 * need `--lease default`, as a shorter lease leaves no room for a watchdog; the device is a fake, and the storm is its
 * timer. DRBD is not covered: its resources belong to the kernel, which all hosts share, so none of them could have a
 * replica of its own or lose it by a power cut. test/vm and the simulator cover it.
 */

import { parseArgs } from 'node:util';
import { awaitsOnlyDocument } from '../../../messages/restored.ts';
import { MAX_NODES } from '../../../schemas/limits.ts';
import { Random } from '../../sim/random.ts';
import { Client, type Cluster, labUnavailable, monotonicMs, until, VIP } from '../index.ts';
import { agentLog } from '../product/packaged-node.ts';
import { Refused } from './commands.ts';
import { hostFor, kinds, nextEpisode, type Planned } from './episodes.ts';
import type { End, Fault } from './faults.ts';
import { Field, isOn, type Lease, takeoverMsOf } from './field.ts';
import { type InjectedFault, Tally } from './tally.ts';

const NAMES = ['alice', 'bob', 'carol', 'dora', 'erik', 'frida', 'gustav', 'hanna'].slice(0, MAX_NODES);
/** All groups must run again within this time after the faults are repaired. */
const SETTLE_MS = 90_000;
/** A group that is still down after this time gets a `cleanup`: a node with a bad cable has given it up. */
const CLEANUP_AFTER_MS = 4_000;

/** A host counts as on for at most this time after its watchdog has expired. */
const RESET_MS = 1_000;

const USAGE = `npm run storm [-- OPTION…]
  --minutes N       how long faults are injected (5); the cluster settles after that
  --seed S          the faults of this seed; default: a random seed, printed at the end
  --hosts N         nodes, 2 to ${NAMES.length} (3)
  --lease PROFILE   fast (the default here), auto, lan or default; with default the last node has a watchdog
  --only KIND,…     these kinds of fault: ${kinds.join(', ')}
  --json            the report as JSON
Ends with 1 if two hosts ever had an address or ran the web server at once, if an invariant was broken, or if the cluster did not settle.`;

class UsageError extends Error {}

interface Options {
  readonly minutes: number;
  readonly seed: number;
  readonly hosts: readonly string[];
  readonly lease: Lease;
  readonly only: readonly string[] | undefined;
  readonly json: boolean;
}

/** @returns undefined when only help is asked for. @throws UsageError. */
function optionsOf(argv: readonly string[]): Options | undefined {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string' },
      hosts: { type: 'string', default: '3' },
      lease: { type: 'string', default: 'fast' },
      only: { type: 'string' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const seed = values.seed === undefined ? Math.floor(Math.random() * 2 ** 31) : Number(values.seed);
  const [minutes, hosts, { lease }] = [Number(values.minutes), Number(values.hosts), values];
  const only = values.only?.split(',');
  if (!(minutes > 0)) throw new UsageError('--minutes: more than 0');
  if (!Number.isInteger(seed) || seed < 0) throw new UsageError('--seed: a whole number');
  if (!Number.isInteger(hosts) || hosts < 2 || hosts > NAMES.length)
    throw new UsageError(`--hosts: 2 to ${NAMES.length}`);
  if (lease !== 'auto' && lease !== 'lan' && lease !== 'fast' && lease !== 'default')
    throw new UsageError('--lease: auto, lan, fast or default');
  const unknown = (only ?? []).filter((kind) => !kinds.includes(kind));
  if (unknown.length > 0)
    throw new UsageError(`--only: no fault ${unknown.join(', ')}; there are: ${kinds.join(', ')}`);
  return { minutes, seed, hosts: NAMES.slice(0, hosts), lease, only, json: values.json };
}

class Storm {
  readonly #options: Options;
  readonly #field: Field;
  readonly #client: Client;
  readonly #tally: Tally;
  readonly #beganMs = monotonicMs();
  #episodes = 0;
  /** `Field.replacements` when the document was last applied. */
  #replacements = 0;

  constructor(options: Options, field: Field, client: Client) {
    this.#options = options;
    this.#field = field;
    this.#client = client;
    this.#tally = new Tally(field, client);
  }

  get tally(): Tally {
    return this.#tally;
  }

  /** @returns the first problem, if any. */
  async run(): Promise<string | undefined> {
    const { seed, minutes, lease, only } = this.#options;
    const random = new Random(seed);
    const takeoverMs = takeoverMsOf(lease);
    while (monotonicMs() - this.#beganMs < minutes * 60_000) {
      const { planned, hasty } = nextEpisode(random, (own) => new Random(own), takeoverMs);
      const wanted = planned.filter(({ fault }) => only?.includes(fault.kind) ?? true);
      if (wanted.length === 0) continue;
      const problem = await this.#episode(wanted, hasty);
      if (problem !== undefined) return problem;
    }
    return await this.#settle();
  }

  async #episode(planned: readonly Planned[], hasty: boolean): Promise<string | undefined> {
    const number = ++this.#episodes;
    const sinceMs = monotonicMs();
    const taken = new Set<string>();
    const struck: InjectedFault[] = [];
    await Promise.all(
      planned.map(async ({ fault, place, delayMs, lastsMs, draw }) => {
        await sleep(delayMs); // the seed schedules the fault
        const begun = await this.#begin(fault, place, draw, taken);
        if (begun === undefined) return;
        struck.push(begun.struck);
        this.#tally.struck(begun.struck);
        await sleep(lastsMs); // the duration is the fault
        await this.#unlessReset(fault, begun.struck, begun.end);
        begun.struck.endMs = monotonicMs();
      }),
    );
    await this.#field.switchOn(this.#field.packaged);
    const repairedMs = monotonicMs();
    const problem = hasty ? await this.#served() : await this.#settle();
    const settleMs = monotonicMs() - repairedMs;
    const found = await this.#tally.since(sinceMs);
    const names = struck.map(({ kind, where, refused, beganMs, endMs = beganMs }) => {
      if (refused !== undefined) return `${kind} ${where} (refused: ${refused})`;
      const ms = endMs - beganMs;
      return `${kind} ${where}${ms < 100 ? '' : ` ${(ms / 1_000).toFixed(1)} s`}`;
    });
    for (const atMs of this.#field.watchdog?.resets ?? []) if (atMs >= sinceMs) names.push('watchdog reset');
    this.#log(
      `#${number} ${names.join(' + ') || 'nothing struck'}: ${found.changes} changes of owner, ${found.downtimeMs.toFixed(0)} ms without the web server, ${hasty ? 'served' : 'settled'} ${(settleMs / 1_000).toFixed(1)} s after`,
    );
    if (problem !== undefined) return problem;
    return found.overlaps.length === 0 ? undefined : `two owners: ${JSON.stringify(found.overlaps)}`;
  }

  async #begin(
    fault: Fault,
    place: number,
    draw: Random,
    taken: Set<string>,
  ): Promise<{ readonly struck: InjectedFault; readonly end: End } | undefined> {
    let where: string = fault.on;
    let begin: () => Promise<End | undefined>;
    if (fault.on === 'host') {
      const host =
        fault.target === undefined
          ? hostFor(this.#field, place, taken)
          : this.#field.cluster.lab.hosts.get(fault.target(this.#field) ?? '');
      if (host === undefined || !isOn(host)) return undefined;
      where = host.name;
      begin = () => fault.begin(this.#field, host);
    } else begin = () => fault.begin(this.#field, draw);
    const locks = fault.exclusive ? [where, 'exclusive'] : [where];
    if (locks.some((lock) => taken.has(lock))) return undefined;
    for (const lock of locks) taken.add(lock);
    const struck: InjectedFault = { kind: fault.kind, where, beganMs: monotonicMs(), endMs: undefined };
    const end = await this.#unlessReset(fault, struck, begin).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error;
      struck.refused = error.message;
      return undefined;
    });
    return { struck, end: end ?? (async () => undefined) };
  }

  /** Begins or ends a fault. That may fail on a host that its watchdog has reset meanwhile, which has ended the fault too. */
  async #unlessReset<T>(
    fault: Fault,
    { where, beganMs }: InjectedFault,
    step: () => Promise<T>,
  ): Promise<T | undefined> {
    const { watchdog } = this.#field;
    await watchdog?.idle();
    try {
      return await step();
    } catch (error) {
      const wasReset = watchdog?.host.name === where && watchdog.resets.some((atMs) => atMs >= beganMs - RESET_MS);
      if (wasReset && fault.exclusive !== true) return undefined;
      throw error;
    }
  }

  /** Waits until the web server responds, for at most 3 s. */
  async #served(): Promise<string | undefined> {
    const sinceMs = monotonicMs();
    const answered = () => (this.#client.lastAnswer?.sentMs ?? 0) >= sinceMs || monotonicMs() - sinceMs > 3_000;
    await until(answered, { deadlineMs: 5_000, everyMs: 20, what: 'a response, or 3 s' });
    return undefined;
  }

  /** Waits until all groups run and all nodes are ready. @returns the problem on a timeout. */
  async #settle(): Promise<string | undefined> {
    const { cluster, addresses, packaged } = this.#field;
    const { product } = cluster;
    const sinceMs = monotonicMs();
    let last = '';
    let cleanedMs = sinceMs;
    const isSettled = async () => {
      await this.#field.switchOn(packaged);
      const unheld = [...addresses].filter(([, address]) => cluster.observer.holders(address).length !== 1);
      const soon = monotonicMs() - sinceMs < 2_000;
      if (unheld.length > 0 && soon) return false;
      const result = await product.cli(['status', '--json']);
      if (result.code !== 0) return false;
      const { groups, nodes, restored } = JSON.parse(result.stdout) as Awaited<ReturnType<Cluster['status']>>;
      // new data may lack the latest revision, and cancels the rollback of a trial
      if (restored?.revision !== undefined || this.#replacements !== this.#field.replacements) {
        last = JSON.stringify({ restored });
        await this.#reapplyDocument();
        this.#replacements = this.#field.replacements;
        return false;
      }
      for (const [node, { state }] of Object.entries(nodes))
        if (state === 'standby') await product.cli(['node', 'ready', node]);
      const down = Object.entries(groups).filter(([, { state }]) => state !== 'running');
      const absent = Object.entries(nodes).filter(([, { state }]) => state !== 'ready');
      last = JSON.stringify({ down, absent: absent.map(([node, { state }]) => [node, state]), unheld, restored });
      if (down.length > 0 && monotonicMs() - cleanedMs > CLEANUP_AFTER_MS) {
        cleanedMs = monotonicMs();
        for (const [group] of down) await product.cli(['group', 'cleanup', group, '--wait', '0s']);
      }
      return down.length + absent.length + unheld.length === 0 && restored === undefined;
    };
    try {
      await until(isSettled, { deadlineMs: SETTLE_MS, everyMs: 200, what: 'everything to run again' });
      await this.#client.nextAnswer(10_000);
      return undefined;
    } catch (error) {
      return `not settled: ${error instanceof Error ? error.message : String(error)}; ${last}`;
    }
  }

  /** If the restored data has this very document, `apply` is refused, and an operator has to confirm it. */
  async #reapplyDocument(): Promise<void> {
    const { cluster, document } = this.#field;
    const { code, stderr } = await cluster.product.cli(['apply', '-', '--yes'], { input: document });
    if (code === 0) return;
    if (!/this is the restored document|newer recovery snapshot/.test(stderr))
      throw new Error(`apply failed: ${stderr}`);
    const { restored } = await cluster.status();
    // A confirmation would also waive the missing reports.
    if (restored === undefined || !awaitsOnlyDocument(restored)) return;
    await cluster.product.mustCli(['cluster', 'confirm-history']);
    this.#log('the restored document is confirmed');
  }

  #log(text: string): void {
    const out = this.#options.json ? process.stderr : process.stdout;
    out.write(`[${((monotonicMs() - this.#beganMs) / 1_000).toFixed(0).padStart(5)} s] ${text}\n`);
  }
}

/** Only for the seeded delays and durations of faults, never to wait for a condition. */
async function sleep(ms: number): Promise<void> {
  if (ms > 0) await new Promise((resolve) => setTimeout(resolve, ms));
}

async function main(): Promise<number> {
  let options: Options | undefined;
  try {
    options = optionsOf(process.argv.slice(2));
  } catch (error) {
    // parseArgs throws a TypeError for an unknown option
    if (!(error instanceof UsageError) && !(error instanceof TypeError)) throw error;
    process.stderr.write(`${error.message}\n\n${USAGE}\n`);
    return 2;
  }
  if (options === undefined) {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  const missing = labUnavailable();
  if (missing !== undefined) {
    process.stderr.write(`No storm on this machine: ${missing}.\n`);
    return 1;
  }
  await using field = await Field.start(options.hosts, options.lease);
  const { cluster, addresses } = field;
  await until(async () => Object.values((await cluster.status()).groups).every(({ state }) => state === 'running'), {
    deadlineMs: 40_000,
    everyMs: 200,
    what: 'everything to run before the storm',
  });
  await cluster.healthy('web', 20_000, options.hosts.length);
  const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
  await client.nextAnswer(10_000);
  const storm = new Storm(options, field, client);
  let problem = await storm.run().catch((error: unknown) => String(error));
  problem ??= await storm.tally.epochsOutOfOrder();
  problem ??= storm.tally.brokenInvariant();
  const report = await storm.tally.report(options.seed, options.hosts.length, options.lease);
  process.stdout.write(options.json ? `${JSON.stringify(report)}\n` : `\n${storm.tally.text(report)}\n`);
  await client.stop();
  if (problem === undefined && report.overlapMs === 0) return 0;
  process.stderr.write(`${problem ?? 'two owners'}\n`);
  for (const [group, address] of addresses)
    process.stderr.write(`${group}: ${(await cluster.observer.history(address)).slice(-8).join('; ')}\n`);
  process.stderr.write(`${await cluster.lab.logs()}\n=== ${field.packaged.name}\n${await agentLog(field.packaged)}\n`);
  const { stdout } = await cluster.product.cli(['events']);
  process.stderr.write(stdout);
  return 1;
}

process.exitCode = await main();
