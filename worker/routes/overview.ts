/**
 * Verdicts and metrics of all clusters. On Cloudflare they come from the registry (worker/cluster/publisher.ts).
 * Self-hosted objects never sleep, so they are queried directly.
 */
import { awaitsFirstReports, unknownVerdict } from '../../messages/overview.ts';
import { verdictOf } from '../../messages/verdict.ts';
import type { Status } from '../../schemas/api/api.ts';
import { type ClusterVerdict, overviewLevels } from '../../schemas/api/overview.ts';
import { decompressMetrics, iso, type MetricsData, type Result, realTime } from '../cluster/index.ts';
import { registryOf } from '../registry/index.ts';
import { clusterStub, DONE, type Handlers, isOnCloudflare, type RequestContext } from './context.ts';
import { METRICS_HEADERS, overviewMetricsText } from './metrics-text.ts';
import { unwrap } from './problem.ts';

/** Half of Prometheus's default scrape timeout, so that one blocked cluster does not fail the scrape. */
const QUERY_TIMEOUT_MS = 5_000;

interface Entry {
  readonly verdict: ClusterVerdict;
  readonly data?: MetricsData & { readonly ageMs?: number };
}

async function readPublished(c: RequestContext, withMetrics: boolean): Promise<Entry[]> {
  const rows = await registryOf(c.env).publications(withMetrics);
  const now = realTime.now();
  const entries = rows.map(async (row): Promise<Entry> => {
    if (row.at === null) return { verdict: unknownVerdict(row.name, 'unpublished') };
    const { name, level, summary, at, ttlMs, metrics } = row;
    if (ttlMs !== null && Math.abs(now - at) > ttlMs) return { verdict: unknownVerdict(name, 'expired', iso(at)) };
    const verdict = { name, level, summary, at: iso(at) };
    if (metrics === undefined) return { verdict };
    return { verdict, data: { ...(await decompressMetrics(metrics)), ageMs: Math.max(0, now - at) } };
  });
  return await Promise.all(entries);
}

async function queryClusters(c: RequestContext, withMetrics: boolean): Promise<Entry[]> {
  const { listed } = await registryOf(c.env).list();
  const timeout = Promise.withResolvers<undefined>();
  const cancel = realTime.after(QUERY_TIMEOUT_MS, () => timeout.resolve(undefined));
  const entries = listed.map(async ({ name }): Promise<Entry> => {
    const cluster = clusterStub(c, name);
    const query: Promise<Result<MetricsData | Status>> = withMetrics ? cluster.metrics() : cluster.status();
    const result = await Promise.race([query, timeout.promise]).catch((error: unknown) => {
      console.warn(`the status of ${name} cannot be read: ${error}`);
      return undefined;
    });
    if (!result?.ok)
      return { verdict: unknownVerdict(name, result?.problem.code === 'standby' ? 'standby' : 'unavailable') };
    const { value } = result;
    const status = 'status' in value ? value.status : value;
    if (awaitsFirstReports(status)) return { verdict: unknownVerdict(name, 'starting') };
    const { level, text: summary } = verdictOf(status);
    return { verdict: { name, level, summary, at: status.at }, ...('status' in value && { data: value }) };
  });
  return await Promise.all(entries).finally(cancel);
}

/** Sorted by name. */
const entriesOf = (c: RequestContext, { withMetrics }: { withMetrics: boolean }) =>
  (isOnCloudflare(c) ? readPublished : queryClusters)(c, withMetrics);

export const overview = {
  async getOverview(c) {
    const clusters = (await entriesOf(c, { withMetrics: false }))
      .map(({ verdict }) => verdict)
      .sort((a, b) => overviewLevels.indexOf(a.level) - overviewLevels.indexOf(b.level));
    return { schema: 'holdfast/overview/v1', at: iso(realTime.now()), role: c.var.caller?.role ?? 'viewer', clusters };
  },

  async getOverviewMetrics(c) {
    const entries = await entriesOf(c, { withMetrics: true });
    const clusters = entries.map(({ verdict, data }) => ({ name: verdict.name, data }));
    return c.body(overviewMetricsText(clusters, c.var.caller), 200, METRICS_HEADERS);
  },

  async listOverviewTokens(c) {
    return { schema: 'holdfast/access-tokens/v1', tokens: await registryOf(c.env).tokens() };
  },

  async createOverviewToken(c, { body }) {
    const created = unwrap(await registryOf(c.env).createToken(body));
    c.header('location', `/v1/tokens/${created.token.id}`);
    return { schema: 'holdfast/access-token-created/v1', ...created };
  },

  async revokeOverviewToken(c, { params }) {
    unwrap(await registryOf(c.env).revokeToken(params.token));
    return DONE;
  },
} satisfies Handlers;
