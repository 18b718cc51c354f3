/** Docker, through the Engine API on its local socket. Unversioned paths select the daemon's own API version. */
import { readFileSync, realpathSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import * as z from 'zod';
import { errnoOf, parseJson, readAnswer, textOf, tolerating } from '../../system/index.ts';
import { isExecutable } from '../diagnosis.ts';
import { lastLines } from '../workload/command.ts';
import { UnansweredError } from '../workload/workload.ts';
import { type Container, containerOf, type Engine, inspectedSchema, secondsOf } from './engine.ts';

export const DOCKER_SOCKET = '/run/docker.sock';
const DAEMON_JSON = '/etc/docker/daemon.json';
/** Docker creates these anew when it starts. */
const BUILT_IN_NETWORKS = ['bridge', 'host', 'none'];
const MAX_ANSWER_BYTES = 16 * 1024 * 1024;

const listedSchema = z.object({
  Id: z.string(),
  Names: z.array(z.string()),
  State: z.string(),
  Labels: z.record(z.string(), z.string()).nullish(),
});
export type Listed = z.infer<typeof listedSchema>;

class NotFoundError extends Error {}

/** @returns the parsed body. @throws with the daemon's message. */
async function call(method: 'GET' | 'POST', path: string, signal: AbortSignal, body?: object): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const headers = { 'content-type': 'application/json' };
  request({ socketPath: DOCKER_SOCKET, method, path, headers, signal, agent: false }, resolve)
    .on('error', reject)
    .end(body && JSON.stringify(body));
  const [status, answer] = await promise
    .then(async (one) => [one.statusCode ?? 0, parseJson(String(await readAnswer(one, MAX_ANSWER_BYTES)))] as const)
    .catch((error: unknown) => {
      if (['ENOENT', 'ECONNREFUSED'].includes(errnoOf(error) ?? ''))
        throw new Error('Docker is not running; systemctl start docker');
      throw new UnansweredError(`Docker does not answer${signal.aborted ? '' : `: ${textOf(error)}`}`);
    });
  if (status < 400) return answer;
  const message = z.object({ message: z.string() }).safeParse(answer).data?.message ?? `HTTP ${status}`;
  throw new (status === 404 ? NotFoundError : Error)(`Docker: ${lastLines(message)}`);
}

function unlessNotFound(error: unknown): undefined {
  if (!(error instanceof NotFoundError)) throw error;
}

/** The API does not report this setting. A start verifies the result. */
function defaultSlice(): string {
  const settings = parseJson(tolerating(['ENOENT'], () => readFileSync(DAEMON_JSON, 'utf8'), ''));
  return z.object({ 'cgroup-parent': z.string().min(1) }).safeParse(settings).data?.['cgroup-parent'] ?? 'system.slice';
}

export const docker = {
  name: 'docker',
  /** The package podman-docker links the socket to Podman's. */
  isInstalled(): boolean {
    const socket = tolerating(['ENOENT'], () => realpathSync(DOCKER_SOCKET), undefined);
    return socket === undefined ? isExecutable('dockerd') : !socket.includes('podman');
  },
  async inspect(name, signal): Promise<Container | undefined> {
    const answer = await call('GET', `/containers/${encodeURIComponent(name)}/json`, signal).catch(unlessNotFound);
    if (answer === undefined) return undefined;
    return containerOf(docker, inspectedSchema.parse(answer), { prefix: 'docker', slice: defaultSlice() });
  },
  async problem(signal, container?: Container) {
    // `docker network prune` removes the networks of stopped containers
    for (const [name, { NetworkID }] of Object.entries(container?.inspected.NetworkSettings?.Networks ?? {}))
      if (!BUILT_IN_NETWORKS.includes(name) && !(await exists('network', NetworkID || name, signal)))
        return `the network ${name} of ${container?.name} was removed from this node; create both again`;
    const { CgroupDriver } = z.object({ CgroupDriver: z.string() }).parse(await call('GET', '/info', signal));
    if (CgroupDriver === 'systemd') return undefined;
    return `Docker uses the cgroup driver ${CgroupDriver}, so the guard could not fence its containers; set "exec-opts": ["native.cgroupdriver=systemd"] in ${DAEMON_JSON} and restart Docker`;
  },
  async disableRestart(id, signal) {
    await call('POST', `/containers/${id}/update`, signal, { RestartPolicy: { Name: 'no' } });
  },
  async start(id, signal) {
    await call('POST', `/containers/${id}/start`, signal);
  },
  async stop(id, graceMs, signal) {
    const query = graceMs === undefined ? '' : `?t=${secondsOf(graceMs)}`;
    await call('POST', `/containers/${id}/stop${query}`, signal).catch(unlessNotFound);
  },
} as const satisfies Engine;

/** The containers that have this label, running or not. */
export async function labelled(label: string, signal: AbortSignal): Promise<Listed[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [label] }));
  return z.array(listedSchema).parse(await call('GET', `/containers/json?all=1&filters=${filters}`, signal));
}

export async function exists(
  what: 'image' | 'network' | 'volume',
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  const path = `/${what}s/${encodeURIComponent(name)}${what === 'image' ? '/json' : ''}`;
  return (await call('GET', path, signal).catch(unlessNotFound)) !== undefined;
}
