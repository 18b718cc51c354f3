/**
 * The contract of a resource: what every type implements, and what it is given.
 *
 * A new type is two files and a line in each of two lists. `drbd` is a short example of both.
 * 1. schemas/resources/TYPE.ts: a `Kind` (kind.ts there) with its document keys, its declaration, default timeouts,
 *    exclusive keys, risk, and a capability, so that older agents are not sent it. Add it to `WRITTEN` in index.ts there.
 * 2. node-agent/resources/TYPE/type.ts: a `ResourceType` with the driver (a `Resource`), its list in policy.yaml, the
 *    permissions that a declaration needs, and `diagnose`, which should call the same probes as `obstacle`. Add it to
 *    `TYPES` in index.ts here.
 * `npm run schema` then writes the references. Tests of a type are beside it; test/lab/ makes hosts for them.
 *
 * Only a new kind of `Holding`, which the guard must release, needs more: its encoding in node-agent/guard/client.ts and
 * state.ts, a line in each function of holdings.c, and a C file that releases it, called by force.c.
 *
 * The runner (groups/runner/runner.ts) decides when each method is called; an implementation only carries it out. Rules for implementations:
 * - Every action is idempotent: to start what runs, or to stop what is stopped, succeeds.
 * - When its AbortSignal fires, an action kills its processes before it settles. A unit of systemd is left to the stop that follows.
 * - No exit code is trusted where the result can be read back: look up an address after deleting it.
 * - No promise rejects for a reason that an operator can cause: that is an outcome with `ok: false`.
 */

import type { OperationTimes } from '../../schemas/limits.ts';
import type { common, DeclaredTimes, ResourceDeclaration } from '../../schemas/resources/index.ts';
import { kindOf } from '../../schemas/resources/index.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import { type Addresses, type Cgroups, type Log, textOf } from '../system/index.ts';
import type { Diagnosed, Diagnosis, DiagnosisContext } from './diagnosis.ts';
import type { AllowList, Permission } from './permission.ts';

export type { OperationTimes };

/** What this agent has for one type of resource. */
export interface ResourceType<Declaration, Context = ResourceContext> {
  /**
   * Makes the resource. The node's policy has allowed the declaration before. Starts and stops nothing.
   * @returns the resource, or why this node cannot run it (a wrong parameter, software that is not installed).
   */
  create(declaration: Declaration, context: Context): Promise<Created>;
  /** Its list in policy.yaml, under the name of the type. */
  readonly allowList?: AllowList;
  /** What the policy must grant, all of it, before the resource is created. The declaration is untrusted input. */
  permissions(declaration: Omit<Declaration, keyof typeof common>): readonly Permission[];
  /** What a second copy on another node damages at once: data on a shared disk, or traffic to an address. Undefined: neither, so it may stop gracefully. */
  secondHarms(declaration: Declaration): 'data' | 'traffic' | undefined;
  /** Its checks in `holdfast doctor`. @param resources all of this type that the node may run, at least one. */
  diagnose?(resources: readonly Diagnosed<Declaration>[], context: DiagnosisContext): Diagnosis;
  /** The names on this node that the declaration may have mistyped. Absent: it names nothing that could be looked up. */
  alternatives?(declaration: Declaration, addresses: Addresses): Promise<Alternatives | undefined>;
}

export interface Alternatives {
  /** What was declared, in the form in which it is compared with each `word`. */
  readonly word: string;
  /** `name`: as a document writes it. */
  readonly names: readonly { readonly name: string; readonly word: string; readonly declared: ResourceDeclaration }[];
}

export type Created = Resource | Refused;

/** Why a node cannot run what was declared. */
export interface Refused {
  readonly problem: string;
  /** This node must not start it, but has to stop it should it run here. */
  readonly resource?: Resource;
  /** Nothing of that name is on this node, so nothing of it can run. */
  readonly absent?: true;
}

/** What the resources of one group are given to work with. */
export interface ResourceContext {
  /** Name of the group; names its cgroup. */
  readonly group: string;
  /** It has no lease, so it is no harm when something else starts it, such as systemd at boot. */
  readonly everywhere?: boolean;
  readonly announcer: Announcer;
  readonly addresses: Addresses;
  /** Undefined where the kernel gives this process none; then only addresses can be run. */
  readonly cgroups: Cgroups | undefined;
  /** The guard's program, which keeps what the actions of OCF agents start (system/process.ts). */
  readonly keeper: string;
  /** Whether heartbeat:IPsrcaddr in the group makes this address the source of what the host sends, by the present configuration. */
  isSource(address: string): boolean;
  /** Whether something that starts before this resource may bring the device or interface it needs. Absent: it may. */
  comesLate?(id: string): boolean;
  /** Of the group, for `onStart` and `onStop`. Left out: the agent runs none. */
  readonly scripts?: Scripts;
  /** How long an address may live without being refreshed: what is left of the group's lease, in seconds. */
  lifetimeSeconds(): number;
  /** The resource is only asked whether it could run here: `create` changes nothing, not even systemd's settings of a unit. */
  readonly looksOnly?: true;
  readonly log: Log;
}

export interface Scripts {
  /** The command line that the node's policy has for this name at this moment, for /bin/sh; or why there is none. */
  find(name: string): { readonly command: string } | { readonly problem: string };
  /** Name of this node. */
  readonly node: string;
  /** What people call the group now. */
  group(): string;
}

/** Speaks to the neighbours on an interface's segment; the guard does this. */
export interface Announcer {
  /** Announces the address (gratuitous ARP request and reply, or an unsolicited neighbour advertisement). @param address without prefix. */
  announce(interfaceName: string, address: string): Promise<void>;
  /** Asks the segment who has the address, and listens for `timeoutMs`. */
  probe(
    interfaceName: string,
    address: string,
    timeoutMs: number,
  ): Promise<{ readonly taken: false } | { readonly taken: true; readonly mac: string }>;
}

/** Something only one node may have at a time; the guard takes it away when the lease ends. */
export type Holding =
  | { readonly kind: 'vip'; readonly interface: string; readonly address: string }
  | { readonly kind: 'cgroup'; readonly path: string }
  /** `device`: `major:minor` of the block device that is mounted at `path`. */
  | { readonly kind: 'mount'; readonly path: string; readonly device: string }
  /** The Primary role of a DRBD resource, by its name. */
  | { readonly kind: 'drbd'; readonly resource: string };

/**
 * How bad a failure is, in Pacemaker's terms (as it really treats OCF exit codes).
 * soft: try again here. hard: this node gives the group up, and may try again after a wait. fatal: as hard, and the agent calls the configuration
 * wrong. Pacemaker then gives up on every node; Holdfast still tries the next one, whose files may be right.
 */
export type Severity = 'soft' | 'hard' | 'fatal';

export type Outcome =
  /** `warning`: of a stop that has ended all the same: what did not work in it. */
  | { readonly ok: true; readonly warning?: string }
  /** `action`: the reason already begins with the name of this action. */
  | {
      readonly ok: false;
      readonly severity: Severity;
      readonly reason: string;
      readonly action?: string;
      readonly output?: string;
    };

/** Why a start would fail on this node now. */
export interface Obstacle {
  readonly reason: string;
  /** It may pass at any time and does not speak against the declaration: a link that is down, something else mounted in the same place. */
  readonly passes?: true;
}

export type ProbeOptions = { readonly recurring: boolean; readonly signal: AbortSignal };

export type Probe =
  | {
      readonly state: 'running';
      readonly note?: string;
      /** Another one than before: it was started anew, by whomever. Absent: nothing tells. */
      readonly life?: string;
      /** `holdings` has more now than the guard was told. */
      readonly holdsMore?: true;
      /** For a resource that should be down: what has most likely started it. */
      readonly startedBy?: string;
      /** It is still starting; `start` waits for it. */
      readonly isStarting?: true;
      /** Describes something beside the resource that should not be there; `repair` removes it without disturbing the resource. */
      readonly surplus?: string;
    }
  | { readonly state: 'stopped' }
  | {
      readonly state: 'failed';
      readonly severity: Severity;
      readonly reason: string;
      readonly output?: string;
      /** Nothing of it is left, so a second probe would find nothing more. */
      readonly ended?: boolean;
      /** Nothing is to follow from it, whatever the policy of the resource says. */
      readonly ignored?: true;
    };

/** What a node says of its copy of replicated data; the caller knows the group and the resource. */
export type CopyFacts = Omit<Copy, 'group' | 'resource'>;

export interface Attendance {
  /** Looks now. Settles after the result was passed to `tell`. @returns false where the copy could not be seen. */
  look(): Promise<boolean>;
  /** By the last look, writes wait until the coordinator knows that a peer is lost. */
  readonly frozen?: boolean;
  /** The coordinator knows: resumes the writes without that peer, unless the lease has ended meanwhile. @returns whether it has. */
  thaw?(isLeaseHeld: () => boolean): Promise<boolean>;
  end(): void;
}

/**
 * Called when force can take away nothing more and the resource's own stop commands come next. Settles when the guard, which would kill those, has
 * forgotten the holdings.
 */
export type LetGo = () => Promise<void>;

/** Why resources of a group stop. `restart`: they start again here. */
export type StopReason = 'stop' | 'failure' | 'restart';

export interface Resource {
  /** Unique in its group, e.g. `vip-192.0.2.10` or `nginx`. */
  readonly id: string;
  readonly type: string;
  /** `Infinity` for a start or stop that systemd or the resource itself limits. */
  readonly times: OperationTimes;
  /** How long something outside of the resource, such as a link, may be away before that counts as a failure. Absent: not at all. */
  readonly patienceMs?: number;
  /** When last seen running it had no process of its own, so the guard could not take it away. */
  readonly outside?: boolean;
  /** What the resource says about itself while it starts or stops; empty or absent: nothing. */
  readonly progress?: string;
  /** What `start` will make exclusive to this node. Registered with the guard before `start` is called. */
  holdings(): Promise<readonly Holding[]>;
  /** Whether it runs. Called before anything else, after every action, and as the recurring monitor (`recurring: true`). */
  probe(options: ProbeOptions): Promise<Probe>;
  /** This node may start it in a moment: does ahead what takes time and changes nothing. Absent: there is no such thing. */
  prepare?(): void;
  start(signal: AbortSignal): Promise<Outcome>;
  /** Succeeds only with the proof that the resource is gone (`endings` of its `Kind`; docs/safety.md). */
  stop(signal: AbortSignal, letGo?: LetGo, why?: StopReason): Promise<Outcome>;
  /**
   * Called when `stop` has failed or the lease ends: releases every holding by force within the lease's stop time. Stop commands that do the
   * work themselves are never killed: when the signal fires first, this fails, they go on, and the next call waits for them.
   */
  forceStop(signal: AbortSignal, letGo?: LetGo): Promise<Outcome>;
  /**
   * Calls `changed` when the resource may not be as it should any more: it stopped by itself (a deleted address, the last process gone) or,
   * where it should be down, somebody started it. The runner then probes. What sends no event is only found by the monitor.
   * @param should absent: `run`.
   * @returns a function that ends the watch.
   */
  watch(changed: (what: string) => void, should?: 'run' | 'be down'): () => void;
  /** Puts back at once, under a valid lease, what was taken away (a deleted address). Absent where only a restart helps. */
  repair?(signal: AbortSignal): Promise<Outcome>;
  /**
   * Why a start would fail on this node now, found without starting anything, by the functions that `start` uses. In doubt undefined: a node that
   * is excluded by mistake is missing when it is needed.
   */
  obstacle?(): Promise<Obstacle | undefined>;
  /** Who else has what `start` would take, found by asking the network. Asked only while no node of the cluster may have it. Absent where nobody can tell. */
  stranger?(): Promise<string | undefined>;
  /**
   * Takes over what another group of this node has run by the same declaration, with what `before` knows of it. Nothing stops. Absent where the
   * next probe finds all there is to know.
   */
  inherit?(before: Resource): void;
  /**
   * Looks after a replica on every node that may run the resource, with or without a lease: keeps it up and connected, never active, and passes its
   * state to `tell` now and on every change. Absent where nothing runs on the other nodes.
   */
  attend?(tell: (copy: CopyFacts) => void): Attendance;
}

/** A probe that failed; a `soft` failure may pass by itself. */
export function failedProbe(reason: string, severity: Severity = 'soft'): Extract<Probe, { state: 'failed' }> {
  return { state: 'failed', severity, reason };
}

/** A probe that could not look counts as a failure: nothing shows that the resource runs. */
export function couldNotLook(error: unknown): Probe {
  return failedProbe(textOf(error));
}

/** The times of the document, and `defaults` for those that it leaves out. */
export function timesWith(defaults: OperationTimes, declared: DeclaredTimes): OperationTimes {
  return {
    startMs: declared.startMs ?? defaults.startMs,
    stopMs: declared.stopMs ?? defaults.stopMs,
    monitorMs: declared.monitorMs ?? defaults.monitorMs,
    monitorIntervalMs: declared.monitorIntervalMs ?? defaults.monitorIntervalMs,
  };
}

/** A failure; a `soft` one another attempt may overcome. */
export function fail(reason: string, severity: Severity = 'soft', output = ''): Outcome & { readonly ok: false } {
  return { ok: false, severity, reason, ...(output.trim() === '' ? {} : { output }) };
}

/** `fail` for something that was thrown. */
export function failure(error: unknown): Outcome {
  return fail(textOf(error));
}

/** The base of a driver whose actions may throw: an exception becomes a failed probe or a soft failure. */
export abstract class BaseResource<Declaration extends ResourceDeclaration> {
  readonly id: string;
  readonly type: string;
  readonly times: OperationTimes;
  protected readonly declared: Declaration;

  constructor(declared: Declaration, defaults = kindOf(declared.type).times) {
    this.id = declared.id;
    this.type = declared.type;
    this.times = timesWith(defaults, declared.times);
    this.declared = declared;
  }

  protected abstract runProbe(options: ProbeOptions): Promise<Probe>;
  protected abstract runStart(signal: AbortSignal): Promise<Outcome>;
  protected abstract runStop(signal: AbortSignal, why?: StopReason): Promise<Outcome>;
  protected abstract runForceStop(signal: AbortSignal, letGo?: LetGo): Promise<Outcome>;

  readonly probe: Resource['probe'] = (options) => this.runProbe(options).catch(couldNotLook);
  readonly start: Resource['start'] = (signal) => this.runStart(signal).catch(failure);
  readonly stop: Resource['stop'] = (signal, _letGo, why) => this.runStop(signal, why).catch(failure);
  readonly forceStop: Resource['forceStop'] = (signal, letGo) => this.runForceStop(signal, letGo).catch(failure);
}
