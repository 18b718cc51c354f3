/**
 * What must survive the agent and the host: the highest epochs it has seen, on disk before the agent acts on one; and its last configuration, so
 * that after a restart without a coordinator it can still verify that everything is stopped.
 */

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import { declarationSchema, type ResourceDeclaration } from '../../schemas/resources/index.ts';
import { asKnownBy, knowsType } from '../../schemas/wire/abilities.ts';
import {
  type NodeConfig,
  nodeConfigSchema,
  nodeGroupSchema,
  type Reply,
  replySchema,
} from '../../schemas/wire/reply.ts';
import { type Spare, spareSchema } from '../../schemas/wire/spare.ts';
import { parseJson, readIfThere, writeFileDurably } from '../system/index.ts';

const epochsSchema = z.object({
  history: z.string().nullable(),
  /** The name under which this machine has seen them. Left out by older agents. */
  node: z.string().optional(),
  epochs: z.record(z.string(), z.int().nonnegative()),
  /** The longest promise that this node has given and that may still run, ms (P3). */
  promiseMs: z.int().nonnegative().default(0),
  /** The newest start of the coordinator that has answered this node (C7). */
  coordinator: z.object({ generation: z.int().nonnegative(), instance: z.string() }).nullable().default(null),
  /** It says when an abstention is over (A5). */
  frees: z.boolean().default(false),
  /** By group, the lease that this node abstains from (A1). */
  abstentions: z
    .record(
      z.string(),
      z.object({
        owner: z.string(),
        incarnation: z.string(),
        epoch: z.int().nonnegative(),
        number: z.int().nonnegative(),
      }),
    )
    .default({}),
});
type Stored = z.infer<typeof epochsSchema>;
/** What a node has seen and given its word on. */
export type Epochs = { readonly [Key in keyof Stored]: Readonly<Stored[Key]> };

/**
 * While this node abstains, its epochs stand under another key. An agent that does not know abstentions would write the file without them, and could start a
 * group that runs elsewhere; so it is to call the file damaged, and not to start.
 */
const abstainingSchema = epochsSchema.omit({ epochs: true }).extend({ seen: epochsSchema.shape.epochs });
const WHY_NO_EPOCHS =
  'this node abstains from a lease, which older versions of Holdfast cannot do: start the newer one';

function toStore({ epochs, ...rest }: Epochs): object {
  if (Object.keys(rest.abstentions).length === 0) return { ...rest, epochs };
  return { ...rest, epochs: WHY_NO_EPOCHS, seen: epochs };
}

/** @param text of epochs.json. @returns undefined if it is damaged. */
export function epochsIn(text: string): Epochs | undefined {
  const stored = parseJson(text);
  const abstaining = abstainingSchema.safeParse(stored);
  if (!abstaining.success) return epochsSchema.safeParse(stored).data;
  const { seen, ...rest } = abstaining.data;
  return { ...rest, epochs: seen };
}

/**
 * The configuration on disk. An older agent may follow this one, and would reject a group if a resource had a key that it does not know. So resources with newer
 * keys are stored a second time, complete, beside those that it can read; and resources of newer types there alone, with their place in the group (`at`).
 */
const savedSchema = nodeConfigSchema.extend({
  newer: z
    .array(z.object({ group: nameSchema, resource: declarationSchema, at: z.int().nonnegative().optional() }))
    .optional(),
  /** Groups that run everywhere, which an agent that does not know them would stop: they have no lease. */
  everywhere: z.array(nodeGroupSchema).optional(),
  /** All groups, where a change has them exceed the limits of a document or repeat an id for a while. The keys above then have the part that fits. */
  inChange: z.array(nodeGroupSchema.extend({ resources: z.array(declarationSchema) })).optional(),
});
type Saved = z.infer<typeof savedSchema>;

const keptSchema = z.object({
  /** As it runs here: by this declaration, of this revision, which need not be the newest. */
  group: nodeGroupSchema,
  revision: z.int().nonnegative(),
  /** The last one. What was stopped stays stopped. */
  order: z.enum(['run', 'pause', 'stop']),
  /** The last restart by order that is done. */
  restarts: z.int().nonnegative().optional(),
  /** What it stays down for until somebody cleans up (`onFail: stop`). */
  failed: z.object({ resource: z.string(), reason: z.string() }).optional(),
});
/** A group that runs everywhere, for an agent that starts without a coordinator. */
export type KeptGroup = z.infer<typeof keptSchema>;

/** As agents of the first release know it. */
const asFirstKnown = (resource: ResourceDeclaration) => asKnownBy([], resource);

function toSave(config: NodeConfig): Saved {
  const fitting = config.groups.slice(0, MAX_GROUPS).map((group) => {
    const unique = group.resources.filter(({ id }, at, all) => all.findIndex((one) => one.id === id) === at);
    return { ...group, resources: unique.slice(0, MAX_RESOURCES_PER_GROUP) };
  });
  const fits = config.groups.every(({ resources }, at) => resources.length === fitting[at]?.resources.length);
  return { ...forOlderAgents({ ...config, groups: fitting }), ...(fits ? {} : { inChange: config.groups }) };
}

function forOlderAgents(config: NodeConfig): Saved {
  const everywhere = config.groups.filter((group) => group.everywhere === true);
  const leased = config.groups.filter((group) => group.everywhere !== true);
  const newer = leased.flatMap(({ name, resources }) =>
    resources
      .map((resource, at) => ({ group: name, resource, ...(knowsType([], resource) ? {} : { at }) }))
      .filter(({ resource, at }) => at !== undefined || !isDeepStrictEqual(resource, asFirstKnown(resource))),
  );
  const groups = leased.map((group) => ({
    ...group,
    resources: group.resources.filter((one) => knowsType([], one)).map(asFirstKnown),
  }));
  return {
    ...config,
    groups,
    ...(newer.length === 0 ? {} : { newer }),
    ...(everywhere.length === 0 ? {} : { everywhere }),
  };
}

function fromSaved({ newer = [], everywhere = [], inChange, ...config }: Saved): NodeConfig {
  if (inChange !== undefined) return { ...config, groups: inChange };
  const groups = config.groups.map((group) => {
    const whole = (known: ResourceDeclaration) =>
      newer.find((one) => one.group === group.name && one.resource.id === known.id)?.resource ?? known;
    const resources = group.resources.map(whole);
    for (const { group: name, resource, at } of newer)
      if (at !== undefined && name === group.name) resources.splice(at, 0, resource);
    return { ...group, resources };
  });
  return { ...config, groups: [...groups, ...everywhere] };
}

/** The file exists but cannot be used. Without its epochs this node must not run anything. */
export class StateFileError extends Error {
  constructor(path: string, why: string) {
    super(
      `${path} ${why}; it holds the highest epochs this node has seen. Restore it, or remove the node from the cluster, delete the state directory and join again`,
    );
    this.name = 'StateFileError';
  }
}

/** Where the files are. The simulator has disks that fail. */
export interface Disk {
  /** @returns undefined where there is none. */
  read(path: string): Promise<string | undefined>;
  /** Settles when it is certain to outlast this host's power. @throws {FileWriteError} */
  write(path: string, text: string): Promise<void>;
}

export class StateFile {
  readonly #disk: Disk;
  readonly #epochsPath: string;
  readonly #configPath: string;
  readonly #peersPath: string;
  readonly #everywherePath: string;
  readonly #sparePath: string;
  /** The next write of the epochs, which has not begun, and its end. */
  #next: { epochs: Epochs; readonly written: Promise<void> } | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(stateDir: string, disk: Disk = { read: readIfThere, write: writeFileDurably }) {
    this.#disk = disk;
    this.#epochsPath = join(stateDir, 'epochs.json');
    this.#configPath = join(stateDir, 'config.json');
    this.#peersPath = join(stateDir, 'peers.json');
    this.#everywherePath = join(stateDir, 'everywhere.json');
    this.#sparePath = join(stateDir, 'spare.json');
  }

  /** @throws {StateFileError} if the file is damaged. */
  async epochs(): Promise<Epochs> {
    const text = await this.#disk.read(this.#epochsPath);
    if (text === undefined)
      return { history: null, epochs: {}, promiseMs: 0, coordinator: null, frees: false, abstentions: {} };
    const epochs = epochsIn(text);
    // mutant: highest-durable/damaged
    if (epochs === undefined) throw new StateFileError(this.#epochsPath, 'is damaged');
    return epochs;
  }

  /**
   * Everything that is to be saved during one write shares the next one; epochs only rise, so the newest serve all callers. With a write for each, the last of many
   * groups would wait for the disk longer than its lease lasts.
   */
  saveEpochs(epochs: Epochs): Promise<void> {
    if (this.#next !== undefined) {
      this.#next.epochs = epochs; // mutant: highest-durable/shared-write
      return this.#next.written;
    }
    const write = async (): Promise<void> => {
      const { epochs: newest = epochs } = this.#next ?? {};
      this.#next = undefined;
      await this.#disk.write(this.#epochsPath, `${JSON.stringify(toStore(newest))}\n`);
    };
    const written = this.#writing.then(write, write);
    this.#writing = written;
    this.#next = { epochs, written };
    return written;
  }

  /** @returns undefined if there is none, or it is damaged: the coordinator sends it again. */
  async config(): Promise<NodeConfig | undefined> {
    const text = await this.#disk.read(this.#configPath);
    if (text === undefined) return undefined;
    const parsed = savedSchema.safeParse(parseJson(text));
    return parsed.success ? fromSaved(parsed.data) : undefined;
  }

  /** @returns undefined if there are none, or the file is damaged: the coordinator sends them again. */
  async peers(): Promise<Reply['peers']> {
    const text = await this.#disk.read(this.#peersPath);
    return text === undefined ? undefined : replySchema.shape.peers.safeParse(parseJson(text)).data;
  }

  async savePeers(peers: NonNullable<Reply['peers']>): Promise<void> {
    await this.#disk.write(this.#peersPath, `${JSON.stringify(peers)}\n`);
  }

  /** What a new coordinator would need. @returns undefined if there is none, or the file is damaged: the coordinator sends it again. */
  async spare(): Promise<Spare | undefined> {
    const text = await this.#disk.read(this.#sparePath);
    return text === undefined ? undefined : spareSchema.safeParse(parseJson(text)).data;
  }

  async saveSpare(spare: Spare): Promise<void> {
    await this.#disk.write(this.#sparePath, `${JSON.stringify(spare)}\n`);
  }

  /** @returns none if the file is damaged: what runs is taken up by the configuration then. */
  async everywhere(): Promise<KeptGroup[]> {
    const text = await this.#disk.read(this.#everywherePath);
    return text === undefined ? [] : (z.array(keptSchema).safeParse(parseJson(text)).data ?? []);
  }

  async saveEverywhere(groups: readonly KeptGroup[]): Promise<void> {
    await this.#disk.write(this.#everywherePath, `${JSON.stringify(groups)}\n`);
  }

  /**
   * This node joins a cluster with this history. Its last configuration still tells what may be left here, but loses its revision: a coordinator that hears of a later
   * revision than its own would conclude that its data was restored.
   */
  async enter(history: string): Promise<void> {
    const before = await this.epochs().catch(() => undefined);
    if (before?.history === history) return;
    // by its members a coordinator would take its data for older, too
    if ((await this.peers()) !== undefined) await this.savePeers({ version: 'none', list: [] });
    const config = await this.config();
    if (config === undefined) return;
    // what ran without a lease concerns no other node: it is left to whoever administers this one
    const groups = config.groups.filter(({ everywhere }) => everywhere !== true);
    await this.saveConfig({ ...config, revision: 0, groups });
    await this.saveEverywhere([]);
  }

  async saveConfig(config: NodeConfig): Promise<void> {
    await this.#disk.write(this.#configPath, `${JSON.stringify(toSave(config))}\n`);
  }
}
