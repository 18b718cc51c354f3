/** Texts for a restored or replacement coordinator that grants no leases yet. */
import type { Status } from '../schemas/api/status.ts';
import type { Fix } from './note.ts';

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
    ].join(', ') || (gathers === undefined ? 'the wait to end' : 'a node to report')
  );
}

/** True if every node has reported, and the operator only has to choose a document. */
export const awaitsOnlyDocument = ({ waitingFor, revision, gathers }: Restored): boolean =>
  waitingFor.length === 0 && revision !== undefined && gathers?.later === undefined;

/** True if the data has no members, so the coordinator cannot name one to wait for. */
export const awaitsFirstNode = ({ waitingFor, gathers }: Restored): boolean =>
  waitingFor.length === 0 && gathers !== undefined && gathers.later === undefined;

/** The next step: for `status` a condition and a fix, for `doctor` one line. */
export function restoredRemedy(restored: Restored): { condition: string; fix: Fix; doctor: string } {
  const later = restored.gathers?.later;
  if (later !== undefined) {
    const advice = `holdfast coordinator adopt URL --token-file FILE, on ${later}; if it is permanently gone and powered off: holdfast node remove ${later}`;
    const condition = 'Adopt the snapshot first, because `confirm-history` would discard it';
    return { condition, fix: { advice }, doctor: advice };
  }
  if (awaitsFirstNode(restored) && restored.revision === undefined) {
    const advice = 'holdfast coordinator adopt URL --token-file FILE, on a node; if there is none, join one';
    return { condition: 'The restored data has no members', fix: { advice }, doctor: advice };
  }
  const command = 'holdfast cluster confirm-history';
  return awaitsOnlyDocument(restored)
    ? {
        condition: 'To use the restored document instead',
        fix: { command },
        doctor: `holdfast apply FILE; or, to use the restored document: ${command}`,
      }
    : {
        condition: 'Only for nodes that are off',
        fix: { command },
        doctor: `start the agents it waits for; or, sure that nothing runs there: ${command}`,
      };
}

/** Why `apply` refuses a document while a newer snapshot awaits adoption. */
export const laterSnapshotRefusal = (node: string): string =>
  `${node} has a newer recovery snapshot, which a new revision would discard. ` +
  `Run \`holdfast coordinator adopt URL --token-file FILE\` there first; ` +
  `if ${node} is permanently gone, power it off and run \`holdfast node remove ${node}\``;

/** Why `apply` refuses a document while some nodes' snapshots are unknown. @param revision a later one in use. */
export const unknownSnapshotRefusal = (nodes: readonly string[], revision: number | undefined): string =>
  `${nodes.join(', ')} may have a newer recovery snapshot, which a new revision would discard. ` +
  'Repeat once all nodes have reported; for a node that is powered off, run `holdfast cluster confirm-history` first' +
  (revision === undefined
    ? ''
    : `. That command puts the restored document in force instead of revision ${revision}. To keep revision ${revision}, run \`holdfast node remove NODE\`, if \`status\` lists the node`);

/** Why `apply` refuses the restored document. @param revision the one that the nodes use. */
export const restoredDocumentRefusal = (revision: number): string =>
  `this is the restored document, but the nodes use revision ${revision}, and nothing fails over until you choose. ` +
  'To use this document, run `holdfast cluster confirm-history` once all nodes have reported; otherwise apply the newer one';

/** Qualifies a plan, which compares only with the restored document. */
export const laterRevisionCaveat = (revision: number): string =>
  `this replaces revision ${revision}, which only the nodes know, so the plan may omit interruptions`;
