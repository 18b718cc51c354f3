/** The instance state that survives a reboot: whether it was the primary, or else which primary it followed. */
import * as z from 'zod';
import { type RoleView, roleViewSchema } from '../../../../schemas/wire/roles.ts';
import { type Log, parseJson, textOf } from '../../../system/index.ts';
import type { InstanceFiles } from './machine.ts';
import type { InstanceRecord } from './store.ts';
import { isAnotherPromoted } from './succession.ts';

const durableSchema = z.object({
  wasPromoted: z.boolean(),
  /** The last view, if another instance was promoted in it; without what changes often or ends with a boot. */
  view: roleViewSchema.nullable(),
});
type Durable = z.infer<typeof durableSchema>;

export class DurableState {
  /** The state that was on disk when this agent started. */
  readonly found: Durable;
  readonly #file: InstanceFiles['durable'];
  readonly #node: string;
  readonly #log: Log;
  /** The text of the last write, unless that has failed. */
  #text: string | undefined;
  #written: Promise<void> = Promise.resolve();

  constructor(file: InstanceFiles['durable'], node: string, log: Log) {
    this.#file = file;
    this.#node = node;
    this.#log = log;
    this.#text = file.read();
    // a damaged file may have recorded a promotion
    this.found = durableSchema.safeParse(parseJson(this.#text)).data ?? { wasPromoted: this.#text !== '', view: null };
  }

  /** Settles when this state is on the disk. */
  save({ wasPromoted, view }: InstanceRecord): Promise<void> {
    const isStandby = !wasPromoted && isAnotherPromoted(view, this.#node);
    const kept = view === null ? this.found.view : isStandby ? lasting(view) : null;
    const text = JSON.stringify({ wasPromoted, view: wasPromoted ? null : kept } satisfies Durable);
    if (text === this.#text) return this.#written;
    this.#text = text;
    this.#written = this.#file.write(text);
    this.#written.catch((error: unknown) => {
      this.#log.warn(`the role of its instance could not be saved: ${textOf(error)}`);
      if (this.#text !== text) return;
      this.#text = undefined;
      if (!wasPromoted) this.#discard();
    });
    return this.#written;
  }

  /** With an outdated view, a standby would follow a former primary after a reboot, unknown to the coordinator. */
  #discard(): void {
    this.#file
      .remove()
      .catch((error: unknown) =>
        this.#log.warn(`the outdated role of its instance could not be removed: ${textOf(error)}`),
      );
  }
}

/** The view to store. Its version is 0, so that the coordinator refuses a score that is raised on its basis. */
function lasting({ group, life, instances, attributes, replication }: RoleView): RoleView {
  // after a reboot the primary may be gone, and the followers may have the last replicas
  const followedBy = replication?.followedBy;
  return {
    group,
    life,
    version: 0,
    session: '-',
    stored: 0,
    refused: 0,
    instances: instances.map((one) => ({ ...one, prepared: 0 })),
    attributes: attributes.filter(({ forever }) => forever),
    ...(followedBy && { replication: { poll: 0, followedBy } }),
  };
}
