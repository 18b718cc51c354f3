/** Serves the read-only requests that a node signs for its local users (schemas/wire/read.ts), like a viewer's. */
import type * as z from 'zod';
import type { eventPageSchema, Why } from '../../schemas/api/api.ts';
import type { Incident, IncidentStory, incidentListSchema } from '../../schemas/api/incident.ts';
import type { ClusterEvent } from '../../schemas/events.ts';
import { LONG_POLL_MS, MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import { type Read, readSchema } from '../../schemas/wire/read.ts';
import { jsonIn } from './encoding.ts';
import { done, mapResult, type Result, refuse } from './result.ts';

/** The cluster's object. */
interface Readable {
  statusJson(): Promise<Result<string>>;
  events(after: number | null, limit: number, waitMs: number): Promise<Result<ClusterEvent[]>>;
  why(group: string): Promise<Result<Why>>;
  incidents(): Promise<Result<Incident[]>>;
  incident(id: string): Promise<Result<IncidentStory>>;
}

export async function answerRead(cluster: Readable, body: Uint8Array): Promise<Result<string>> {
  const asked = readSchema.safeParse(jsonIn(body));
  if (!asked.success)
    return refuse('malformed-body', `this is not a valid read request: ${asked.error.issues[0]?.message}`);
  if (asked.data.path === 'status') return await cluster.statusJson();
  return mapResult(await answer(cluster, asked.data), (answered) => JSON.stringify(answered));
}

async function answer(cluster: Readable, { path, after, limit, wait = 0 }: Read): Promise<Result<unknown>> {
  const [what, name, more, ...rest] = path.split('/');
  if (path === 'events') {
    const waitMs = Math.min(wait * 1_000, LONG_POLL_MS);
    const events = await cluster.events(after ?? null, limit ?? MAX_EVENTS_PER_PAGE, waitMs);
    return events.ok ? done(eventPage(events.value, after ?? null)) : events;
  }
  if (path === 'incidents') {
    return mapResult(await cluster.incidents(), incidentList);
  }
  if (name !== undefined && rest.length === 0) {
    if (what === 'incidents' && more === undefined) return await cluster.incident(name);
    if (what === 'groups' && more === 'why') return await cluster.why(name);
  }
  return refuse('forbidden', `a node without a token may read status, events, why and incidents, and not ${path}`);
}

export function eventPage(events: ClusterEvent[], after: number | null): z.infer<typeof eventPageSchema> {
  return { schema: 'holdfast/events/v1', events, next: events.at(-1)?.seq ?? after ?? 0 };
}

export function incidentList(incidents: Incident[]): z.infer<typeof incidentListSchema> {
  return { schema: 'holdfast/incidents/v1', incidents };
}
