/** Texts for a restored or replacement coordinator that grants no leases yet. */
import type { Status } from '../schemas/api/status.ts';

type Restored = Pick<NonNullable<Status['restored']>, 'waitingFor' | 'revision' | 'gathers'>;

/** Why no lease is granted, and what the coordinator waits for. @param since a start time to include. */
export function restoredText(restored: Restored, since?: string): string {
  return `${restoredTitle(restored, since)}; waiting for ${restoredWaitsFor(restored)}`;
}

export function restoredTitle({ gathers }: Restored, since?: string): string {
  const at = since === undefined ? '' : ` (${since})`;
  return gathers === undefined
    ? `the coordinator’s data was restored${at}`
    : `a new coordinator has taken over${at}, and renews and grants nothing yet`;
}

/** @returns what a restored coordinator waits for before it grants anything. */
export function restoredWaitsFor({ waitingFor, revision, gathers }: Restored): string {
  const later = gathers?.later;
  return (
    [
      ...waitingFor,
      ...(revision === undefined || later !== undefined
        ? []
        : [`the newest document (the nodes use revision ${revision}: \`holdfast apply\`)`]),
      ...(later === undefined
        ? []
        : [`the newer recovery snapshot on ${later} (\`holdfast coordinator adopt URL\` there)`]),
    ].join(', ') || 'the wait to end'
  );
}

/** True if every node has reported, and the operator only has to choose a document. */
export const awaitsOnlyDocument = ({ waitingFor, revision, gathers }: Restored): boolean =>
  waitingFor.length === 0 && revision !== undefined && gathers?.later === undefined;

/** Why `apply` refuses every document. */
export const laterSnapshotRefusal = (node: string): string =>
  `${node} has a newer recovery snapshot, which a new document would discard: run \`holdfast coordinator adopt URL\` there first`;

/** Why `apply` refuses the restored document. @param revision the one that the nodes use. */
export const restoredDocumentRefusal = (revision: number): string =>
  `this is the restored document, but the nodes use revision ${revision}, and nothing fails over until you choose one. ` +
  'Apply the newest document; or, to use this one, run `holdfast cluster confirm-history` once all nodes have reported';
