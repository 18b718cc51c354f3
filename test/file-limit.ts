/** Preloaded into each test process, so that a file that hangs fails instead of blocking the run. */
import { writeSync } from 'node:fs';

const LIMIT_MS = Number(process.env.HOLDFAST_TEST_LIMIT_MS ?? 600_000);

export const fileTimeout = setTimeout(() => {
  const left = Object.entries(Object.groupBy(process.getActiveResourcesInfo(), (kind) => kind));
  const kept = left.map(([kind, all = []]) => `${all.length} ${kind}`).join(', ');
  writeSync(2, `${process.argv[1]} does not end within ${LIMIT_MS / 1_000} s; still open: ${kept}\n`);
  process.exit(1);
}, LIMIT_MS).unref();
