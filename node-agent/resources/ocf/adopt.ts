/**
 * Finds the processes of an OCF resource that another cluster manager has started, and moves them into the resource's cgroup, where the guard
 * can kill them. They are known by the environment that the agent's `start` has passed on, and by their parents.
 */
import { type Cgroup, LEFT_RUNNING, type LivingProcess, livingProcesses } from '../../system/index.ts';

export interface OcfIdentity {
  readonly provider: string;
  readonly type: string;
  readonly id: string;
  readonly params: Readonly<Record<string, string>>;
}

/** The cgroups in which cluster managers leave the processes that they start. */
const MANAGER_CGROUP = new RegExp(`/((pacemaker|pacemaker_remote|heartbeat)\\.service|${LEFT_RUNNING})$`);
/** The session scopes to which `su -` moves them. Other cgroups belong to a unit or container and are left alone. */
const SESSION_CGROUP = /\/session-\w+\.scope$/;
/** The managers' own daemons, by the first 15 characters of their names. */
const MANAGER = /^(pacemaker(d|-.*)|heartbeat|ccm|cib|lrmd|crmd|attrd|pengine|stonithd|ipfail)$/;
const PARAMETER = 'OCF_RESKEY_';
/** The number of scans for processes that were forked while the others were moved. */
const PASSES = 10;

type Environment = ReadonlyMap<string, string>;

const isMovable = ({ cgroup }: LivingProcess) => MANAGER_CGROUP.test(cgroup) || SESSION_CGROUP.test(cgroup);

function matches({ provider, type, id, params }: OcfIdentity, environment: Environment): boolean {
  if (environment.get('OCF_RESOURCE_TYPE') !== type || environment.get('OCF_RESOURCE_PROVIDER') !== provider)
    return false;
  const declared = Object.entries(params);
  if (declared.some(([name, value]) => environment.get(PARAMETER + name) !== value)) return false;
  // an instance of a clone is `name:0`
  if (environment.get('OCF_RESOURCE_INSTANCE')?.replace(/:\d+$/, '').toLowerCase() === id) return true;
  // under another name, only exactly the same parameters make it the same resource
  const given = [...environment.keys()].filter((name) => /^OCF_RESKEY_(?!CRM_meta_|crm_feature_set$)/.test(name));
  return declared.length > 0 && given.length === declared.length;
}

/**
 * @returns the processes of the resource; none unless all are known and may be moved. A daemon that has overwritten its environment and has
 * lost its parent may belong to any resource, so it counts against all.
 */
export function processesOf(identity: OcfIdentity, all: readonly LivingProcess[]): number[] {
  const environments = new Map(all.filter(isMovable).map((one) => [one.pid, one.environment()]));
  const byPid = new Map(all.map((one) => [one.pid, one]));
  /** The OCF environment of the process, or of its nearest ancestor that has one. */
  const originOf = (start: LivingProcess): Environment | undefined => {
    let one: LivingProcess | undefined = start;
    // the list was not read atomically, so parents may form a cycle
    for (let step = 0; one !== undefined && step < all.length; step++, one = byPid.get(one.parent)) {
      const environment = environments.get(one.pid);
      if (environment?.has('OCF_RESOURCE_TYPE') === true) return environment;
    }
    return undefined;
  };
  const own: LivingProcess[] = [];
  for (const one of all) {
    const origin = originOf(one);
    if (origin === undefined && MANAGER_CGROUP.test(one.cgroup) && !MANAGER.test(one.name)) return [];
    if (origin !== undefined && matches(identity, origin)) own.push(one);
  }
  return own.every(isMovable) ? own.map(({ pid }) => pid) : [];
}

/**
 * Moves all processes or none: a resource with a populated cgroup counts as fenceable, and raises no warning.
 * @returns true if they were moved.
 */
export function adoptProcesses(identity: OcfIdentity, cgroup: Cgroup): boolean {
  let next = processesOf(identity, livingProcesses());
  const taken = new Set<number>();
  for (let pass = 0; pass < PASSES && next.length > 0; pass++) {
    for (const pid of next) {
      cgroup.take(pid);
      taken.add(pid);
    }
    next = livingProcesses()
      .filter((one) => taken.has(one.parent) && isMovable(one))
      .map(({ pid }) => pid);
  }
  return taken.size > 0;
}
