/** The instance state that survives agent restarts. The file is below /run, so a reboot begins a new session. */
import { addAbortListener } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { demotionSchema, sampleSchema } from '../../../../schemas/wire/replication.ts';
import { attributeWriteSchema, instanceRoleSchema, ROLES, roleViewSchema } from '../../../../schemas/wire/roles.ts';
import { parseJson } from '../../../system/index.ts';
import type { InstanceFiles } from './machine.ts';

const recordSchema = z.object({
  session: z.string(),
  /** The number of the last write. */
  written: z.int(),
  /** Writes that the coordinator has not stored yet, in order. */
  pending: z.array(attributeWriteSchema),
  view: roleViewSchema.nullable(),
  role: z.enum(ROLES),
  /** The cgroup of the lease, while the processes of the instance are in it. */
  leased: z.string().nullable(),
  /** True once seen running with processes. The instance has then stopped when none is left. */
  hadProcesses: z.boolean(),
  /** It was promoted, and standbys may still follow it. This outlasts a boot (durable.ts). */
  wasPromoted: z.boolean(),
  /** The instances as the agent was last notified of them. */
  notified: z.array(instanceRoleSchema).nullable(),
  /** As in `RoleReport`. */
  prepared: z.int(),
  monitored: z.string().nullable(),
  /** The attributes' `life` at the OCF agent's last start or probe, when it sets its initial attributes. */
  probed: z.string().nullable(),
  /** As in `RoleReport`. This field and the following ones are absent from an older agent's file. */
  run: z.int().default(0),
  demotion: demotionSchema.nullable().default(null),
  /** True from the beginning of a start until its completion is observed. */
  isStarting: z.boolean().default(false),
  /** The replication state at a clean stop, for a database whose files do not show it. */
  lastSample: sampleSchema.nullable().default(null),
  /** Private attributes of this node that are too long for the coordinator, by name. */
  local: z.record(z.string(), z.string()).default({}),
});
export type InstanceRecord = Readonly<z.infer<typeof recordSchema>>;

export class InstanceStore {
  readonly #file: InstanceFiles['runtime'];
  readonly #listeners = new Set<(before: InstanceRecord) => void>();
  #now: InstanceRecord;

  /** @param first what a new session begins with. */
  constructor(file: InstanceFiles['runtime'], first: Pick<InstanceRecord, 'session' | 'wasPromoted'>) {
    this.#file = file;
    this.#now =
      recordSchema.safeParse(parseJson(file.read())).data ??
      recordSchema.parse({
        ...first,
        written: 0,
        pending: [],
        view: null,
        role: 'stopped',
        leased: null,
        hadProcesses: false,
        notified: null,
        prepared: 0,
        monitored: null,
        probed: null,
      });
  }

  get now(): InstanceRecord {
    return this.#now;
  }

  /** @throws when the file cannot be written; nothing has changed then. */
  change(changes: Partial<InstanceRecord>): void {
    const before = this.#now;
    const after = { ...before, ...changes };
    if (isDeepStrictEqual(before, after)) return;
    this.#file.write(JSON.stringify(after));
    this.#now = after;
    for (const listener of [...this.#listeners]) listener(before);
  }

  /** @returns a function that ends the watch. */
  watch(changed: (before: InstanceRecord) => void): () => void {
    this.#listeners.add(changed);
    return () => this.#listeners.delete(changed);
  }

  /** @returns true if the condition held before the signal fired. */
  async until(isTrue: (now: InstanceRecord) => boolean, signal: AbortSignal): Promise<boolean> {
    if (isTrue(this.#now) || signal.aborted) return isTrue(this.#now);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const unwatch = this.watch(() => isTrue(this.#now) && resolve(true));
    using _abort = addAbortListener(signal, () => resolve(false));
    try {
      return await promise;
    } finally {
      unwatch();
    }
  }
}
