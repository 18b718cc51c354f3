/** The ids of the disks behind this node's mounts, which are the same on every machine that reaches them. */
import { MAX_DISK_IDS, MAX_DISKS } from '../../schemas/limits.ts';
import { exclusiveKeysOf } from '../../schemas/resources/index.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { Disk } from '../../schemas/wire/report.ts';
import { type Clock, diskIds, type Timer } from '../system/index.ts';

/** A disk may appear after the configuration that names it (iSCSI, multipath), or be reformatted. */
const POLL_MS = 30_000;

export class Disks {
  readonly #onChange: () => void;
  #devices: readonly string[] = [];
  #current: readonly Disk[] = [];
  readonly #clock: Clock;
  readonly #timer: Timer;

  constructor(clock: Clock, onChange: () => void) {
    this.#onChange = onChange;
    this.#clock = clock;
    this.#timer = clock.setInterval(() => void this.#poll(), POLL_MS).unref();
  }

  get current(): readonly Disk[] {
    return this.#current;
  }

  /** Settles when the ids of all configured disks have been read. */
  async follow(config: NodeConfig): Promise<void> {
    const resources = config.groups.flatMap((group) => group.resources);
    const devices = resources.flatMap(exclusiveKeysOf).flatMap(({ what, name }) => (what === 'device' ? [name] : []));
    this.#devices = [...new Set(devices)].slice(0, MAX_DISKS);
    await this.#poll();
  }

  async #poll(): Promise<void> {
    const devices = this.#devices;
    const found = await Promise.all(
      devices.map(async (device) => ({ device, ids: (await diskIds(device).catch(() => [])).slice(0, MAX_DISK_IDS) })),
    );
    if (devices !== this.#devices || JSON.stringify(found) === JSON.stringify(this.#current)) return;
    this.#current = found;
    this.#onChange();
  }

  dispose(): void {
    this.#clock.clear(this.#timer);
  }
}
