/**
 * The node's persistent state. The highest epochs are on disk before the agent acts on them. The last configuration
 * lets an agent that restarts without a coordinator verify that all resources are stopped.
 */

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { nameSchema } from '../../schemas/names.ts';
import { declarationSchema, type ResourceDeclaration } from '../../schemas/resources/index.ts';
import { asKnownBy, knowsType } from '../../schemas/wire/capabilities.ts';
import { type RecoverySnapshot, recoverySnapshotSchema } from '../../schemas/wire/recovery-snapshot.ts';
import {
  type NodeConfig,
  nodeConfigSchema,
  nodeGroupSchema,
  type Reply,
  replySchema,
} from '../../schemas/wire/reply.ts';
import { parseJson, readIfThere, writeFileDurably } from '../system/index.ts';

const epochsSchema = z.object({
  history: z.string().nullable(),
  /** The node name under which the epochs were seen. Older agents omit it. */
  node: z.string().optional(),
  epochs: z.record(z.string(), z.int().nonnegative()),
  /** The longest promise that this node has given and that may still run, ms (P3). */
  promiseMs: z.int().nonnegative().default(0),
  /** The newest start of the coordinator that has answered this node (C7). */
  coordinator: z.object({ generation: z.int().nonnegative(), instance: z.string() }).nullable().default(null),
  /** The coordinator announces the end of an abstention (A5). */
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
/** The epochs that a node has seen, and its promises and abstentions. */
export type Epochs = { readonly [Key in keyof Stored]: Readonly<Stored[Key]> };

/**
 * During an abstention the epochs are stored under another key, so that an older agent rejects the file and does not
 * start. It would otherwise drop the abstention, and could start a group that runs elsewhere.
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
 * The stored configuration has to survive a downgrade, and an older agent rejects unknown resource keys. So `newer` has
 * a complete copy of each resource with newer keys, and the only copy of each of a newer type, at index `at`.
 */
const savedSchema = nodeConfigSchema.extend({
  newer: z
    .array(z.object({ group: nameSchema, resource: declarationSchema, at: z.int().nonnegative().optional() }))
    .optional(),
  /** Everywhere groups are stored apart: an older agent would stop them, because they have no lease. */
  everywhere: z.array(nodeGroupSchema).optional(),
  /** All groups, while a change exceeds the document limits or repeats an id. The other keys hold what fits. */
  inChange: z.array(nodeGroupSchema.extend({ resources: z.array(declarationSchema) })).optional(),
});
type Saved = z.infer<typeof savedSchema>;

const keptSchema = z.object({
  /** The running declaration and its revision, which need not be the newest. */
  group: nodeGroupSchema,
  revision: z.int().nonnegative(),
  /** The last order, so that a stopped group stays stopped. */
  order: z.enum(['run', 'pause', 'stop']),
  /** The number of the last completed restart order. */
  restarts: z.int().nonnegative().optional(),
  /** The failure that keeps the group down until a cleanup (`onFail: stop`). */
  failed: z.object({ resource: z.string(), reason: z.string() }).optional(),
});
/** A group that runs everywhere, for an agent that starts without a coordinator. */
export type KeptGroup = z.infer<typeof keptSchema>;

/** Strips the keys that agents of the first release do not know. */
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
  override name = 'StateFileError';
  constructor(path: string) {
    super(
      `${path} is damaged; it holds the highest epochs this node has seen. Restore it, or remove the node from the cluster, delete the state directory and join again`,
    );
  }
}

/** File access, which the simulator replaces with disks that fail. */
export interface Disk {
  /** @returns undefined if the file does not exist. */
  read(path: string): Promise<string | undefined>;
  /** Resolves when the content is durable. @throws {FileWriteError} */
  write(path: string, text: string): Promise<void>;
}

export class StateFile {
  readonly #disk: Disk;
  readonly #directory: string;
  /** The queued write of the epochs. */
  #next: { epochs: Epochs; readonly written: Promise<void> } | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(stateDir: string, disk: Disk = { read: readIfThere, write: writeFileDurably }) {
    this.#disk = disk;
    this.#directory = stateDir;
  }

  /** @throws {StateFileError} if the file is damaged. */
  async epochs(): Promise<Epochs> {
    const path = join(this.#directory, 'epochs.json');
    const text = await this.#disk.read(path);
    if (text === undefined)
      return { history: null, epochs: {}, promiseMs: 0, coordinator: null, frees: false, abstentions: {} };
    const epochs = epochsIn(text);
    // mutant: highest-durable/damaged
    if (epochs === undefined) throw new StateFileError(path);
    return epochs;
  }

  /**
   * Calls during a write share the next write; epochs only rise, so the newest value serves them all. With one write
   * per call, the last of many groups would wait for the disk until its lease expired.
   */
  saveEpochs(epochs: Epochs): Promise<void> {
    if (this.#next !== undefined) {
      this.#next.epochs = epochs; // mutant: highest-durable/shared-write
      return this.#next.written;
    }
    const write = async (): Promise<void> => {
      const { epochs: newest = epochs } = this.#next ?? {};
      this.#next = undefined;
      await this.#write('epochs.json', toStore(newest));
    };
    const written = this.#writing.then(write, write);
    this.#writing = written;
    this.#next = { epochs, written };
    return written;
  }

  /** @returns undefined if there is none, or it is damaged: the coordinator sends it again. */
  async config(): Promise<NodeConfig | undefined> {
    const saved = parseFile(savedSchema, await this.#read('config.json'));
    return saved && fromSaved(saved);
  }

  /** @returns undefined if there are none, or the file is damaged: the coordinator sends them again. */
  async peers(): Promise<Reply['peers']> {
    return parseFile(replySchema.shape.peers, await this.#read('peers.json'));
  }

  async savePeers(peers: NonNullable<Reply['peers']>): Promise<void> {
    await this.#write('peers.json', peers);
  }

  /** The recovery snapshot for a new coordinator. If it is missing or damaged, the coordinator sends it again. */
  async snapshot(): Promise<RecoverySnapshot | undefined> {
    return parseFile(recoverySnapshotSchema, await this.#read('spare.json'));
  }

  async saveSnapshot(snapshot: RecoverySnapshot): Promise<void> {
    await this.#write('spare.json', snapshot);
  }

  /** @returns none if the file is damaged. Running groups are then adopted according to the configuration. */
  async everywhere(): Promise<KeptGroup[]> {
    return parseFile(z.array(keptSchema), await this.#read('everywhere.json')) ?? [];
  }

  async saveEverywhere(groups: readonly KeptGroup[]): Promise<void> {
    await this.#write('everywhere.json', groups);
  }

  /**
   * Prepares for joining the cluster with this history. The old configuration stays, to find orphans, but loses its
   * revision: a coordinator that saw a revision above its own would conclude that its data was restored.
   */
  async enter(history: string): Promise<void> {
    const before = await this.epochs().catch(() => undefined);
    if (before?.history === history) return;
    // an old peer list would lead the coordinator to the same conclusion
    if ((await this.peers()) !== undefined) await this.savePeers({ version: 'none', list: [] });
    const config = await this.config();
    if (config === undefined) return;
    // groups without a lease concern no other node, and are left to the administrator
    const groups = config.groups.filter(({ everywhere }) => everywhere !== true);
    await this.saveConfig({ ...config, revision: 0, groups });
    await this.saveEverywhere([]);
  }

  async saveConfig(config: NodeConfig): Promise<void> {
    await this.#write('config.json', toSave(config));
  }

  #read(name: string): Promise<string | undefined> {
    return this.#disk.read(join(this.#directory, name));
  }

  #write(name: string, value: object): Promise<void> {
    return this.#disk.write(join(this.#directory, name), `${JSON.stringify(value)}\n`);
  }
}

const parseFile = <T>(schema: z.ZodType<T>, text: string | undefined): T | undefined =>
  text === undefined ? undefined : schema.safeParse(parseJson(text)).data;
