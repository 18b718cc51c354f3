/** `why GROUP --on NODE`: what would have to change for this node to be chosen. Pure. */
import type { Why } from '../schemas/api/api.ts';
import type { Candidate, Reason, RefusalReason } from '../schemas/api/decisions.ts';
import { refusalCode } from './legacy/reasons.ts';
import { fixCommand, unconfirmedText } from './reasons.ts';
import { plainText, type RichText, rich } from './spans.ts';

/** @returns a line for each unmet condition; none if the node runs the group or is its successor. */
export function whatWouldChange(why: Why, node: string): RichText[] {
  const mine = why.candidates.find((candidate) => candidate.node === node);
  if (mine === undefined || why.owner === node) return [];
  const against = mine.reasons.map((reason) => remedy(reason, why.group, node)).filter((text) => text !== undefined);
  if (against.length > 0) return [...new Map(against.map((text) => [plainText(text), text])).values()];
  const best = why.candidates.find((candidate) => candidate.chosen && candidate.node !== node);
  return best === undefined || !mine.eligible ? [] : [outranked(mine, best, why)];
}

const isFor = ({ reasons }: Candidate, near: string) =>
  reasons.some((one) => one.rule === 'prefer' && one.near === near);

function outranked(mine: Candidate, best: Candidate, why: Why): RichText {
  const scores =
    mine.score === undefined || best.score === undefined
      ? `${best.node} ranks higher`
      : `${best.node} ranks higher, ${best.score} to ${mine.score}`;
  const near = best.reasons.flatMap((reason) =>
    reason.rule === 'prefer' && reason.near !== undefined && !isFor(mine, reason.near) ? [reason.entry] : [],
  );
  if (why.owner !== null) return rich`${scores}; \`holdfast move ${why.group} --to ${mine.node}\` moves it here`;
  if (near.length > 0) return rich`${scores}: it is ${near.join(' and ')} (\`near\`)`;
  return rich`${scores}; an earlier place in \`on\` or \`prefer\` changes that`;
}

/** @returns undefined for reasons that are not against the node. */
function remedy(reason: Reason, group: string, node: string): RichText | undefined {
  const command = rich`\`${fixCommand(reason, { group, node })}\``;
  switch (reason.rule) {
    case 'not-listed':
      return rich`${node} has to be in the group’s \`on\` list`;
    case 'not-joined':
    case 'removed':
      return rich`it has to join: ${command}`;
    case 'standby':
    case 'maintenance':
    case 'manual-failover':
      return command;
    case 'lost':
    case 'agent-ended':
    case 'declared-dead':
    case 'not-started':
      return 'its agent has to run there and reach the coordinator';
    case 'unheard':
    case 'quarantine':
    case 'outdated-config':
    case 'epochs-unreported':
    case 'instance-new':
      return 'nothing: this clears by itself in a moment';
    case 'leaving':
      return 'it has to come back from its shutdown';
    case 'refuses':
      return refusalRemedy(reason, command);
    case 'failed-here':
      return rich`when ${reason.resource} is repaired: ${command}${reason.until === undefined ? '' : `, or by itself ${reason.until}`}`;
    case 'no-watchdog':
      return rich`it has to have a watchdog: on ${node}, \`--reset=watchdog\` in reset.env of its state directory, with \`holdfast doctor\` to list the available ones; or, for a disk that is shared, \`acceptRisk\` in the document`;
    case 'fuse-unfit':
      return rich`its watchdog has to fit the lease, or be disabled there (\`--reset=none\`): \`holdfast doctor\` on ${node}`;
    case 'not-with':
      return reason.owner === null
        ? `${reason.group} has to run here`
        : rich`${reason.group} has to come here, this group follows: ${command}`;
    case 'not-apart':
      if (reason.givesWay === 'comes') return `${reason.group} has to go to another node: it chooses first`;
      return rich`${reason.group} has to leave: ${command}`;
    case 'not-voter':
      if (reason.earlierOwners !== undefined) return unconfirmedText(reason.voters, reason.earlierOwners);
      return rich`its owner has to report again, or an operator has to confirm that it is off: \`holdfast confirm-dead OWNER\``;
    case 'promised':
      return `${reason.owner} has to stop asking for its promise: when it is down, or the coordinator orders it to release the group`;
    case 'lives-on-promises':
      return `${reason.owner} has to be down, or to reach the coordinator`;
    case 'owner-let-lapse':
      return 'it has to renew its lease again, or another node takes over';
    case 'copy-unknown':
      return rich`its agent has to report the state of ${reason.resource}; \`holdfast doctor\` on the node says what DRBD lacks there`;
    case 'copy-unfit':
      return rich`${reason.resource} has to be UpToDate there: \`drbdadm status\` on the node`;
    case 'copy-behind':
      return rich`${reason.resource} has to be connected to ${reason.owner} and UpToDate there; or, giving up what may be missing, ${command}`;
    case 'split-brain':
      return rich`somebody has to choose whose writes are lost, on that node: ${command}`;
    case 'copy':
    case 'owner':
    case 'target':
    case 'prefer':
    case 'preference':
    case 'owner-has-it':
    case 'better-candidate':
    case 'group-stopped':
    case 'group-paused':
    case 'group-halted':
    case 'group-removed':
    case 'waits-for':
    case 'lease-runs':
    case 'renewal-not-newest':
    case 'restored':
      return undefined;
    default:
      return reason satisfies never;
  }
}

function refusalRemedy(reason: RefusalReason, command: RichText): RichText {
  switch (refusalCode(reason)) {
    case 'orphan':
      return rich`${reason.resource} has to be gone from ${reason.holder}: stop it there; or switch that node off, and \`holdfast confirm-dead ${reason.holder}\``;
    case 'abstains-rejoined':
      return rich`the machine that ran the group has to be off or rebooted; then ${command}`;
    case 'abstains':
      return rich`${reason.abstains} has to report again; or, if it is off, ${command}`;
    case 'not-promotable':
      return 'its instance has to run, and to catch up with the promoted one';
    case 'needs-unknown':
      return 'it has to report whether it meets the needs: it does in a moment, unless its agent is too old';
    case 'need-unmet':
    case 'not-leader':
    case 'companion-down':
      return rich`\`${reason.resource}\` has to pass there: ${reason.detail}`;
    case 'owner-not-fenced':
      return rich`${reason.resource} has to report again, or be proven off: \`holdfast node fence ${reason.resource}\``;
    case 'being-fenced':
      return 'the order has to end, which it does by itself';
    case 'node-unavailable':
      return 'that has to be repaired there; the node detects it within seconds';
    case 'resource-unavailable':
    case 'disk-in-use':
    case 'reset-unsupported':
    case 'agent-too-old':
    case 'no-lease-needed':
      return rich`its administrator has to allow or repair ${reason.resource} there, \`holdfast doctor\` says how; it is checked again every ten seconds`;
  }
}
