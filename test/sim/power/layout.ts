/** What power fencing adds to a seed's documents: `fence: power`, `onStopFailure`, and the group `shared`. */
import type { Document, WrittenGroup } from '../document.ts';
import { DATA, VOLUME, VOLUME_AGENT } from '../features.ts';
import type { Version } from '../host.ts';
import type { Random } from '../random.ts';

/** A group with a volume group on a shared disk, which the guard cannot deactivate. */
export const SHARED = 'shared';

export const fencesPower = (version: Version): boolean => version === 'new' || version === 'older guard';

export class PowerLayout {
  readonly #shared: WrittenGroup | undefined;
  /** The other groups with `fence: power`. With `last`, edits add the key to running groups, and remove it. */
  readonly #fenced: 'none' | 'data' | 'last' | 'all';

  constructor(random: Random, hosts: readonly string[], versions: readonly Version[]) {
    this.#fenced = versions.every(fencesPower) ? random.pick(['none', 'none', 'data', 'last', 'all', 'all']) : 'none';
    const shared: WrittenGroup = {
      on: [...hosts],
      fence: 'power',
      onStopFailure: random.pick(['fence', 'fence', 'block']),
      resources: [
        { ocf: { agent: VOLUME_AGENT, params: { vgname: 'vg1' } }, id: VOLUME },
        { vip: '192.0.2.16/24', id: 'shared-ip' },
      ],
    };
    this.#shared = versions.some(fencesPower) && random.chance(0.65) ? shared : undefined;
  }

  /** True if the group with this lease name has `fence: power` in every document. */
  isAlwaysFenced(lease: string): boolean {
    return lease === SHARED || this.#fenced === 'all' || (this.#fenced === 'data' && lease === DATA);
  }

  addTo(document: Document): Document {
    const last = Object.keys(document.groups).findLast((name) => name !== DATA);
    const groups = Object.entries(document.groups).map(([name, group]) => {
      const isFenced = this.isAlwaysFenced(name) || (this.#fenced === 'last' && name === last);
      if (!isFenced || group.everywhere === true) return [name, group];
      // a fenced group has no risk to accept
      return [name, { ...group, fence: 'power', ...(group.onStop && { onStop: { script: 'detach', timeout: '3s' } }) }];
    });
    return { ...document, groups: { ...Object.fromEntries(groups), ...(this.#shared && { [SHARED]: this.#shared }) } };
  }
}
