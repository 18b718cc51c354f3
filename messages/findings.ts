/** What in a status is not as usual: the groups and nodes that its first line and its notes speak of (verdict.ts). Pure. */
import type { Status } from '../schemas/api/api.ts';
import { unwellOf } from './checks.ts';
import { reasonText } from './reasons.ts';
import { FENCE, POLICY_FILE } from './refusals.ts';
import { isExposed, lacksSuccessor, missingAfter, type Service, serviceOf, staysPut } from './takeover.ts';

export type Group = Status['groups'][string];
export type Node = Status['nodes'][string];

export type Findings = ReturnType<typeof findingsOf>;

/** @returns the groups and nodes that are not as usual, with their names. */
export function findingsOf(status: Status) {
  const groups = Object.entries(status.groups);
  const nodes = Object.entries(status.nodes);
  const held = groups.filter(([, group]) => group.halted?.kind === 'hold');
  const serve = (service: Service) => groups.filter(([, group]) => serviceOf(group) === service);
  return {
    halted: groups.filter(([, group]) => group.halted !== undefined),
    held,
    down: serve('down').filter(([, group]) => group.halted?.kind !== 'hold'),
    /** Served when their owners were last heard, unknown since. */
    unheard: serve('unheard'),
    /** Their reports are overdue. */
    silent: nodes.filter(([, node]) => node.silent === true),
    degraded: serve('served').filter(([, { state }]) => state === 'degraded'),
    /** They run, and a check fails, which does not count yet. */
    unwell: serve('served').flatMap(([name, group]) => {
      const said = group.state === 'running' ? unwellOf(group) : undefined;
      return said === undefined ? [] : [[name, said] as const];
    }),
    paused: groups.filter(([, group]) => group.paused !== undefined),
    changing: serve('changing'),
    alone: groups.filter(
      ([, group]) => serviceOf(group) === 'served' && lacksSuccessor(group) && !staysPut(group, status.nodes),
    ),
    exposed: groups.filter(([, group]) => isExposed(group)),
    /** They would lack a resource on another node. */
    partial: groups.filter(([, group]) => missingAfter(group).length > 0),
    resting: nodes.filter(([, node]) => node.maintenance !== undefined),
    /** They have strays. */
    clinging: nodes.filter(([, node]) => node.leftovers !== undefined),
    lost: nodes.filter(([, node]) => node.joined && node.state === 'lost' && !neverStarted(node)),
    idle: nodes.filter(([name, node]) => neverStarted(node) && !isAwaited(status, name)),
    absent: nodes.filter(([, node]) => !node.joined && node.state !== 'removed'),
    /** Groups that demand a watchdog, each with a node that lacks it; third, for `fence: always`, why the node cannot do that. */
    unfenced: groups.flatMap(([name, group]) =>
      group.candidates
        .filter(({ node }) => status.nodes[node]?.state !== 'lost')
        .flatMap(({ node, reasons }) =>
          reasons.flatMap((reason): [string, string, string | undefined][] => {
            if (reason.rule === 'no-watchdog') return [[name, node, undefined]];
            const unable = reason.rule === 'refuses' && reason.resource === FENCE && group.resetAlways === true;
            return unable ? [[name, node, reason.detail]] : [];
          }),
        ),
    ),
    /** Groups that yet another node could take over, each with one that does not meet its needs, and the first of them. */
    unmet: serve('served').flatMap(([name, { owner, candidates, ...group }]) =>
      (lacksSuccessor({ ...group, owner, candidates }) ? [] : candidates).flatMap(
        ({ node, reasons }): [string, string, string][] => {
          const need = reasons.find(
            (reason) => reason.rule === 'refuses' && reason.needs === 'unmet' && reason.leader !== true,
          );
          return need === undefined || node === owner ? [] : [[name, node, reasonText(need, { group: name, node })]];
        },
      ),
    ),
    /** They could run on two nodes at once. */
    risky: groups.filter(([, group]) => group.risk !== undefined),
    /** They cannot use the watchdog that they are to have. */
    unfit: nodes.filter(([, node]) => !['lost', 'removed'].includes(node.state) && node.fuse?.problem !== undefined),
    /** They cannot keep leases as short as the document has them. */
    unkept: nodes.filter(([, { unkeptLease }]) => unkeptLease !== undefined),
    /** Their guard is of another version than the agent. */
    outdated: nodes.filter(([, node]) => !['lost', 'removed'].includes(node.state) && node.oldGuard === true),
    unchecked: nodes.filter(([, node]) => !['lost', 'removed'].includes(node.state) && node.unchecked === true),
    /** They could start nothing, such as for want of room on their disks. */
    unable: nodes.filter(([, node]) => node.refusals.some(({ ofNode }) => ofNode === true)),
    /** They use an older policy because their file has a mistake. */
    misread: nodes.filter(([, node]) => node.refusals.some((refusal) => isOfPolicyFile(refusal, status))),
  };
}

/** The refusal reports a mistake in the policy file, not a resource. */
function isOfPolicyFile({ group }: Node['refusals'][number], { groups }: Status): boolean {
  return group === POLICY_FILE && groups[group] === undefined;
}

/** A new coordinator has taken over, and knows nothing of the node but that it is a member. */
export function isAwaited({ restored }: Status, name: string): boolean {
  return restored?.gathers !== undefined && restored.waitingFor.includes(name);
}

/** The node has joined, but its agent was never started. */
export function neverStarted(node: Node): boolean {
  return node.joined && node.state === 'lost' && node.agentVersion === null;
}
