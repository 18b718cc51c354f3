/** Read-only views of a cluster: status, events, incidents, metrics and versions. */

import { DATA_VERSION } from '../../schemas/api/versions.ts';
import { MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import { eventPage, incidentList } from '../cluster/index.ts';
import openapi from '../openapi.json';
import { callCluster, clusterOf, type Handlers, isOnCloudflare, nameIn } from './context.ts';
import { eventStream, wantsStream } from './event-stream.ts';
import { longPoll } from './long-poll.ts';
import { METRICS_HEADERS, metricsText } from './metrics-text.ts';

export const status = {
  getStatus: async (c) =>
    c.body(await callCluster(c, (cluster) => cluster.statusJson()), 200, { 'content-type': 'application/json' }),
  why: (c) => callCluster(c, (cluster) => cluster.why(nameIn(c, 'group'))),
  listIncidents: async (c) => incidentList(await callCluster(c, (cluster) => cluster.incidents())),
  getIncident: (c, { params }) => callCluster(c, (cluster) => cluster.incident(params.incident)),

  async listEvents(c, { query }) {
    const { after = null, limit = MAX_EVENTS_PER_PAGE } = query;
    if (wantsStream(c)) return await eventStream(c, await clusterOf(c), after);
    const events = await longPoll(c, query.wait, async (...poll) => (await clusterOf(c)).events(after, limit, ...poll));
    return eventPage(events, after);
  },

  async getMetrics(c) {
    const facts = await callCluster(c, (cluster) => cluster.metrics());
    const text = metricsText({ ...facts, caller: c.var.caller });
    return c.body(text, 200, METRICS_HEADERS);
  },

  async getVersions(c) {
    const platform = isOnCloudflare(c) ? 'cloudflare' : 'own';
    return {
      schema: 'holdfast/versions/v1',
      coordinator: { version: openapi.info.version, dataVersion: DATA_VERSION, platform },
      ...(await callCluster(c, ({ lifecycle }) => lifecycle.versions())),
    };
  },
} satisfies Handlers;
