/** Turns the coordinator's configuration into runnable resources, consulting first the policy, then the machine. */
import { createHash } from 'node:crypto';
import {
  dependenceOf,
  exclusiveKeyNames,
  exclusivityOf,
  isNeeded,
  type ResourceDeclaration,
} from '../../schemas/resources/index.ts';
import { definedFields } from '../../schemas/resources/kind.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { Refusal } from '../../schemas/wire/report.ts';
import type { Policy } from '../policy/index.ts';
import { AbsentResource, type Created, type Resource, resourceType } from '../resources/index.ts';
import type { PlannedCheck } from './health-check.ts';
import type { GroupMachine } from './machine.ts';
import type { Planned } from './slots.ts';

export interface GroupPlan {
  readonly planned: readonly Planned[];
  /** If not empty, the reasons why this node will not run the group. */
  readonly refusals: readonly Refusal[];
  /** True if the policy or the lack of a lease forbids the group; false for an invalid policy and other refusals. */
  readonly isForbidden: boolean;
}

interface PlanDeps extends Pick<GroupMachine, 'cgroups'>, Pick<PlannedCheck, 'follow'> {
  create(declared: ResourceDeclaration): Promise<Created>;
}

const KEYS = new WeakMap<ResourceDeclaration, string>();

/** A resource's identity: its whole declaration except for times, failure policy, grace period and check. */
export function keyOf(declared: ResourceDeclaration): string {
  const known = KEYS.get(declared);
  if (known !== undefined) return known;
  const rest = { ...declared, times: undefined, policy: undefined, patienceMs: undefined, check: undefined };
  const key = `${declared.id}#${createHash('sha256').update(JSON.stringify(rest)).digest('hex').slice(0, 16)}`;
  KEYS.set(declared, key);
  return key;
}

/** The systemd units that these groups name. */
export function unitsOf(groups: readonly NodeGroup[]): Set<string> {
  const resources = groups.flatMap((group) => group.resources);
  return new Set(
    resources.flatMap((resource) =>
      resource.type === 'service' ? [resource.unit, resource.triggers ?? []].flat() : [],
    ),
  );
}

const OCF_SOURCE = /:IPsrcaddr$/;

/** True if an OCF agent of the group makes this address the host's source address. */
export function isSourceIn(group: NodeGroup | undefined, address: string): boolean {
  return (group?.resources ?? []).some(
    (one) => one.type === 'ocf' && OCF_SOURCE.test(one.agent) && one.params.ipaddress === address,
  );
}

/**
 * True if an earlier resource (DRBD, a volume manager, iSCSI, a VPN) may provide a device or interface that is missing
 * now. A disk may also be provided by another group, with which this one may be colocated.
 */
export function mayBeProvided(groups: readonly NodeGroup[], name: string, id: string): boolean {
  const own = groups.find((group) => group.name === name)?.resources ?? [];
  const at = own.findIndex((one) => one.id === id);
  if (at < 0 || own.slice(0, at).some(({ type }) => type !== 'vip' && type !== 'mount')) return true;
  const others = groups.filter((group) => group.name !== name).flatMap(({ resources }) => resources);
  return own[at]?.type === 'mount' && others.some(({ type }) => type === 'drbd' || type === 'ocf');
}

/** @param policy undefined: the policy file cannot be used, so nothing may be run; `policyProblem` says why. */
export async function planGroup(
  group: NodeGroup,
  policy: Policy | undefined,
  policyProblem: string | undefined,
  { create, cgroups, follow }: PlanDeps,
): Promise<GroupPlan> {
  const planned: Planned[] = [];
  const refusals: Refusal[] = [];
  let isForbidden = false;
  const refuse = (resource: string, reason: string) =>
    refusals.push({ group: group.name, resource, reason: reason.slice(0, 1_900) });
  for (const declared of group.resources) {
    if (policy === undefined) {
      refuse(declared.id, policyProblem ?? 'the policy of this node cannot be read');
      continue;
    }
    const verdict = policy.checkWhole(declared, group.resources);
    // mutant: policy/asked
    if (!verdict.allowed) {
      isForbidden = true;
      const where = verdict.line === undefined ? policy.path : `${policy.path}:${verdict.line}`;
      refuse(declared.id, `${where}: ${verdict.reason}`);
      continue;
    }
    const only = group.everywhere === true ? exclusivityOf(declared) : undefined;
    // mutant: policy/without-lease
    if (only !== undefined) {
      isForbidden = true;
      refuse(declared.id, `${only} belongs to one node at a time, and this group runs everywhere, without a lease`);
      continue;
    }
    const created = await create(declared);
    const isAbsentOptional = 'problem' in created && created.absent === true && !isNeeded(declared.policy);
    if ('problem' in created && !isAbsentOptional) refuse(declared.id, created.problem);
    const resource: Resource | undefined = isAbsentOptional
      ? new AbsentResource(declared, {
          problem: created.problem,
          create: () => create(declared),
          cgroup: cgroups?.group(group.name).resource(declared.id),
        })
      : 'problem' in created
        ? created.resource
        : created;
    if (resource === undefined) continue;
    const risk = resourceType(declared.type).splitBrainRisk(declared);
    const dependence = dependenceOf(declared);
    planned.push({
      resource,
      declaration: declared,
      exclusiveKeys: exclusiveKeyNames(declared),
      ...(declared.check === undefined ? {} : { check: { check: declared.check, follow } }),
      declared: {
        key: keyOf(declared),
        id: declared.id,
        times: resource.times,
        policy: declared.policy,
        repairable: resource.repair !== undefined,
        ...definedFields({ blockerGraceMs: resource.blockerGraceMs, splitBrainRisk: risk, dependence }),
        ...(declared.type === 'promote' ? { keepsAddresses: true } : {}),
      },
    });
  }
  return { planned, refusals, isForbidden };
}
