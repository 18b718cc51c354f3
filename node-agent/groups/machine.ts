/** The machine interface that groups depend on. The simulator implements it for each host (test/sim). */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { ProbeDeps } from '../conditions/index.ts';
import type { GuardClient } from '../guard/index.ts';
import { PolicyKeeper } from '../policy/index.ts';
import {
  type Alternatives,
  alternativesTo,
  type Created,
  createResource,
  type PromotionContext,
  releaseUnits,
} from '../resources/index.ts';
import type { StateFile } from '../state/index.ts';
import {
  type Addresses,
  type Cgroups,
  type Clock,
  type Log,
  Systemd,
  totalCpuMs,
  watchForFile,
  whyUnwritable,
  withLogFields,
} from '../system/index.ts';
import { run } from './runner/runner.ts';

/** The facts about a group that its resources need. */
export type GroupContext = Pick<
  PromotionContext,
  | 'promotion'
  | 'group'
  | 'everywhere'
  | 'isSource'
  | 'mayBeProvided'
  | 'providersOf'
  | 'lifetimeSeconds'
  | 'isPreflight'
  | 'scripts'
>;

export interface GroupMachine {
  /** The runner. The simulator wraps it to observe its decisions. */
  readonly run: typeof run;
  readonly clock: Clock;
  /** The processor time of this process and its exited children. */
  totalCpuMs(): number;
  readonly files: Pick<StateFile, 'saveConfig' | 'saveEverywhere'>;
  /** Undefined if cgroups are unavailable to this process. */
  readonly cgroups: Cgroups | undefined;
  policy(onStateNotWritable: (error: unknown) => void): Pick<PolicyKeeper, 'load' | 'notice' | 'script'>;
  /** @returns a function that ends the watch, as `watchHost` does. */
  watchPolicy(changed: () => void): () => void;
  /** The dependencies for probing the `needs` of groups and the checks of resources. */
  readonly probes: Pick<ProbeDeps, 'addresses' | 'units' | 'cgroup' | 'prober'>;
  /** Calls back when links or addresses may have changed. */
  watchHost(changed: () => void): () => void;
  /** Why the node could not start any group now. */
  nodeBlocker(): Promise<string | undefined>;
  /** Returns units that no group names any more to systemd. @returns whether all were released. */
  releaseUnits(named: ReadonlySet<string>): Promise<boolean>;
  /** As `createResource`; also used for a preflight. */
  create(declared: ResourceDeclaration, group: GroupContext): Promise<Created>;
  /** As `alternativesTo`. */
  alternatives(declared: ResourceDeclaration): Promise<Alternatives | undefined>;
}

export interface GroupMachineOptions {
  readonly stateDir: string;
  readonly clock: Clock;
  readonly files: StateFile;
  readonly guard: Pick<GuardClient, 'announce' | 'probe'>;
  readonly addresses: Addresses;
  readonly cgroups: Cgroups | undefined;
  /** The path of the guard's executable. */
  readonly keeper: string;
  readonly log: Log;
}

/** The machine that this process runs on. */
export function groupMachine(options: GroupMachineOptions): GroupMachine {
  const { stateDir, clock, files, guard, addresses, cgroups, keeper, log } = options;
  const probes = cgroups?.probes();
  // kill the scripts that a killed agent left behind
  probes?.killNow();
  const contextOf = (group: GroupContext) => ({
    ...group,
    announcer: guard,
    addresses,
    cgroups,
    keeper,
    log: withLogFields(log, { group: group.group }),
  });
  return {
    run,
    clock,
    totalCpuMs,
    files,
    cgroups,
    policy: (onStateNotWritable) => new PolicyKeeper({ stateDir, addresses, log, onStateNotWritable }),
    probes: { addresses, units: new Systemd({ log }), cgroup: probes },
    watchPolicy: (changed) => watchForFile(stateDir, 'policy.yaml', changed),
    watchHost: (changed) => addresses.watchHost(changed),
    nodeBlocker: () => whyUnwritable(stateDir),
    releaseUnits,
    create: (declared, group) => createResource(declared, contextOf(group)),
    alternatives: (declared) => alternativesTo(declared, addresses),
  };
}
