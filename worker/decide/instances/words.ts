/** Why an instance is not promoted, in words. */

import { namesText } from '../../../schemas/phrases.ts';
import { NEWER_WRITES_RISK } from '../../../schemas/wire/copies.ts';
import type { Objection } from './eligibility.ts';

export const acceptRiskCommand = (group: string, node: string): string =>
  `\`holdfast move ${group} --to ${node} --accept-risk=${NEWER_WRITES_RISK}\``;

/** @param about `mayAcceptRisk`: no node has the group and this one has an instance, so a person may give up writes to have it served. */
export function objectionText(
  objection: Objection,
  about: {
    readonly promoter: string;
    readonly on: readonly string[];
    readonly removed: readonly string[];
    /** The nodes that count as a copy only while `on` lists them. */
    readonly presumed: readonly string[];
    /** The drained nodes, and those of them that still replicated when the primary was last healthy. */
    readonly drained: readonly string[];
    readonly drainedFit: readonly string[];
    readonly node: string;
    readonly mayAcceptRisk: boolean;
  },
): string {
  const anyway = `; if the newest data is lost for good: ${acceptRiskCommand(about.promoter, about.node)}`;
  const rival = rivalOf(objection);
  const drained = about.drained.find((one) => one === rival) ?? about.drainedFit.find((one) => one !== about.node);
  let lossless = '';
  if (drained !== undefined) lossless = `; try the copy on ${drained} first: \`holdfast node ready ${drained}\``;
  else if (rival !== undefined && about.presumed.includes(rival))
    lossless = `; join ${rival}, or take it out of \`on\` if it has no newer data`;
  else if (rival !== undefined && about.removed.includes(rival)) lossless = `; to keep them, join ${rival} again`;
  else if (rival !== undefined && !about.on.includes(rival)) lossless = `; to keep them, add ${rival} to \`on\``;
  return `${causeText(objection)}${about.mayAcceptRisk && isLasting(objection) ? lossless + anyway : ''}`;
}

/** The node whose copy may be newer. */
function rivalOf(objection: Objection): string | undefined {
  if (objection.kind === 'stopped') return objection.heldFor[0];
  return objection.kind === 'behind' || objection.kind === 'unverified' ? objection.node : undefined;
}

/** True unless the objection passes by itself in a moment. */
export function isLasting(objection: Objection): boolean {
  return (
    needsDecision(objection) ||
    objection.kind === 'restored' ||
    (objection.kind === 'score' && objection.score !== undefined)
  );
}

/** True if the objection stays until another copy returns or a person accepts the loss. */
export function needsDecision(objection: Objection): boolean {
  if (objection.kind === 'stopped') return objection.heldFor.length > 0;
  return objection.kind !== 'pending' && objection.kind !== 'score' && objection.kind !== 'restored';
}

export function causeText(objection: Objection): string {
  switch (objection.kind) {
    case 'stopped':
      return objection.heldFor.length === 0
        ? 'its instance does not run'
        : `its instance may have lost data, so it does not start while ${namesText(objection.heldFor)} may still replicate from it`;
    case 'pending':
      return `the position of the instance on ${objection.node} is not known yet`;
    case 'restored':
      return 'the coordinator’s data was restored, so nobody knows whether it has every write';
    case 'score':
      return objection.score === undefined
        ? 'its agent has given it no promotion score yet'
        : `its promotion score is ${objection.score}, so it may lack writes`;
    case 'not-replicating':
      return 'it was not seen to replicate while the primary was last healthy, so it may lack writes';
    case 'not-synchronous':
      return 'it was not a synchronous standby when the primary was last healthy, so it may lack writes';
    case 'behind':
      return `it lacks writes that the copy on ${objection.node} has`;
    case 'unverified':
      return `it is not shown to have all that the copy on ${objection.node} has`;
    default:
      return objection satisfies never;
  }
}

/** @param group the one whose stop gives the data up. */
export function lastCopyText(database: string, node: string, group: string): string {
  return `the newest data of ${database} may be only in the memory of ${node}; \`holdfast group stop ${group}\` gives it up`;
}
