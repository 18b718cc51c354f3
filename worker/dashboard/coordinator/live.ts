/**
 * Keeps the view up to date. It polls after each event, and also periodically, because a node that falls silent causes
 * no event. A hidden tab does not poll.
 */

import { signal } from '@preact/signals';
import { isAtWork } from '../../../messages/operations.ts';
import { serviceOf } from '../../../messages/takeover.ts';
import type { Me } from '../../../schemas/api/access.ts';
import type { Failures, Operation, Status } from '../../../schemas/api/api.ts';
import type { Incident } from '../../../schemas/api/incident.ts';
import { retryDelayMs } from '../../../schemas/retry-delay.ts';
import type { View } from '../view.ts';
import { call, errorText, send } from './call.ts';

/** Undefined until the first answers are here. */
export const view = signal<View | undefined>(undefined);

export interface Silence {
  /** Since the last answer. */
  readonly lastedMs: number;
  readonly reason: string;
}
/** Set while the view is stale. */
export const silence = signal<Silence | undefined>(undefined);

/** True for {@link LIVE_MS} after each answer. */
export const isLive = signal(false);

/** Below 5 s, even if the browser delays the timer by a second. */
const LIVE_MS = 4_000;
const IDLE_MS = 2_000;
/** A poll costs two requests. At the normal interval, one open page would use most of Cloudflare’s free daily quota. */
const FREE_PLAN_MS = 15_000;
/** The interval while a group is changing or a node is silent. */
const BUSY_MS = 1_000;
/** The interval is at least this multiple of the last poll's duration, to spare slow links. */
const INTERVAL_FACTOR = 5;
/** A burst of events causes one poll. */
const DEBOUNCE_MS = 150;
/** An older view is marked as stale. */
const STALE_MS = 10_000;
const RECONNECT_MS = 3_000;

/** Follows the cluster until the returned function is called. */
export function follow(cluster: string): () => void {
  const ended = new AbortController();
  const { signal: end } = ended;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let liveTimer: typeof timer;
  let answeredAt = performance.now();
  let known: { activity: readonly [readonly Operation[], readonly Incident[]]; me: Me } | undefined;
  let wokenAt = answeredAt;
  let hasEvents = true;
  let isPolling = false;
  let failingSince: number | undefined;

  const pollIn = (ms: number) => {
    clearTimeout(timer);
    if (!end.aborted && !document.hidden) timer = setTimeout(() => void poll(), ms);
  };

  async function poll(): Promise<void> {
    if (isPolling) return;
    isPolling = true;
    const begun = performance.now();
    const isOutdated = hasEvents || view.value?.operations.some(isAtWork) === true;
    hasEvents = false;
    // a lost connection fails only at the request's timeout
    const overdue = setTimeout(() => {
      if (!end.aborted)
        silence.value = { lastedMs: performance.now() - answeredAt, reason: 'The coordinator does not answer.' };
    }, STALE_MS);
    try {
      const [status, activity, me] = await Promise.all([
        call<Status>(cluster, '/status'),
        isOutdated || known === undefined ? fetchActivity(cluster) : known.activity,
        known?.me ?? call<Me>(cluster, '/me'),
      ]);
      if (end.aborted) return;
      known = { activity, me };
      answeredAt = performance.now();
      failingSince = undefined;
      silence.value = undefined;
      isLive.value = true;
      clearTimeout(liveTimer);
      liveTimer = setTimeout(() => {
        isLive.value = false;
      }, LIVE_MS);
      const [operations, incidents] = activity;
      view.value = { status, operations, incidents, me, failures: failuresFor(cluster, status) };
    } catch (error) {
      if (end.aborted) return;
      hasEvents = true;
      failingSince ??= begun;
      const lastedMs = performance.now() - answeredAt;
      if (lastedMs > STALE_MS || view.value === undefined) silence.value = { lastedMs, reason: errorText(error) };
    } finally {
      clearTimeout(overdue);
      isPolling = false;
      const intervalMs = Math.max(
        pollInterval(view.value, performance.now() - wokenAt),
        INTERVAL_FACTOR * (performance.now() - begun),
      );
      if (failingSince === undefined) pollIn(hasEvents ? DEBOUNCE_MS : intervalMs);
      else pollIn(retryDelayMs(performance.now() - failingSince, BUSY_MS));
    }
  }

  const refresh = () => {
    if (!isPolling) pollIn(DEBOUNCE_MS);
  };
  const wake = () => {
    wokenAt = performance.now();
    hasEvents = true;
    refresh();
  };
  document.addEventListener('visibilitychange', wake, { signal: end });
  window.addEventListener('online', wake, { signal: end });
  void listen(cluster, end, wake, refresh);
  void poll();
  return () => {
    ended.abort();
    clearTimeout(timer);
    clearTimeout(liveTimer);
    view.value = undefined;
    silence.value = undefined;
  };
}

async function fetchActivity(cluster: string): Promise<readonly [readonly Operation[], readonly Incident[]]> {
  const [{ operations }, { incidents }] = await Promise.all([
    call<{ operations: Operation[] }>(cluster, '/operations'),
    call<{ incidents: Incident[] }>(cluster, '/incidents'),
  ]);
  return [operations, incidents];
}

/** @param quietMs the time since the last event. */
function pollInterval(shown: View | undefined, quietMs: number): number {
  if (shown === undefined) return BUSY_MS;
  const { groups, nodes } = shown.status;
  const isBusy =
    Object.values(groups).some((group) => serviceOf(group) === 'changing') ||
    Object.values(nodes).some(({ silent }) => silent === true);
  const idleMs = shown.status.usage?.plan === 'free' ? FREE_PLAN_MS : IDLE_MS;
  // A group can be stuck in a change for days.
  return isBusy ? Math.min(idleMs, retryDelayMs(quietMs, BUSY_MS)) : idleMs;
}

/** Calls `wake` for every event. When the stream ends, calls `refresh` and reconnects. */
async function listen(cluster: string, end: AbortSignal, wake: () => void, refresh: () => void): Promise<void> {
  let failingSince: number | undefined;
  let newestId: string | undefined;
  while (!end.aborted) {
    try {
      const response = await send(cluster, '/events', { headers: { accept: 'text/event-stream' }, signal: end });
      failingSince = undefined;
      const text = response.body?.pipeThrough(new TextDecoderStream()).getReader();
      for (let part = await text?.read(); part?.done === false; part = await text?.read()) {
        // A stream also begins with an id, which covers the events since the previous stream. Comments have none.
        const id = part.value.match(/^id:.*/gm)?.at(-1) ?? newestId;
        if (id !== newestId) wake();
        newestId = id;
      }
      // The token may have been revoked. Streams also end routinely, which must not reset the backoff.
      refresh();
    } catch {
      // The next poll reports that the coordinator is unreachable. The next stream ends the polls' backoff.
      if (silence.value !== undefined) newestId = undefined;
    }
    failingSince ??= performance.now();
    const delayMs = retryDelayMs(performance.now() - failingSince, RECONNECT_MS);
    await new Promise((done) => setTimeout(done, delayMs));
  }
}

/** Changes whenever a forecast for the previous status may be wrong. */
export function forecastKey(status: Status): string {
  const placement = Object.entries(status.groups).map(([name, { state, owner, paused, candidates, outage }]) => {
    const able = candidates.filter(({ eligible }) => eligible).map(({ node }) => node);
    return [name, state, owner, paused?.until, outage, ...able];
  });
  const nodes = Object.entries(status.nodes).map(([name, node]) => [name, node.state, node.maintenance?.until]);
  return JSON.stringify([status.cluster, status.revision, placement, nodes]);
}

/** The cached failure forecast, with keys for the cluster state (`for`) and the placement that it belongs to. */
let forecast: { readonly for: string; readonly places: string; readonly failures: Failures | undefined } | undefined;

/**
 * The failure forecast for this status. If it is not cached, it is requested and added to the view later. While the
 * placement is unchanged, the previous forecast stays visible, because the user may be reading it.
 */
function failuresFor(cluster: string, status: Status): Failures | undefined {
  const groups = Object.entries(status.groups);
  if (groups.length === 0 || groups.some(([, group]) => serviceOf(group) === 'changing')) return undefined;
  const key = forecastKey(status);
  if (forecast?.for === key) return forecast.failures;
  const places = JSON.stringify([
    cluster,
    status.revision,
    groups.map(([name, { state, owner }]) => [name, state, owner]),
  ]);
  forecast = { for: key, places, failures: forecast?.places === places ? forecast.failures : undefined };
  void call<Failures>(cluster, '/simulate').then(
    (failures) => {
      if (forecast?.for !== key) return;
      forecast = { for: key, places, failures };
      if (view.value?.status.cluster === cluster) view.value = { ...view.value, failures };
    },
    () => {
      // Retry with the next status.
      if (forecast?.for === key) forecast = undefined;
    },
  );
  return forecast.failures;
}
