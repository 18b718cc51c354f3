/**
 * Decides which events alert the subscribers of `attention`. Most problems resolve themselves: every failover leaves a
 * group unserved for seconds. So only problems that need an operator alert at once, and the others if they last. Pure.
 */

import type { EventCode } from '../../messages/events/index.ts';
import { CATALOGUE } from '../../messages/findings/index.ts';
import { withCode } from '../../messages/legacy/events.ts';
import { quotedIn } from '../../messages/reasons.ts';
import { areCandidatesUnknown, drainedFor, runsOnPromises, serviceOf, successor } from '../../messages/takeover.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { Notice } from '../../schemas/api/webhook.ts';
import type { EventKind } from '../../schemas/events.ts';
import { namesText, someOf } from '../../schemas/phrases.ts';
import type { GroupCode } from '../decide/index.ts';
import { isUnattended, outageText, readable, textOf, titleOf } from './formats/index.ts';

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
/** The recheck interval of a pending alert, as a share of its age. It backs off because each recheck writes a row. */
const RECHECK_SHARE = 0.1;
const RECHECK_MIN_MS = 5 * SECOND_MS;
const RECHECK_MAX_MS = 5 * MINUTE_MS;

/** @returns the alert delay, or null if the event never alerts. */
export function attentionAfterMs(notice: Notice): number | null {
  const { kind, severity } = notice;
  if (kind === ('operation.finished' satisfies EventKind))
    return severity === 'error' && isUnattended(notice) ? 0 : null;
  const afterMs = AFTER_MS.get(kind);
  if (afterMs === undefined || severity === 'info') return null;
  return afterMs === 0 && severity !== 'error' ? null : afterMs;
}

/** True for events about a group's state. A newer one replaces the group's pending alert. */
export const isOfGroupState = (kind: string): boolean => kind.startsWith('group.');

const UNSERVED: readonly string[] = ['group.waiting', 'group.failed'] satisfies EventKind[];

/** The owner's lease lasts far longer than a failover, unless an operator confirms the owner dead. */
const AWAITS_CONFIRM_DEAD: readonly (string | undefined)[] = [
  'pause-extension',
  'owner-left',
  'owner-replaced',
] satisfies GroupCode[];

export type Judgement =
  | { readonly kind: 'alert'; readonly notice: Notice }
  /** The problem may still resolve itself. */
  | { readonly kind: 'wait'; readonly forMs: number }
  /** The problem is resolved or intended. */
  | { readonly kind: 'forget' };

/** Decides, by the current status, about an alert whose delay has passed. */
export function judge(notice: Notice, status: Status, now: number): Judgement {
  const { kind } = notice;
  if (kind === ('node.lost' satisfies EventKind)) return lostNode(notice, status, now);
  const group = isOfGroupState(kind) ? status.groups[notice.group ?? ''] : undefined;
  // An operator is working on the group, and the pause will expire.
  if (group?.paused !== undefined) return waitOn(notice, now);
  if (UNSERVED.includes(kind)) return unservedGroup(notice, status, now);
  if (kind === ('group.degraded' satisfies EventKind)) {
    // The owner is cut off, and has its own alert.
    if (group !== undefined && runsOnPromises(group, status.nodes)) return waitOn(notice, now);
    if (group !== undefined && awaitsSlotHolder(group, status)) return waitOn(notice, now);
    const leftMs = Date.parse(notice.at) + (AFTER_MS.get(kind) ?? 0) - now;
    // This alert inherited the shorter delay of a preceding outage, so wait for the rest of its own.
    if (leftMs > 0) return { kind: 'wait', forMs: leftMs };
  }
  return { kind: 'alert', notice: withSummary(notice, kind.startsWith('coordinator.') ? '' : notice.detail) };
}

/** True if only the instance under the maintenance slot is not up yet. An overdue slot has its own alert. */
function awaitsSlotHolder({ everywhere }: Status['groups'][string], { slot }: Status): boolean {
  if (everywhere === undefined || slot?.overdue !== false) return false;
  return Object.entries(everywhere.nodes).every(
    ([node, { state, replication }]) =>
      node === slot.node || (state === 'running' && replication?.state !== 'not-replicating'),
  );
}

function waitOn({ at }: Notice, now: number): Judgement {
  const lastedMs = now - Date.parse(at);
  return {
    kind: 'wait',
    forMs: Math.min(RECHECK_MAX_MS, Math.max(RECHECK_MIN_MS, Math.round(RECHECK_SHARE * lastedMs))),
  };
}

function unservedGroup(notice: Notice, { groups, nodes }: Pick<Status, 'groups' | 'nodes'>, now: number): Judgement {
  const group = groups[notice.group ?? ''];
  if (group === undefined) return { kind: 'forget' };
  const service = serviceOf(group);
  if (service === 'served' || service === 'stopped') return { kind: 'forget' };
  if (group.reasonCode === 'maintenance' && nodes[group.owner ?? '']?.state === 'lost') return waitOn(notice, now);
  const needsOperator = AWAITS_CONFIRM_DEAD.includes(group.reasonCode);
  // The group may still run on an owner that is cut off, which has its own alert.
  if (service === 'unheard' && !needsOperator) return waitOn(notice, now);
  const lastedMs = now - Date.parse(notice.at);
  const mayFailOver = successor(group) !== undefined || areCandidatesUnknown(group);
  const isRecovering = service === 'changing' || (mayFailOver && group.reasonCode !== 'owner-too-old');
  const withinMs = service === 'changing' ? STARTED_WITHIN_MS : TAKEN_WITHIN_MS;
  if (isRecovering && lastedMs < withinMs)
    return { kind: 'wait', forMs: Math.min(RECHECK_MIN_MS, withinMs - lastedMs) };
  const isStopping = group.state === 'stopping' || group.reasonCode === 'releasing';
  const isStarting = service === 'changing' && !isStopping && !needsOperator;
  const detail = isStarting ? `${group.owner ?? 'its node'} is still starting it` : group.reason;
  const drained = drainedFor(group);
  const fix =
    drained === undefined || service === 'changing' ? '' : `: \`holdfast node ready ${drained}\` lets it run there`;
  return {
    kind: 'alert',
    notice: withSummary(
      {
        ...notice,
        params: undefined,
        severity: 'error',
        detail: `${detail ?? notice.detail}${fix}`,
      },
      quotedIn(group),
    ),
  };
}

/** Alerts if the node is still lost unexpectedly, and names the affected groups. */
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
  const there = all.filter(([, group]) => group.owner === node && runsOnPromises(group, nodes)).map(([name]) => name);
  const alone = CATALOGUE['no-takeover'].evaluate(status).map(({ subject }) => subject);
  const names = alone.filter((name) => groups[name]?.candidates.some((one) => one.node === node));
  const what =
    names.length === 0 ? 'every group has another node' : `no other node could take over ${namesText(names)}`;
  const detail =
    there.length === 0
      ? `does not come back; ${what}`
      : `does not reach the coordinator; ${namesText(there)} ${there.length === 1 ? 'keeps' : 'keep'} running there; ${what}`;
  const severity = names.length === 0 ? 'warning' : notice.severity;
  return { kind: 'alert', notice: withSummary({ ...notice, params: undefined, severity, detail }) };
}

/** Notices with the same key are sent as one chat message. */
export function messageKey({ kind, seq, node, detail }: Notice): string {
  if (isOfGroupState(kind)) return kind;
  return kind === ('node.refuses' satisfies EventKind) ? `${node}: ${detail}` : `${seq}`;
}

/** A full disk causes two events: a node-wide refusal, and a failed write of the node's state. */
export const isOfFullDisk = (notice: Notice): boolean =>
  notice.kind === ('agent.state-not-writable' satisfies EventKind) ||
  withCode(notice).code === ('node.refuses/all' satisfies EventCode);

/** Merges the alerts of several groups into one notice that lists each reason once. */
export function joined(notices: readonly [Notice, ...Notice[]]): Notice {
  const [first] = notices;
  if (notices.length === 1) return first;
  const reasons = Map.groupBy(notices, ({ detail }) => detail);
  const groupsOf = (ones: readonly Notice[]) => ones.map(({ group = '' }) => group);
  const named = [...reasons].map(([detail, ones]) => `${someOf(groupsOf(ones), ', ')}: ${detail}`);
  const detail = reasons.size === 1 ? first.detail : named.join('; ');
  return withSummary({ ...first, params: undefined, detail, groups: notices.flatMap(({ group }) => group ?? []) });
}

/** The notice that resolves an alert. Its title is enough as a summary. */
export function resolvedNotice(notice: Notice): Notice {
  const { outageMs } = notice;
  const outage = typeof outageMs === 'number' ? `; ${outageText(outageMs)}` : '';
  return { ...notice, summary: `${titleOf(notice)}${outage}` };
}

/** Adds a one-line summary for a phone. @param quoted see {@link readable}. */
function withSummary(notice: Notice, quoted?: string): Notice {
  const detail = readable(notice.detail, notice.at, quoted);
  return { ...notice, detail, summary: `${titleOf(notice)}: ${textOf({ ...notice, detail })}` };
}
