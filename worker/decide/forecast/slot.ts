/** Forecasts the drain that the maintenance slot would begin. */
import type { SlotBlocker } from '../../../messages/slot.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Incremental } from '../../../schemas/document/incremental.ts';
import type { ClusterState } from '../model/state.ts';
import { acquisitionBlockers, type SlotRequest } from '../status/slot.ts';
import { NO_ASSUMPTIONS } from './assume.ts';
import { simulated } from './failures.ts';

/** Why the node cannot acquire the slot. Empty only if every group stays served. */
export function* slotBlockers(state: ClusterState, request: SlotRequest, now: number): Incremental<SlotBlocker[]> {
  const { node } = request;
  const present = acquisitionBlockers(state, request, now);
  if (present.length > 0) return present;
  const result = yield* simulated(state, { ...NO_ASSUMPTIONS, standby: [node] }, now);
  if ('refused' in result) return [{ code: 'not-reporting', node }];
  return Object.entries(result.simulation.groups).flatMap(([group, { how, before, after }]): SlotBlocker[] => {
    if (how === 'down' && isServed(before?.state)) return [{ code: 'would-be-unserved', group, reason: after?.reason }];
    // the handover of a database would fail
    return after?.owner === node ? [{ code: 'no-successor', group, node }] : [];
  });
}
