/**
 * Finds the processes of an OCF resource that another cluster manager has started, and moves them into the resource's cgroup, where the guard
 * can kill them. They are known by the environment that the agent's `start` has passed on, and by their parents.
 */
import { type Cgroup, LEFT_RUNNING, type LivingProcess, livingProcesses } from '../../system/index.ts';

export interface Sought {
  readonly provider: string;
  readonly type: string;
  readonly id: string;
  readonly params: Readonly<Record<string, string>>;
}

/** Where cluster managers leave what they have started. */
const OF_MANAGER = new RegExp(`/((pacemaker|pacemaker_remote|heartbeat)\\.service|${LEFT_RUNNING})$`);
/** Where `su -` takes it from there. Nothing is taken from other cgroups: they belong to a unit or a container. */
const OF_LOGIN = /\/session-\w+\.scope$/;
/** The managers' own daemons, by the first 15 characters of their names. */
const MANAGER = /^(pacemaker(d|-.*)|heartbeat|ccm|cib|lrmd|crmd|attrd|pengine|stonithd|ipfail)$/;
const PARAMETER = 'OCF_RESKEY_';
/** How often to look for processes that were forked while the others were moved. */
const PASSES = 10;

type Environment = ReadonlyMap<string, string>;

const isMovable = ({ cgroup }: LivingProcess) => OF_MANAGER.test(cgroup) || OF_LOGIN.test(cgroup);

function isOf({ provider, type, id, params }: Sought, environment: Environment): boolean {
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
export function processesOf(sought: Sought, all: readonly LivingProcess[]): number[] {
  const environments = new Map(all.filter(isMovable).map((one) => [one.pid, one.environment()]));
  const byPid = new Map(all.map((one) => [one.pid, one]));
  /** The environment of an OCF agent that it or its nearest ancestor has. */
  const originOf = (start: LivingProcess): Environment | undefined => {
    let one: LivingProcess | undefined = start;
    // the list was not read in one instant, so parents may form a circle
    for (let step = 0; one !== undefined && step < all.length; step++, one = byPid.get(one.parent)) {
      const environment = environments.get(one.pid);
      if (environment?.has('OCF_RESOURCE_TYPE') === true) return environment;
    }
    return undefined;
  };
  const own: LivingProcess[] = [];
  for (const one of all) {
    const origin = originOf(one);
    if (origin === undefined && OF_MANAGER.test(one.cgroup) && !MANAGER.test(one.name)) return [];
    if (origin !== undefined && isOf(sought, origin)) own.push(one);
  }
  return own.every(isMovable) ? own.map(({ pid }) => pid) : [];
}

/**
 * Moves all of them or none: a resource with processes in its cgroup counts as one that the guard can end, and nobody is warned of it.
 * @returns whether they were moved.
 */
export function takeProcesses(sought: Sought, cgroup: Cgroup): boolean {
  let next = processesOf(sought, livingProcesses());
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
