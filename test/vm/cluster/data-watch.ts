/**
 * Records which machines have the data in use. Each machine reports that on its second serial line (`image/root/usr/local/sbin/vm-witness`), so also
 * when its cables are pulled or its agent hangs.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import { monotonicMs, until } from '../../lab/index.ts';
import type { Machine } from '../machines/machine.ts';

const POLL_MS = 10;
/** A machine reports ten times as often. After a longer silence the time between is unknown. */
const SILENT_MS = 1_000;

interface Stretch {
  readonly machine: string;
  readonly resource: string;
  readonly fromMs: number;
  toMs: number;
}

export class DataWatch {
  /** The periods in which a machine certainly used a resource: each is a series of reports without a gap. */
  readonly stretches: Stretch[] = [];
  readonly #timer: NodeJS.Timeout;
  readonly #files: number[];
  readonly #reportedMs = new Map<string, number>();

  private constructor(machines: readonly Machine[]) {
    const read = machines.map((machine) => this.#reader(machine));
    this.#files = read.map(({ file }) => file);
    this.#timer = setInterval(() => {
      for (const { poll } of read) poll();
    }, POLL_MS);
    this.#timer.unref();
  }

  /** Resolves when every machine has reported. Reports resume after a reset. */
  static async start(machines: readonly Machine[]): Promise<DataWatch> {
    for (const machine of machines) await machine.mustExec('systemctl enable --quiet --now vm-witness && sync');
    const watch = new DataWatch(machines);
    await until(() => machines.every(({ name }) => watch.#reportedMs.has(name)), {
      deadlineMs: 30_000,
      what: 'every machine to report the resources in use',
    });
    return watch;
  }

  #reader({ name, witnessFile }: Machine) {
    const file = openSync(witnessFile, 'r');
    const buffer = Buffer.alloc(65_536);
    // skip stale reports
    while (readSync(file, buffer) > 0);
    let rest = '';
    let open = new Map<string, Stretch>();
    const poll = () => {
      const lines = (rest + buffer.toString('latin1', 0, readSync(file, buffer))).split('\n');
      rest = lines.pop() ?? '';
      // a reset can truncate a report, which then precedes the next boot's first one on the same line
      const report = lines.flatMap((line) => line.split(/\.(?=\s|$)/).slice(1)).at(-1);
      if (report === undefined) return;
      const atMs = monotonicMs();
      if (atMs - (this.#reportedMs.get(name) ?? atMs) > SILENT_MS) open = new Map();
      this.#reportedMs.set(name, atMs);
      const has: readonly string[] = report.match(/\S+/g) ?? [];
      for (const resource of open.keys()) if (!has.includes(resource)) open.delete(resource);
      for (const resource of has) {
        const stretch = open.get(resource) ?? { machine: name, resource, fromMs: atMs, toMs: atMs };
        stretch.toMs = atMs;
        if (!open.has(resource)) this.stretches.push(stretch);
        open.set(resource, stretch);
      }
    };
    return { file, poll };
  }

  /** The machines that used the resource, one entry per change. */
  holders(resource: string): string[] {
    const machines = this.stretches.filter((one) => one.resource === resource).map(({ machine }) => machine);
    return machines.filter((machine, index) => machine !== machines[index - 1]);
  }

  /** Describes each period in which two machines used the same resource. */
  overlaps(): string[] {
    return this.stretches.flatMap((one, index) =>
      this.stretches
        .slice(index + 1)
        .filter(
          (other) =>
            other.resource === one.resource &&
            other.machine !== one.machine &&
            other.fromMs < one.toMs &&
            one.fromMs < other.toMs,
        )
        .map((other) => {
          const ms = Math.min(one.toMs, other.toMs) - Math.max(one.fromMs, other.fromMs);
          return `${one.resource} on ${one.machine} and ${other.machine} for ${Math.round(ms)} ms`;
        }),
    );
  }

  /** How long the resource was unused at each handover. */
  pausesMs(resource: string): number[] {
    const all = this.stretches.filter((one) => one.resource === resource);
    return all.flatMap((one, index) => {
      const before = all[index - 1];
      return before === undefined || before.machine === one.machine ? [] : [Math.round(one.fromMs - before.toMs)];
    });
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const file of this.#files) closeSync(file);
  }
}
