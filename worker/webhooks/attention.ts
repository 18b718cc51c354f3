/**
 * What needs a person: for the word `attention`. Most events tell of something that ends by itself: in each failover a group is not served
 * for some seconds. So people are told at once only of what nothing will help, and of the rest if it goes on. Pure.
 */

import { CATALOGUE } from '../../messages/findings/index.ts';
import { isUnattended } from '../../messages/operations.ts';
import { drainedFor, livesOnPromises, serviceOf, successor, unheard } from '../../messages/takeover.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { Notice } from '../../schemas/api/webhook.ts';
import type { EventKind } from '../../schemas/events.ts';
import { namesText, someOf } from '../../schemas/phrases.ts';
import { outageText, readable, textOf, titleOf } from './formats/index.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;

/** Alert delays of the events that have no finding in the catalogue. */
const EVENTS_AFTER_MS: Partial<Record<EventKind, number>> = {
  'node.identity-conflict': 0,
  'node.trusts-another-key': 0,
  // Longer than a replica usually takes to catch up.
  'copy.behind': 60 * MINUTE_MS,
  'copy.split-brain': 0,
  'invariant.broken': 0,
  'agent.guard-lost': 0,
  'resource.stop-failed': 0,
};
/** By event kind, how long a problem must last before it is alerted. */
const AFTER_MS = new Map([
  ...Object.values(CATALOGUE).flatMap(({ traits }) => Object.entries(traits.alertAfterMs ?? {})),
  ...Object.entries(EVENTS_AFTER_MS),
]);
/** Longer than a failover takes, and than most groups take to start. */
const TAKEN_WITHIN_MS = 30 * SECOND_MS;
const STARTED_WITHIN_MS = 5 * MINUTE_MS;
/** Between two looks at what nobody has to hear of yet: a share of the time that it has gone on, since each look costs a row that is written. */
const LOOK_SHARE = 0.1;
const LOOK_MS = 5 * SECOND_MS;
const LOOK_LAST_MS = 5 * MINUTE_MS;

/** @returns after how many ms a person may have to be told; null: this needs nobody. */
export function attentionAfterMs({
  kind,
  severity,
  detail,
}: Pick<Notice, 'kind' | 'severity' | 'detail'>): number | null {
  if (kind === ('operation.finished' satisfies EventKind))
    return severity === 'error' && isUnattended(detail) ? 0 : null;
  const afterMs = AFTER_MS.get(kind);
  if (afterMs === undefined || severity === 'info') return null;
  return afterMs === 0 && severity !== 'error' ? null : afterMs;
}

/** Of one group the newest state counts: what it was before is not told any more. */
export const isOfGroupState = (kind: string): boolean => kind.startsWith('group.');

const UNSERVED: readonly string[] = ['group.waiting', 'group.failed'] satisfies EventKind[];

export type Judgement =
  | { readonly kind: 'tell'; readonly notice: Notice }
  /** It may end by itself. */
  | { readonly kind: 'wait'; readonly forMs: number }
  /** People know of it, or it is over. */
  | { readonly kind: 'forget' };

/** Whether a person is told now of something that has gone on for the time above. */
export function judge(notice: Notice, status: Status, now: number): Judgement {
  const { kind } = notice;
  if (kind === ('node.lost' satisfies EventKind)) return lostNode(notice, status, now);
  const group = isOfGroupState(kind) ? status.groups[notice.group ?? ''] : undefined;
  // a person is at work on it, and that ends by itself
  if (group?.paused !== undefined) return waitOn(notice, now);
  if (UNSERVED.includes(kind)) return unservedGroup(notice, status, now);
  if (kind === ('group.degraded' satisfies EventKind)) {
    // it runs on a node that is cut off, which is told of by itself
    if (group !== undefined && livesOnPromises(group, status.nodes)) return waitOn(notice, now);
    const leftMs = Date.parse(notice.at) + (AFTER_MS.get(kind) ?? 0) - now;
    // it was not served shortly before, which would have been told sooner
    if (leftMs > 0) return { kind: 'wait', forMs: leftMs };
  }
  return { kind: 'tell', notice: inWords(notice) };
}

function waitOn({ at }: Notice, now: number): Judgement {
  const lastedMs = now - Date.parse(at);
  return { kind: 'wait', forMs: Math.min(LOOK_LAST_MS, Math.max(LOOK_MS, Math.round(LOOK_SHARE * lastedMs))) };
}

function unservedGroup(notice: Notice, { groups }: Pick<Status, 'groups'>, now: number): Judgement {
  const group = groups[notice.group ?? ''];
  if (group === undefined) return { kind: 'forget' };
  const service = serviceOf(group);
  if (service === 'served' || service === 'stopped') return { kind: 'forget' };
  // it may run on a node that is cut off, which is told of by itself
  if (service === 'unheard') return waitOn(notice, now);
  const lastedMs = now - Date.parse(notice.at);
  const helpsItself = service === 'changing' || successor(group) !== undefined || unheard(group);
  const withinMs = service === 'changing' ? STARTED_WITHIN_MS : TAKEN_WITHIN_MS;
  if (helpsItself && lastedMs < withinMs) return { kind: 'wait', forMs: Math.min(LOOK_MS, withinMs - lastedMs) };
  const detail = service === 'changing' ? `${group.owner ?? 'its node'} still starts it` : group.reason;
  const drained = drainedFor(group);
  const cure =
    drained === undefined || service === 'changing' ? '' : `: \`holdfast node ready ${drained}\` lets it run there`;
  return {
    kind: 'tell',
    notice: inWords({ ...notice, severity: 'error', detail: `${detail ?? notice.detail}${cure}` }),
  };
}

/** Is it news to anybody that the node is still lost, and what hangs on it? */
function lostNode(notice: Notice, status: Status, now: number): Judgement {
  const { groups, nodes } = status;
  const { node = '' } = notice;
  const shown = nodes[node];
  if (shown === undefined || shown.state !== 'lost') return { kind: 'forget' };
  if (shown.maintenance !== undefined) return waitOn(notice, now);
  const all = Object.entries(groups);
  const isDrained = all.some(([, { candidates }]) =>
    candidates.some((one) => one.node === node && one.reasons.some(({ rule }) => rule === 'standby')),
  );
  if (isDrained) return { kind: 'forget' };
  const there = all.filter(([, group]) => group.owner === node && livesOnPromises(group, nodes)).map(([name]) => name);
  const alone = CATALOGUE['no-takeover'].evaluate(status).map(({ subject }) => subject);
  const names = alone.filter((name) => groups[name]?.candidates.some((one) => one.node === node));
  const what =
    names.length === 0 ? 'every group has another node' : `no other node could take over ${namesText(names)}`;
  const detail =
    there.length === 0
      ? `does not come back; ${what}`
      : `does not reach the coordinator; ${namesText(there)} ${there.length === 1 ? 'runs' : 'run'} on there; ${what}`;
  const severity = names.length === 0 ? 'warning' : notice.severity;
  return { kind: 'tell', notice: inWords({ ...notice, severity, detail }) };
}

/** The same for notices that are one message for people. */
export function toldWith({ kind, seq, node, detail }: Notice): string {
  if (isOfGroupState(kind)) return kind;
  return kind === ('node.refuses' satisfies EventKind) ? `${node}: ${detail}` : `${seq}`;
}

/** A full disk, of which the node tells by what it refuses, and when it has to write. */
export const isOfFullDisk = ({ kind, detail }: Pick<Notice, 'kind' | 'detail'>): boolean =>
  kind === ('agent.state-not-writable' satisfies EventKind) || detail.startsWith('could start nothing: ');

/** Groups that are in the same trouble, as one notice, with each reason once. @param notices not empty. */
export function joined(notices: readonly [Notice, ...Notice[]]): Notice {
  const [first] = notices;
  if (notices.length === 1) return first;
  const reasons = Map.groupBy(notices, ({ detail }) => detail);
  const named = [...reasons].map(
    ([detail, ones]) =>
      `${someOf(
        ones.map(({ group = '' }) => group),
        ', ',
      )}: ${detail}`,
  );
  const detail = reasons.size === 1 ? first.detail : named.join('; ');
  return inWords({ ...first, detail, groups: notices.flatMap(({ group }) => group ?? []) });
}

/** The end of a trouble: its kind says it all. */
export function endInWords(notice: Notice): Notice {
  const { outageMs } = notice;
  const outage = typeof outageMs === 'number' ? `; ${outageText(outageMs)}` : '';
  return { ...notice, summary: `${titleOf(notice)}${outage}` };
}

/** As a person reads it on a phone. */
function inWords(notice: Notice): Notice {
  const detail = readable(notice.detail, notice.at);
  return { ...notice, detail, summary: `${titleOf(notice)}: ${textOf({ ...notice, detail })}` };
}
