/** Read-only views of a cluster: status, events, incidents, metrics and versions. */

import { withFindings } from '../../messages/findings/index.ts';
import { DATA_VERSION } from '../../schemas/api/versions.ts';
import { MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import { eventPage, incidentList } from '../cluster/index.ts';
import openapi from '../openapi.json';
import { callCluster, clusterOf, type Handlers, nameIn, webhooksOf } from './context.ts';
import { eventStream, wantsStream } from './event-stream.ts';
import { longPoll } from './long-poll.ts';
import { metricsText } from './metrics-text.ts';
import { unwrap } from './problem.ts';

export const status = {
  getStatus: async (c) => withFindings(await callCluster(c, (cluster) => cluster.status())),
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
    const cluster = await clusterOf(c);
    const [status, newest, past, webhooks] = await Promise.all([
      cluster.status(),
      cluster.events(null, 1, 0),
      cluster.pastOutages(),
      (await webhooksOf(c)).list(),
    ]);
    const newestEvent = unwrap(newest).at(-1)?.seq ?? 0;
    const { caller } = c.var;
    const text = metricsText({ status: unwrap(status), newestEvent, past: unwrap(past), webhooks, caller });
    return c.body(text, 200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' });
  },

  async getVersions(c) {
    const platform = c.env.DATA === undefined ? 'cloudflare' : 'own';
    return {
      schema: 'holdfast/versions/v1',
      coordinator: { version: openapi.info.version, dataVersion: DATA_VERSION, platform },
      ...(await callCluster(c, ({ lifecycle }) => lifecycle.versions())),
    };
  },
} satisfies Handlers;
