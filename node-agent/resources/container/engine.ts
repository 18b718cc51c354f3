/** The interface to a container engine, and its description of a container, which Docker and Podman share. */
import * as z from 'zod';
import { cgroupAt, controlGroupOf } from '../../system/index.ts';
import { lastLines } from '../workload/command.ts';
import { scopeOfProcess } from '../workload/machine.ts';
import type { Instance } from '../workload/workload.ts';

const healthSchema = z
  .object({ Status: z.string(), Log: z.array(z.object({ Output: z.string() })).nullish() })
  .nullish();

/** The fields of `docker inspect` and `podman inspect` that are used. */
export const inspectedSchema = z.object({
  Id: z.string().regex(/^[0-9a-f]{64}$/),
  Name: z.string(),
  State: z.object({
    Status: z.string(),
    Pid: z.number(),
    ExitCode: z.number(),
    OOMKilled: z.boolean(),
    StartedAt: z.string(),
    Health: healthSchema,
    /** Podman 3. */
    Healthcheck: healthSchema,
  }),
  Config: z.object({
    Labels: z.record(z.string(), z.string()).nullish(),
    CreateCommand: z.array(z.string()).nullish(),
  }),
  HostConfig: z.object({
    RestartPolicy: z.object({ Name: z.string() }).nullish(),
    AutoRemove: z.boolean(),
    CgroupParent: z.string().optional(),
    CgroupManager: z.string().optional(),
    Cgroups: z.string().optional(),
  }),
  Mounts: z.array(z.object({ Type: z.string(), Source: z.string().optional() })).nullish(),
  NetworkSettings: z
    .object({ Networks: z.record(z.string(), z.object({ NetworkID: z.string().optional() })).nullish() })
    .nullish(),
  Pod: z.string().optional(),
  Dependencies: z.array(z.string()).nullish(),
});
export type Inspected = z.infer<typeof inspectedSchema>;

export interface Container extends Instance {
  readonly engine: Engine;
  readonly inspected: Inspected;
}

export interface Engine {
  readonly name: 'docker' | 'podman';
  isInstalled(): boolean;
  /** @returns undefined if there is no container with this name or id. */
  inspect(name: string, signal: AbortSignal): Promise<Container | undefined>;
  /** Why the engine could not start containers, or this one, so that the guard can fence them; and the fix. */
  problem(signal: AbortSignal, container?: Container): Promise<string | undefined>;
  disableRestart(id: string, signal: AbortSignal): Promise<void>;
  start(id: string, signal: AbortSignal): Promise<void>;
  /** As `Workload.stop`. */
  stop(id: string, graceMs: number | undefined, signal: AbortSignal): Promise<void>;
}

export const CONTAINER_SCOPES = /^(?:docker|libpod)-[0-9a-f]{64}\.scope$/;

export const nameOf = ({ Name }: Inspected) => Name.replace(/^\//, '');

export const hasRestartPolicy = ({ HostConfig }: Inspected) =>
  !['', 'no', 'never'].includes(HostConfig.RestartPolicy?.Name ?? '');

export const secondsOf = (ms: number) => String(Math.ceil(ms / 1_000));

/**
 * @param location where the engine's systemd cgroup driver runs the container: the prefix of its scope, and the default slice.
 * @param refusal the engine's own reason why the container cannot be guarded.
 */
export function containerOf(
  engine: Engine,
  inspected: Inspected,
  location: { readonly prefix: string; readonly slice: string },
  refusal?: string,
): Container {
  const { Id: id, State, HostConfig } = inspected;
  const name = `container ${nameOf(inspected)}`;
  const scope = `${location.prefix}-${id}.scope`;
  const found = State.Pid === 0 ? undefined : scopeOfProcess(State.Pid, (segment) => segment === scope);
  const slice = HostConfig.CgroupParent || location.slice;
  const cgroup = found ?? (slice.endsWith('.slice') ? cgroupAt(controlGroupOf(slice, scope))?.path : undefined);
  const removed = 'is removed when it stops; create it without --rm, or write `service` for the unit that runs it';
  const unscoped = `is not in a systemd scope of its own, so the guard could not kill it; create it again with the systemd cgroup driver`;
  const problem = HostConfig.AutoRemove
    ? removed
    : (refusal ?? (found === null || cgroup === undefined ? unscoped : undefined));
  return {
    engine,
    inspected,
    id,
    name,
    scope,
    life: State.StartedAt,
    autostart: hasRestartPolicy(inspected),
    ...stateOf(State),
    ...(cgroup === undefined ? {} : { cgroup }),
    ...(problem === undefined ? {} : { unguardable: `${name} ${problem}` }),
  };
}

function stateOf({
  Status,
  Healthcheck,
  Health = Healthcheck,
  ExitCode,
  OOMKilled,
}: Inspected['State']): Pick<Instance, 'state' | 'detail'> {
  if (Status === 'paused') return { state: 'paused' };
  if (Status === 'exited' || Status === 'stopped')
    return { state: 'stopped', detail: `exited with code ${ExitCode}${OOMKilled ? ' (out of memory)' : ''}` };
  if (!['running', 'restarting', 'stopping'].includes(Status)) return { state: 'stopped', detail: `is ${Status}` };
  if (Health?.Status === 'starting') return { state: 'starting' };
  if (Health?.Status !== 'unhealthy') return { state: 'running' };
  const output = lastLines(Health.Log?.at(-1)?.Output ?? '');
  return { state: 'unhealthy', detail: `fails its health check${output === '' ? '' : `: ${output}`}` };
}
