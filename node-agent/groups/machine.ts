/** What the groups need of the machine that they run on. In the simulator each host has another one (test/sim). */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { LookSurroundings } from '../conditions/index.ts';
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
  logAbout,
  noRoomFor,
  Systemd,
  watchForFile,
} from '../system/index.ts';
import { run } from './runner/runner.ts';

/** Where scripts of conditions run: no group can have this name. */
const LOOKS = '.looks';

/** What the resources of a group are told of it. */
export type GroupContext = Pick<
  PromotionContext,
  'promotion' | 'group' | 'everywhere' | 'isSource' | 'comesLate' | 'lifetimeSeconds' | 'looksOnly' | 'scripts'
>;

export interface GroupMachine {
  /** The runner. The simulator watches what it decides. */
  readonly run: typeof run;
  readonly clock: Clock;
  readonly files: Pick<StateFile, 'saveConfig' | 'saveEverywhere'>;
  /** Undefined where the kernel gives this process none. */
  readonly cgroups: Cgroups | undefined;
  policy(onStateNotWritable: (error: unknown) => void): Pick<PolicyKeeper, 'load' | 'notice' | 'script'>;
  /** @returns what ends the watch; so do the others. */
  watchPolicy(changed: () => void): () => void;
  /** By what conditions are looked at: the `needs` of groups, and the checks of resources. */
  readonly looks: Pick<LookSurroundings, 'addresses' | 'units' | 'cgroup' | 'looker'>;
  /** Tells when links or addresses have changed, or may have. */
  watchHost(changed: () => void): () => void;
  /** Why it could start no group at all now. */
  noRoom(): Promise<string | undefined>;
  /** Gives units back that no group names any more. @returns whether all are. */
  releaseUnits(named: ReadonlySet<string>): Promise<boolean>;
  /** As `createResource`; also to examine a document that is not in force. */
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
  /** The guard's program. */
  readonly keeper: string;
  readonly log: Log;
}

/** The machine that this process runs on. */
export function groupMachine(options: GroupMachineOptions): GroupMachine {
  const { stateDir, clock, files, guard, addresses, cgroups, keeper, log } = options;
  const looks = cgroups?.group(LOOKS);
  // scripts of an agent that was killed, which nobody waits for
  looks?.killNow();
  const contextOf = (group: GroupContext) => ({
    ...group,
    announcer: guard,
    addresses,
    cgroups,
    keeper,
    log: logAbout(log, { group: group.group }),
  });
  return {
    run,
    clock,
    files,
    cgroups,
    policy: (onStateNotWritable) => new PolicyKeeper({ stateDir, addresses, log, onStateNotWritable }),
    looks: { addresses, units: new Systemd({ log }), cgroup: looks },
    watchPolicy: (changed) => watchForFile(stateDir, 'policy.yaml', changed),
    watchHost: (changed) => addresses.watchHost(changed),
    noRoom: () => noRoomFor(stateDir),
    releaseUnits,
    create: (declared, group) => createResource(declared, contextOf(group)),
    alternatives: (declared) => alternativesTo(declared, addresses),
  };
}
