/**
 * What needs a person, worst first: the notes of `holdfast status`, with the consequences of a lost node told beside it instead of one by one, and
 * what other parts of the page already say left out.
 */

import type { Note } from '../../../messages/note.ts';
import { livesOnPromises, serviceOf } from '../../../messages/takeover.ts';
import { verdictOf } from '../../../messages/verdict.ts';
import type { Status } from '../../../schemas/api/status.ts';
import type { Group, View } from '../view.ts';
import { storyText } from './incidents.ts';
import { are, names, sentence } from './names.ts';
import { objections } from './objections.ts';
import { startsSoonOn } from './soon.ts';
import { clock, ownTimes, span } from './times.ts';
import { together } from './together.ts';

export interface Need {
  readonly tone: 'bad' | 'warn';
  readonly title: string;
  readonly lines: readonly string[];
  /** Its command becomes a button, or is shown to be typed. */
  readonly note: Note;
  /** The incident that tells more. */
  readonly incident?: string;
}

const ALARMS: readonly string[] = ['down', 'halted', 'restored', 'leftover'];
/** The heading tells these while they last. */
const IN_HEADING: readonly string[] = ['silent', 'starting', 'stopping', 'moving'];
/** Consequences of a node that is lost. */
const OF_LOST: readonly string[] = ['no-takeover', 'outage', 'unheard'];

export function needsOf(view: View): Need[] {
  const { status } = view;
  const { notes } = verdictOf(status);
  const isChanging = Object.values(status.groups).some((group) => serviceOf(group) === 'changing');
  const told = notes.filter((note) => {
    const { kind, subject = '' } = note;
    const group = status.groups[subject];
    if (kind === 'down' && group !== undefined && startsSoonOn(group, status) !== undefined) return false;
    if (IN_HEADING.includes(kind) || causeOf(note, status) !== undefined) return false;
    // while the cluster helps itself there is nothing to do, and what people watch stays where it is
    return !(isChanging && (kind === 'lost' || OF_LOST.includes(kind)));
  });
  const needs = told.map((note) =>
    needOf(view, note, note.kind === 'lost' ? notes.filter((other) => causeOf(other, status) === note.subject) : []),
  );
  return together(needs, status.groups).toSorted(alarmsFirst);
}

/** @returns the lost node that this follows from, the first of several: one that the group could run on. */
function causeOf({ kind, subject = '' }: Note, { groups, nodes }: Status): string | undefined {
  if (kind !== 'degraded' && !OF_LOST.includes(kind)) return undefined;
  const isLost = (node: string | null | undefined) => nodes[node ?? '']?.joined && nodes[node ?? '']?.state === 'lost';
  const { owner, candidates = [] } = groups[subject] ?? {};
  if (kind === 'degraded') {
    const group = groups[subject];
    return group !== undefined && livesOnPromises(group, nodes) ? (owner ?? undefined) : undefined;
  }
  if (kind === 'unheard') return isLost(owner) ? (owner ?? undefined) : undefined;
  return candidates.find(({ node }) => node !== owner && isLost(node))?.node;
}

const alarmsFirst = (a: Need, b: Need) => Number(b.tone === 'bad') - Number(a.tone === 'bad');

function needOf(view: View, note: Note, consequences: readonly Note[]): Need {
  const { status } = view;
  const { kind, subject = '' } = note;
  const tone = ALARMS.includes(kind) ? 'bad' : 'warn';
  const group = status.groups[subject];
  const { paused } = group ?? {};
  const { maintenance } = status.nodes[subject] ?? {};
  if (kind === 'down' && group !== undefined) return { tone, note, ...downText(view, subject, group) };
  if (kind === 'lost') return { tone, note, ...lostText(view, note, subject, consequences) };
  if (kind === 'paused' && paused !== undefined) {
    const risk = `If ${group?.owner ?? 'its node'} fails meanwhile, ${subject} stays down.`;
    const title = `${subject} is paused until ${clock(paused.until, status.at)}`;
    return { tone, note, title, lines: [`“${paused.reason}”. ${risk}`] };
  }
  if (kind === 'maintenance' && maintenance !== undefined) {
    const title = `${subject} is in maintenance until ${clock(maintenance.until, status.at)}`;
    return { tone, note, title, lines: [`“${maintenance.reason}”. Nobody takes over what it runs.`] };
  }
  const [head = '', ...rest] = calm(ownTimes(note.text, status.at)).split(/(?<=[^ ]{2})(?:: |; )/);
  return {
    tone,
    note,
    title: sentence(head, status),
    lines: rest.length === 0 ? [] : [sentence(rest.join('; '), status)],
  };
}

/** The command line shouts what is dangerous; here the colour does. */
const calm = (text: string) => text.replace(/\b[A-Z]{2,}(?: [A-Z]{2,})+\b/g, (words) => words.toLowerCase());

function downText({ status }: View, name: string, group: Group): Pick<Need, 'title' | 'lines'> {
  const nobody = group.candidates.length > 0 && group.candidates.every(({ eligible }) => !eligible);
  const lines = group.candidates
    .filter(({ eligible }) => !eligible)
    .map((candidate) => `**${candidate.node}** ${objections(candidate, name, status.at).join('; ')}`);
  const reason = group.reason === undefined ? [] : [sentence(ownTimes(group.reason, status.at), status)];
  return { title: nobody ? `No node can run ${name}` : `${name} is not served`, lines: nobody ? lines : reason };
}

function lostText(
  view: View,
  note: Note,
  node: string,
  notes: readonly Note[],
): Pick<Need, 'title' | 'lines' | 'incident'> {
  const { status, incidents } = view;
  const { lastSeenMs = null, note: why } = status.nodes[node] ?? {};
  const told = incidents.find(({ from, state, cause }) => from === node && state === 'over' && cause !== 'released');
  const isNew =
    told !== undefined && Date.parse(status.at) - Date.parse(told.openedAt) <= (lastSeenMs ?? 0) + JUST_BEFORE_MS;
  const about = (kind: string) => notes.flatMap((one) => (one.kind === kind && one.subject ? [one.subject] : []));
  const [alone, exposed, there] = [about('no-takeover'), about('outage'), about('degraded')];
  const lines = [
    ...(isNew ? [`${storyText(told)}, out for ${span(told.outageMs ?? 0)} at most.`] : []),
    why === undefined
      ? there.length === 0
        ? 'Look at the machine: its power, its network, its agent.'
        : `${names(there)} ${there.length === 1 ? 'runs' : 'run'} on there, as other nodes still hear it. Look at its way to the coordinator.`
      : `${sentence(ownTimes(note.text), status)}.`,
    ...(alone.length === 0 ? [] : [`Until it is back, no other node could take over ${names(alone)}.`]),
    ...(exposed.length === 0 ? [] : [`Should the coordinator fail too, ${names(exposed)} would stop.`]),
  ];
  const title = lastSeenMs === null ? `${are([node])} silent` : `${node} has been silent for ${span(lastSeenMs)}`;
  return { title, lines: [lines.join(' ')], ...(isNew ? { incident: told.id } : {}) };
}

/** An incident opens when the lease of the silent node ends. */
const JUST_BEFORE_MS = 60_000;
