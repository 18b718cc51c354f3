/**
 * Monitors a DRBD replica on every node: brings it up, reports each change of state, and never promotes it. Completes a
 * failed or interrupted `drbdadm up`. After a split brain or a manual disconnect the replica stays StandAlone.
 */

import { REPLICA_POLL_MS } from '../../../schemas/limits.ts';
import { definedFields } from '../../../schemas/resources/kind.ts';
import type { Log, RunResult } from '../../system/index.ts';
import { textOf } from '../../system/index.ts';
import type { ReplicaFacts, ReplicaMonitor } from '../resource.ts';
import { type Drbd, explainDrbdError, isDisklessClient } from './command.ts';
import { type DrbdConfig, optionOf } from './config.ts';
import { type DrbdResourceState, type HandshakeState, handshakeAfter, isHalfUp, replicaFrom } from './state.ts';

interface MonitorOptions {
  readonly drbd: Drbd;
  readonly name: string;
  readonly host: string;
  readonly log: Log;
  /** True during a start, when the kernel may make the resource Primary at any time. */
  readonly promoting: () => boolean;
  /** `drbdadm resume-io`, in the group's cgroup: without a lease nothing may be written. */
  readonly resume: () => Promise<RunResult>;
  readonly report: (copy: ReplicaFacts) => void;
}

/** True for Holdfast's fence-peer handler, which the kernel calls before a Primary continues without a peer. */
export function isOurHandler(command: string | undefined): boolean {
  return (
    command !== undefined && /(?:^|\/)holdfast-drbd(?:\s+--state-dir[\s=]\S+)?\s+(?:un)?fence-peer\b/.test(command)
  );
}

function isFrozen(resource: DrbdResourceState | undefined): boolean {
  return resource?.role === 'Primary' && resource.suspended.includes('fencing');
}

const DETACHED: readonly string[] = ['Diskless', 'Detaching', 'Failed'];

function isDetachedSecondary(resource: DrbdResourceState | undefined): boolean {
  return resource?.role === 'Secondary' && Object.values(resource.devices).some(({ disk }) => DETACHED.includes(disk));
}

/** True if nothing is left of a forced detach: the resource is down, or Secondary with its disks. */
function isRepaired(resource: DrbdResourceState | undefined): boolean {
  return resource === undefined || (resource.role === 'Secondary' && !isDetachedSecondary(resource));
}

/** The volumes whose attach has succeeded. */
function attachedVolumes({ devices }: DrbdResourceState): string[] {
  const unattached = [...DETACHED, 'Attaching', 'Negotiating'];
  return Object.entries(devices).flatMap(([volume, { disk }]) => (unattached.includes(disk) ? [] : [volume]));
}

function isStandAlone({ connections }: DrbdResourceState): boolean {
  return Object.values(connections).every(({ connection }) => connection === 'StandAlone');
}

/** For commands that a report can do without: the fence-peer handler, and with it every write, waits for the probe. */
const OPTIONAL_COMMAND = { timeoutMs: 1_500 } as const;

/** For commands that a report needs. A timeout reports `Unconfigured`, which on the Primary blocks every takeover. */
const REQUIRED_COMMAND = { timeoutMs: REPLICA_POLL_MS } as const;

/** Delay before a timed-out command is retried. Doubles up to the probe interval, to relieve a busy machine. */
const RETRY_MS = 1_000;

/** Facts that change only with the configuration. */
interface ConfigFacts {
  readonly config: DrbdConfig | undefined;
  readonly guarded: boolean;
  readonly problem: string | undefined;
}

export class DrbdMonitor implements ReplicaMonitor {
  readonly #options: MonitorOptions;
  #known: ConfigFacts | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  #lastUpMs = Number.NEGATIVE_INFINITY;
  #upProblem: string | undefined;
  /** True until a probe has read the state of the kernel. */
  #isFirstProbe = true;
  #handshake: HandshakeState = 'unknown';
  #connectedMs = Number.NEGATIVE_INFINITY;
  /** Probes are serialized, so the last report is the newest. */
  #busy: Promise<unknown> = Promise.resolve();
  #queued: Promise<boolean> | undefined;
  #ended = false;
  /** The timer of the next retry, and the number of consecutive timeouts. */
  #retryTimer: NodeJS.Timeout | undefined;
  #timeouts = 0;
  /** The number of consecutive failed probes. */
  #failedProbes = 0;
  #hasReported = false;
  frozen = false;
  readonly #timer: NodeJS.Timeout;
  readonly #unlisten: () => void;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#unlisten = options.drbd.watch.listen(options.name, (resource) => {
      this.#handshake = handshakeAfter(this.#handshake, resource);
      void this.probe();
    });
    this.#timer = setInterval(() => void this.probe(), REPLICA_POLL_MS);
    this.#timer.unref();
    void this.probe();
  }

  end(): void {
    this.#ended = true;
    clearInterval(this.#timer);
    clearTimeout(this.#retryTimer);
    this.#unlisten();
  }

  /** Joins a queued probe, if any: that probe will see the current state. */
  probe(): Promise<boolean> {
    if (this.#queued !== undefined) return this.#queued;
    const probe = this.#busy.then(async () => {
      this.#queued = undefined;
      if (this.#ended) return false;
      try {
        return await this.#probe();
      } catch (error) {
        this.#options.log.warn(`drbd ${this.#options.name}: probe failed: ${textOf(error)}`);
        return false;
      }
    });
    this.#busy = probe;
    this.#queued = probe;
    return probe;
  }

  async #probe(): Promise<boolean> {
    const { drbd, name, host, promoting, report } = this.#options;
    // a start may end while the state is being read
    const wasPromoting = promoting();
    let known = await this.#readConfig();
    let seen = await this.#snapshot();
    if ('state' in seen && (await this.#takeDownDetached(seen.state.resources[name]))) seen = await this.#snapshot();
    if (
      'state' in seen &&
      this.#isDown(seen.state.resources[name]) &&
      (await this.#bringUp(seen.state.resources[name], wasPromoting))
    ) {
      known = await this.#readConfig();
      seen = await this.#snapshot();
    }
    if ('state' in seen) this.#isFirstProbe = false;
    const cause = 'state' in seen ? this.#causeToConnect(seen.state.resources[name], known) : undefined;
    if (cause !== undefined && (await this.#connect(cause))) seen = await this.#snapshot();
    if (this.#ended) return false;
    this.#failedProbes = 'problem' in seen ? this.#failedProbes + 1 : 0;
    // a single failed probe (a timeout) proves nothing about the replica, so the last report stays valid
    if (this.#failedProbes === 1 && this.#hasReported) return false;
    this.#hasReported = true;
    const { config, guarded } = known;
    const resource = 'state' in seen ? seen.state.resources[name] : undefined;
    if ('state' in seen) this.frozen = isFrozen(resource);
    const copy =
      config === undefined
        ? { role: resource?.role ?? 'Unknown', disk: 'Unconfigured', peers: [] }
        : replicaFrom(resource, config, host);
    const alone =
      resource !== undefined &&
      (copy.peers.length === 0 || copy.peers.some(({ connection }) => connection === 'StandAlone'));
    const generation = alone ? await drbd.generation(name, OPTIONAL_COMMAND) : undefined;
    const problem = known.problem ?? ('problem' in seen ? seen.problem : this.#problemOf(resource, known));
    report({
      name,
      host,
      ...copy,
      role: copy.role === 'Secondary' && (wasPromoting || promoting()) ? 'Promoting' : copy.role,
      guarded: guarded && resource !== undefined,
      ...definedFields({ config: config?.digest, generation, problem: problem?.slice(0, 400) }),
    });
    return 'state' in seen;
  }

  #problemOf(resource: DrbdResourceState | undefined, known: ConfigFacts): string | undefined {
    const { name } = this.#options;
    const upProblem = this.#isDown(resource) ? this.#upProblem : undefined;
    if (resource === undefined || (isHalfUp(resource) && this.#isDown(resource))) return upProblem;
    if (this.#isRefused(resource, known))
      return `${name} has refused its peer, usually because both were Primary; the agent reconnects every ${REPLICA_POLL_MS / 1_000} s`;
    // a split brain comes first: the repair of a missing disk could destroy a diverged replica
    return connectionProblem(name, resource) ?? upProblem;
  }

  /** Reads the kernel's state, and deletes the pending steps that it shows as done. */
  async #snapshot(): ReturnType<Drbd['snapshot']> {
    const { drbd, name } = this.#options;
    const seen = await drbd.snapshot(REQUIRED_COMMAND);
    if ('problem' in seen) return seen;
    const resource = seen.state.resources[name];
    if (isRepaired(resource)) drbd.pending.delete(name, 'down');
    if (resource === undefined) return seen;
    const attached = attachedVolumes(resource);
    for (const volume of attached) drbd.pending.recordAttached(name, volume);
    if (attached.length > 0 && attached.length === Object.keys(resource.devices).length)
      drbd.pending.delete(name, 'attach');
    if (!isStandAlone(resource)) drbd.pending.delete(name, 'connect');
    return seen;
  }

  /**
   * `resume-io` ends every freeze, so it runs only if a lost peer is the sole cause and Holdfast's handler is
   * configured. It is unnecessary once all peers are back.
   */
  async thaw(isLeaseHeld: () => boolean): Promise<boolean> {
    const { drbd, name, log, resume } = this.#options;
    const seen = await drbd.snapshot();
    const resource = 'state' in seen ? seen.state.resources[name] : undefined;
    if (resource === undefined || !isFrozen(resource) || resource.suspended !== 'fencing') return false;
    const connections = Object.values(resource.connections);
    const complete = connections.length > 0 && connections.every(({ connection }) => connection === 'Connected');
    if (complete || this.#known?.guarded !== true || !isLeaseHeld()) return false;
    const resumed = await resume();
    if (resumed.code !== 0) log.warn(`drbd ${name}: its writes stay frozen: ${explainDrbdError(name, resumed).reason}`);
    void this.probe();
    return resumed.code === 0;
  }

  /** Reads the configuration. The result is cached between probes, as it rarely changes. */
  async #readConfig(): Promise<ConfigFacts> {
    const { drbd, name } = this.#options;
    if (this.#known !== undefined && performance.now() - this.#readMs < REPLICA_POLL_MS / 2) return this.#known;
    const read = await drbd.config(this.#known?.config === undefined ? REQUIRED_COMMAND : OPTIONAL_COMMAND);
    // after a timeout, keep the last known configuration
    const config = 'resources' in read ? read.resources.get(name) : this.#known?.config;
    const ours = config !== undefined && isOurHandler(optionOf(config, 'fence-peer', 'handlers'));
    const freezes = ours ? await drbd.freezesWithoutPeer(name, OPTIONAL_COMMAND) : false;
    // keep `guarded` too, unless the configuration changed; unknown counts as false and is retried soon
    const before = config?.digest === this.#known?.config?.digest ? this.#known?.guarded : undefined;
    const guarded = freezes ?? before ?? false;
    if (freezes === undefined) this.#scheduleRetry();
    else this.#timeouts = 0;
    const missing = `the DRBD configuration of this machine has no resource ${name} any more (drbdadm sh-resources)`;
    const problem = 'problem' in read ? read.problem : config === undefined ? missing : undefined;
    this.#known = { config, guarded, problem };
    this.#readMs = freezes === undefined ? Number.NEGATIVE_INFINITY : performance.now();
    return this.#known;
  }

  #scheduleRetry(): void {
    const pauseMs = RETRY_MS * 2 ** this.#timeouts;
    if (this.#retryTimer !== undefined || pauseMs > REPLICA_POLL_MS) return;
    this.#timeouts += 1;
    this.#retryTimer = setTimeout(() => {
      this.#retryTimer = undefined;
      void this.probe();
    }, pauseMs);
    this.#retryTimer.unref();
  }

  /** Takes the resource down after a forced detach, so that it can come up again. @returns true if attempted. */
  async #takeDownDetached(resource: DrbdResourceState | undefined): Promise<boolean> {
    const { drbd, name, log, promoting } = this.#options;
    if (this.#ended || !isDetachedSecondary(resource) || promoting() || !drbd.pending.isDue(name, 'down')) return false;
    const down = await drbd.setup(['down', name], OPTIONAL_COMMAND);
    if (down.code !== 0) log.warn(`drbd ${name}: its disk is still detached: ${explainDrbdError(name, down).reason}`);
    this.#known = undefined;
    return true;
  }

  /**
   * True if it is down, or a `drbdadm up` has left a Secondary without a disk; one that is half up at the first probe counts as left by an `up` at
   * boot. A resource whose disk failed later stays Diskless.
   */
  #isDown(resource: DrbdResourceState | undefined): boolean {
    const { drbd, name } = this.#options;
    if (resource === undefined) return true;
    if (resource.role !== 'Secondary') return false;
    if (isHalfUp(resource) && this.#isFirstProbe) return true;
    return (isHalfUp(resource) || isDetachedSecondary(resource)) && drbd.pending.isDue(name, 'attach');
  }

  /**
   * True if this Primary has rejected a second Primary, which had hung and could not be demoted. DRBD leaves both
   * StandAlone, but guarded replicas have not diverged. Two hosts only: with more, one may be manually disconnected.
   */
  #isRefused(resource: DrbdResourceState | undefined, { config, guarded }: ConfigFacts): boolean {
    return (
      resource !== undefined &&
      guarded &&
      config?.hosts.length === 2 &&
      this.#handshake === 'refused' &&
      isStandAlone(resource)
    );
  }

  #causeToConnect(resource: DrbdResourceState | undefined, known: ConfigFacts): string | undefined {
    if (resource === undefined || isHalfUp(resource)) return undefined;
    const { drbd, name } = this.#options;
    if (drbd.pending.isDue(name, 'connect')) return 'drbdadm up has ended before it connected';
    return this.#isRefused(resource, known) ? 'has refused its peer' : undefined;
  }

  /** @returns true if `drbdadm connect` ran and succeeded. */
  async #connect(cause: string): Promise<boolean> {
    const { drbd, name, log } = this.#options;
    if (this.#ended || performance.now() - this.#connectedMs < REPLICA_POLL_MS / 2) return false;
    this.#connectedMs = performance.now();
    const connected = await drbd.adm(['connect', name]);
    const outcome = connected.code === 0 ? 'connecting' : explainDrbdError(name, connected).reason;
    log.info(`drbd ${name}: ${cause}; ${outcome}`);
    if (connected.code === 0) drbd.pending.delete(name, 'connect');
    return connected.code === 0;
  }

  /** Brings the resource up, or attaches the disks that an earlier `up` missed. @returns true on success. */
  async #bringUp(resource: DrbdResourceState | undefined, wasPromoting: boolean): Promise<boolean> {
    const { drbd, name, log, promoting } = this.#options;
    if (this.#ended || drbd.pending.isUpRunning(name)) return false;
    if (performance.now() - this.#lastUpMs < REPLICA_POLL_MS / 2) return false;
    const hasConnected = drbd.pending.isDue(name, 'attach') && !drbd.pending.isDue(name, 'connect');
    const needsUp = resource === undefined || (isHalfUp(resource) && !hasConnected);
    // a start runs its own `up`, and the `down` before this one could undo its promotion
    if (needsUp && (wasPromoting || promoting())) return false;
    this.#lastUpMs = performance.now();
    const failed = needsUp ? await this.#up(resource) : await this.#attach(resource);
    this.#known = undefined;
    const problem = failed && explainDrbdError(name, failed).reason;
    if (problem !== this.#upProblem)
      log[problem === undefined ? 'info' : 'warn'](
        `drbd ${name}: ${problem === undefined ? 'brought up' : `could not be brought up: ${problem}`}`,
      );
    this.#upProblem = problem;
    return problem === undefined;
  }

  /** @returns the result if it failed. */
  async #up(halfUp: DrbdResourceState | undefined): Promise<RunResult | undefined> {
    const { drbd, name, log } = this.#options;
    const result = await drbd.up(name, halfUp, log);
    return result.code === 0 ? undefined : result;
  }

  /**
   * Not by `drbdadm adjust`, which would also undo a manual disconnect and apply a changed configuration. One command for each volume, because
   * drbdadm exits with the code of its last argument.
   * @returns the first failure.
   */
  async #attach({ devices }: DrbdResourceState): Promise<RunResult | undefined> {
    const { drbd, name } = this.#options;
    let failed: RunResult | undefined;
    for (const [volume, { disk }] of Object.entries(devices)) {
      if (!DETACHED.includes(disk) || drbd.pending.wasAttached(name, volume)) continue;
      const result = await drbd.adm(['attach', `${name}/${volume}`]);
      if (result.code !== 0 && !isDisklessClient(result)) failed ??= result;
    }
    if (failed === undefined) drbd.pending.delete(name, 'attach');
    return failed;
  }
}

/** Why a resource that is up is not connected, and what to do. */
function connectionProblem(name: string, resource: DrbdResourceState): string | undefined {
  const alone = Object.values(resource.connections).filter(({ connection }) => connection === 'StandAlone');
  if (alone.some(({ splitBrain }) => splitBrain))
    return `split brain: the two sides have diverged and DRBD keeps them apart; holdfast why shows both, holdfast drbd resolve-split-brain ${name} on the side whose writes may be lost`;
  if (alone.length > 0 || Object.keys(resource.connections).length === 0)
    return `StandAlone: DRBD does not try to connect to its peer, because they have diverged (dmesg says Split-Brain) or somebody has disconnected it: drbdadm connect ${name}, on both nodes`;
  if (Object.values(resource.devices).some(({ quorum }) => !quorum))
    return `${name} has no quorum among its DRBD nodes`;
  return undefined;
}
