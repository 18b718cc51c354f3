/** The coordinator's Worker on real workerd, with doors into its objects' storage and life cycle. */
import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { Miniflare } from 'miniflare';
import { LEASE_PROFILES, MAX_LEASE_MS } from '../../schemas/lease-timing.ts';
import { type Answer, readAnswer } from './answer.ts';
import { TestNode } from './node.ts';
import { type WorkerSetting, workerOptions } from './worker.ts';

export { type Answer, readAnswer };

export const ADMIN_TOKEN = 'an-administrator-of-tests';

/** The longest lease that a node can report. It keeps the object awake, so tests that evict need shorter leases. */
export const PATIENT_MS = MAX_LEASE_MS;

export type Row = Record<string, unknown>;

export interface Coordinator {
  /** Where it listens: http://127.0.0.1:PORT. */
  readonly origin: string;
  /** As the administrator; a body that is no text is sent as JSON. */
  admin(method: string, path: string, body?: unknown, headers?: Record<string, string>): Promise<Answer>;
  /** @param document applied to it as the first. */
  createCluster(name: string, document?: string): Promise<void>;
  /** Joins a node to a cluster with a token of its own. */
  join(cluster: string, name: string): Promise<TestNode>;
  /**
   * The same, and grants it the group `web` of the first document.
   * @param leaseMs how long it may be silent before it is lost; {@link PATIENT_MS}: longer than any test takes.
   */
  joinOwner(cluster: string, name: string, leaseMs?: number): Promise<TestNode>;
  apply(cluster: string, document: string): Promise<Answer>;
  /** In the cluster's own object, or in that of its webhooks. */
  sql(cluster: string, query: string, object?: 'CLUSTER' | 'WEBHOOKS'): Promise<Row[]>;
  evict(cluster: string, webSockets: 'hibernate' | 'close', object?: 'CLUSTER' | 'WEBHOOKS'): Promise<void>;
  /** How many objects of clusters there are, named or not. */
  objectCount(): Promise<number>;
  /** Shifts the coordinator's clock while `act` runs. */
  withClock(offsetMs: number, act: () => Promise<void>): Promise<void>;
  close(): Promise<void>;
}

const CLASSES = { CLUSTER: 'Cluster', WEBHOOKS: 'Webhooks' } as const;

export async function startCoordinator(
  vars: Readonly<Record<string, string>> = {},
  more: Pick<WorkerSetting, 'main' | 'outboundService'> = {},
): Promise<Coordinator> {
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-coordinator-'));
  const forget = () => rmSync(dir, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
  const setting = { adminToken: ADMIN_TOKEN, vars: { TEST_HOOKS: '1', ...vars }, dir, sleeps: true, ...more };
  const server = new Miniflare({ ...(await workerOptions(setting)), unsafeInspectDurableObjects: true });
  // after its own listener, which ends workerd
  process.on('exit', forget);
  const { origin } = await server.ready;

  const coordinator: Coordinator = {
    origin,
    async admin(method, path, body, headers = {}) {
      const json = body !== undefined && typeof body !== 'string';
      const response = await fetch(origin + path, {
        method,
        headers: {
          authorization: `Bearer ${ADMIN_TOKEN}`,
          ...(json ? { 'content-type': 'application/json' } : {}),
          ...headers,
        },
        ...(body === undefined ? {} : { body: json ? JSON.stringify(body) : (body as string) }),
      });
      return await readAnswer(response);
    },
    async createCluster(name, document) {
      const { status, body } = await coordinator.admin('POST', '/v1/clusters', { name });
      if (status !== 201) throw new Error(`create cluster: ${JSON.stringify(body)}`);
      if (document !== undefined) await coordinator.apply(name, document);
    },
    async join(cluster, name) {
      const { body } = await coordinator.admin('POST', `/v1/clusters/${cluster}/nodes/${name}/token`);
      const node = await TestNode.make(origin, cluster, name);
      const joined = await node.enrol(body.token);
      if (joined.status !== 200) throw new Error(`join: ${JSON.stringify(joined.body)}`);
      return node;
    },
    async joinOwner(cluster, name, leaseMs = LEASE_PROFILES.default.leaseMs) {
      const node = await coordinator.join(cluster, name);
      node.revision = 1;
      const claims = [{ group: 'web', renewal: null, seenForMs: 0 }];
      await node.signedPost('report', node.report({ leaseMs, claims }));
      return node;
    },
    async apply(cluster, document) {
      const path = `/v1/clusters/${cluster}/config`;
      const { headers } = await coordinator.admin('GET', path);
      return await coordinator.admin('PUT', path, document, {
        'if-match': headers.get('etag') ?? '',
        'content-type': 'application/yaml',
      });
    },
    async sql(cluster, query, object = 'CLUSTER') {
      const storage = await server.unsafeGetDurableObjectStorage('coordinator', CLASSES[object], { name: cluster });
      return (await storage.exec(query)) as Row[];
    },
    async evict(cluster, webSockets, object = 'CLUSTER') {
      try {
        await server.unsafeEvictDurableObject('coordinator', CLASSES[object], { name: cluster, webSockets });
      } catch (error) {
        // On a busy machine, workerd may have evicted the idle object already.
        if (!String(error).includes('it is not currently running')) throw error;
      }
      // That call blocks the event loop for seconds. Let fetch drop the connections that have expired meanwhile.
      await setTimeout(1);
    },
    async objectCount() {
      return (await server.listDurableObjectIds(CLASSES.CLUSTER)).length;
    },
    async withClock(offsetMs, act) {
      const shift = (ms: number) => coordinator.admin('POST', '/v1/test/clock', { offsetMs: ms });
      await shift(offsetMs);
      await act().finally(() => shift(0));
    },
    async close() {
      await server.dispose();
      process.off('exit', forget);
      forget();
    },
  };
  return coordinator;
}

/** A document with one group on all of `nodes`. */
export function documentOf(cluster: string, nodes: readonly string[], address = '192.0.2.10/24'): string {
  return `cluster: ${cluster}\nnodes: [${nodes.join(', ')}]\ngroups:\n  web:\n    resources:\n      - vip: ${address}\n`;
}
