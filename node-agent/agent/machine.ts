/** The agent's only interface to its host, so that the simulator can run many agents (test/sim/machine.ts). */
import { type KeyObject, randomUUID } from 'node:crypto';
import { changesBelow, type FileChanges, type GroupMachine, groupMachine } from '../groups/index.ts';
import { GuardClient } from '../guard/index.ts';
import {
  compose,
  composeAsks,
  endOfProcess,
  guardArguments,
  keep,
  type NodeFencingOptions,
  type ResetChoice,
  upgradeGuard,
} from '../leases/index.ts';
import {
  type Identity,
  joinedSince,
  type Link,
  probeCoordinator,
  Transport,
  type TransportOptions,
  updateNodeFile,
} from '../link/index.ts';
import { loadPeerKey, type PeerSocket, type PeersOptions, udpSocket } from '../peers/index.ts';
import { mayFollowCoordinator } from '../policy/index.ts';
import { type PowerMachine, powerMachine } from '../power/index.ts';
import { type InstanceMachine, instanceMachine } from '../resources/index.ts';
import { StateFile } from '../state/index.ts';
import {
  Addresses,
  Cgroups,
  type Clock,
  type Log,
  ownCpuMs,
  systemClock,
  watchdogFlaw,
  watchdogHolder,
  watchdogRuns,
} from '../system/index.ts';
import type { Moves } from './coordinator-switch.ts';
import { Notifier, type NotifierOptions } from './notifier.ts';
import { ownershipOf } from './ownership.ts';

/** The agent's connection to the guard. */
export type Guard = Pick<
  GuardClient,
  | ('hello' | 'state' | 'note' | 'setIncarnation' | 'setReset' | 'resetReport' | 'close')
  | ('arm' | 'pet' | 'rest' | 'end' | 'fire' | 'disarm' | 'promise')
  | ('hold' | 'unhold' | 'announce' | 'probe')
>;

export type { Link };

/** The agent's pure decisions, which the simulator wraps. */
const decisions = { keep, compose, composeAsks, ownershipOf } as const;
export type Decisions = typeof decisions;

export interface Machine {
  readonly decisions: Decisions;
  readonly clock: Clock;
  /** Returns a unique id. */
  newId(): string;
  /** The processor time that this process has used. */
  cpuMs(): number;
  readonly files: Pick<
    StateFile,
    | ('epochs' | 'config' | 'everywhere' | 'peers' | 'snapshot')
    | ('saveEpochs' | 'saveConfig' | 'saveEverywhere' | 'savePeers' | 'saveSnapshot')
  >;
  /** Stores the id of the cluster history that this node belongs to. */
  saveHistory(history: string | null): Promise<void>;
  /** @returns a description of the new identity, if this machine has rejoined since the agent started. */
  joinedSince(): Promise<string | undefined>;
  peerKey(): Promise<KeyObject>;
  /** Replaces a guard of another version. @returns why the old guard keeps running, if it does. */
  upgradeGuard(): Promise<string | undefined>;
  /** Starts a guard if none is running. @param onLost called when the connection has ended. */
  connectGuard(onLost: (reason: Error) => void): Promise<Guard>;
  /** Returns a check for whether this guard process is proven dead. */
  guardIsDead(pid: number): () => boolean;
  /** Inspects watchdog devices on behalf of the guard with this pid. */
  watchdog(guard: number): NodeFencingOptions['seen'];
  readonly cgroups: Cgroups | undefined;
  readonly addresses: Pick<Addresses, 'read' | 'mark' | 'delete'>;
  readonly fileChanges: FileChanges;
  groups(guard: Guard): GroupMachine;
  readonly instances: InstanceMachine;
  readonly power: PowerMachine;
  link(options: TransportOptions): Link;
  /** The operations for switching to another coordinator. */
  readonly moves: Moves;
  peers(options: PeersOptions): PeerSocket;
  notifier(options: NotifierOptions): Pick<Notifier, 'close'>;
}

export interface MachineOptions {
  readonly stateDir: string;
  readonly guardPath: string;
  /** Timeout for the guard's replies. Default: the client's own. */
  readonly guardAnswerMs?: number;
  /** How a guard started by this agent resets the machine if it cannot fence a group. Default: no reset. */
  readonly reset?: ResetChoice;
  readonly identity: Identity;
  readonly log: Log;
}

/** The machine that this process runs on. */
export function thisMachine(options: MachineOptions): Machine {
  const { stateDir, guardPath, guardAnswerMs, reset = { kind: 'none' }, log } = options;
  const files = new StateFile(stateDir);
  const addresses = new Addresses(log);
  const located = Cgroups.locate();
  if ('problem' in located) log.warn(`no cgroups: ${located.problem}; only addresses can be run here`);
  const cgroups = 'problem' in located ? undefined : located;
  const clock = systemClock;
  return {
    clock,
    files,
    addresses,
    cgroups,
    decisions,
    newId: randomUUID,
    cpuMs: ownCpuMs,
    saveHistory: (history) => updateNodeFile(stateDir, { history }),
    joinedSince: () => joinedSince(stateDir, options.identity),
    peerKey: () => loadPeerKey(stateDir),
    upgradeGuard: () => upgradeGuard({ stateDir, guardPath, reset, log }),
    connectGuard: (onLost) =>
      GuardClient.connect(stateDir, {
        spawn: guardPath,
        arguments: guardArguments(reset),
        ...(guardAnswerMs === undefined ? {} : { answerMs: guardAnswerMs }),
        onLost,
      }),
    guardIsDead: endOfProcess,
    watchdog: (guard) => ({
      flaw: watchdogFlaw,
      runs: watchdogRuns,
      holder: (device) => watchdogHolder(guard, device),
    }),
    fileChanges: changesBelow('/etc'),
    groups: (guard) => groupMachine({ stateDir, clock, files, guard, addresses, cgroups, log, keeper: guardPath }),
    instances: instanceMachine(stateDir),
    power: powerMachine(stateDir),
    link: (how) => new Transport(how),
    moves: {
      find: (place) => probeCoordinator(stateDir, place),
      save: (place) => updateNodeFile(stateDir, place),
      mayFollow: () => mayFollowCoordinator(stateDir),
    },
    peers: udpSocket,
    notifier: (how) => new Notifier(how),
  };
}
