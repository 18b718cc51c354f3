/**
 * The configuration on disk, for an agent that starts without a coordinator. It names every resource that may run here:
 * a resource is saved before it starts, and stays until it is verified to be down or another group has it. So during a
 * change the file mixes two revisions, and has the number of the earlier one.
 */
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { exclusiveKeyNames, type ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import type { StateFile } from '../state/index.ts';
import { LatestOnDisk } from './latest-on-disk.ts';
import { keyOf } from './plan.ts';

/** A group's resources, according to its runner. */
export interface GroupInUse {
  readonly name: string;
  readonly declarations: readonly ResourceDeclaration[];
  /** The resources that the group owns, which may be up. */
  readonly live: readonly ResourceDeclaration[];
}

export interface SavedConfigOptions {
  readonly files: Pick<StateFile, 'saveConfig'>;
  /** The leased groups, and the everywhere groups. */
  readonly groups: () => readonly GroupInUse[];
  readonly everywhere: () => readonly GroupInUse[];
  readonly onNotWritable: (error: unknown) => void;
}

export class SavedConfig {
  readonly #options: SavedConfigOptions;
  readonly #file: LatestOnDisk<NodeConfig | undefined>;
  #config: NodeConfig | undefined;
  /** The timing by which the next agent has to count the guard's deadlines. */
  #timing: LeaseTiming | undefined;
  /** The last declaration of each removed group that may still have a resource here. */
  #departed: readonly NodeGroup[] = [];

  constructor(options: SavedConfigOptions) {
    this.#options = options;
    this.#file = new LatestOnDisk(undefined, {
      ...options,
      latest: () => this.#toSave(),
      write: async (config) => config && (await options.files.saveConfig(config)),
    });
  }

  /** Records the configuration that was read from disk. */
  restore(config: NodeConfig): void {
    this.#file.found(config);
  }

  /** Records the configuration that is being applied. */
  follow(config: NodeConfig): void {
    const leased = (groups: readonly NodeGroup[]) => groups.filter(({ everywhere }) => everywhere !== true);
    const named = new Set(leased(config.groups).map(({ name }) => name));
    const used = new Set(this.#options.groups().map(({ name }) => name));
    const known = [...this.#departed, ...leased(this.#config?.groups ?? [])];
    this.#departed = known.filter(({ name }) => used.has(name) && !named.has(name));
    this.#config = withTiming(config, this.#timing);
  }

  retime(timing: LeaseTiming): void {
    const before = this.#config;
    this.#timing = timing;
    this.#config = before && withTiming(before, timing);
    if (this.#config !== before) this.save();
  }

  /** Called whenever a group has changed. */
  save(): void {
    if (this.#file.stored !== this.#config) void this.#file.save();
  }

  /** Settles when the file names this resource. @returns the reason if saving failed. */
  record(group: string, key: string): Promise<string | undefined> {
    return this.#file.ensure((config) => {
      const saved = config?.groups.find(({ name, everywhere }) => name === group && everywhere !== true);
      return saved?.resources.some((resource) => keyOf(resource) === key) === true;
    });
  }

  #toSave(): NodeConfig | undefined {
    const config = this.#config;
    if (config === undefined) return undefined;
    const used = new Map(this.#options.groups().map((group) => [group.name, group]));
    const departed = this.#departed.filter(({ name }) => used.has(name));
    const declared = config.groups.filter(({ name }) => !departed.some((group) => group.name === name));
    const everywhere = this.#options.everywhere();
    const places = placesOf(declared, [...used.values(), ...everywhere]);
    const inUse = (name: string) => used.get(name) ?? everywhere.find((group) => group.name === name);
    // mutant: restart-stops/known
    const groups = [...declared, ...departed].map((group) => asInUse(group, inUse(group.name), places));
    if (departed.length === 0 && groups.every((group, index) => group === config.groups[index])) return config;
    return { ...config, revision: Math.min(config.revision, this.#file.stored?.revision ?? 0), groups };
  }
}

function withTiming(config: NodeConfig, timing = config.timing): NodeConfig {
  const isSame = timing.leaseMs === config.timing.leaseMs && timing.renewMs === config.timing.renewMs;
  return isSame ? config : { ...config, timing };
}

type Places = ReadonlyMap<string, readonly string[]>;

/** By exclusive key: the owning groups, or else the declaring group. Omits agents that several groups declare. */
function placesOf(declared: readonly NodeGroup[], used: readonly GroupInUse[]): Places {
  const byKey = (groups: readonly { name: string; resources: readonly ResourceDeclaration[] }[]) => {
    const places = new Map<string, string[]>();
    for (const { name, resources } of groups)
      for (const key of resources.flatMap(exclusiveKeyNames)) places.set(key, [...(places.get(key) ?? []), name]);
    return places;
  };
  const declaring = byKey(declared);
  const owning = byKey(used.map(({ name, live }) => ({ name, resources: live })));
  return new Map([...declaring, ...owning].filter(([key]) => (declaring.get(key)?.length ?? 0) <= 1));
}

/** A resource that moves between two groups is named by one of them. */
function asInUse(group: NodeGroup, used: GroupInUse | undefined, places: Places): NodeGroup {
  const declared = new Set(group.resources.map(keyOf));
  // the outgoing resources of an everywhere group are saved in a separate file (everywhere.ts)
  const hasOutgoing = group.everywhere !== true && used?.live.some((one) => !declared.has(keyOf(one))) === true;
  const all = hasOutgoing ? used.declarations : group.resources;
  const resources = all.filter((one) =>
    exclusiveKeyNames(one).every((key) => places.get(key)?.includes(group.name) !== false),
  );
  return all === group.resources && resources.length === all.length ? group : { ...group, resources };
}
