/** Messages that explain why an instance is not promoted. */

import { namesText } from '../../../schemas/phrases.ts';
import { NEWER_WRITES_RISK } from '../../../schemas/wire/copies.ts';
import type { Objection } from './eligibility.ts';

export const acceptRiskCommand = (group: string, node: string): string =>
  `\`holdfast move ${group} --to ${node} --accept-risk=${NEWER_WRITES_RISK}\``;

/** @param about `mayAcceptRisk`: the group has no owner and this node has an instance, so a loss can be accepted. */
export function objectionText(
  violation: Objection,
  about: {
    readonly promoter: string;
    readonly on: readonly string[];
    readonly removed: readonly string[];
    /** The nodes that count as a replica only while `on` lists them. */
    readonly presumed: readonly string[];
    /** The drained nodes, and those of them that still replicated when the primary was last healthy. */
    readonly drained: readonly string[];
    readonly drainedFit: readonly string[];
    readonly node: string;
    readonly mayAcceptRisk: boolean;
  },
): string {
  const anyway = `; if the newest data is lost for good: ${acceptRiskCommand(about.promoter, about.node)}`;
  const rival = rivalOf(violation);
  const drained = about.drained.find((one) => one === rival) ?? about.drainedFit.find((one) => one !== about.node);
  let lossless = '';
  if (drained !== undefined) lossless = `; try the replica on ${drained} first: \`holdfast node ready ${drained}\``;
  else if (rival !== undefined && about.presumed.includes(rival))
    lossless = `; join ${rival}, or take it out of \`on\` if it has no newer data`;
  else if (rival !== undefined && about.removed.includes(rival)) lossless = `; to keep them, join ${rival} again`;
  else if (rival !== undefined && !about.on.includes(rival)) lossless = `; to keep them, add ${rival} to \`on\``;
  return `${causeText(violation)}${about.mayAcceptRisk && isLasting(violation) ? lossless + anyway : ''}`;
}

/** The node whose replica may be newer. */
function rivalOf(violation: Objection): string | undefined {
  if (violation.kind === 'stopped') return violation.heldFor[0];
  return violation.kind === 'behind' || violation.kind === 'unverified' ? violation.node : undefined;
}

/** True unless the violation is transient. */
export function isLasting(violation: Objection): boolean {
  return (
    needsDecision(violation) ||
    violation.kind === 'restored' ||
    (violation.kind === 'score' && violation.score !== undefined)
  );
}

/** True if the violation lasts until another replica returns or an operator accepts the loss. */
export function needsDecision(violation: Objection): boolean {
  if (violation.kind === 'stopped') return violation.heldFor.length > 0;
  return violation.kind !== 'pending' && violation.kind !== 'score' && violation.kind !== 'restored';
}

export function causeText(violation: Objection): string {
  switch (violation.kind) {
    case 'stopped':
      return violation.heldFor.length === 0
        ? 'its instance does not run'
        : `its instance may have lost data, so it does not start while ${namesText(violation.heldFor)} may still replicate from it`;
    case 'pending':
      return `the position of the instance on ${violation.node} is not known yet`;
    case 'restored':
      return 'the coordinator’s data was restored, so nobody knows whether it has every write';
    case 'score':
      return violation.score === undefined
        ? 'its agent has given it no promotion score yet'
        : `its promotion score is ${violation.score}, so it may lack writes`;
    case 'not-replicating':
      return 'it was not seen to replicate while the primary was last healthy, so it may lack writes';
    case 'not-synchronous':
      return 'it was not a synchronous standby when the primary was last healthy, so it may lack writes';
    case 'behind':
      return `it lacks writes that the replica on ${violation.node} has`;
    case 'unverified':
      return `it may lack writes that the replica on ${violation.node} has`;
    default:
      return violation satisfies never;
  }
}

/** @param group the group whose stop discards the data. */
export function lastCopyText(database: string, node: string, group: string): string {
  return `the newest data of ${database} may be only in the memory of ${node}; \`holdfast group stop ${group}\` gives it up`;
}
