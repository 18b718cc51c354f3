/** Replication: a standby (`holdfast serve --standby-of`) reads its coordinator and writes its own objects. */

import { RELEASE_HEADER, releaseIn } from '../../schemas/api/versions.ts';
import { nameSchema } from '../../schemas/names.ts';
import { singleLine } from '../../schemas/text.ts';
import type { Env } from '../env.ts';
import { register } from '../registry/index.ts';
import { callCluster, clusterOf, clusterStub, DONE, type Handlers, webhooksOf, webhooksStub } from './context.ts';
import { longPoll } from './long-poll.ts';
import { problem, unwrap } from './problem.ts';

const MAX_HOST_LENGTH = 253;

/** When each cluster's copy was last up to date. Kept in memory: a standby has a single isolate. */
const copiedAt = new Map<string, number>();

export function isStandby({ STANDBY_OF }: Env): boolean {
  return STANDBY_OF != null && STANDBY_OF !== '';
}

/** How old the copies are, for `GET /healthz`. */
export function replicationLag(): { clusters: number; behindMs: number | null } {
  const oldest = Math.min(...copiedAt.values());
  return { clusters: copiedAt.size, behindMs: copiedAt.size === 0 ? null : Math.max(0, Date.now() - oldest) };
}

/** Call this when a copy is promoted or deleted. */
export function forgetCopied(cluster: string): void {
  copiedAt.delete(cluster);
}

export const copy = {
  async readCopy(c, { query }) {
    const host = singleLine((query.standby ?? '').slice(0, MAX_HOST_LENGTH));
    const objectOf = query.part === 'webhooks' ? webhooksOf : clusterOf;
    const { after = null, wait } = query;
    const release = releaseIn(c.req.header(RELEASE_HEADER));
    const page = await longPoll(c, wait, async (waitMs) =>
      (await objectOf(c)).copies.page(after, waitMs, host || 'an unnamed host', release),
    );
    return c.body(page, 200, { 'content-type': 'application/json' });
  },

  async writeCopy(c, { params, query }) {
    if (!isStandby(c.env))
      throw problem('not-possible', 'this coordinator is not a standby, and accepts no replication');
    const name = nameSchema.safeParse(params.cluster);
    const { body } = c.req.raw;
    if (!name.success || body === null) throw problem('invalid-value', 'send the pages of a copy of a cluster');
    const cluster = clusterStub(c, name.data);
    if (query.part === 'webhooks') {
      const state = await cluster.status();
      if (state.ok || state.problem.code !== 'standby')
        throw problem('cluster-exists', 'there is no copy of this cluster here, to which these webhooks could belong');
      unwrap(await webhooksStub(c, name.data).copies.take(body));
      return DONE;
    }
    unwrap(await cluster.copies.take(body));
    await register(c.env, name.data);
    copiedAt.set(name.data, Date.now());
    return DONE;
  },

  async forgetStandby(c, { params }) {
    await callCluster(c, ({ copies }) => copies.forget(params.standby));
    return DONE;
  },
} satisfies Handlers;
