import type { Deletion } from '../../schemas/api/backup.ts';
import { iso, type Result } from '../cluster/index.ts';
import { register, registryOf, unregister } from '../registry/index.ts';
import { auditIfRejected, auditLineOf } from './audit.ts';
import { callCluster, clusterStub, type Handlers, nameIn, type RequestContext } from './context.ts';
import { forgetCopied, isStandby } from './copy.ts';
import { problem, unwrap } from './problem.ts';

/**
 * Awaits a call that ends the object's instance when it succeeds (worker/cluster/lifecycle.ts).
 * @param call returns a rejection or an early result, or throws because the instance has ended.
 * @param outcome queries the next instance. Null means that the call had no effect, so its error is rethrown.
 */
export async function acrossInstances<T>(call: Promise<Result<T>>, outcome: () => Promise<{ value: T } | null>) {
  let answer: Result<T>;
  try {
    answer = await call;
  } catch (error) {
    const found = await outcome();
    if (found === null) throw error;
    return found.value;
  }
  return unwrap(answer);
}

/** @returns whether the request repeats the name of the cluster. @throws {ProblemException} if it has another. */
export function confirmedBy(given: string | undefined, name: string): boolean {
  if (given === undefined || given === name) return given === name;
  throw problem('invalid-value', `confirm: “${given}” is not the name of the cluster, ${name}`);
}

/**
 * Every step is idempotent and the name is unregistered last, so a retry completes an interrupted deletion. If the key
 * is already erased, there is no tombstone, and agents get only unsigned rejections.
 */
async function deleteCluster(c: RequestContext, name: string, nodesAreOff: boolean): Promise<Deletion> {
  const tombstone = await clusterStub(c, name).agents.tombstone();
  await acrossInstances(clusterStub(c, name).lifecycle.delete(name, nodesAreOff), async () => {
    const left = await clusterStub(c, name).lifecycle.deletable(nodesAreOff);
    return left.ok && left.value.has === 'nothing' ? { value: null } : null;
  });
  const deletion = await unregister(c.env, name, auditLineOf(c).who, tombstone);
  forgetCopied(name);
  return deletion;
}

export const clusters = {
  async listClusters(c) {
    const { listed, deleted } = await registryOf(c.env).list();
    return {
      clusters: listed.map(({ name, createdAt }) => ({ name, createdAt: iso(createdAt) })),
      ...(deleted.length === 0 ? {} : { deleted }),
    };
  },

  async createCluster(c, { body: { name, location } }) {
    if (isStandby(c.env))
      throw problem(
        'standby',
        `this coordinator is a standby: create the cluster at ${c.env.STANDBY_OF}. If that one is lost for good, serve without --standby-of from now on`,
      );
    const hint = location === undefined ? {} : { locationHint: location };
    const cluster = c.env.CLUSTER.getByName(name, hint);
    const created = unwrap(await cluster.create(name));
    // Registered last, so that a registered cluster always exists. After a failure in between, a retry registers it.
    await register(c.env, name, created.createdAt);
    if (created.existed) throw problem('cluster-exists', `there is a cluster ${name} already`);
    c.header('location', `/v1/clusters/${name}`);
    return { name, createdAt: iso(created.createdAt) };
  },

  async deleteCluster(c, { query }) {
    const name = nameIn(c, 'cluster');
    const { dryRun, force: nodesAreOff, confirm } = query;
    if (!confirmedBy(confirm, name) && !dryRun)
      throw problem('invalid-value', `confirm: repeat the name of the cluster to delete it: ?confirm=${name}`);
    const registry = registryOf(c.env);
    const schema = 'holdfast/cluster-deleted/v1';
    if (!(await registry.has(name))) {
      // the answer to an earlier attempt may have been lost
      const earlier = (await registry.deletions()).find((one) => one.name === name);
      if (earlier === undefined) throw problem('cluster-unknown', `there is no cluster ${name}`);
      return { schema, ...earlier };
    }
    if (!dryRun) return { schema, ...(await auditIfRejected(c, name, deleteCluster(c, name, nodesAreOff))) };
    const deletable = unwrap(await clusterStub(c, name).lifecycle.deletable(nodesAreOff));
    return { schema: 'holdfast/cluster-deletable/v1', name, ...deletable };
  },

  listKeys: async (c) => ({ keys: await callCluster(c, ({ agents }) => agents.keys()) }),
  rotateKey: async (c) => ({ keys: await callCluster(c, ({ agents }) => agents.rotateKey()) }),
} satisfies Handlers;
