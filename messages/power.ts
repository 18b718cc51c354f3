/** Texts of power fencing. */
import type { Device, FenceAttempt, FenceBlocker } from '../schemas/api/power.ts';
import { because } from '../schemas/phrases.ts';

/** Why the node is not fenced, with the fix. */
export function blockerText(blocker: FenceBlocker, node: string): string {
  const texts: Record<FenceBlocker, string> = {
    'no-device': `no other node has a power device for ${node} in its policy (docs/power-fencing.md)`,
    unverified: `no power device of ${node} is verified; \`holdfast node fence ${node}\` verifies one if the running node goes off and then boots`,
    hibernates: `${node} can hibernate, so it could read as off and resume; run \`systemctl mask hibernate.target hybrid-sleep.target suspend-then-hibernate.target\` there`,
    'agent-too-old': `the agent of ${node} is too old for power fencing; upgrade it`,
    'hosts-coordinator': `the coordinator runs on ${node}, and could not receive the proof`,
    unmanaged: `${node} is in maintenance, has a paused group, or was lost before it learned that a pause ended; \`holdfast node fence ${node}\` switches it off anyway`,
    restored: 'the coordinator’s data was restored, and is not confirmed yet',
    'in-contact': `${node} still has contact with another node or the coordinator`,
    'no-successor': 'no other node could start its groups',
    'newer-writes': `the database on ${node} may have writes that no standby has; \`holdfast node fence ${node}\` accepts their loss`,
    'attempts-exhausted': `all attempts have failed; repair the cause, then \`holdfast node fence ${node}\``,
    repeated: `${node} was switched off for a failed stop less than an hour ago; repair the resource, or \`holdfast node fence ${node}\``,
    'no-executor': `no node with a verified power device for ${node} is reporting`,
    delayed: `${node} will be switched off unless it recovers first`,
  };
  return texts[blocker];
}

/** Completes "the device is …". */
export function verificationText(verification: Device['verification']): string {
  const texts: Record<Device['verification'], string> = {
    identity: 'verified by hardware identity',
    fence: 'verified by `node fence`',
    pending: 'verified once the node has booted again',
    none: 'not verified',
    refuted: 'not trusted, because it read off while the node was running',
  };
  return texts[verification];
}

export function attemptText(attempt: Pick<FenceAttempt, 'via' | 'phase' | 'failure' | 'detail'>, node: string): string {
  const { via, phase, failure = 'device', detail } = attempt;
  const failures: Record<typeof failure, string | undefined> = {
    device: detail,
    timeout: 'the order timed out',
    'executor-lost': detail ?? `${via} lost contact with the coordinator, so the order expired`,
    'still-running': `the device reads off, but ${node} keeps running; check which machine it has switched off`,
  };
  const texts: Record<typeof phase, string> = {
    ordered: `${via} is switching ${node} off`,
    off: `the device on ${via} reads off; waiting for ${node} to fall silent`,
    proven: `${via} has proven that ${node} is off`,
    unproven: `the device on ${via} reads off and ${node} is silent, but that does not count as proof yet`,
    failed: `${via} could not switch ${node} off${because(failures[failure])}`,
    withdrawn: `the order for ${via} to switch ${node} off was withdrawn; the device may have acted already`,
  };
  return texts[phase];
}

/** The reason of a group that waits for the proof that the node is off. */
export function awaitedText(
  node: string,
  cause: FenceAttempt['cause'],
  blocker?: FenceBlocker,
  attempt?: FenceAttempt,
): string {
  const needsOperator = blocker !== undefined && blocker !== 'delayed' && blocker !== 'in-contact';
  return [
    cause === 'lost' ? `${node} is lost and may still run it` : `${node} cannot stop it`,
    attempt && attemptText(attempt, node),
    blocker && blockerText(blocker, node),
    needsOperator && `if ${node} is off: \`holdfast confirm-dead ${node}\``,
  ]
    .filter(Boolean)
    .join('; ');
}

/** For a group that is stopped or removed. No node is fenced automatically for it. */
export const unstoppedText = (node: string): string =>
  `${node} has not reported it stopped, and may still run it; \`holdfast node fence ${node}\` switches the node off`;
