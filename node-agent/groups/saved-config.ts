/**
 * The configuration on disk, for an agent that starts without a coordinator. It names every resource that may run here: a resource starts only when it is
 * there, and stays there until it is verified to be down or another group has it. So during a change the file is between two revisions, and has the
 * number of the earlier one.
 */
import { type ResourceDeclaration, thingNames } from '../../schemas/resources/index.ts';
import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import type { StateFile } from '../state/index.ts';
import { LatestOnDisk } from './latest-on-disk.ts';
import { keyOf } from './plan.ts';

/** A group with a lease, as its runner has it. */
export interface GroupInUse {
  readonly name: string;
  readonly declarations: readonly ResourceDeclaration[];
  /** Those that are not known to be down. */
  readonly live: readonly ResourceDeclaration[];
  /** Those of `live` that wait for their first probe. */
  readonly unprobed: readonly ResourceDeclaration[];
}

export interface SavedConfigOptions {
  readonly files: Pick<StateFile, 'saveConfig'>;
  readonly groups: () => readonly GroupInUse[];
  readonly onNotWritable: (error: unknown) => void;
}

export class SavedConfig {
  readonly #options: SavedConfigOptions;
  readonly #file: LatestOnDisk<NodeConfig | undefined>;
  #config: NodeConfig | undefined;
  /** The last declaration of each group that has left the configuration and may still have something here. */
  #departed: readonly NodeGroup[] = [];

  constructor(options: SavedConfigOptions) {
    this.#options = options;
    this.#file = new LatestOnDisk(undefined, {
      ...options,
      latest: () => this.#toSave(),
      write: async (config) => config && (await options.files.saveConfig(config)),
    });
  }

  /** This is what was read there. */
  restore(config: NodeConfig): void {
    this.#file.found(config);
  }

  /** This one is being put in force. */
  follow(config: NodeConfig): void {
    const leased = (groups: readonly NodeGroup[]) => groups.filter(({ everywhere }) => everywhere !== true);
    const named = new Set(leased(config.groups).map(({ name }) => name));
    const used = new Set(this.#options.groups().map(({ name }) => name));
    const known = [...this.#departed, ...leased(this.#config?.groups ?? [])];
    this.#departed = known.filter(({ name }) => used.has(name) && !named.has(name));
    this.#config = config;
  }

  /** Called whenever a group has changed. */
  save(): void {
    if (this.#file.stored !== this.#config) void this.#file.save();
  }

  /** Settles when the file names this resource. @returns why it does not; undefined: it does. */
  record(group: string, key: string): Promise<string | undefined> {
    return this.#file.ensure((config) => {
      const saved = config?.groups.find(({ name, everywhere }) => name === group && everywhere !== true);
      return saved?.resources.some((resource) => keyOf(resource) === key) === true;
    });
  }

  #toSave(): NodeConfig | undefined {
    const config = this.#config;
    if (config === undefined) return undefined;
    const used = new Map(withOneHolder(this.#options.groups(), config).map((group) => [group.name, group]));
    const departed = this.#departed.filter(({ name }) => used.has(name));
    const declared = config.groups.filter(({ name }) => !departed.some((group) => group.name === name));
    const live = new Set([...used.values()].flatMap((group) => group.live.flatMap(thingNames)));
    const groups = [...declared, ...departed].map((group) => asInUse(group, used.get(group.name), live));
    if (departed.length === 0 && groups.every((group, index) => group === config.groups[index])) return config;
    return { ...config, revision: Math.min(config.revision, this.#file.stored?.revision ?? 0), groups };
  }
}

/** A group does not probe a resource, and so does not have it, while another group has yet to stop it or pass it on (regroup.ts). */
function withOneHolder(groups: readonly GroupInUse[], config: NodeConfig): readonly GroupInUse[] {
  if (groups.every(({ unprobed }) => unprobed.length === 0)) return groups;
  const declared = new Map(config.groups.map(({ name, resources }) => [name, new Set(resources.flatMap(thingNames))]));
  const outgoing = groups.flatMap(({ name, live }) =>
    live.flatMap(thingNames).filter((thing) => declared.get(name)?.has(thing) !== true),
  );
  return groups.map((group) => {
    const isIncoming = (thing: string) => outgoing.includes(thing) && declared.get(group.name)?.has(thing) === true;
    const waiting = group.unprobed.filter((one) => thingNames(one).some(isIncoming));
    return { ...group, live: group.live.filter((one) => !waiting.includes(one)) };
  });
}

/** @param live what all groups may have up. A resource that moves between two of them is named by the one that has it. */
function asInUse(group: NodeGroup, used: GroupInUse | undefined, live: ReadonlySet<string>): NodeGroup {
  if (group.everywhere === true) return group;
  const declared = new Set(group.resources.map(keyOf));
  const own = new Set(used?.live.map(keyOf));
  const all = used === undefined || [...own].every((key) => declared.has(key)) ? group.resources : used.declarations;
  const resources = all.filter((one) => own.has(keyOf(one)) || !thingNames(one).some((thing) => live.has(thing)));
  return all === group.resources && resources.length === all.length ? group : { ...group, resources };
}
