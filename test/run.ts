/** `npm test`, and with a flag the other test commands that need no quiet machine. tiers.ts assigns the files. */
import { availableParallelism } from 'node:os';
import { built, command, concluded, runFiles, type Tally } from './runner.ts';
import {
  ACCEPTANCE,
  batchesOf,
  filesNamed,
  filesOf,
  GUARD,
  INTEGRATION,
  LINT,
  SIMULATION,
  SLOW,
  UNIT,
  UsageError,
} from './tiers.ts';

const USAGE = `npm test [-- FILE…]
  FILE…    build, then run only these files, one at a time
  --unit   the pure tests, without a build (npm run test:unit)
  --slow   the tests that are too long for npm test (npm run test:slow)
  --guard  the guard's tests, except those that assert a latency (npm run test:guard)
  --lint   the rules for imports, documents and dependencies (part of npm run check)`;

const cores = availableParallelism();

/** In CI a skipped acceptance test fails: otherwise a machine without root would pass without testing a failover. */
async function runAcceptance(): Promise<Tally> {
  const tally = await runFiles(filesOf(ACCEPTANCE));
  if (!process.env.CI) return tally;
  const skips = tally.skipped.map((skip) => `${skip}\n  because CI must not skip an acceptance test`);
  return { ...tally, failures: [...tally.failures, ...skips], skipped: [] };
}

/** The pure tests have no deadlines, so they run in the background and use the CPU time that the others leave. */
async function runAll(): Promise<number> {
  if (!(await built())) return 1;
  const pure = runFiles([...batchesOf(SIMULATION), ...batchesOf(UNIT)], { atOnce: cores, lowPriority: true });
  const acceptance = await runAcceptance();
  // these wait for processes and sockets about half of the time
  const integration = await runFiles(batchesOf(INTEGRATION), { atOnce: 2 * cores + 1 });
  return concluded([await pure, integration, acceptance]);
}

const COMMANDS = {
  unit: async () => concluded([await runFiles(batchesOf(UNIT), { atOnce: cores })]),
  lint: async () => concluded([await runFiles(filesOf(LINT), { atOnce: cores })]),
  async slow() {
    // the simulator's files are CPU-bound, and exceed the default limit on a busy machine
    process.env.HOLDFAST_TEST_LIMIT_MS ??= '1800000';
    return (await built()) ? concluded([await runFiles(filesOf(SLOW), { atOnce: cores })]) : 1;
  },
  async guard() {
    process.env.HOLDFAST_TEST_BUSY = '1';
    return concluded([await runFiles(filesOf(GUARD), { atOnce: cores })]);
  },
};

await command(USAGE, ['unit', 'lint', 'slow', 'guard'], async (words, [flag, ...otherFlags]) => {
  if (flag !== undefined) {
    if (words.length + otherFlags.length > 0)
      throw new UsageError(`--${flag} takes no arguments; to run one file: npm test -- FILE`);
    return await COMMANDS[flag]();
  }
  if (words.length === 0) return await runAll();
  const files = filesNamed(words);
  return (await built()) ? concluded([await runFiles(files)]) : 1;
});
