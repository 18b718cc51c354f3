/** Backup, restore and adoption of a cluster. */
import { MAX_BACKUP_BYTES } from '../../schemas/api/backup.ts';
import { randomHex, realTime } from '../cluster/index.ts';
import { register, registryOf } from '../registry/index.ts';
import { auditIfRejected, auditLineOf } from './audit.ts';
import { acrossInstances, confirmedBy } from './clusters.ts';
import { parsedDocument } from './config.ts';
import { clusterOf, clusterStub, type Handlers, nameIn, originOf, webhooksOf, webhooksStub } from './context.ts';
import { forgetCopied, isStandby } from './copy.ts';
import { problem, unwrap } from './problem.ts';

export const backups = {
  async readBackup(c, { query }) {
    const cursor = query.cursor ?? null;
    const cluster = await clusterOf(c);
    const readsWebhooks = query.part === 'webhooks';
    // audited before the first page, so that the backup contains its own entry
    if (!readsWebhooks && cursor === null) await cluster.people.auditCompleted(auditLineOf(c), 200, {});
    const page = unwrap(await (readsWebhooks ? await webhooksOf(c) : cluster).copies.pageNow(cursor));
    return c.body(page, 200, { 'content-type': 'application/json' });
  },

  async restoreBackup(c, { query }) {
    const cluster = nameIn(c, 'cluster');
    const { dryRun, confirm } = query;
    const confirmed = confirmedBy(confirm, cluster);
    if (isStandby(c.env) && !(await clusterStub(c, cluster).status()).ok)
      throw problem(
        'not-possible',
        `this coordinator is a standby: restore at ${c.env.STANDBY_OF}. If that one is lost for good: \`holdfast coordinator adopt\`, or serve without --standby-of`,
      );
    const { body, headers } = c.req.raw;
    if (body === null) throw problem('malformed-body', 'send the contents of a backup');
    if (Number(headers.get('content-length')) > MAX_BACKUP_BYTES)
      throw problem('body-too-large', `at most ${MAX_BACKUP_BYTES} bytes`);
    const id = randomHex(8);
    const request = { id, cluster, dryRun, confirmed, origin: originOf(c), line: auditLineOf(c) };
    const restore = async () => {
      const startedAt = realTime.now();
      const result = await acrossInstances(clusterStub(c, cluster).lifecycle.restore(body, request), async () => {
        const value = await clusterStub(c, cluster).lifecycle.restored(id);
        return value === null ? null : { value };
      });
      if (dryRun) return result;
      await register(c.env, cluster);
      await registryOf(c.env).withdraw(cluster, startedAt);
      return result;
    };
    return await (dryRun ? restore() : auditIfRejected(c, cluster, restore()));
  },

  /** A node uploads its recovery snapshot of a cluster whose coordinator is lost. */
  async adoptCluster(c, { params, body }) {
    const { cluster: name, revision, document } = body.spare;
    if (params.cluster !== name) throw problem('invalid-value', `this snapshot is of the cluster ${name}`);
    // no preflight check: the nodes already run this document
    const config = revision === 0 ? null : (await parsedDocument(c, document)).config;
    const cluster = clusterStub(c, name);
    const adopted = unwrap(await cluster.adopt(body, config));
    await register(c.env, name);
    await webhooksStub(c, name).moved(originOf(c));
    forgetCopied(name);
    const line = { ...auditLineOf(c), what: `POST ${c.req.path}` };
    unwrap(await cluster.people.auditCompleted(line, 200, { after: `rev-${adopted.revision}` }));
    return { schema: 'holdfast/adopted/v1', cluster: name, ...adopted };
  },
} satisfies Handlers;
