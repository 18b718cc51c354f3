/**
 * `npm run sim`: runs the decision code of coordinator and agents in simulated clusters, seed by seed
 * (docs/internals/simulator.md).
 *
 * `npm run sim -- --seed 42` replays one seed and prints the end of its timeline.
 */
import { parseArgs } from 'node:util';
import { replayCommand } from './explain.ts';
import { DATABASE } from './faults/databases.ts';
import { MUTANTS } from './mutants.ts';
import { Violation } from './referee.ts';
import { Tally } from './report.ts';
import { featuresOf, kindsOf, type StormOptions, storm } from './storm.ts';

const USAGE = `npm run sim [-- OPTION…]
  --hours N         simulate N cluster-hours (10), seed by seed
  --seeds N         … or N seeds
  --seed S          begin with this seed (1); without --hours and --seeds: this seed alone, with its timeline
  --edited          clusters whose document an operator edits at random; without it, every third seed runs one of them as well
  --database        clusters with a replicated database; without it, every third seed runs one of them as well
  --power           every cluster has power fencing; --no-power: none. Default: two seeds in five, or if --only needs it
  --workloads       every cluster has containers, Compose projects or virtual machines; --no-workloads: none. Default: three seeds in ten, or if --only needs them
  --auto-lease      every cluster has lease: auto; --no-auto-lease: none. Default: one seed in five, or if --only needs it
  --only KIND,…     these kinds of fault, all of them in every seed: ${kindsOf({}).join(', ')}; with --database also ${Object.keys(DATABASE).join(', ')}
  --mutant NAME     remove a safety check, and run until a seed fails: ${Object.keys(MUTANTS).join(', ')}
  --mutants         every mutant in turn, at most --seeds N (300) seeds each
  --json            the summary as JSON`;

const PROGRESS_MS = 5_000;
const MUTANT_SEEDS = 300;
const DEFAULT_HOURS = 10;
/** Every nth seed also runs a cluster whose document is edited, and the next seed a cluster with a database. */
const EDITED_IN = 3;

class UsageError extends Error {}

function numberOf(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (!(value >= 0) || (option !== 'hours' && !Number.isInteger(value)))
    throw new UsageError(`--${option} ${text}: expected a number`);
  return value;
}

function optionsOf(argv: readonly string[]) {
  const { values } = parseArgs({
    args: [...argv],
    allowNegative: true,
    options: {
      hours: { type: 'string' },
      seeds: { type: 'string' },
      seed: { type: 'string' },
      edited: { type: 'boolean', default: false },
      database: { type: 'boolean', default: false },
      power: { type: 'boolean' },
      workloads: { type: 'boolean' },
      'auto-lease': { type: 'boolean' },
      only: { type: 'string' },
      mutant: { type: 'string' },
      mutants: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  const only = values.only?.split(',').filter((kind) => kind !== '');
  for (const kind of only ?? [])
    if (!kindsOf(values).includes(kind)) throw new UsageError(`--only ${kind}: no such kind`);
  if (values.mutant !== undefined && !(values.mutant in MUTANTS))
    throw new UsageError(`--mutant ${values.mutant}: expected one of ${Object.keys(MUTANTS).join(', ')}`);
  return {
    ...values,
    autoLease: values['auto-lease'],
    hours: numberOf('hours', values.hours),
    seeds: numberOf('seeds', values.seeds),
    seed: numberOf('seed', values.seed) ?? 1,
    only,
  };
}

type Options = ReturnType<typeof optionsOf>;

function stormOptions(
  { only, mutant, edited, database, power, workloads, autoLease }: Options,
  seed: number,
): StormOptions {
  const removed = mutant === undefined ? undefined : MUTANTS[mutant];
  const kinds = only ?? removed?.only;
  return {
    seed,
    edited,
    database,
    ...(power === undefined ? {} : { power }),
    ...(workloads === undefined ? {} : { workloads }),
    ...(autoLease === undefined ? {} : { autoLease }),
    ...(kinds === undefined ? {} : { only: kinds }),
    ...(removed === undefined ? {} : { product: removed.product }),
  };
}

/** The storms that a seed runs. */
function stormsOf(options: Options, seed: number): readonly StormOptions[] {
  const one = stormOptions(options, seed);
  const drawn = !options.edited && !options.database && one.only === undefined && options.mutant === undefined;
  const layout = drawn ? [{ edited: true }, { database: true }][seed % EDITED_IN] : undefined;
  return layout === undefined ? [one] : [one, { ...one, ...layout }];
}

/** The keys of this storm's entry in seeds.ts. */
function pinOf(options: Options, seed: number): string {
  const { edited, database, only } = options;
  const keys = { seed, edited, database, ...featuresOf(stormOptions(options, seed)), only };
  return JSON.stringify(keys, (_, value) => (value === false ? undefined : value));
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Runs one seed and prints the end of its timeline. @returns whether it failed. */
async function replay(options: Options, seed: number): Promise<boolean> {
  const { timeline, violation } = await storm({ ...stormOptions(options, seed), record: true });
  print(timeline);
  print(violation === undefined ? `seed ${seed}: no violation` : `seed ${seed}: VIOLATION: ${violation}`);
  return violation !== undefined;
}

/** Runs seeds until the limit is reached or a seed fails. */
async function simulate(options: Options, limit: { readonly hours: number; readonly seeds: number }): Promise<Tally> {
  const tally = new Tally();
  let printedAt = performance.now();
  for (let seed = options.seed; tally.hours < limit.hours && tally.seeds < limit.seeds; seed++) {
    for (const one of stormsOf(options, seed)) if (tally.failed === undefined) tally.add(one, await storm(one));
    if (tally.failed !== undefined) break;
    if (performance.now() - printedAt < PROGRESS_MS) continue;
    printedAt = performance.now();
    process.stderr.write(`${tally.line()}\n`);
  }
  return tally;
}

async function simulateAll(options: Options): Promise<number> {
  const { seeds = options.mutant === undefined ? Number.POSITIVE_INFINITY : MUTANT_SEEDS } = options;
  const { hours = Number.isFinite(seeds) ? Number.POSITIVE_INFINITY : DEFAULT_HOURS } = options;
  const tally = await simulate(options, { hours, seeds });
  const { failed } = tally;
  if (failed !== undefined && !options.json) {
    const again = { ...options, edited: failed.edited, database: failed.database };
    await replay(again, failed.seed);
    print(`replay it: ${replayCommand(stormOptions(again, failed.seed), again.mutant)}`);
    print(`pin it in test/sim/seeds.ts: ${pinOf(again, failed.seed)}\n`);
  }
  print(options.json ? JSON.stringify(tally.json(), null, 2) : tally.text());
  if (options.mutant !== undefined) {
    print(failed === undefined ? `${options.mutant} survives` : `${options.mutant} is killed`);
    return failed === undefined ? 1 : 0;
  }
  return failed === undefined ? 0 : 1;
}

/** Runs every mutant. @returns 0 if all were killed. */
async function simulateMutants(options: Options): Promise<number> {
  let survivors = 0;
  for (const [name, { rule, about }] of Object.entries(MUTANTS)) {
    const tally = await simulate(
      { ...options, mutant: name },
      { hours: Number.POSITIVE_INFINITY, seeds: options.seeds ?? MUTANT_SEEDS },
    );
    const { failed } = tally;
    if (failed === undefined) survivors += 1;
    const found = failed === undefined ? 'SURVIVES' : `seed ${failed.seed}: ${failed.violation}`;
    print(`${name.padEnd(18)} ${rule.padEnd(10)} ${tally.hours.toFixed(1).padStart(7)} h  ${about}\n    ${found}`);
  }
  return survivors === 0 ? 0 : 1;
}

async function main(argv: readonly string[]): Promise<number> {
  try {
    const options = optionsOf(argv);
    if (options.help) {
      print(USAGE);
      return 0;
    }
    if (options.mutants) return await simulateMutants(options);
    const many = options.hours !== undefined || options.seeds !== undefined || !argv.includes('--seed');
    return many ? await simulateAll(options) : Number(await replay(options, options.seed));
  } catch (error) {
    if (!(error instanceof UsageError) && !(error instanceof TypeError)) throw error;
    process.stderr.write(`${error.message}\n${USAGE}\n`);
    return 2;
  }
}

// a violation thrown inside one of the product's promises has already ended its run, which reports it
process.on('unhandledRejection', (error) => {
  if (!(error instanceof Violation)) throw error;
});
process.exitCode = await main(process.argv.slice(2));
