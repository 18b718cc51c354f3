/** Containers, Compose projects and domains: their code executes only in cgroups that the guard holds. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const TEST = 'node-agent/resources/workload/resource.test.ts';

export const WORKLOADS: readonly Mutant[] = [
  {
    name: 'workload/hold-first',
    rule: 'O4',
    guard: 'the guard is given the cgroups between the two phases of a start',
    edit: set('value', '{ ok: true }'),
    why: 'a guest that the guard does not know outlives its lease',
    check: [TEST, 'the guard has the cgroups of a vm before its code executes'],
  },
  {
    name: 'workload/hold-strays',
    rule: 'O4',
    guard: 'the guard is given the cgroups that appear during a start',
    edit: force(false),
    why: 'a container that was recreated during the start outlives its lease',
    check: [TEST, 'the guard is given the cgroups that appear while a start waits for the health check'],
  },
  {
    name: 'workload/holds-more',
    rule: 'O4',
    guard: 'a probe reports cgroups that the guard was not given',
    edit: force(false),
    why: 'a container that an operator has recreated outlives its lease',
    check: [TEST, 'a monitor reports the cgroups of recreated containers, whether it succeeds or fails'],
  },
  {
    name: 'workload/unguardable',
    rule: 'O4',
    guard: 'an instance that the guard could not fence is not launched',
    edit: remove(),
    why: 'its restart policy starts it again after the guard has killed it',
    check: [TEST, 'a project does not start if the restart policy of a new container cannot be switched off'],
  },
  {
    name: 'workload/autostart',
    rule: 'O4',
    guard: 'restart policies and autostart are switched off',
    edit: remove(),
    why: 'the runtime starts the workload without a lease',
    check: [TEST, 'a restart policy is switched off, so that a killed container stays down'],
  },
  {
    name: 'workload/unknown',
    rule: 'O5',
    guard: 'a workload whose cgroups are unknown is not reported as stopped',
    edit: remove(),
    why: 'a container runs unnoticed on a standby while its daemon hangs',
    check: [TEST, 'a container is not reported as stopped if its daemon has never answered and runs containers'],
  },
  {
    name: 'workload/kill',
    rule: 'O5',
    guard: 'a forced stop kills the cgroups',
    edit: remove(),
    why: 'a hung daemon makes every stop fail',
    check: [TEST, 'the next agent probes and kills a container while its daemon hangs'],
  },
  {
    name: 'workload/permit',
    rule: 'O4',
    guard: 'a container starts under a permit that ends with the agent',
    edit: remove(),
    why: 'a hung daemon starts the container after the failover',
    check: [TEST, 'a start that waits in a hung daemon fails once its agent is dead'],
  },
  {
    name: 'workload/revoke',
    rule: 'O4',
    guard: 'a permit is revoked when its start ends',
    edit: remove(),
    why: 'a hung daemon starts the container after the lease is released',
    check: [TEST, 'a start that waits in a hung daemon fails once it is cancelled'],
  },
  {
    name: 'workload/unanswered',
    rule: 'O4',
    guard: 'an unanswered start stays pending',
    edit: force(true),
    why: 'systemd no longer refuses the start that waits in the daemon',
    check: [TEST, 'a start that waits in a hung daemon fails once it is cancelled'],
  },
  {
    name: 'workload/pending-lasts',
    rule: 'O4',
    guard: 'a start stays pending until the daemon has had time for its backlog',
    edit: force(false),
    why: 'the daemon answers a probe first, and then carries out the start',
    check: [TEST, 'a start stays pending until the daemon has answered for some time'],
  },
];
