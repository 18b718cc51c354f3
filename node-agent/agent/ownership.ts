/**
 * Decides whether this node owns a group. The answer is derived from the keeper and the runner for each request, and
 * never stored. Both change their state before their effects run, so the yes ends before a stop begins, and it cannot
 * outlive the agent.
 */
import type { Ownership } from '../../schemas/ownership.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { Readiness } from '../groups/index.ts';
import { type KeepState, stopInstant } from '../leases/index.ts';

export interface OwnershipFacts {
  readonly keep: KeepState;
  /** The groups that may run on this node. */
  readonly configured: readonly NodeGroup[];
  /** The names of all groups of the cluster. Empty under a coordinator that sends no recovery snapshot. */
  readonly clusterGroups: readonly string[];
  readonly readiness: (lease: string) => Readiness | undefined;
  readonly isGuardLost: () => boolean;
}

const documentName = ({ name, label }: NodeGroup) => label ?? name;
const isReady = (readiness: Readiness) => readiness === 'running' || readiness === 'degraded';

/** @param name as in the document; a renamed group's lease has another name. @param nowMs CLOCK_BOOTTIME. */
export function ownershipOf(facts: OwnershipFacts, name: string, nowMs: number): Ownership {
  const { configured, clusterGroups } = facts;
  const group = configured.find((one) => documentName(one) === name);
  if (group?.everywhere === true) {
    const promoter = configured.find(({ resources }) =>
      resources.some((one) => one.type === 'promote' && one.group === name),
    );
    return { owns: null, reason: 'everywhere', promotedBy: promoter && documentName(promoter) };
  }
  if (group !== undefined) return leaseOwnership(facts, group, nowMs);
  if (clusterGroups.includes(name)) return { owns: false, reason: 'no-lease' };
  // a no for a misspelled name would silently skip a job on every node
  return { owns: null, reason: 'unknown-group' };
}

function leaseOwnership(facts: OwnershipFacts, group: NodeGroup, nowMs: number): Ownership {
  const { keep, isGuardLost } = facts;
  const lease = keep.leases[group.name];
  if (lease === undefined) return { owns: false, reason: 'no-lease' };
  if (lease.phase !== 'active') return { owns: false, reason: 'stopping' }; // mutant: owns/active
  // after a freeze, a request may be handled before the expiry timer
  const expiresInMs = stopInstant(keep, lease) - nowMs;
  if (expiresInMs <= 0) return { owns: false, reason: 'stopping' }; // mutant: owns/expiry
  if (isGuardLost()) return { owns: null, reason: 'guard-lost' }; // mutant: owns/guard
  const reason = readinessWithInstances(facts, group);
  if (isReady(reason)) return { owns: true, reason, epoch: lease.epoch, expiresInMs };
  return reason === 'probing' ? { owns: null, reason } : { owns: false, reason };
}

/** A rolling change may stop a promoted instance in place, which `promote` detects only after the demotion. */
function readinessWithInstances({ configured, readiness }: OwnershipFacts, group: NodeGroup): Readiness {
  const of = (one: NodeGroup | undefined) => (one && readiness(one.name)) ?? 'not-started';
  const instances = group.resources
    .filter((resource) => resource.type === 'promote')
    .map((promote) => configured.find((one) => documentName(one) === promote.group));
  return [group, ...instances].map(of).find((one) => !isReady(one)) ?? of(group);
}
