/** Generates docs/reference/reasons.md. */
import type { Reason, RefusalCode } from '../../schemas/api/decisions.ts';
import type { OutageCause, Shown } from '../../worker/decide/status/reason-codes.ts';
import { meaningTable, page } from './markdown.ts';

const RULES: Readonly<Record<Reason['rule'], string>> = {
  'not-listed': "The node is not in the group's `on` list.",
  'not-joined': 'The node is in the document but has not [joined](../get-started.md#join-the-nodes).',
  removed: 'The node was removed. Join it again, or delete it from `nodes`.',
  standby: 'The node is drained. Run `holdfast node ready NODE`.',
  maintenance: "The node or the group's last owner is in maintenance. Wait, or run `holdfast node ready NODE`.",
  leaving: 'The node is shutting down.',
  lost: 'The node stopped reporting. See [node problems](../troubleshoot.md#node-problems).',
  'not-started': 'The node has joined, but its agent has never started. Start the agent.',
  'agent-ended': 'The agent has exited, at shutdown or after losing its guard, and has not restarted. Start the agent.',
  unheard: 'The coordinator has just started, and the node has not reported yet.',
  refuses: 'The node cannot take the group. The [refusal code](#refusal-codes) gives the cause.',
  'no-watchdog': 'The group requires a [watchdog](../operate.md#watchdog), and the node has none.',
  'fuse-unfit': 'The node cannot use its configured watchdog. Run `holdfast doctor` there.',
  'failed-here': 'A resource failed on the node. Repair it, then run `holdfast group cleanup GROUP`.',
  quarantine: 'The node restarted and is waiting for its earlier leases to expire.',
  'outdated-config': 'The node still uses an older revision. If this persists, read its journal.',
  'declared-dead': 'The node was fenced or confirmed dead, and has not restarted since. Reboot it.',
  'not-with': 'The group named in `with` does not run on the node.',
  'not-apart': 'The node runs, or is about to run, a group that this group is kept `apart` from.',
  'manual-failover': 'The group has `failover: manual`. Run `holdfast move GROUP --to NODE`.',
  'not-voter':
    'Only voters may take over until the owner reports or is [confirmed dead](../operate.md#confirm-a-node-dead).',
  promised: 'A voter has promised the owner not to take over. If this persists, the owner is still running.',
  'lives-on-promises':
    'The owner may still run the group on promises. If it is up, repair its connection to the coordinator.',
  'copy-unknown': 'The node has not reported its DRBD state. If this persists, run `holdfast doctor` there.',
  'copy-unfit': "The node's DRBD replica is not UpToDate. Run `drbdadm status` there.",
  'copy-behind': "The node's [DRBD](../recipes.md#drbd) replica may lack writes. Let it catch up.",
  'split-brain': "The node's replica has diverged from another. See [split brain](../recipes.md#split-brain).",
  'epochs-unreported': 'The node has not yet reported the epochs that it has seen.',
  copy: 'Adds to the score for the state of the DRBD replica and its peers.',
  owner: 'Adds to the score because the node runs the group, or ran it last.',
  target: 'Adds to the score because the group is being moved to the node.',
  prefer: 'Adjusts the score for `prefer`, `near`, or groups that would be displaced.',
  preference: "Adds to the score for the node's position in `on`.",
  'group-stopped': 'An operator stopped the group. Run `holdfast group start GROUP`.',
  'group-paused': 'The group is paused. Wait, or run `holdfast group resume GROUP`.',
  'group-halted': 'A failed resource waits for an operator. Repair it, then run `holdfast group cleanup GROUP`.',
  'group-removed': 'The group was removed from the document.',
  'waits-for': 'The group is waiting for another group.',
  'lease-runs': "The previous owner's lease may still be valid.",
  'owner-has-it': 'The node holds a valid lease on the group.',
  'owner-let-lapse': 'The node owned the group but did not renew its lease in time.',
  'renewal-not-newest': 'The node claimed the group before it learned of the latest renewal.',
  'better-candidate':
    'Another node ranks higher, or [already runs](../operate.md#adopt-running-services) part of the group.',
  restored: 'A [restored](../coordinator.md#restore) or replaced coordinator does not grant leases yet.',
  'instance-new': 'The coordinator is waiting for nodes to report whether they already run the group.',
};

const REFUSALS: Readonly<Record<RefusalCode, string>> = {
  'resource-unavailable': "The resource is forbidden by the node's policy, is not installed, or fails a precondition.",
  'node-unavailable': 'The node cannot start any resource.',
  'need-unmet': 'The node does not meet an entry of [`needs`](../configuration.md#needs).',
  'not-leader': 'The node does not meet a leader-only entry of `needs`.',
  'needs-unknown': "The node has not reported whether it meets the group's needs.",
  'companion-down': 'The group runs `with` an everywhere group that is down on the node, or about to be.',
  'not-promotable': "The node's database instance cannot be promoted.",
  orphan: 'The node in `holder` has an [orphan](../configuration.md#orphans), which blocks the group on all nodes.',
  abstains: 'The node abstains because the owner named in `abstains` may still run the group.',
  'abstains-rejoined': 'The node abstains, and the owner has rejoined, possibly as a different machine.',
  'disk-in-use': "Another node uses the resource's disk for another group.",
  'owner-not-fenced': 'The previous owner has neither released the group nor been proven off.',
  'being-fenced': 'An order to switch the node off is still valid.',
  'reset-unsupported': 'The agent or the guard does not support `fence: always`.',
  'agent-too-old': 'The agent lacks a feature that the group requires.',
  'no-lease-needed': 'The node claimed a lease for an everywhere group, which needs none.',
};

type StateCode = Exclude<Shown['reasonCode'], Reason['rule'] | undefined>;

const STATES: Readonly<Record<StateCode, string>> = {
  'no-eligible-node': 'The nodes are excluded by different rules. See `candidates`.',
  'owner-lost': 'The owner is lost, and its lease has not expired yet.',
  'owner-restarted': 'The owner restarted, and its earlier lease has not expired yet.',
  'awaits-fencing': 'A node that may still run the group must be [proven off](../power-fencing.md).',
  'owner-left': 'The owner left the cluster and may still run the group. Stop the group before `confirm-dead`.',
  'pause-extension': 'The owner is lost, and a pause has extended its lease.',
  'owner-replaced': "A pause has extended the lost owner's lease, and another machine reports under its name.",
  'claimant-waits': 'The extended lease has expired, but the successor must also wait by its own clock.',
  'stop-unconfirmed': 'The group was stopped, but its unreachable owner may still run it on promises.',
  releasing: 'The owner must stop the group and release the lease.',
  'awaits-standby': 'The owner waits for a standby database to catch up before it releases the group.',
  restarting: 'An operator is restarting the group.',
  'owner-reported': "The text in `reason` comes from the owner's report.",
  'check-failing': 'A health check is failing.',
  'need-unmet': 'The owner does not meet an entry of `needs`.',
  'owner-too-old': "The owner's agent lacks a feature of the group, and runs it without that.",
  'instances-down': 'An everywhere group is not served on some or all nodes. See `everywhere`.',
  'replication-unhealthy': 'A database instance has crashed, is not replicating, or fails its probe.',
  'no-quorum': 'No database instance has quorum, and an absent node may have newer writes.',
};

const OUTAGES: Readonly<Record<OutageCause['reasonCode'], string>> = {
  'no-owner': 'No node runs the group.',
  'requires-uplink': 'The group has `requires: uplink`.',
  'not-renewed': 'The owner has not renewed the lease since the coordinator started.',
  'owner-silent': 'The owner is not reporting.',
  'voter-lost': 'A voter is lost.',
  'not-listening': 'The owner or a voter is not listening for peers.',
  'voter-unavailable': 'A voter cannot store a promise, for example because its disk is full.',
  'not-promised': 'A voter has not promised. Check the [peer network](../operate.md#peer-network).',
  'epoch-superseded': 'A promise is missing, and a node has seen a later epoch.',
  'owner-left': 'No takeover, because the owner has left the cluster.',
  abstains: 'No takeover, because the other voters abstain.',
  'single-node': 'No takeover, because `on` lists no other node.',
  'only-voter': 'No takeover, because the owner is the only voter.',
  'hosts-coordinator': 'No takeover, because the coordinator would fail together with the owner.',
};

export function reasonReference(): string {
  return page(
    'Reasons',
    `
These codes explain where a group runs, or why it does not run. They appear in the API and in the \`--json\` output of
\`holdfast why\` and \`holdfast status\`. In scripts, match on codes rather than texts, and allow for unknown codes.

## Placement rules

Each reason has a \`rule\` that excludes a node, changes its score, or blocks the whole group. The eligible node with the
highest score gets the group. \`holdfast why GROUP --on NODE\` shows what must change for a node to be chosen.

${meaningTable('Rule', RULES)}

## Refusal codes

A reason with the rule \`refuses\` also has a \`code\`.

${meaningTable('Code', REFUSALS)}

## Group state codes

A group's \`reasonCode\` is the main cause behind the text in \`reason\`. It is either one of the codes below, or a
placement rule that blocks the group or excludes every node.

${meaningTable('Code', STATES)}

If \`reason\` quotes a refusal, a failure or an unmet need, \`reasonParts\` splits it into consecutive parts. Each part has a
\`text\`. It may also have \`quotes\` (the quoted \`node\`, \`resource\` and \`detail\`) and \`brief\` (a shorter text).

## Outage codes

A group's \`outage.reasonCode\` explains why the group would not survive a
[coordinator outage](../concepts.md#coordinator-outages) (\`survives\` is false), or why no node could take it over
(\`takeover\` is false). If both are false, the code explains \`survives\`.

${meaningTable('Code', OUTAGES)}`,
  );
}
