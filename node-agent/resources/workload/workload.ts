/**
 * A workload is a container, a Compose project or a libvirt domain: processes that a runtime starts in cgroups of its
 * own. This is the contract between the shared driver (resource.ts) and each runtime.
 */

/** One container, or one guest. */
export interface Instance {
  /** For messages, and stable if the instance is recreated: `container shop-db-1`. */
  readonly name: string;
  /** The runtime's id. */
  readonly id: string;
  /**
   * As the runtime reports it, which lags behind the kernel. `completed`: a job has exited successfully. `starting`:
   * its health check has no verdict yet.
   */
  readonly state: 'stopped' | 'completed' | 'starting' | 'running' | 'paused' | 'unhealthy';
  /** Completes a sentence about a stopped or unhealthy instance: `exited with code 1`. */
  readonly detail?: string;
  /** Changes with every start. */
  readonly life: string;
  /** The directory of the cgroup in which it runs or will run. Absent if that is unknown. */
  readonly cgroup?: string;
  /** The scope unit that a start creates, if its name is known in advance. */
  readonly scope?: string;
  /** The runtime would start it without a lease: a restart policy, or autostart. */
  readonly autostart: boolean;
  /** Why the guard could not fence it, and the fix. */
  readonly unguardable?: string;
  /** The workload is healthy without it. It is fenced and stopped like the others. */
  readonly optional?: true;
  /** It may exit. Only the runtime can say whether it has completed or failed. */
  readonly isJob?: true;
}

/** True if the runtime believes that the instance has processes. */
export const isActive = ({ state }: Instance): boolean => state !== 'stopped' && state !== 'completed';

/** Every method rejects with the runtime's message if the runtime refuses or does not answer before the signal. */
export interface Workload<One extends Instance = Instance> {
  /** Matches the scope units of this runtime. */
  readonly scopes: RegExp;
  /** The cgroups of the running instances, if they can be found without the runtime. */
  locate?(): readonly string[];
  /** The instances that exist on this node; none if the runtime is not installed. */
  inspect(signal: AbortSignal): Promise<readonly One[]>;
  /**
   * What a start lacks on this node, and the fix: a definition, an image, a file.
   * @param isStart `create` follows, so no cached result may be used.
   */
  missing(instances: readonly One[], signal: AbortSignal, isStart: boolean): Promise<string | undefined>;
  disableAutostart(instance: One, signal: AbortSignal): Promise<void>;
  /** The first phase of a start. Afterwards the cgroups are known, and no code of the workload has run. */
  create(instances: readonly One[], signal: AbortSignal): Promise<void>;
  /** The second phase, after the guard has been given the cgroups. */
  launch(instances: readonly One[], signal: AbortSignal): Promise<void>;
  /** Called when a start has succeeded or failed, in any phase. */
  afterStart?(): void;
  /**
   * Requests a stop of these active instances, and may return before it is complete.
   * @param graceMs the time until they are killed; 0 kills at once. Undefined: their own stop timeout.
   */
  stop(instances: readonly One[], graceMs: number | undefined, signal: AbortSignal): Promise<void>;
}

/** A failed request that the runtime may still carry out. */
export class UnansweredError extends Error {}
