/**
 * What the agent needs of the machine around it, and nothing else of it does it touch: so the simulator can run many agents, each on a host of its
 * own making (test/sim/machine.ts).
 */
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
  findElsewhere,
  type Identity,
  joinedSince,
  Transport,
  type TransportOptions,
  updateNodeFile,
} from '../link/index.ts';
import { loadPeerKey, type PeerSocket, type PeersOptions, udpSocket } from '../peers/index.ts';
import { mayFollowCoordinator } from '../policy/index.ts';
import { type InstanceMachine, instanceMachine } from '../resources/index.ts';
import { StateFile } from '../state/index.ts';
import {
  Addresses,
  Cgroups,
  type Clock,
  type Log,
  systemClock,
  watchdogFlaw,
  watchdogHolder,
  watchdogRuns,
} from '../system/index.ts';
import type { Moves } from './following.ts';
import { Notifier, type NotifierOptions } from './notifier.ts';

/** The agent's connection to the guard. */
export type Guard = Pick<
  GuardClient,
  | ('hello' | 'state' | 'note' | 'setIncarnation' | 'setReset' | 'resetReport' | 'close')
  | ('arm' | 'pet' | 'rest' | 'end' | 'fire' | 'disarm' | 'promise')
  | ('hold' | 'unhold' | 'announce' | 'probe')
>;

/** What carries reports to the coordinator. */
export type Link = Pick<Transport, 'start' | 'close' | 'send' | 'place' | 'way' | 'trouble' | 'removed'>;

/** The lease keeper. The simulator watches what it decides. */
export interface Decisions {
  readonly keep: typeof keep;
  readonly compose: typeof compose;
  readonly composeAsks: typeof composeAsks;
}

export interface Machine {
  readonly decisions: Decisions;
  readonly clock: Clock;
  /** An id that was never before. */
  newId(): string;
  readonly files: Pick<
    StateFile,
    | ('epochs' | 'config' | 'everywhere' | 'peers' | 'spare')
    | ('saveEpochs' | 'saveConfig' | 'saveEverywhere' | 'savePeers' | 'saveSpare')
  >;
  /** Notes of which history of its cluster this node is. */
  saveHistory(history: string | null): Promise<void>;
  /** @returns in words, as whom this machine has joined again since the agent started; undefined: it has not. */
  joinedSince(): Promise<string | undefined>;
  peerKey(): Promise<KeyObject>;
  /** Replaces a guard of another version. @returns why that goes on; undefined: none does. */
  upgradeGuard(): Promise<string | undefined>;
  /** Starts one if none runs. @param onLost called when the connection has ended. */
  connectGuard(onLost: (reason: Error) => void): Promise<Guard>;
  /** Is the process of this guard proven to be gone? */
  guardIsDead(pid: number): () => boolean;
  /** Of a watchdog, as the guard with this pid has it. */
  watchdog(guard: number): NodeFencingOptions['seen'];
  readonly cgroups: Cgroups | undefined;
  readonly addresses: Pick<Addresses, 'read' | 'mark' | 'delete'>;
  readonly fileChanges: FileChanges;
  groups(guard: Guard): GroupMachine;
  readonly instances: InstanceMachine;
  link(options: TransportOptions): Link;
  /** How this node goes over to another coordinator. */
  readonly moves: Moves;
  peers(options: PeersOptions): PeerSocket;
  notifier(options: NotifierOptions): Pick<Notifier, 'close'>;
}

export interface MachineOptions {
  readonly stateDir: string;
  readonly guardPath: string;
  /** How long the guard may take to answer; its client's own limit when left out. */
  readonly guardAnswerMs?: number;
  /** What resets the machine where a guard that this agent starts cannot end a lease by itself. Left out: nothing does. */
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
    decisions: { keep, compose, composeAsks },
    newId: randomUUID,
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
    link: (how) => new Transport(how),
    moves: {
      find: (place) => findElsewhere(stateDir, place),
      save: (place) => updateNodeFile(stateDir, place),
      mayFollow: () => mayFollowCoordinator(stateDir),
    },
    peers: udpSocket,
    notifier: (how) => new Notifier(how),
  };
}
