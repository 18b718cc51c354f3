/**
 * Leases that the guard cannot end by itself: something of the group is no process, address or file system that it knows, or the document wants a
 * reset in any case. The guard is told so of each, before the group starts; should it have to act, it lets the watchdog reset the machine.
 */
import { remainderOf } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { GuardClient } from '../guard/index.ts';
import type { Log } from '../system/index.ts';

/** `sweep`: the guard ends it. `reset`: only a reset does. `always`: so, and also in place of a forced stop by this agent. */
export type LeaseEnd = 'sweep' | 'reset' | 'always';

/** @param outside resources, by their ids, that run without a process of their own, also such as are being stopped because they are declared no more. */
export function leaseEndOf(group: NodeGroup, outside: readonly string[]): LeaseEnd {
  if (group.fence !== 'watchdog') return 'sweep';
  if (group.resetAlways === true) return 'always';
  const remainders = new Map(group.resources.map((resource) => [resource.id, remainderOf(resource)]));
  const isLeft = [...remainders.values()].some((remainder) => typeof remainder === 'object');
  return isLeft || outside.some((id) => remainders.get(id) !== 'nothing') ? 'reset' : 'sweep';
}

export interface LeaseEndsOptions {
  readonly guard: Pick<GuardClient, 'end' | 'fire'>;
  /** The guard knows such leases. One from before does not. */
  readonly known: boolean;
  /** What the group asks for, as it is declared and runs now; undefined: what it asked for before. */
  readonly wanted: (group: string) => LeaseEnd | undefined;
  /** What people call a group. */
  readonly called: (group: string) => string;
  readonly log: Log;
}

export class LeaseEnds {
  readonly #options: LeaseEndsOptions;
  /** By group, with the epoch: what the guard was last told. */
  readonly #told = new Map<string, { readonly epoch: number; readonly how: 'sweep' | 'reset' }>();

  constructor(options: LeaseEndsOptions) {
    this.#options = options;
  }

  /** Tells the guard what it does not know yet of a lease that it has armed. @throws GuardError. */
  async tell(group: string, epoch: number): Promise<void> {
    const { guard, known, called, log } = this.#options;
    const how = this.#endOf(group);
    const last = this.#told.get(group);
    if (last?.epoch === epoch && last.how === how) return;
    if (known) await guard.end(group, epoch, how);
    this.#told.set(group, { epoch, how });
    if (!known && how === 'reset')
      log.warn(
        `${called(group)}: the guard is older than this agent and would not reset the machine for what it cannot take away; replace it while the node is empty (docs/operations.md, Upgrade)`,
        { group },
      );
  }

  /** Is the machine to be reset where the group is not down in time? Then the guard has to know of the lease until it is. */
  needsReset(group: string): boolean {
    return this.#options.known && this.#endOf(group) === 'reset';
  }

  #endOf(group: string): 'sweep' | 'reset' {
    const wanted = this.#options.wanted(group);
    if (wanted === undefined) return this.#told.get(group)?.how ?? 'sweep';
    return wanted === 'sweep' ? 'sweep' : 'reset';
  }

  /** The lease has ended without an orderly stop. Where a reset follows in any case, this process is killed in a moment. */
  lost(group: string, epoch: number): void {
    const { guard, known, wanted, called, log } = this.#options;
    if (!known || wanted(group) !== 'always') return;
    log.warn(
      `${called(group)}: the machine is reset, because its lease ended without an orderly stop (fence: always)`,
      { group },
    );
    // without a guard nobody pets the watchdog
    guard.fire(group, epoch).catch(() => undefined);
  }
}
