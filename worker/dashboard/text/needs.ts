/**
 * The findings that need an operator, worst first. Unlike `holdfast status`, the page lists the consequences of a lost
 * node under that node, and omits findings that its heading already shows.
 */

import { together } from '../../../messages/findings/index.ts';
import type { Style } from '../../../messages/note.ts';
import { orderText } from '../../../messages/order.ts';
import { isViolation, quotedIn } from '../../../messages/reasons.ts';
import { bold, type RichText, rich } from '../../../messages/spans.ts';
import { isFailoverSuspended, runsOnPromises, serviceOf, successor } from '../../../messages/takeover.ts';
import { type Verdict, verdictOf } from '../../../messages/verdict.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Status } from '../../../schemas/api/status.ts';
import type { Group, View } from '../view.ts';
import { blockerText } from './blockers.ts';
import { are, clock, localTimes, names, sentence, span } from './format.ts';
import { storyText } from './incidents.ts';

type Note = Verdict['notes'][number];

interface Text {
  readonly title: string;
  readonly lines: readonly RichText[];
  /** The id of the incident that has the details. */
  readonly incident?: string;
}

export interface Need extends Text {
  readonly tone: 'bad' | 'warn';
  readonly note: Note;
}

/** The page shows danger by colour, not by capitals. */
const PAGE: Style = { list: names, stress: (words) => words };

/** A lost node and its consequences. They are hidden during a failover, so that the page does not jump. */
const OF_FAILOVER: readonly Note['kind'][] = ['lost', 'no-takeover', 'outage', 'unheard'];

export function needsOf(view: View): Need[] {
  const { status } = view;
  const isChanging = Object.values(status.groups).some((group) => serviceOf(group) === 'changing');
  const byLostNode = Map.groupBy(verdictOf(status).notes, (note) => lostNodeBehind(note, status));
  const listed = (byLostNode.get(undefined) ?? []).filter(({ kind, subject, traits }) => {
    const group = status.groups[subject];
    if (kind === 'down' && group !== undefined) return startsSoonOn(group, status) === undefined;
    return traits.page !== 'transient' && !(isChanging && OF_FAILOVER.includes(kind));
  });
  return together(listed, (note) => shownParams(note, status))
    .map(({ finding: note, subjects }): Need => {
      const text =
        note.code === 'lost' ? lostText(view, note, byLostNode.get(note.subject)) : textOf(status, note, subjects);
      return { tone: note.traits.page === 'alarm' ? 'bad' : 'warn', note, ...text };
    })
    .sort((a, b) => Number(b.tone === 'bad') - Number(a.tone === 'bad'));
}

/** The lost node that causes a finding of a group; the first one if there are several. */
function lostNodeBehind({ kind, subject }: Note, { groups, nodes }: Status): string | undefined {
  const group = groups[subject];
  if (group === undefined) return undefined;
  const owner = group.owner ?? '';
  const isLost = (node: string) => nodes[node]?.joined && nodes[node].state === 'lost';
  if (kind === 'degraded') return runsOnPromises(group, nodes) ? owner : undefined;
  if (kind === 'unheard') return isLost(owner) ? owner : undefined;
  if (kind !== 'no-takeover' && kind !== 'outage') return undefined;
  return group.candidates.find(({ node }) => node !== owner && isLost(node))?.node;
}

export const hasNoEligibleNode = ({ candidates }: Group): boolean =>
  candidates.length > 0 && candidates.every(({ eligible }) => !eligible);

/** The data that {@link textOf} shows. */
function shownParams({ code, subject, params }: Note, { groups }: Status): unknown {
  const group = groups[subject];
  if (code === 'paused') return [params, group?.owner];
  if (code !== 'down' || group === undefined) return params;
  if (!hasNoEligibleNode(group)) return group.reason;
  return group.candidates.map(({ node, reasons }) => [node, reasons.filter(isViolation)]);
}

function textOf(status: Status, { code, subject, render }: Note, subjects: readonly string[]): Text {
  const group = status.groups[subject];
  const { maintenance } = status.nodes[subject] ?? {};
  const local = (text: string) => sentence(localTimes(text, status.at, group && quotedIn(group)), status);
  if (code === 'down' && group !== undefined) {
    if (!hasNoEligibleNode(group))
      return { title: `${are(subjects)} not served`, lines: group.reason === undefined ? [] : [local(group.reason)] };
    const lines = group.candidates.map((one) => rich`${bold(one.node)} ${blockerText(one, subject, status.at)}`);
    return { title: `No node can run ${names(subjects)}`, lines };
  }
  if (code === 'paused' && group?.paused !== undefined) {
    const { until, reason } = group.paused;
    const risk = `If ${group.owner ?? 'its node'} fails meanwhile, ${names(subjects)} stays down.`;
    return { title: `${are(subjects)} paused until ${clock(until, status.at)}`, lines: [`“${reason}”. ${risk}`] };
  }
  if (code === 'maintenance' && maintenance !== undefined) {
    const title = `${subject} is in maintenance until ${clock(maintenance.until, status.at)}`;
    return { title, lines: [`“${maintenance.reason}”. Its groups do not fail over.`] };
  }
  const { title, detail } = render(subjects, PAGE);
  const lines = detail === '' ? [] : [local(detail)];
  if (status.slot && (code === 'slot' || code === 'slot-overdue')) {
    const time = (at: string) => clock(at, status.at);
    lines.push(`Due back by ${time(status.slot.dueAt)} from the ${orderText(status.slot.order, time)}`);
    if (code === 'slot-overdue') lines.push(`Repair ${subject} and repeat the work, or free the slot.`);
  }
  return { title: local(title), lines };
}

/** An incident belongs to a node's present silence if it opened at most this long before the last report. */
const INCIDENT_MARGIN_MS = 60_000;

function lostText(
  { status, incidents }: View,
  { subject: node, text }: Note,
  consequences: readonly Note[] = [],
): Text {
  const { lastSeenMs = null, note: why } = status.nodes[node] ?? {};
  const last = incidents.find(({ from, state, cause }) => from === node && state === 'over' && cause !== 'released');
  const isNew =
    last !== undefined && Date.parse(status.at) - Date.parse(last.openedAt) <= (lastSeenMs ?? 0) + INCIDENT_MARGIN_MS;
  const having = (code: Note['code']) => consequences.flatMap((one) => (one.code === code ? one.subject : []));
  const [alone, exposed, there] = [having('no-takeover'), having('outage'), having('degraded')];
  const { slot } = status;
  const ifOff =
    slot?.node === node && slot.reboot === 'begun' && !slot.overdue
      ? 'A reboot is planned.'
      : 'Check the machine: its power, its network, its agent.';
  const advice =
    there.length === 0
      ? ifOff
      : `${names(there)} ${there.length === 1 ? 'keeps' : 'keep'} running there, as the node’s peers still reach it. Check its connection to the coordinator.`;
  const lines = [
    ...(isNew ? [`${storyText(last)}, out for ${span(last.outageMs ?? 0)} at most.`] : []),
    why === undefined ? advice : `${sentence(text, status)}.`,
    ...(alone.length === 0 ? [] : [`Until it is back, no other node could take over ${names(alone)}.`]),
    ...(exposed.length === 0 ? [] : [`Should the coordinator fail too, ${names(exposed)} would stop.`]),
  ];
  const title = lastSeenMs === null ? `${node} is silent` : `${node} has been silent for ${span(lastSeenMs)}`;
  return { title, lines: [lines.join(' ')], ...(isNew ? { incident: last.id } : {}) };
}

/** Reasons that make a node ineligible for a few seconds only. */
const TRANSIENT: readonly Reason['rule'][] = ['quarantine', 'outdated-config', 'unheard', 'epochs-unreported'];
/** If no node has started the group after this time, the cause is one that the status does not show. */
const SOON_MS = 30_000;

/** The node that is about to start an unserved group, so that no operator has to act yet. */
export function startsSoonOn(group: Group, { at, nodes }: Status): string | undefined {
  if (isFailoverSuspended(group, nodes) || group.halted !== undefined || group.down !== undefined) return undefined;
  if (group.reasonCode === 'awaits-fencing' || group.reasonCode === 'owner-too-old') return undefined;
  if (Date.parse(at) - Date.parse(group.unservedSince ?? group.since) > SOON_MS) return undefined;
  const inTime = group.candidates.find(
    ({ node, reasons }) =>
      node !== group.owner && reasons.filter(isViolation).every(({ rule }) => TRANSIENT.includes(rule)),
  );
  return successor(group) ?? inTime?.node;
}
