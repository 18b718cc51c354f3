/** `why GROUP --on NODE`: what would have to change for this node to be chosen. Pure. */
import type { Why } from '../schemas/api/api.ts';
import type { Candidate, Reason, RefusalReason } from '../schemas/api/decisions.ts';
import { refusalCode } from './legacy/reasons.ts';
import { fixCommand, unconfirmedText } from './reasons.ts';

/** @returns a line for each unmet condition; none if the node runs the group or is its successor. */
export function whatWouldChange(why: Why, node: string): string[] {
  const mine = why.candidates.find((candidate) => candidate.node === node);
  if (mine === undefined || why.owner === node) return [];
  const against = new Set(mine.reasons.flatMap((reason) => remedy(reason, why.group, node) ?? []));
  if (against.size > 0) return [...against];
  const best = why.candidates.find((candidate) => candidate.chosen && candidate.node !== node);
  return best === undefined || !mine.eligible ? [] : [outranked(mine, best, why)];
}

const isFor = ({ reasons }: Candidate, near: string) =>
  reasons.some((one) => one.rule === 'prefer' && one.near === near);

function outranked(mine: Candidate, best: Candidate, why: Why): string {
  const scores =
    mine.score === undefined || best.score === undefined
      ? `${best.node} ranks higher`
      : `${best.node} ranks higher, ${best.score} to ${mine.score}`;
  const near = best.reasons.flatMap((reason) =>
    reason.rule === 'prefer' && reason.near !== undefined && !isFor(mine, reason.near) ? [reason.entry] : [],
  );
  if (why.owner !== null) return `${scores}; \`holdfast move ${why.group} --to ${mine.node}\` moves it here`;
  if (near.length > 0) return `${scores}: it is ${near.join(' and ')} (\`near\`)`;
  return `${scores}; an earlier place in \`on\` or \`prefer\` changes that`;
}

/** @returns undefined for reasons that are not against the node. */
function remedy(reason: Reason, group: string, node: string): string | undefined {
  const command = `\`${fixCommand(reason, { group, node })}\``;
  switch (reason.rule) {
    case 'not-listed':
      return `${node} has to be in the group’s \`on\` list`;
    case 'not-joined':
    case 'removed':
      return `it has to join: ${command}`;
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
      return `when ${reason.resource} is repaired: ${command}${reason.until === undefined ? '' : `, or by itself ${reason.until}`}`;
    case 'no-watchdog':
      return `it has to have a watchdog: on ${node}, \`--reset=watchdog\` in reset.env of its state directory, with \`holdfast doctor\` to list the available ones; or, for a disk that is shared, \`acceptRisk\` in the document`;
    case 'fuse-unfit':
      return `its watchdog has to fit the lease, or be disabled there (\`--reset=none\`): \`holdfast doctor\` on ${node}`;
    case 'not-with':
      return reason.owner === null
        ? `${reason.group} has to run here`
        : `${reason.group} has to come here, this group follows: ${command}`;
    case 'not-apart':
      if (reason.givesWay === 'comes') return `${reason.group} has to go to another node: it chooses first`;
      return `${reason.group} has to leave: ${command}`;
    case 'not-voter':
      if (reason.earlierOwners !== undefined) return unconfirmedText(reason.voters, reason.earlierOwners);
      return 'its owner has to report again, or an operator has to confirm that it is off: `holdfast confirm-dead OWNER`';
    case 'promised':
      return `${reason.owner} has to stop asking for its promise: when it is down, or the coordinator orders it to release the group`;
    case 'lives-on-promises':
      return `${reason.owner} has to be down, or to reach the coordinator`;
    case 'owner-let-lapse':
      return 'it has to renew its lease again, or another node takes over';
    case 'copy-unknown':
      return `its agent has to report the state of ${reason.resource}; \`holdfast doctor\` on the node says what DRBD lacks there`;
    case 'copy-unfit':
      return `${reason.resource} has to be UpToDate there: \`drbdadm status\` on the node`;
    case 'copy-behind':
      return `${reason.resource} has to be connected to ${reason.owner} and UpToDate there; or, giving up what may be missing, ${command}`;
    case 'split-brain':
      return `somebody has to choose whose writes are lost, on that node: ${command}`;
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

function refusalRemedy(reason: RefusalReason, command: string): string {
  switch (refusalCode(reason)) {
    case 'orphan':
      return `${reason.resource} has to be gone from ${reason.holder}: stop it there; or switch that node off, and \`holdfast confirm-dead ${reason.holder}\``;
    case 'abstains-rejoined':
      return `the machine that ran the group has to be off or rebooted; then ${command}`;
    case 'abstains':
      return `${reason.abstains} has to report again; or, if it is off, ${command}`;
    case 'not-promotable':
      return 'its instance has to run, and to catch up with the promoted one';
    case 'needs-unknown':
      return 'it has to report whether it meets the needs: it does in a moment, unless its agent is too old';
    case 'need-unmet':
    case 'not-leader':
    case 'companion-down':
      return `\`${reason.resource}\` has to pass there: ${reason.detail}`;
    case 'node-unavailable':
      return 'that has to be repaired there; the node detects it within seconds';
    case 'resource-unavailable':
    case 'disk-in-use':
    case 'reset-unsupported':
    case 'agent-too-old':
    case 'no-lease-needed':
      return `its administrator has to allow or repair ${reason.resource} there, \`holdfast doctor\` says how; it is checked again every ten seconds`;
  }
}
