/** Messages that explain why an instance is not promoted. */

import { namesText } from '../../../schemas/phrases.ts';
import { NEWER_WRITES_RISK } from '../../../schemas/wire/replicas.ts';
import { currentOwner } from '../leases/lease.ts';
import { isReporting, isRunning, presumedReplicas, rivalReplicas } from '../leases/role-presence.ts';
import type { Candidate, PromotionViolation } from './eligibility.ts';

export const acceptRiskCommand = (group: string, node: string): string =>
  `\`holdfast move ${group} --to ${node} --accept-risk=${NEWER_WRITES_RISK}\``;

/** The cause, with remedies if it lasts and the group has no owner. @param on the nodes of the promoting group. */
export function violationText(violation: PromotionViolation, candidate: Candidate, on: readonly string[]): string {
  const { state, promoter, database, node, now } = candidate;
  const mayAcceptRisk = currentOwner(state, promoter, now) === undefined && isReporting(state, database, node, now);
  if (!mayAcceptRisk || !isLasting(violation)) return causeText(violation);
  const anyway = `; if the newest data is lost for good: ${acceptRiskCommand(promoter.name, node)}`;
  return causeText(violation) + losslessRemedy(candidate, rivalOf(violation), on) + anyway;
}

function losslessRemedy({ state, database, node }: Candidate, rival: string | undefined, on: readonly string[]) {
  const { members } = database.roles;
  const isRemoved = (one: string) => state.durable.nodes[one]?.removed !== false;
  const drained = on.filter((one) => !isRemoved(one) && state.durable.nodes[one]?.mode === 'standby');
  const isCurrentPeer = (one: string) => one !== node && members[one]?.standing === 'current';
  const best = drained.find((one) => one === rival) ?? drained.find(isCurrentPeer);
  if (best !== undefined) return `; try the replica on ${best} first: \`holdfast node ready ${best}\``;
  if (rival === undefined) return '';
  if (presumedReplicas(state, database).includes(rival))
    return `; join ${rival}, or take it out of \`on\` if it has no newer data`;
  const replicas = [...Object.keys(members), ...rivalReplicas(state, database, node)];
  if (replicas.includes(rival) && isRemoved(rival)) return `; to keep them, join ${rival} again`;
  return on.includes(rival) ? '' : `; to keep them, add ${rival} to \`on\``;
}

/** The node whose replica may be newer. */
function rivalOf(violation: PromotionViolation): string | undefined {
  if (violation.kind === 'stopped') return violation.heldFor[0];
  return violation.kind === 'behind' || violation.kind === 'unverified' ? violation.node : undefined;
}

/** True unless the violation is transient. */
export function isLasting(violation: PromotionViolation): boolean {
  if (violation.kind === 'score') return violation.score !== undefined;
  return violation.kind === 'restored' || needsDecision(violation);
}

/** True if the violation lasts until another replica returns or an operator accepts the loss. */
export function needsDecision(violation: PromotionViolation): boolean {
  if (violation.kind === 'stopped') return violation.heldFor.length > 0;
  return violation.kind !== 'pending' && violation.kind !== 'score' && violation.kind !== 'restored';
}

export function causeText(violation: PromotionViolation): string {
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

/** Why the instance on the node is not stopped. `promoter`: the group whose stop discards the data. */
export function lastReplicaText({ state, promoter, database, node, now }: Candidate): string {
  const running = Object.entries(database.roles.members).filter(([one]) => isRunning(state, database, one, now));
  const unprobed = running.filter(([, { probe }]) => probe === undefined).map(([one]) => one);
  const remedies = [
    ...running.flatMap(([one, { probe }]) => (probe?.error ? [`repair the probe on ${one} (${probe.error})`] : [])),
    ...(unprobed.length === 0 ? [] : [`upgrade Holdfast on ${namesText(unprobed)}`]),
  ];
  const comparison = remedies.length === 0 ? '' : `; to compare the replicas, ${remedies.join(', and ')}`;
  return `the newest data of ${database.name} may be only in the memory of ${node}${comparison}; \`holdfast group stop ${promoter.name}\` gives it up`;
}
