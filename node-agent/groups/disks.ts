/** By what the disks of this node's mounts are known on every machine that reaches them. */
import { MAX_DISK_IDS, MAX_DISKS } from '../../schemas/limits.ts';
import { thingsOf } from '../../schemas/resources/index.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { Disk } from '../../schemas/wire/report.ts';
import { type Clock, diskIds, type Timer } from '../system/index.ts';

/** A disk may come later than the configuration that names it (iSCSI, multipath), and get another file system. */
const LOOK_MS = 30_000;

export class Disks {
  readonly #onChange: () => void;
  #devices: readonly string[] = [];
  #told: readonly Disk[] = [];
  readonly #clock: Clock;
  readonly #looking: Timer;

  constructor(clock: Clock, onChange: () => void) {
    this.#onChange = onChange;
    this.#clock = clock;
    this.#looking = clock.setInterval(() => void this.#look(), LOOK_MS).unref();
  }

  get told(): readonly Disk[] {
    return this.#told;
  }

  /** Settles when all that the configuration names have been looked at. */
  async follow(config: NodeConfig): Promise<void> {
    const resources = config.groups.flatMap((group) => group.resources);
    const devices = resources.flatMap(thingsOf).flatMap(({ what, name }) => (what === 'device' ? [name] : []));
    this.#devices = [...new Set(devices)].slice(0, MAX_DISKS);
    await this.#look();
  }

  async #look(): Promise<void> {
    const devices = this.#devices;
    const found = await Promise.all(
      devices.map(async (device) => ({ device, ids: (await diskIds(device).catch(() => [])).slice(0, MAX_DISK_IDS) })),
    );
    if (devices !== this.#devices || JSON.stringify(found) === JSON.stringify(this.#told)) return;
    this.#told = found;
    this.#onChange();
  }

  dispose(): void {
    this.#clock.clear(this.#looking);
  }
}
