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
      ...(revision === undefined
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
