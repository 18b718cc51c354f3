/** The table of times in docs/concepts.md matches the lease profiles. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import {
  fireInstant,
  GUARD_LATENESS_MS,
  LEASE_PROFILES,
  type LeaseTiming,
  SUCCESSOR_LEASE_MS,
} from '../schemas/lease-timing.ts';
import { ABSTAIN_AFTER_MS, VOTER_LOST_MS } from '../schemas/limits.ts';
import { fencingProblem, timingWith } from '../schemas/wire/fencing.ts';

const WATCHDOG = { kind: 'watchdog' } as const;

/** Each row's value in milliseconds; undefined if the profile does not support it. */
const ROWS: Readonly<Record<string, (t: LeaseTiming) => number | undefined>> = {
  'Renewal interval': (t) => t.renewMs,
  'Retry of an unanswered renewal': (t) => t.retryMs,
  'Watchdog timeout': (t) =>
    fencingProblem(t, WATCHDOG) === undefined ? timingWith(t, WATCHDOG).watchdogMs : undefined,
  'Agent begins the forced stop': (t) => t.leaseMs - t.stopMs,
  'Guard fences if the agent is unresponsive': (t) => t.leaseMs - t.stopMs + GUARD_LATENESS_MS,
  'Guard fences at the latest': (t) => fireInstant(t.leaseMs, t),
  'Lease expires': (t) => t.leaseMs,
  'Earliest takeover': (t) => t.takeoverMs,
  'After `systemctl restart holdfast`': (t) => Math.max(t.leaseMs, SUCCESSOR_LEASE_MS) - t.stopMs,
  'After a crash, at least': (t) => t.leaseMs - t.stopMs - t.renewMs,
  'Length of a promise': (t) => t.promiseMs,
  'Abstention by default': () => ABSTAIN_AFTER_MS,
  'Earliest abstention with `abstainAfter: 0s`': (t) => t.retryMs,
  'Removal of a lost voter': (t) => Math.max(VOTER_LOST_MS, t.leaseMs),
};

/** The table's cells, without the separator and the bold subheadings. */
function documentedRows(): string[][] {
  const page = readFileSync(new URL('../docs/concepts.md', import.meta.url), 'utf8');
  const section = page.split(/^## /m).find((text) => text.startsWith('Times\n')) ?? '';
  const lines = section.split('\n').filter((line) => /^\| [^*-]/.test(line));
  return lines.map((line) => line.split(/\s*\|\s*/).slice(1, -1));
}

it('the table of times in docs/concepts.md matches schemas/lease-timing.ts', () => {
  const profiles = Object.entries(LEASE_PROFILES).toSorted(([, a], [, b]) => a.leaseMs - b.leaseMs);
  const seconds = (ms: number | undefined) => (ms === undefined ? 'unsupported' : String(ms / 1_000));
  assert.deepEqual(documentedRows(), [
    ['Time', ...profiles.map(([name]) => `\`${name}\``)],
    ...Object.entries(ROWS).map(([label, timeOf]) => [label, ...profiles.map(([, timing]) => seconds(timeOf(timing)))]),
  ]);
});
