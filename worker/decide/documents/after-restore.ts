/** C7: documents that a restored or replacement coordinator must not accept. */
import { laterSnapshotRefusal, restoredDocumentRefusal, unknownSnapshotRefusal } from '../../../messages/restored.ts';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../../schemas/wire/capabilities.ts';
import { missingSinceRestore } from '../leases/history.ts';
import { supports } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';

/**
 * A new revision would outrank a newer recovery snapshot, which could then not be adopted. And the stored document
 * replaces the nodes' later one only by `confirm-history`, because periodic jobs apply it without an operator.
 * @param isStored the document equals the stored one.
 */
export function restoreBlocker(state: ClusterState, isStored: boolean): string | undefined {
  const { revision, gathers, waitingFor } = missingSinceRestore(state);
  if (isStored && revision === undefined) return undefined;
  if (gathers?.later !== undefined) return laterSnapshotRefusal(gathers.later);
  const unknown = gathers === undefined ? [] : waitingFor.filter((node) => mayHaveSnapshot(state, node));
  if (!isStored && unknown.length > 0) return unknownSnapshotRefusal(unknown, revision);
  const isUndecided = revision !== undefined && state.durable.restored?.confirmed === false;
  return isStored && isUndecided ? restoredDocumentRefusal(revision) : undefined;
}

/** False only if the node has reported with an agent that stores no snapshot. Restored records may predate upgrades. */
const mayHaveSnapshot = ({ durable, volatile }: ClusterState, node: string): boolean =>
  volatile.nodes[node] === undefined || supports(durable.nodes[node], KEEPS_RECOVERY_SNAPSHOT);
