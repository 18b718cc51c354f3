/** C7: documents that a restored or replacement coordinator must not accept. */
import { laterSnapshotRefusal, restoredDocumentRefusal, unknownSnapshotRefusal } from '../../../messages/restored.ts';
import { missingSinceRestore } from '../leases/history.ts';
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
  if (!isStored && gathers !== undefined && waitingFor.length > 0) return unknownSnapshotRefusal(waitingFor);
  const isUndecided = revision !== undefined && state.durable.restored?.confirmed === false;
  return isStored && isUndecided ? restoredDocumentRefusal(revision) : undefined;
}
