/** The totals of many seeds. */
import type { StormOptions, StormResult } from './storm.ts';

const MS_PER_HOUR = 3_600_000;
/** The counters that the summary lists first; the others follow by name. */
const FIRST = [
  'fault',
  'change of host',
  'start',
  'continuation on promises',
  'continuation alone',
  'outage watched',
  'grant: lease-expired',
  'grant: released',
  'grant: declared-dead',
];
const FAULT = 'fault: ';
/** Only `--json` lists these (coverage.ts). */
const COVERAGE = ['key: ', 'operation: '];

export class Tally {
  readonly #counts = new Map<string, number>();
  readonly #begunAt = performance.now();
  readonly #cpu = process.cpuUsage();
  #simulatedMs = 0;
  readonly #seeds = new Set<number>();
  failed:
    | { readonly seed: number; readonly edited: boolean; readonly database: boolean; readonly violation: string }
    | undefined;

  add({ seed, edited = false, database = false }: StormOptions, { counts, violation, simulatedMs }: StormResult): void {
    this.#seeds.add(seed);
    this.#simulatedMs += simulatedMs;
    for (const [counter, times] of counts) this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + times);
    if (violation !== undefined) this.failed = { seed, edited, database, violation };
  }

  get seeds(): number {
    return this.#seeds.size;
  }

  get hours(): number {
    return this.#simulatedMs / MS_PER_HOUR;
  }

  count(counter: string): number {
    return this.#counts.get(counter) ?? 0;
  }

  /** Simulated cluster-hours per wall-clock second and per CPU second. */
  get #speed(): { readonly wall: number; readonly core: number } {
    const { user, system } = process.cpuUsage(this.#cpu);
    return {
      wall: this.hours / ((performance.now() - this.#begunAt) / 1_000),
      core: this.hours / ((user + system) / 1e6),
    };
  }

  line(): string {
    return `${this.seeds} seeds, ${this.hours.toFixed(1)} cluster-hours (${this.#speed.wall.toFixed(1)} a second), ${this.count('fault')} faults, ${this.count('change of host')} changes of host, ${this.count('continuation on promises')} continuations on promises`;
  }

  text(): string {
    const { wall, core } = this.#speed;
    const row = (counter: string, value: string | number) => `  ${counter.padEnd(28)} ${value}`;
    const others = [...this.#counts].filter(
      ([counter]) => !FIRST.includes(counter) && ![FAULT, ...COVERAGE].some((kind) => counter.startsWith(kind)),
    );
    const faults = [...this.#counts].filter(([counter]) => counter.startsWith(FAULT));
    return [
      row('simulated cluster-hours', this.hours.toFixed(1)),
      row('  per second', `${wall.toFixed(2)} (${core.toFixed(2)} per second of a core)`),
      row('seeds', this.seeds),
      ...FIRST.map((counter) => row(counter, this.count(counter))),
      ...others.toSorted(byName).map(([counter, times]) => row(counter, times)),
      `faults: ${faults
        .toSorted(byName)
        .map(([counter, times]) => `${counter.slice(FAULT.length)} ${times}`)
        .join(', ')}`,
      row('violations', this.failed === undefined ? 0 : `1: ${this.failed.violation}`),
    ].join('\n');
  }

  json(): Record<string, unknown> {
    const { wall, core } = this.#speed;
    return {
      schema: 'holdfast/simulation-run/v1',
      clusterHours: this.hours,
      clusterHoursPerSecond: wall,
      clusterHoursPerCoreSecond: core,
      seeds: this.seeds,
      counts: Object.fromEntries([...this.#counts].toSorted(byName)),
      failed: this.failed ?? null,
    };
  }
}

function byName([a]: readonly [string, number], [b]: readonly [string, number]): number {
  return a < b ? -1 : 1;
}
