/** Reads a unit's output from the journal, and picks the line that most likely explains its failure. */
import { setTimeout as sleep } from 'node:timers/promises';
import { logLine, run } from '../../system/index.ts';

const JOURNALCTL = '/usr/bin/journalctl';
const LINES = 60;
const JOURNALCTL_MS = 1_000;
/** systemd may report an exit before the journal has read the program's output. */
const RETRY_MS = [30, 100] as const;
const MAX_LENGTH = 400;

/** Patterns of a line that gives the cause, most reliable first. */
const CAUSE_PATTERNS = [
  /\[(?:emerg|alert|crit)\]|\b(?:emergency|fatal|panic|alert|critical)\b/i,
  /\berror\b/i,
  /fail|cannot|can't|could not|unable|invalid|denied|refused|not found|no such|unknown|unrecogni[sz]ed|already in use/i,
] as const;

/** Timestamp and PID are stripped: the journal has them, and they would make each repeat of a failure look new. */
const TIMESTAMP = /^(?:\d{4}[-/]\d\d[-/]\d\d[ T])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?: ?(?:Z|[+-]\d\d:?\d\d|[A-Z]{3,4})\b)? +/;
const PROCESS = /^(?:\[\d+\] |\d+ (?=\[))|(?<=^\[\w+\] )\d+#\d+: /;

/**
 * @param starting true for the output of a start, whose first error causes the others. Otherwise the last one counts.
 * @returns the line that gives the cause; undefined if nothing was printed.
 */
export function causeLineOf(printed: readonly string[], starting: boolean): string | undefined {
  const lines = printed
    .map((line) => logLine(line).replace(TIMESTAMP, '').replace(PROCESS, ''))
    .filter((line) => /[\p{L}\p{N}]/u.test(line));
  for (const pattern of CAUSE_PATTERNS) {
    const matches = (line: string) => pattern.test(line);
    const index = starting ? lines.findIndex(matches) : lines.findLastIndex(matches);
    const line = lines[index];
    if (line === undefined) continue;
    // Apache prints the cause on the next line
    return truncate(line.endsWith(':') ? `${line} ${lines[index + 1] ?? ''}`.trim() : line);
  }
  const last = lines.at(-1);
  return last === undefined ? undefined : truncate(last);
}

function truncate(line: string): string {
  return line.length <= MAX_LENGTH ? line : `${line.slice(0, MAX_LENGTH - 1)}…`;
}

/**
 * Reads the output of one invocation of a unit from the journal.
 * @param result the unit's result. With `resources` no process ran, so systemd's own messages are read instead.
 */
export async function readUnitOutput(invocation: string, result: string): Promise<readonly string[]> {
  if (invocation === '') return [];
  const match =
    result === 'resources' ? [`INVOCATION_ID=${invocation}`, '_PID=1'] : [`_SYSTEMD_INVOCATION_ID=${invocation}`];
  for (const pauseMs of [0, ...RETRY_MS]) {
    await sleep(pauseMs);
    const { stdout, code } = await run(
      [JOURNALCTL, '--quiet', '--no-pager', '--output=cat', `--lines=${LINES}`, ...match],
      { env: { LC_ALL: 'C' }, timeoutMs: JOURNALCTL_MS, stdoutLimit: 32_768 },
    );
    if (code !== 0) return [];
    const lines = stdout.split('\n').filter((line) => line.trim() !== '');
    if (lines.length > 0) return lines;
  }
  return [];
}
