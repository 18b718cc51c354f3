/** Generates docs/reference/findings.md. */

import { GROUP_FINDINGS } from '../../messages/findings/groups.ts';
import { CATALOGUE, type FindingCode } from '../../messages/findings/index.ts';
import { NODE_FINDINGS } from '../../messages/findings/nodes.ts';
import { POWER_FINDINGS } from '../../messages/findings/power.ts';
import { code, entriesOf, page, table } from './markdown.ts';

const MEANINGS: Readonly<Record<FindingCode, string>> = {
  'on-hold': 'A resource failed, and the group is unmanaged until you clean it up.',
  halted: 'A resource failed, and the group stays stopped until you clean it up.',
  down: 'The group is not served.',
  coordinator: 'The coordinator runs on a node of the cluster, or behind one of its addresses.',
  usage: "Usage is forecast to reach a limit of Cloudflare's free plan.",
  silent: "The node's reports are overdue, but the node is not lost yet.",
  unheard: 'The owner is not reporting and may still run the group.',
  degraded: 'The group is served but not fully healthy.',
  'resource-warning': 'A running resource needs attention: its unit was enabled at boot, or its job failed.',
  check: 'A health check is failing but has not reached its failure threshold.',
  starting: "The group's start is delayed.",
  stopping: 'A resource is slow to stop.',
  moving: "The group's move is not complete yet.",
  'stop-unconfirmed': 'The group must stop or move, but its owner is lost.',
  paused: 'The group is paused and does not fail over.',
  maintenance: 'The node is in maintenance, and its groups do not fail over.',
  slot: 'The node has the maintenance slot.',
  'slot-overdue': 'The node has not returned the maintenance slot, which blocks the maintenance of all others.',
  restored: 'A restored or replaced coordinator does not grant leases yet.',
  webhook: 'A webhook is disabled.',
  standby: 'A standby coordinator has stopped copying data.',
  leftover: 'The node has an orphan: a resource that is active without a lease.',
  lost: 'The node stopped reporting, was fenced, or was confirmed dead.',
  'fence-failed': 'A group waits for the node to be switched off, and the latest attempt failed.',
  'device-refuted': 'A power device read off while the node kept running.',
  'device-failed': 'A power device for the node fails its probe.',
  'unknown-power-target': 'The node’s policy has a power device for a name that is not a node of the cluster.',
  unfenceable: 'No power device can prove the node off, although it has one or a group relies on one.',
  'not-started': 'The node has joined, but its agent has never reported.',
  'not-joined': 'The node is in the document but has not joined.',
  refuses: 'The node refuses a resource, or cannot start any.',
  'watchdog-unusable': 'The node cannot use its configured watchdog.',
  'watchdog-missing': 'A node lacks the fencing that the group requires.',
  unmet: "A node does not meet the group's `needs`.",
  'runs-twice': "The guard cannot fence one of the group's resources.",
  lease: 'The node cannot keep leases as short as the document specifies.',
  'old-guard': 'The guard and the agent have different versions.',
  unchecked: 'The agent is too old to run health checks.',
  'no-takeover': 'No other node could take over the group.',
  outage: 'A coordinator outage would stop the group.',
  partial: 'Another node would run the group without one of its non-critical resources.',
  changing: 'The group is starting, stopping or moving.',
  removed: 'The node was removed but is still in the document.',
  'not-listening': 'The node is not listening for peers.',
};

function scopeOf(name: FindingCode): string {
  if (name in GROUP_FINDINGS) return 'group';
  return name in NODE_FINDINGS || name in POWER_FINDINGS ? 'node' : 'cluster';
}

export function findingReference(): string {
  const findings = entriesOf(CATALOGUE).toSorted(([, a], [, b]) => a.traits.rank - b.traits.rank);
  const rows = findings.map(([name, { traits }]) => [code(name), traits.severity, scopeOf(name), MEANINGS[name]]);
  const labels = findings.flatMap(
    ([
      name,
      {
        traits: { kind },
      },
    ]) => (kind === undefined ? [] : [[code(name), code(kind)]]),
  );
  return page(
    'Findings',
    `
A finding is a current problem in the cluster. A \`critical\` finding makes \`holdfast status\` report DOWN, and an \`error\` or
\`warning\` makes it report DEGRADED. An \`info\` finding does not affect the status, but \`holdfast doctor\` warns about it.

## Codes

The API's status response lists \`findings\` in the order below. Each has a \`code\`, \`severity\`, \`scope\`, \`subject\` (the node
or group, empty for the cluster) and \`params\`, and the texts \`title\`, \`detail\` and \`fix\`. In scripts, match on the code
rather than the texts, and allow for unknown codes.

${table(['Code', 'Severity', 'Scope', 'Meaning'], rows)}

## Metric labels

The [metric](metrics.md) \`holdfast_status_notes\` counts findings, except for \`info\` findings and those that repeat
another finding or the summary. Its \`kind\` label is the code, with these exceptions:

${table(['Code', 'Label'], labels)}`,
  );
}
