import { hostname } from 'node:os';
import { REPLICA_CONNECT_MS } from '../../../schemas/limits.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { anySignal, type GroupCgroup, noCgroups, pause, type RunResult } from '../../system/index.ts';
import type { Holding, Outcome, Probe, ReplicaFacts, ReplicaMonitor, Resource, ResourceContext } from '../resource.ts';
import { BaseResource, fail, failedProbe, type ProbeOptions } from '../resource.ts';
import { type CommandLimits, Drbd, explainDrbdError, unfenced } from './command.ts';
import type { DrbdConfig } from './config.ts';
import { DrbdMonitor } from './monitor.ts';
import { type DrbdResourceState, isHalfUp, replicaFrom } from './state.ts';

/** How long to wait for a change before a refused command is repeated. */
const RETRY_MS = 300;

const sharedDrbd = new Drbd();

/** @returns the names of the resources in this node's DRBD configuration; none where there is no DRBD. */
export async function drbdResources(drbd = sharedDrbd): Promise<string[]> {
  const read = await drbd.config();
  return 'resources' in read ? [...read.resources.keys()] : [];
}

/**
 * A DRBD resource: Primary under the lease, Secondary without. DRBD itself refuses a second Primary among connected peers. With `fencing
 * resource-and-stonith` it freezes a Primary that has lost its peer, until the coordinator knows of that.
 */
export class DrbdResource extends BaseResource<DeclarationOf<'drbd'>> implements Resource {
  readonly #name: string;
  readonly #host: string;
  readonly #config: DrbdConfig;
  readonly #context: ResourceContext;
  readonly #group: GroupCgroup;
  readonly #drbd: Drbd;
  #monitor: DrbdMonitor | undefined;
  #promoting = false;

  private constructor(
    declaration: DeclarationOf<'drbd'>,
    context: ResourceContext,
    group: GroupCgroup,
    config: DrbdConfig,
    options: { readonly drbd: Drbd; readonly host: string },
  ) {
    super(declaration);
    this.#name = declaration.resource;
    this.#context = context;
    this.#group = group;
    this.#config = config;
    this.#drbd = options.drbd;
    this.#host = options.host;
  }

  /** @returns the resource, or why this node cannot run it: no drbd-utils, no such resource in its DRBD configuration. */
  static async create(
    declaration: DeclarationOf<'drbd'>,
    context: ResourceContext,
    { drbd = sharedDrbd, host = hostname() } = {},
  ): Promise<DrbdResource | { readonly problem: string }> {
    const { resource: name } = declaration;
    if (context.cgroups === undefined)
      return { problem: `drbd ${name}: ${noCgroups('a running promotion could not be killed')}` };
    const read = await drbd.config();
    if ('problem' in read) return { problem: `drbd ${name}: ${read.problem}` };
    const config = read.resources.get(name);
    if (config === undefined) {
      const names = [...read.resources.keys()];
      return {
        problem: `drbd ${name}: the DRBD configuration of this node has no such resource; it has ${names.join(', ') || 'none at all'} (/etc/drbd.d/*.res, drbdadm sh-resources)`,
      };
    }
    if (!config.hosts.some((one) => one.name === host))
      return {
        problem: `drbd ${name}: its \`on\` sections name ${config.hosts.map((one) => one.name).join(', ') || 'no machine'}, and this machine is ${host} (uname -n)`,
      };
    if (config.hosts.length < 2)
      return { problem: `drbd ${name}: only ${host} is configured for it; it needs an \`on\` section for each node` };
    return new DrbdResource(declaration, context, context.cgroups.group(context.group), config, { drbd, host });
  }

  holdings(): Promise<readonly Holding[]> {
    return Promise.resolve([{ kind: 'drbd', resource: this.#name }]); // mutant: fuse/role-reported
  }

  protected async runProbe({ signal }: ProbeOptions): Promise<Probe> {
    const seen = await this.#readState({ signal });
    if ('problem' in seen) return failedProbe(seen.problem);
    const { resource } = seen;
    if (resource?.role !== 'Primary') return { state: 'stopped' };
    const { disk, peers } = replicaFrom(resource, this.#config, this.#host);
    if (resource.suspended !== 'no') return { state: 'running', note: this.#freezeNote(resource) };
    if (disk === 'UpToDate') return { state: 'running' };
    if (peers.some((peer) => peer.connection === 'Connected' && peer.disk === 'UpToDate'))
      return { state: 'running', note: `its disk here is ${disk}; I/O goes to the disk of its peer` };
    return failedProbe(`${this.#name} is Primary with its disk ${disk} and no UpToDate peer: it has no data`, 'hard');
  }

  #freezeNote({ suspended }: DrbdResourceState): string {
    const why = suspended.includes('fencing')
      ? 'it has lost a peer, and the coordinator has not stored that yet'
      : suspended.includes('quorum')
        ? 'it has no quorum'
        : suspended.includes('user')
          ? `somebody has suspended it (drbdadm resume-io ${this.#name})`
          : 'it has no disk to write to';
    return `writes of ${this.#name} are frozen (${suspended}): ${why}`;
  }

  protected async runStart(signal: AbortSignal): Promise<Outcome> {
    const bounded = anySignal([signal, AbortSignal.timeout(this.times.startMs)]);
    this.#promoting = true;
    try {
      return await this.#start(bounded);
    } finally {
      this.#promoting = false;
      void this.#monitor?.probe();
    }
  }

  async #start(signal: AbortSignal): Promise<Outcome> {
    const up = await this.#bringUp(signal);
    if (!up.ok) return up;
    const startedAt = performance.now();
    let why = `${this.#name} was not promoted: the start was cancelled`;
    for (;;) {
      const seen = await this.#readState({ signal });
      if (signal.aborted) return fail(why);
      if ('problem' in seen) return fail(seen.problem);
      const { resource } = seen;
      if (resource === undefined) return fail(`${this.#name} was taken down while it was being promoted`);
      if (resource.role === 'Primary') return { ok: true };
      const { disk, peers } = replicaFrom(resource, this.#config, this.#host);
      const isFresh = up.fresh && performance.now() - startedAt < REPLICA_CONNECT_MS;
      if (
        isFresh &&
        (disk === 'Attaching' || disk === 'Negotiating' || peers.some(({ connection }) => connection === 'Connecting'))
      ) {
        await this.#awaitChange(signal);
        continue;
      }
      if (disk !== 'UpToDate' && disk !== 'Consistent')
        return fail(`${this.#name} is ${disk} here and is not promoted: that would be old or incomplete data`, 'hard');
      const refused = await this.#promote(disk, signal);
      if (refused === undefined) continue;
      // a command that was aborted gives no reason: use that of the refusal before it
      if (signal.aborted) return fail(refused.is === 'other' ? why : refused.reason);
      // the old Primary may be dead, and DRBD notices only after ping-int and ping-timeout of its configuration
      if (!['two-primaries', 'transient', 'unfenced'].includes(refused.is))
        return fail(refused.reason, refused.is === 'data' ? 'hard' : 'soft');
      why = refused.reason;
      await this.#awaitChange(signal);
    }
  }

  async #promote(disk: string, signal: AbortSignal) {
    const result = await this.#adm(['primary', this.#name], signal);
    if (result.code === 0) return undefined;
    const error = explainDrbdError(this.#name, result);
    // the handler's confirmation makes a Consistent disk UpToDate; without it DRBD reports a data error
    return error.is === 'data' && disk === 'Consistent' ? unfenced(this.#name) : error;
  }

  /** Brings the resource up if it is down. `fresh`: it has only just come up and may still be connecting. */
  async #bringUp(
    signal: AbortSignal,
  ): Promise<(Outcome & { readonly ok: false }) | { readonly ok: true; readonly fresh: boolean }> {
    // while the replica monitor's `drbdadm up` runs, the resource is half up and must not be taken down
    const wasUpRunning = this.#drbd.pending.isUpRunning(this.#name);
    while (this.#drbd.pending.isUpRunning(this.#name) && !signal.aborted) await this.#awaitChange(signal);
    if (signal.aborted) return fail(`${this.#name} was not promoted: the start was cancelled`);
    const seen = await this.#readState({ signal });
    if ('problem' in seen) return fail(seen.problem);
    if (seen.resource !== undefined && !isHalfUp(seen.resource)) return { ok: true, fresh: wasUpRunning };
    if (seen.resource?.role === 'Primary') return fail(`${this.#name} is Primary with neither disk nor peer`, 'hard');
    const result = await this.#group.operate(({ path }) =>
      this.#drbd.up(this.#name, seen.resource, this.#context.log, {
        cgroup: path,
        signal,
        timeoutMs: this.times.startMs,
      }),
    );
    if (result.code === 0) return { ok: true, fresh: true };
    // the replica monitor may have brought the resource up meanwhile
    const again = await this.#readState({ signal });
    if ('resource' in again && again.resource !== undefined && !isHalfUp(again.resource))
      return { ok: true, fresh: true };
    return fail(explainDrbdError(this.#name, result).reason, 'soft', result.output);
  }

  protected async runStop(signal: AbortSignal): Promise<Outcome> {
    const bounded = anySignal([signal, AbortSignal.timeout(this.times.stopMs)]);
    try {
      return await this.#demote(() => this.#adm(['secondary', this.#name], bounded), bounded);
    } finally {
      void this.#monitor?.probe();
    }
  }

  async #demote(demote: () => Promise<RunResult>, signal: AbortSignal): Promise<Outcome> {
    for (let reason = `${this.#name} was not demoted in time`; ;) {
      const seen = await this.#readState({});
      if ('problem' in seen) return fail(seen.problem);
      if (seen.resource?.role !== 'Primary') return { ok: true };
      if (signal.aborted) return fail(reason);
      const result = await demote();
      if (result.code === 0) continue;
      const error = explainDrbdError(this.#name, result);
      if (!result.aborted) reason = error.reason;
      if (error.is !== 'in-use' && error.is !== 'transient') return fail(reason, 'soft', result.output);
      await this.#awaitChange(signal);
    }
  }

  /**
   * DRBD 9 can be demoted by force: open files get errors. 8.4 cannot, and processes that wait for a frozen Primary cannot even be killed. There
   * the disk is detached by force: with neither peer nor disk, the waiting writes end, and their killed processes exit. Then it is demoted and
   * taken down, because it has to attach again.
   */
  protected async runForceStop(signal: AbortSignal): Promise<Outcome> {
    try {
      const seen = await this.#readState({});
      if ('problem' in seen) return fail(seen.problem);
      const { resource } = seen;
      if (resource?.role !== 'Primary') return { ok: true };
      const version = this.#drbd.version();
      if (version !== undefined && version.major >= 9) return await this.#forceDemote(signal);
      // drbdsetup, because drbdadm first reads files and starts other programs, which may take too long
      const minors = minorsOf(resource);
      const detachFailure = resource.suspended === 'no' ? undefined : await this.#detach(resource, signal);
      if (detachFailure !== undefined) return detachFailure;
      return await this.#demote(() => this.#setupEach(minors, (minor) => ['secondary', minor], signal), signal);
    } finally {
      void this.#monitor?.probe();
    }
  }

  /**
   * Ends the waiting writes, none of which was acknowledged.
   * @returns the failure if the disk is still attached. Nothing is resumed then: the waiting writes would reach the disk, and the replicas would
   * diverge.
   */
  async #detach(resource: DrbdResourceState, signal: AbortSignal): Promise<Outcome | undefined> {
    this.#drbd.pending.add(this.#name, 'down', this.#context.log);
    // skip volumes that an earlier attempt detached, so that short attempts make progress
    const attached = attachedMinors(resource);
    if (attached.length > 0) {
      const detached = await this.#setupEach(attached, (minor) => ['detach', minor, '--force'], signal);
      if (detached.code !== 0) return fail(explainDrbdError(this.#name, detached).reason, 'soft', detached.output);
      const diskless = await this.#awaitDiskless(signal);
      if (!diskless.ok) return diskless;
    }
    await this.#setupEach(minorsOf(resource), (minor) => ['resume-io', minor], signal);
    return undefined;
  }

  /**
   * A forced detach returns while the disk is Failed, which lasts at least as long as the handler `pri-on-incon-degr` runs. `resume-io` would
   * still write a new generation to that disk (drbd_nl.c, drbd_adm_resume_io), and DRBD would later report a split brain.
   */
  async #awaitDiskless(signal: AbortSignal): Promise<Outcome> {
    while (!signal.aborted) {
      const seen = await this.#readState({});
      if ('problem' in seen) return fail(seen.problem);
      if (seen.resource === undefined || attachedMinors(seen.resource).length === 0) return { ok: true };
      await this.#awaitChange(signal);
    }
    return fail(
      `${this.#name} is still detaching its disk; if that lasts, reset this machine, because resuming I/O would cause a split brain`,
    );
  }

  /** Modules before 9.1.7 do not know `--force`; those are demoted without it. */
  async #forceDemote(signal: AbortSignal): Promise<Outcome> {
    const forced = await this.#demote(() => this.#setup(['secondary', this.#name, '--force'], signal), signal);
    return forced.ok ? forced : await this.#demote(() => this.#setup(['secondary', this.#name], signal), signal);
  }

  /** Runs the command for each volume, also after a failure. @returns the first failure, else a success. */
  async #setupEach(
    minors: readonly string[],
    args: (minor: string) => readonly string[],
    signal: AbortSignal,
  ): Promise<RunResult> {
    const results: RunResult[] = [];
    for (const minor of minors) results.push(await this.#setup(args(minor), signal));
    const [first] = results;
    return results.find(({ code }) => code !== 0) ?? first ?? (await this.#setup(['secondary', this.#name], signal));
  }

  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    let healthy = true;
    return this.#drbd.watch.listen(this.#name, (resource) => {
      const was = healthy;
      const primary = resource?.role === 'Primary';
      healthy =
        should === 'run'
          ? primary && Object.values(resource.devices).every(({ disk }) => disk === 'UpToDate')
          : !primary;
      if (was && !healthy)
        changed(
          `DRBD: ${resource === undefined ? 'taken down' : `${resource.role}, ${replicaFrom(resource, this.#config, this.#host).disk}`}`,
        );
    });
  }

  monitorReplica(report: (copy: ReplicaFacts) => void): ReplicaMonitor {
    const monitor = new DrbdMonitor({
      drbd: this.#drbd,
      name: this.#name,
      host: this.#host,
      log: this.#context.log,
      promoting: () => this.#promoting,
      resume: () => this.#adm(['resume-io', this.#name], AbortSignal.timeout(this.times.startMs)),
      report,
    });
    this.#monitor = monitor;
    return monitor;
  }

  async #readState(
    bounds: CommandLimits,
  ): Promise<{ readonly resource: DrbdResourceState | undefined } | { readonly problem: string }> {
    const seen = await this.#drbd.snapshot(bounds);
    return 'problem' in seen ? seen : { resource: seen.state.resources[this.#name] };
  }

  /** In a cgroup of its own, which the guard kills when the lease ends. */
  #adm(args: readonly string[], signal: AbortSignal) {
    return this.#group.operate(({ path }) =>
      this.#drbd.adm(args, { cgroup: path, signal, timeoutMs: this.times.startMs }),
    );
  }

  /**
   * For the forced stop. Not in the group's cgroup: a guard that has fired kills everything in there while anything is held, which leaves a slow
   * machine no time for a command of DRBD.
   */
  #setup(args: readonly string[], signal: AbortSignal) {
    return this.#drbd.setup(args, { signal });
  }

  /** Waits until DRBD reports a change, at most RETRY_MS. */
  async #awaitChange(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const unlisten = this.#drbd.watch.listen(this.#name, () => resolve());
    await Promise.race([promise, pause(RETRY_MS, signal)]);
    unlisten();
  }
}

function minorsOf({ devices }: DrbdResourceState, which: (device: { disk: string }) => boolean = () => true): string[] {
  return Object.values(devices).flatMap((device) =>
    device.minor !== undefined && which(device) ? [`${device.minor}`] : [],
  );
}

const attachedMinors = (resource: DrbdResourceState) => minorsOf(resource, ({ disk }) => disk !== 'Diskless');
