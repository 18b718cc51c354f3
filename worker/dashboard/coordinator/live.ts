/**
 * Keeps what the pages show up to date: asks again whenever the stream of events says that something happened, and from time to time, because a node
 * that falls silent makes no event. A hidden tab asks nothing.
 */

import { signal } from '@preact/signals';
import { isAtWork } from '../../../messages/operations.ts';
import { serviceOf } from '../../../messages/takeover.ts';
import type { Me } from '../../../schemas/api/access.ts';
import type { Failures, Operation, Status } from '../../../schemas/api/api.ts';
import type { Incident } from '../../../schemas/api/incident.ts';
import type { View } from '../view.ts';
import { CallError, call, send } from './call.ts';

/** Undefined until the first answers are here. */
export const view = signal<View | undefined>(undefined);

export interface Silence {
  /** Since the last answer. */
  readonly lastedMs: number;
  readonly reason: string;
}
/** Set while what the page shows is old. */
export const silence = signal<Silence | undefined>(undefined);

const CALM_MS = 2_000;
/** On Cloudflare’s free plan: a look is two requests, and at the usual pace an open page would use most of what a day allows. */
const FRUGAL_MS = 15_000;
/** While something changes or a node is silent. */
const BUSY_MS = 1_000;
/** A pause lasts at least so many times as long as the look before it took: a large cluster over a slow line is asked less often. */
const PAUSE_TO_LOOK = 5;
/** Several events of one cause are answered by one look. */
const GATHER_MS = 150;
/** What is older is shown as old. */
const OLD_MS = 10_000;
const RECONNECT_MS = 3_000;

/** Follows the cluster until the returned function is called. */
export function follow(cluster: string): () => void {
  const ended = new AbortController();
  const { signal: end } = ended;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let heardAt = performance.now();
  let known: { stories: readonly [readonly Operation[], readonly Incident[]]; me: Me } | undefined;
  let somethingHappened = true;
  let isLooking = false;
  let isAnswered = true;

  const lookIn = (ms: number) => {
    clearTimeout(timer);
    if (!end.aborted && !document.hidden) timer = setTimeout(() => void look(), ms);
  };

  async function look(): Promise<void> {
    if (isLooking) return;
    isLooking = true;
    const begun = performance.now();
    const isNews = somethingHappened || view.value?.operations.some(isAtWork) === true;
    somethingHappened = false;
    try {
      const [status, stories, me] = await Promise.all([
        call<Status>(cluster, '/status'),
        isNews || known === undefined ? newStories(cluster) : known.stories,
        known?.me ?? call<Me>(cluster, '/me'),
      ]);
      if (end.aborted) return;
      known = { stories, me };
      heardAt = performance.now();
      isAnswered = true;
      silence.value = undefined;
      const [operations, incidents] = stories;
      view.value = { status, operations, incidents, me, failures: failuresFor(cluster, status) };
    } catch (error) {
      if (end.aborted) return;
      somethingHappened = true;
      isAnswered = false;
      const lastedMs = performance.now() - heardAt;
      if (lastedMs > OLD_MS || view.value === undefined)
        silence.value = { lastedMs, reason: error instanceof CallError ? error.message : String(error) };
    } finally {
      isLooking = false;
      const calm = Math.max(pause(view.value), PAUSE_TO_LOOK * (performance.now() - begun));
      lookIn(isAnswered ? (somethingHappened ? GATHER_MS : calm) : BUSY_MS);
    }
  }

  const wake = () => {
    somethingHappened = true;
    if (!isLooking) lookIn(GATHER_MS);
  };
  document.addEventListener('visibilitychange', wake, { signal: end });
  void listen(cluster, end, wake);
  void look();
  return () => {
    ended.abort();
    clearTimeout(timer);
    view.value = undefined;
    silence.value = undefined;
  };
}

async function newStories(cluster: string): Promise<readonly [readonly Operation[], readonly Incident[]]> {
  const [{ operations }, { incidents }] = await Promise.all([
    call<{ operations: Operation[] }>(cluster, '/operations'),
    call<{ incidents: Incident[] }>(cluster, '/incidents'),
  ]);
  return [operations, incidents];
}

function pause(shown: View | undefined): number {
  if (shown === undefined) return BUSY_MS;
  const { groups, nodes } = shown.status;
  const isBusy =
    Object.values(groups).some((group) => serviceOf(group) === 'changing') ||
    Object.values(nodes).some(({ silent }) => silent === true);
  if (isBusy) return BUSY_MS;
  return shown.status.usage?.plan === 'free' ? FRUGAL_MS : CALM_MS;
}

/** Calls `wake` for every event, over one stream after another. */
async function listen(cluster: string, end: AbortSignal, wake: () => void): Promise<void> {
  while (!end.aborted) {
    try {
      const response = await send(cluster, '/events', { headers: { accept: 'text/event-stream' }, signal: end });
      const text = response.body?.pipeThrough(new TextDecoderStream()).getReader();
      for (let part = await text?.read(); part?.done === false; part = await text?.read())
        // comments, which keep it open, begin with a colon
        if (/^data:/m.test(part.value)) wake();
    } catch {
      // the next look tells that nobody answers
    }
    await new Promise((done) => setTimeout(done, RECONNECT_MS));
  }
}

/** The newest answer, the state of the cluster for which it is or is asked, and who ran what then. */
let worked: { readonly for: string; readonly places: string; readonly failures: Failures | undefined } = {
  for: '',
  places: '',
  failures: undefined,
};

/**
 * @returns what each failure would do, if that is worked out for this status; else it is asked, and the view gets it later. As long as everything runs
 * where it ran, the answer before stays meanwhile: it is read right now.
 */
function failuresFor(cluster: string, status: Status): Failures | undefined {
  const groups = Object.entries(status.groups);
  if (groups.length === 0 || groups.some(([, group]) => serviceOf(group) === 'changing')) return undefined;
  const placement = groups.map(([name, { state, owner, paused, candidates, outage }]) => {
    const able = candidates.filter(({ eligible }) => eligible).map(({ node }) => node);
    return [name, state, owner, paused?.until, outage, ...able];
  });
  const nodes = Object.entries(status.nodes).map(([name, node]) => [name, node.state, node.maintenance?.until]);
  const key = JSON.stringify([cluster, status.revision, placement, nodes]);
  if (worked.for === key) return worked.failures;
  const places = JSON.stringify([
    cluster,
    status.revision,
    groups.map(([name, { state, owner }]) => [name, state, owner]),
  ]);
  worked = { for: key, places, failures: worked.places === places ? worked.failures : undefined };
  void call<Failures>(cluster, '/simulate').then(
    (failures) => {
      if (worked.for !== key) return;
      worked = { for: key, places, failures };
      if (view.value?.status.cluster === cluster) view.value = { ...view.value, failures };
    },
    () => {
      // asked again with the next status
      if (worked.for === key) worked = { for: '', places: '', failures: undefined };
    },
  );
  return worked.failures;
}
