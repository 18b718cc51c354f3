/**
 * The keeper's initial state. With a surviving guard the agent continues the incarnation and its leases; a new guard
 * means a new incarnation, which begins in quarantine (P3).
 */

import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { type HostReset, timingWith } from '../../schemas/wire/fencing.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { GuardClient } from '../guard/index.ts';
import type { Identity } from '../link/index.ts';
import type { Epochs } from '../state/index.ts';
import type { Clock } from '../system/index.ts';
import { leasesInGuard } from './guarded-leases.ts';
import { groupsOf, newKeep } from './keeper/keeper.ts';

/** The guard's note of when the quarantine of its incarnation ends. */
export const QUARANTINE_NOTE = 'quarantine';

export interface InitialStateOptions {
  readonly guard: Pick<GuardClient, 'state' | 'note' | 'setIncarnation'>;
  readonly identity: Identity;
  readonly epochs: Epochs;
  readonly config: NodeConfig | undefined;
  readonly hostReset: HostReset;
  /** The guard supports pause extensions. */
  readonly guardCanRest: boolean;
  readonly clock: Clock;
  readonly newId: () => string;
}

/** @throws {GuardError} if the guard does not store the quarantine or the incarnation. */
export async function initialState(options: InitialStateOptions) {
  const { guard, identity, epochs: saved, config, hostReset, guardCanRest, clock, newId } = options;
  // applies until the coordinator sends a configuration
  const timing = config?.timing ?? LEASE_PROFILES.default;
  // Epochs from another history of the cluster, saved before this node rejoined, do not apply.
  // Epochs saved under another name would make this machine pass for that node (A5).
  const isForeign =
    (identity.history !== null && saved.history !== null && saved.history !== identity.history) ||
    (saved.node ?? identity.node) !== identity.node;
  const epochs = isForeign ? {} : saved.epochs; // mutant: highest-durable/read
  const found = await guard.state();
  // the incarnation continues: to the protocol this agent was merely suspended
  const adopted = found.incarnation !== undefined;
  const incarnation = found.incarnation ?? newIncarnation(identity.node, newId());
  if (!adopted) {
    // The quarantine outlasts the previous incarnation's longest promise; without a stored epoch there was none.
    // It is noted first, so that no incarnation exists without its quarantine.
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
      coordinator: isForeign ? null : saved.coordinator,
      promises: Object.fromEntries(found.promises), // mutant: guard-keeps-promise/found
      abstentions: isForeign ? {} : saved.abstentions,
      frees: !isForeign && saved.frees,
      // the expiry of earlier promises is no longer known; this is its upper bound
      longestPromise: { ms: saved.promiseMs, untilMs: nowMs + saved.promiseMs },
      quarantineEndMs,
      // leases in a guard without an incarnation come from an aborted replacement (O6): all are lost
      // mutant: guard-keeps-lease/found
      leases: leasesInGuard(found, adopted ? nowMs : Number.POSITIVE_INFINITY, timing.stopMs),
    },
    nowMs,
  );
  return { state, found, adopted };
}

/** The guard accepts 63 characters, which a node name alone may fill. The name is only for readability. */
export function newIncarnation(node: string, id: string): string {
  return `${node.slice(0, 49)}-${id.slice(0, 13)}`;
}
