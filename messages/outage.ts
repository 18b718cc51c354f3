/** Texts for the loss of a node around a coordinator outage, for `status`, `simulate`, drills and the dashboard. */
import type { OutageWindows } from '../schemas/api/status.ts';
import { formatDuration } from '../schemas/duration.ts';
import { namesText } from '../schemas/phrases.ts';

/** @param owner the owner of the group in question. Omit it to describe all groups. */
export function outageWindowsText(windows: OutageWindows, owner?: string): string[] {
  const { voterTimeoutMs, abstainAfterMs, failoverWithinMs, early, unable, fenceable } = windows;
  const [group, who, name] = owner === undefined ? ['its groups', 'an owner', 'NODE'] : ['the group', owner, owner];
  const during = abstainAfterMs === null ? 'during it' : `in its first ${formatDuration(abstainAfterMs)}`;
  const failover = 'failover works as usual when the coordinator is back';
  const proof = fenceable ? 'it is fenced first' : `it has to boot, or \`holdfast confirm-dead ${name}\``;
  return [
    `a voter that is lost in the ${formatDuration(voterTimeoutMs)} before the outage, or ${during}, stops ${group} until the coordinator is back`,
    failoverWithinMs === null
      ? `if ${who} is lost during the outage, ${failover}`
      : `if ${who} is lost in the first ${formatDuration(failoverWithinMs)}, ${failover}; if later, or after its voters have shut down, ${proof}`,
    ...(early === undefined ? [] : [olderAgents(early, 'without `outage.abstainAfter`')]),
    ...(unable === undefined ? [] : [olderAgents(unable, 'without abstentions')]),
  ];
}

function olderAgents(nodes: readonly string[], lacking: string): string {
  return `${namesText(nodes)} ${nodes.length === 1 ? 'has an older agent' : 'have older agents'}, ${lacking}`;
}
