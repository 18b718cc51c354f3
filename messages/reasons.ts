/** Texts for the reasons of placement, which are data in schemas/api/decisions.ts. */
import type { Reason, RefusalReason } from '../schemas/api/decisions.ts';
import type { Status } from '../schemas/api/status.ts';
import { stateText } from '../schemas/phrases.ts';
import { refusalCode } from './legacy/reasons.ts';
import { restoredText } from './restored.ts';
import { joinRich, plainText, type RichText, rich } from './spans.ts';

/** The group and node of a reason, for the commands in its text. */
interface About {
  readonly group?: string;
  readonly node?: string;
  /** Omits the output and retry time of a failure, and the cause and start of an unmet need. */
  readonly brief?: boolean;
}

function refusalReasonText(
  reason: RefusalReason,
  { group = 'the group', node, brief }: About,
  command: RichText,
): RichText {
  const { resource, detail, holder, since } = reason;
  switch (refusalCode(reason)) {
    case 'orphan': {
      const still = `still has ${resource} of ${group} without a lease`;
      if (node !== holder) return `has to wait for ${holder}, which ${still}`;
      return rich`${still} (${detail}); stop it there; or switch ${holder} off, and \`holdfast confirm-dead ${holder}\``;
    }
    case 'abstains-rejoined':
      return rich`abstains, as ${detail}, and has joined again: if the machine that ran the group is off or has rebooted, ${command}`;
    case 'abstains':
      return rich`abstains, as ${detail}: boot ${reason.abstains}, or, if it is off, ${command}`;
    case 'not-promotable':
      return `cannot be promoted: ${detail}`;
    case 'needs-unknown':
      return detail;
    case 'need-unmet':
    case 'not-leader':
    case 'companion-down':
      if (brief) return rich`does not meet \`${resource}\``;
      return rich`does not meet \`${resource}\`${since === undefined ? '' : ` since ${since}`}: ${detail}`;
    case 'owner-not-fenced':
      return `has to wait for ${resource}: ${detail}`;
    case 'being-fenced':
      return `gets no group: ${detail}`;
    case 'node-unavailable':
      return `could start nothing: ${detail}`;
    case 'resource-unavailable':
    case 'disk-in-use':
    case 'reset-unsupported':
    case 'agent-too-old':
    case 'no-lease-needed':
      return `refuses ${resource}: ${detail}`;
  }
}

/** C6: explains why a group stays blocked if its dead owner had not confirmed the lease. */
export function unconfirmedText(voters: readonly string[], earlierOwners: readonly string[]): RichText {
  const earlier = earlierOwners.length === 0 ? 'an earlier owner' : earlierOwners.join(' or ');
  const proofs = earlierOwners.map((node) => rich`\`holdfast confirm-dead ${node}\``);
  const remedies = [
    ...(voters.length === 0 ? [] : [`only ${voters.join(' or ')} may take over`]),
    ...(proofs.length === 0
      ? []
      : [rich`${joinRich(proofs, ' and ')}, if the machine that ran the group is off, frees it for any node`]),
  ];
  return joinRich(
    [`the last owner had not confirmed its lease, so ${earlier} may still run the group`, ...remedies],
    '; ',
  );
}

/** @returns the command that removes the reason, or undefined if no single command does. */
export function fixCommand(reason: Reason, { group = 'GROUP', node = 'NODE' }: About = {}): string | undefined {
  switch (reason.rule) {
    case 'not-joined':
    case 'removed':
      return `holdfast node token create --node ${node}`;
    case 'standby':
      return `holdfast node ready ${node}`;
    case 'maintenance':
      return `holdfast node ready ${reason.node ?? node}`;
    case 'refuses':
      return reason.abstains === undefined ? undefined : `holdfast confirm-dead ${reason.abstains}`;
    case 'failed-here':
    case 'group-halted':
      return `holdfast group cleanup ${group}`;
    case 'manual-failover':
      return `holdfast move ${group} --to ${node}`;
    case 'not-with':
      return reason.owner === null ? undefined : `holdfast move ${reason.group} --to ${node}`;
    case 'not-apart':
      return reason.givesWay === 'comes' ? undefined : `holdfast move ${reason.group}`;
    case 'copy-behind':
      return `holdfast move ${group} --to ${node} --accept-risk=lose-newer-writes`;
    case 'split-brain':
      return `holdfast drbd resolve-split-brain ${reason.name}`;
    case 'group-stopped':
      return `holdfast group start ${group}`;
    case 'group-paused':
      return `holdfast group resume ${group}`;
    case 'restored':
      // it would discard a newer recovery snapshot
      return reason.gathers?.later === undefined ? 'holdfast cluster confirm-history' : undefined;
    default:
      return undefined;
  }
}

/** @returns the predicate of a sentence about the node: `is drained`. */
export const reasonText = (reason: Reason, about: About = {}): string => plainText(richReason(reason, about));

/** Like {@link reasonText}, with commands and keys marked as code. */
export function richReason(reason: Reason, about: About): RichText {
  const { group = 'GROUP', brief } = about;
  const command = rich`\`${fixCommand(reason, about)}\``;
  switch (reason.rule) {
    case 'not-listed':
      return rich`is not in the group’s \`on\` list`;
    case 'not-joined':
      return 'is named in the configuration, but has not joined';
    case 'removed':
      return 'was removed from the cluster';
    case 'standby':
      return 'is drained';
    case 'lost':
      if (reason.assumed) return 'would be lost';
      return reason.lastSeen === null
        ? 'has not reported since the coordinator started'
        : `is lost, last seen ${reason.lastSeen}`;
    case 'not-started':
      return 'has joined, but its agent has not started';
    case 'unheard':
      return 'has not reported yet: the coordinator started a moment ago';
    case 'agent-ended':
      return `has no agent: it ended ${reason.since} and has not started again`;
    case 'refuses':
      return refusalReasonText(reason, about, command);
    case 'failed-here':
      if (brief) return `failed to run ${reason.resource} at ${reason.since}`;
      return rich`failed to run ${reason.resource} at ${reason.since}: ${reason.detail}; it tries again ${reason.until === undefined ? '' : `at ${reason.until}, or at once `}after ${command}`;
    case 'quarantine':
      return `restarted; may activate in ${(reason.remainingMs / 1000).toFixed(1)} s`;
    case 'outdated-config':
      return `uses revision ${reason.revision}, not yet ${reason.wanted}`;
    case 'declared-dead':
      return `was declared dead ${reason.since} and has not restarted since`;
    case 'maintenance':
      return rich`${reason.node === undefined ? '' : `${reason.node}, which has it, `}is in maintenance until ${reason.until} (${reason.detail}); ${command} ends it`;
    case 'leaving':
      return 'is shutting down';
    case 'no-watchdog':
      return rich`has no watchdog${reason.has === 'sysrq' ? ', only a reset by sysrq' : ''}, and ${group} starts only on nodes that have one (\`fence\`, or a disk that is shared)`;
    case 'fuse-unfit':
      return `cannot use its configured watchdog, so it starts nothing: ${reason.detail}`;
    case 'not-with':
      return reason.owner === null
        ? `has to wait for ${reason.group}, with which it runs and which runs nowhere`
        : `is not where ${reason.group} runs (${reason.owner})`;
    case 'not-apart':
      if (reason.givesWay === undefined) return `runs ${reason.group}, from which it is kept apart`;
      return `${reason.givesWay === 'runs' ? 'runs' : 'is about to run'} ${reason.group}, to which it gives way`;
    case 'manual-failover':
      return rich`takes it only by ${command} (failover: manual)`;
    case 'not-voter':
      if (reason.earlierOwners !== undefined)
        return rich`has to wait: ${unconfirmedText(reason.voters, reason.earlierOwners)}`;
      return reason.voters.length === 0
        ? rich`was not a voter at the owner’s last report, nor was any machine that is here now: \`holdfast confirm-dead\` of the owner, if the machine that ran the group is off, frees it`
        : rich`was not a voter at the owner’s last report (${reason.voters.join(', ')}), so only these may take over: \`holdfast confirm-dead\` of the owner, if it is off or has rebooted, frees the group; so does a document with one of them in \`on\`, which takes it first`;
    case 'promised':
      return `has promised ${reason.owner} not to take over epoch ${reason.epoch}; it takes over when the owner stops asking`;
    case 'lives-on-promises':
      return `${reason.owner} may still run the group, without contact to the coordinator, on the promise of ${reason.voters.join(', ')}`;
    case 'copy-unknown':
      return `has not reported the state of ${reason.resource} yet`;
    case 'copy-unfit':
      return `has no complete replica: ${reason.resource} is ${reason.disk} here${reason.detail === undefined ? '' : `; ${reason.detail}`}`;
    case 'copy-behind':
      return rich`may lack writes: ${reason.owner}, which wrote last, had it as ${reason.connection}, ${reason.disk} for ${reason.resource}; when it has caught up it may take the group, or by ${command}`;
    case 'split-brain':
      return rich`its replica of ${reason.resource} and that of ${reason.other} have diverged (split brain): ${reason.detail}; choose whose writes are lost, on that node: ${command}`;
    case 'copy':
      return `${reason.resource} is ${reason.disk} here, ${reason.replicas} of its peers connected and UpToDate`;
    case 'prefer':
      return reason.displaces === undefined ? `preferred (${reason.entry})` : `${reason.entry} to it there`;
    case 'owner':
      return reason.runs === undefined
        ? 'has it, or had it last (stay put)'
        : `runs it already (${reason.runs.join(', ')}), and takes it over as it is`;
    case 'target':
      if (reason.unmetBy !== undefined) return `takes it from ${reason.unmetBy}, which does not meet its needs`;
      return `an operator moves it here (${reason.operation})`;
    case 'preference':
      return rich`number ${reason.position} of the \`on\` list`;
    case 'group-stopped':
      return rich`the group is stopped by an operator; ${command} starts it`;
    case 'group-paused':
      return rich`the group is paused until ${reason.until} (${reason.detail}); ${command} ends it`;
    case 'group-halted':
      return rich`${reason.resource} failed on ${reason.node} (${reason.since})${brief ? '' : `: ${reason.detail}`}; its failure policy waits for an operator: ${command} starts it again`;
    case 'waits-for':
      return `waits for ${reason.group}, which ${stateText(reason.state)}${reason.detail === undefined ? '' : ` (${reason.detail})`}`;
    case 'group-removed':
      return 'the group is no longer in the configuration';
    case 'lease-runs':
      return `the lease of ${reason.owner} may run for another ${reason.remainingMs} ms by the ${reason.clock}’s clock`;
    case 'renewal-not-newest':
      return 'claimed it before learning of the newest renewal';
    case 'owner-has-it':
      return 'holds a valid lease on it';
    case 'owner-let-lapse':
      return 'did not renew its lease in time';
    case 'better-candidate':
      return reason.runs === undefined
        ? `${reason.node} ranks higher`
        : rich`${reason.runs.join(', ')} of it runs on ${reason.node} already, which ${reason.detail ?? 'cannot take it'}; fix that, and it is adopted in place, or stop it there; \`holdfast move ${group} --to NODE\` starts it elsewhere all the same, and then it is stopped on ${reason.node}`;
    case 'restored':
      return reason.gathers?.later === undefined ? rich`${restoredText(reason)}, or ${command}` : restoredText(reason);
    case 'instance-new':
      if (reason.looking === true)
        return `${reason.waitingFor.join(', ')} may run it already and has not probed it yet; waiting for another ${(reason.remainingMs / 1000).toFixed(1)} s at most`;
      return `the coordinator restarted and may have lost a grant, so ${reason.waitingFor.join(', ')} may still run it; it waits for another ${(reason.remainingMs / 1000).toFixed(1)} s at most`;
    case 'epochs-unreported':
      return 'has not yet reported the epochs it has seen';
    default:
      return reason satisfies never;
  }
}

/** @returns the reasons in one line, each with its weight. */
export function reasonsText(reasons: readonly Reason[], about: About, isBrief = (_: Reason) => false): string {
  const texts = reasons.map((reason) => {
    const weight = 'weight' in reason ? reason.weight : undefined;
    const text = reasonText(reason, { ...about, brief: isBrief(reason) });
    return weight === undefined || (weight === 0 && reason.rule === 'prefer') ? text : `${text} +${weight}`;
  });
  return texts.join('; ');
}

const SCORING_RULES: ReadonlySet<Reason['rule']> = new Set(['copy', 'owner', 'target', 'prefer', 'preference']);

/** True if the reason rules out a node, or blocks the whole group. */
export const isViolation = ({ rule }: Reason): boolean => !SCORING_RULES.has(rule);

/** Like {@link reasonsText}, but several violations get a line each, followed by one line for the scores. */
export function reasonLines(reasons: readonly Reason[], about: About, isBrief?: (reason: Reason) => boolean): string[] {
  const violations = reasons.filter(isViolation);
  if (violations.length < 2) return [reasonsText(reasons, about, isBrief)];
  const rest = reasons.filter(({ rule }) => SCORING_RULES.has(rule));
  const lines = [...violations.map((one) => [one]), ...(rest.length === 0 ? [] : [rest])];
  return lines.map((line) => reasonsText(line, about, isBrief));
}

/** The operators' reasons and resources' output that a text about the group may quote. */
export function quotedIn({ paused, candidates }: Status['groups'][string]): string {
  const details = candidates.flatMap(({ reasons }) => reasons.map((one) => ('detail' in one ? one.detail : '')));
  return [paused?.reason, ...details].join(' ');
}
