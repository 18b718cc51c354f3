import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Cgroup, errnoOf, run, textOf } from '../../system/index.ts';
import { MAX_METADATA_BYTES, type OcfMetadata, parseMetadata } from './metadata.ts';

/** `ocf:heartbeat:nginx` and `heartbeat:nginx` are the same agent. @returns undefined if it is neither. */
export function parseAgentName(agent: string): { readonly provider: string; readonly type: string } | undefined {
  const parts = agent.split(':');
  if (parts.length === 3 && parts[0] === 'ocf') parts.shift();
  const [provider, type] = parts;
  if (parts.length !== 2 || provider === undefined || type === undefined) return undefined;
  // no file has a longer name, and no key of the policy may be much longer
  const isValid = (name: string) => /^[A-Za-z0-9_][A-Za-z0-9._-]{0,254}$/.test(name) && !name.includes('..');
  return isValid(provider) && isValid(type) ? { provider, type } : undefined;
}

/** True for a valid OCF parameter name, which becomes part of the name of an environment variable. */
export function isParameterName(name: string): boolean {
  return /^[A-Za-z_][A-Za-z0-9_]{0,254}$/.test(name);
}

/** An agent on this node's disk. */
export interface OcfAgent {
  readonly provider: string;
  readonly type: string;
  /** The executable, below `<root>/resource.d`. */
  readonly path: string;
  readonly root: string;
}

/** Where every distribution installs agents. */
export const OCF_ROOT = '/usr/lib/ocf';
/** The base environment of every action. Nothing is inherited from the node agent. */
export const BASE_ENVIRONMENT: Readonly<Record<string, string>> = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C',
  OCF_RA_VERSION_MAJOR: '1',
  OCF_RA_VERSION_MINOR: '1',
};
const METADATA_TIMEOUT_MS = 10_000;

/** @returns the OCF agent, or why its name is invalid. {@link agentFault} checks that it is installed. */
export function findAgent(name: string, root = OCF_ROOT): OcfAgent | { readonly problem: string } {
  const parsed = parseAgentName(name);
  if (parsed === undefined)
    return { problem: `ocf: ${JSON.stringify(name)} is not an agent name such as heartbeat:nginx` };
  return { ...parsed, root, path: join(root, 'resource.d', parsed.provider, parsed.type) };
}

/** `absent`: its file is not there. `fix`: the command that repairs it. */
export type AgentFault = { readonly problem: string; readonly absent?: boolean; readonly fix?: string };

/**
 * Why the OCF agent must not run: it is missing, or a user other than root can change or replace it. This process's own
 * user counts as root, because that user would gain no privilege.
 */
export function agentFault(agent: OcfAgent): AgentFault | undefined {
  const { provider, type, root, path } = agent;
  try {
    return programFault(path, [root, join(root, 'resource.d'), join(root, 'resource.d', provider)]);
  } catch (error) {
    const code = errnoOf(error);
    if (code === 'ENOENT' || code === 'ENOTDIR')
      return { problem: `the agent ${provider}:${type} is not installed: there is no ${path}`, absent: true };
    return { problem: `${path} cannot be accessed (${code})`, absent: !existsSync(path) };
  }
}

/** Why a program in these directories must not run as root. @throws if it cannot be accessed. */
export function programFault(path: string, directories: readonly string[]): AgentFault | undefined {
  const file = statSync(path);
  if (!file.isFile() || (file.mode & 0o111) === 0) return { problem: `${path} is not an executable file` };
  const real = realpathSync(path);
  const places = [path, real, ...directories, join(real, '..')];
  for (const place of places) {
    const { uid, mode } = statSync(place);
    if (uid !== 0 && uid !== process.geteuid?.()) return { problem: `${place} belongs to uid ${uid}, not to root` };
    const fix = `chmod go-w ${place}`;
    if ((mode & 0o022) !== 0) return { problem: `${place} can be written by others than root; ${fix}`, fix };
  }
  return undefined;
}

/** Names of the agents that are installed, as documents write them. */
export function installedAgents(root = OCF_ROOT): string[] {
  const entries = (path: string) => readdirSync(path).filter((name) => !name.startsWith('.'));
  const place = join(root, 'resource.d');
  return entries(place).flatMap((provider) => entries(join(place, provider)).map((type) => `${provider}:${type}`));
}

/** The result of an OCF agent's `meta-data` action. */
export type MetadataResult =
  { readonly ok: true; readonly metadata: OcfMetadata } | { readonly ok: false; readonly reason: string };

/** Caches meta-data by path until the file changes. */
export class MetadataCache {
  readonly #known = new Map<string, { readonly stamp: string; readonly metadata: OcfMetadata }>();

  /** Runs `meta-data`, in the cgroup if one is given. The agent must have passed {@link agentFault}. */
  async get(agent: OcfAgent, cgroup?: Cgroup): Promise<MetadataResult> {
    const { mtimeMs, size, ino } = statSync(agent.path);
    const stamp = `${mtimeMs} ${size} ${ino}`;
    const known = this.#known.get(agent.path);
    if (known?.stamp === stamp) return { ok: true, metadata: known.metadata };
    const result = await run([agent.path, 'meta-data'], {
      env: {
        ...BASE_ENVIRONMENT,
        OCF_ROOT: agent.root,
        OCF_RESOURCE_INSTANCE: agent.type,
        OCF_RESOURCE_TYPE: agent.type,
        OCF_RESOURCE_PROVIDER: agent.provider,
        HA_LOGFACILITY: 'none',
      },
      timeoutMs: METADATA_TIMEOUT_MS,
      stdoutLimit: MAX_METADATA_BYTES,
      cgroup: cgroup?.path,
    });
    const failed = (why: string) =>
      ({ ok: false, reason: `meta-data of ${agent.provider}:${agent.type}: ${why}` }) as const;
    if (result.timedOut) return failed(`no answer within ${METADATA_TIMEOUT_MS / 1_000} s`);
    if (result.notStarted !== undefined) return failed(result.notStarted);
    if (result.truncated) return failed(`more than ${MAX_METADATA_BYTES} bytes`);
    if (result.code !== 0)
      return failed(`ended with ${result.signal ?? result.code}; ${result.output.trim().split('\n').at(-1)}`);
    try {
      const metadata = parseMetadata(result.stdout);
      this.#known.set(agent.path, { stamp, metadata });
      return { ok: true, metadata };
    } catch (error) {
      return failed(textOf(error));
    }
  }
}
