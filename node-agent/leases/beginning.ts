/**
 * Who an agent is when it starts, and what it knows: the guard it finds alive makes it the incarnation that was, with the leases that the
 * guard remembers; a new guard makes a new incarnation with its quarantine (P3).
 */

import { LEASE_PROFILES } from '../../schemas/limits.ts';
import { type HostReset, timingWith } from '../../schemas/wire/fencing.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { GuardClient, GuardState } from '../guard/index.ts';
import type { Identity } from '../link/index.ts';
import type { Epochs } from '../state/index.ts';
import type { Clock } from '../system/index.ts';
import { heldBy } from './guarded-leases.ts';
import { groupsOf, type KeepState, newKeep } from './keeper/keeper.ts';

/** The guard's note of when the quarantine of its incarnation ends. */
export const QUARANTINE_NOTE = 'quarantine';

export interface Beginning {
  readonly state: KeepState;
  readonly found: GuardState;
  /** The incarnation goes on: to the protocol this agent was merely paused. */
  readonly adopted: boolean;
}

export interface BeginningOptions {
  readonly guard: Pick<GuardClient, 'state' | 'note' | 'setIncarnation'>;
  readonly identity: Identity;
  readonly epochs: Epochs;
  readonly config: NodeConfig | undefined;
  readonly hostReset: HostReset;
  /** The guard leaves a paused group alone. */
  readonly guardCanRest: boolean;
  readonly clock: Clock;
  readonly newId: () => string;
}

/** @throws {GuardError} when the guard does not take what has to be noted there before anything else happens. */
export async function beginning(options: BeginningOptions): Promise<Beginning> {
  const { guard, identity, epochs: saved, config, hostReset, guardCanRest, clock, newId } = options;
  // before the coordinator has said anything
  const timing = config?.timing ?? LEASE_PROFILES.default;
  // Epochs of another life of the cluster, from before this node joined again, say nothing about this one.
  // Under another name they would make this machine pass for the one that had that name (A5).
  const otherLife =
    (identity.history !== null && saved.history !== null && saved.history !== identity.history) ||
    (saved.node ?? identity.node) !== identity.node;
  const epochs = otherLife ? {} : saved.epochs; // mutant: highest-durable/read
  const found = await guard.state();
  const adopted = found.incarnation !== undefined;
  const incarnation = found.incarnation ?? newIncarnation(identity.node, newId());
  if (!adopted) {
    // A node that has seen no epoch has promised nothing to anyone: it would have been written down first. Noted before the incarnation,
    // which so always has its quarantine; as long as the longest promise that the one before may have given.
    const sawNothing = Object.keys(saved.epochs).length === 0;
    // mutant: quarantine/new-guard, quarantine-length
    const endMs = sawNothing ? 0 : clock.bootMs() + Math.max(timing.promiseMs, saved.promiseMs);
    await guard.note(QUARANTINE_NOTE, String(endMs)); // mutant: quarantine/noted
    await guard.setIncarnation(incarnation);
  }
  const quarantineEndMs = Number((await guard.state()).notes.get(QUARANTINE_NOTE) ?? 0); // mutant: quarantine/found
  const nowMs = clock.bootMs();
  const state = newKeep(
    {
      node: identity.node,
      incarnation,
      timing: timingWith(timing, hostReset),
      abstainAfterMs: config?.abstainAfterMs ?? 0,
      hostReset,
      guardCanRest,
      revision: 0,
      groups: groupsOf(config),
      history: identity.history ?? saved.history,
      epochs,
      coordinator: otherLife ? null : saved.coordinator,
      promises: Object.fromEntries(found.promises), // mutant: guard-keeps-promise/found
      abstentions: otherLife ? {} : saved.abstentions,
      frees: !otherLife && saved.frees,
      // how long those run that the incarnation gave before is not known any more; at most so long
      longestPromise: { ms: saved.promiseMs, untilMs: nowMs + saved.promiseMs },
      quarantineEndMs,
      // leases in a guard without an incarnation are those of a replacement that was broken off (O6): all are lost
      // mutant: guard-keeps-lease/found
      leases: heldBy(found, adopted ? nowMs : Number.POSITIVE_INFINITY, timing.stopMs),
    },
    nowMs,
  );
  return { state, found, adopted };
}

/** The guard takes 63 characters, which a name alone may have. The name only helps a reader. */
export function newIncarnation(node: string, id: string): string {
  return `${node.slice(0, 49)}-${id.slice(0, 13)}`;
}
