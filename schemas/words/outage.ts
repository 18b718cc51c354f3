/** What the loss of a node costs around an outage of the coordinator. `status`, `simulate`, the drill and the page all use these sentences. */
import type { OutageWindows } from '../api/status.ts';
import { formatDuration } from '../duration.ts';
import { namesText } from './phrases.ts';

/** @param owner of the one group that is meant. Left out: any group. */
export function outageWindowsText(windows: OutageWindows, owner?: string): string[] {
  const { voterTimeoutMs, abstainAfterMs, early, unable } = windows;
  const first = abstainAfterMs === null ? undefined : `first ${formatDuration(abstainAfterMs)}`;
  const [group, who, name] = owner === undefined ? ['its groups', 'an owner', 'NODE'] : ['the group', owner, owner];
  const before = `the ${formatDuration(voterTimeoutMs)} before the outage`;
  const takeover = 'another node takes over when the coordinator is back';
  return [
    `a voter that is lost in ${before}, or ${first === undefined ? 'during it' : `in its ${first}`}, stops ${group} until the coordinator is back`,
    first === undefined
      ? `if ${who} is lost during the outage, ${takeover}`
      : `if ${who} is lost in the ${first}, ${takeover}; if later, it has to boot, or \`holdfast confirm-dead ${name}\``,
    ...(early === undefined ? [] : [olderAgents(early.nodes, `after ${formatDuration(early.afterMs)} already`)]),
    ...(unable === undefined ? [] : [olderAgents(unable, 'not at all')]),
  ];
}

function olderAgents(nodes: readonly string[], when: string): string {
  const agents = nodes.length === 1 ? 'an older agent, which abstains' : 'older agents, which abstain';
  return `${namesText(nodes)} ${nodes.length === 1 ? 'has' : 'have'} ${agents} ${when}`;
}
