/** What the types `container`, `compose` and `vm` share: their driver and their check in `holdfast doctor`. */
import { findingMaker } from '../../../schemas/doctor.ts';
import { exclusiveKeyNames } from '../../../schemas/resources/index.ts';
import { cgroupAt, silent, textOf } from '../../system/index.ts';
import type { ResourceType } from '../resource.ts';
import { type Command, commandIn } from './command.ts';
import { type IsProvided, mayProvidePath } from './files.ts';
import { installDropIns, workloadMachine } from './machine.ts';
import { type WorkloadDeclaration, type WorkloadOptions, WorkloadResource } from './resource.ts';
import type { Workload } from './workload.ts';

/** The dependencies of a runtime's `Workload`. */
export interface RuntimeContext {
  readonly command: Command;
  readonly isProvided: IsProvided;
}

export function workloadType<Declaration extends WorkloadDeclaration>(
  workloadOf: (declared: Declaration, context: RuntimeContext) => Workload,
): Pick<ResourceType<Declaration>, 'create' | 'diagnose'> {
  const resourceOf = (
    declared: Declaration,
    runtime: RuntimeContext,
    options: Pick<WorkloadOptions, 'log' | 'isPreflight'>,
  ) =>
    new WorkloadResource(declared, {
      ...options,
      workload: workloadOf(declared, runtime),
      machine: workloadMachine(exclusiveKeyNames(declared).join()),
    });
  return {
    async create(declared, { cgroups, log, isPreflight = false, mayProvidePath = () => true }) {
      if (cgroups === undefined || cgroupAt('/') === undefined)
        return { problem: 'no cgroup v2, so the guard could not kill its processes' };
      // a start repeats this, and fails with the error
      if (!isPreflight) installDropIns().catch(() => undefined);
      const isProvided = (path: string) => mayProvidePath(declared.id, path);
      return resourceOf(declared, { command: commandIn(cgroups.probes()), isProvided }, { log, isPreflight });
    },
    diagnose(resources, { groups, isAllowed }) {
      const check = async ({ group, subject, resource }: (typeof resources)[number]) => {
        const { ok, error, unknown } = findingMaker(resource.type);
        if (!isAllowed(resource)) return unknown(subject, 'it was not checked, because the policy does not allow it');
        const isProvided = (path: string) => mayProvidePath(groups, group, resource.id, path);
        const runtime = { command: commandIn(undefined), isProvided };
        try {
          const blocker = await resourceOf(resource, runtime, { log: silent, isPreflight: true }).blocker();
          return blocker === undefined ? ok(subject, 'it can start here') : error(subject, blocker.reason);
        } catch (problem) {
          return unknown(subject, `it was not checked: ${textOf(problem)}`);
        }
      };
      const type = resources[0]?.resource.type ?? 'container';
      return { [type]: async () => (await Promise.all(resources.map(check))).flat() };
    },
  };
}
