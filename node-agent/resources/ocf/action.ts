/** Runs one action of an OCF agent: builds its environment and interprets its exit status. */
import { mkdirSync } from 'node:fs';
import { type Cgroup, type RunResult, run, tolerating } from '../../system/index.ts';
import { BASE_ENVIRONMENT, type OcfAgent } from './agents.ts';
import { type ActionExit, meaningOf } from './codes.ts';

/** Where agents keep their state between actions. A boot empties it. */
export const STATE_DIRECTORY = '/run/resource-agents';

/** The result of an action: its exit code and what that means, or why there is none. */
export type ActionResult = ActionExit | Omit<ActionExit, 'code'>;

export interface Action {
  readonly action: 'start' | 'stop' | 'monitor' | 'promote' | 'demote' | 'notify';
  /** The whole cgroup is killed on timeout, and when the signal fires. */
  readonly cgroup: Cgroup;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Set for a recurring monitor. */
  readonly intervalMs?: number;
  readonly environment?: Readonly<Record<string, string>>;
}

interface Subject {
  readonly id: string;
  readonly agent: OcfAgent;
  readonly params: Readonly<Record<string, string>>;
  readonly stateDirectory: string;
}

/** @param keeper the guard's program. */
export async function runAction(subject: Subject, request: Action, keeper: string): Promise<ActionResult> {
  const { action, cgroup, timeoutMs, signal } = request;
  // an OCF agent that needs the directory reports the error itself
  const refused = ['EEXIST', 'ENOENT', 'EACCES', 'EROFS', 'ENOSPC'];
  tolerating(refused, () => mkdirSync(subject.stateDirectory, { mode: 0o1755 }), undefined);
  const env = environmentOf(subject, request);
  const result = await run([subject.agent.path, action], { env, cgroup: cgroup.path, keeper, timeoutMs, signal });
  return interpret(action, result, timeoutMs);
}

/** The complete environment: OCF Resource Agent API 1.1, section 5, plus what heartbeat's shell functions read. */
function environmentOf(
  { id, agent: { provider, type, root }, params, stateDirectory }: Subject,
  { action, timeoutMs, intervalMs = 0, environment }: Action,
): Record<string, string> {
  const given = Object.entries(params).map(([name, value]) => [`OCF_RESKEY_${name}`, value] as const);
  return {
    ...BASE_ENVIRONMENT,
    ...Object.fromEntries(given),
    OCF_ROOT: root,
    OCF_RESOURCE_INSTANCE: id,
    OCF_RESOURCE_TYPE: type,
    OCF_RESOURCE_PROVIDER: provider,
    OCF_CHECK_LEVEL: '0',
    OCF_RESKEY_CRM_meta_name: action,
    OCF_RESKEY_CRM_meta_timeout: String(timeoutMs),
    OCF_RESKEY_CRM_meta_interval: String(intervalMs),
    HA_LOGFACILITY: 'none',
    HA_RSCTMP: stateDirectory,
    HA_debug: '0',
    ...environment,
  };
}

/** The reason is the OCF agent's last `ocf-exit-reason:` line, or else the meaning of its exit code. */
function interpret(action: string, result: RunResult, timeoutMs: number): ActionResult {
  const output = result.output.trim() === '' ? {} : { output: result.output };
  const cleaned = result.unkillable ? ' and a process does not end after SIGKILL' : '; its processes were killed';
  if (result.notStarted !== undefined) return { action, reason: `${action}: ${result.notStarted}` };
  if (result.timedOut) return { reason: `${action} did not end within ${timeoutMs / 1_000} s${cleaned}`, ...output };
  if (result.aborted) return { reason: `${action} was cancelled${cleaned}`, ...output };
  if (result.code === null)
    return { reason: `${action} was ended by ${result.signal ?? 'an unknown signal'}`, ...output };
  const exitReason = [...result.output.matchAll(/^ocf-exit-reason:(.*)$/gm)].at(-1)?.[1]?.trim();
  const reason = `${action}: ${exitReason || `${meaningOf(result.code)} (exit code ${result.code})`}`;
  return { code: result.code, action, reason, ...output };
}
