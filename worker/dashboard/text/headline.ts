/** The headings of the cluster and of a group: service state, length of an outage, and whether an operator must act. */

import { type FindingCode, findingsOf } from '../../../messages/findings/index.ts';
import { isAtWork, title } from '../../../messages/operations.ts';
import { shareText } from '../../../messages/place.ts';
import { isFailoverSuspended, isServed, lacksSuccessor, successor } from '../../../messages/takeover.ts';
import { verdictOf } from '../../../messages/verdict.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { Group, Tone, View } from '../view.ts';
import { isDown } from './cells.ts';
import { addressesOf, are, clock, localTimesIn, names, sentence, span } from './format.ts';
import { hasNoEligibleNode, needsOf, startsSoonOn } from './needs.ts';

type Groups = readonly (readonly [name: string, group: Group])[];

interface Headline {
  readonly tone: Tone;
  /** Default: the colour of `tone`. */
  readonly colour?: Tone | 'soft';
  readonly title: string;
  readonly text: string;
  /** The running operation, which the user can cancel. */
  readonly operation?: Operation;
}

/** @returns lookups of the groups and nodes that have a finding with one of the given codes, in the status's order. */
function affectedIn(status: View['status']) {
  const findings = findingsOf(status);
  const among =
    <T>(all: Readonly<Record<string, T>>) =>
    (...codes: readonly FindingCode[]) =>
      Object.entries(all).filter(([name]) =>
        findings.some(({ code, subject }) => subject === name && codes.includes(code)),
      );
  return { groupsWith: among(status.groups), nodesWith: among(status.nodes) };
}

const namesOf = (entries: readonly (readonly [string, unknown])[]) => entries.map(([name]) => name);

export function headlineOf(view: View): Headline {
  const { status } = view;
  const { groupsWith, nodesWith } = affectedIn(status);
  const groups = Object.entries(status.groups);
  const stopped = namesOf(groups.filter(([, { state }]) => state === 'stopped'));
  const down = groupsWith('down', 'on-hold');
  if (down.length > 0) return notServed(view, down, stopped, groups.length);
  const changing = groupsWith('changing');
  if (changing.length > 0) return changingText(view, changing);
  const [silent] = nodesWith('silent');
  if (silent !== undefined) return silentText(view, silent[0], silent[1].lastSeenMs);
  const unreported = groupsWith('unheard');
  if (unreported.length > 0) return noContactText(unreported);
  const { level, text } = verdictOf(status);
  if (status.revision === 0 || groups.length === 0)
    return { tone: 'off', title: 'Nothing is configured yet', text: 'Define the groups on the Config page.' };
  // Name stopped groups, so that nobody takes them for an outage.
  const onPurpose = stopped.length === 0 ? '' : `${are(stopped)} stopped on purpose`;
  if (level === 'OK') {
    const others = stopped.length < groups.length ? 'Everything else is served. ' : '';
    const [title, rest] = onPurpose === '' ? ['Everything is served', ''] : [onPurpose, others];
    return { tone: 'ok', title, text: `${rest}${safety(view)}${ended(view)}`.trimEnd() };
  }
  const all = onPurpose === '' ? 'Everything' : 'Everything else';
  return {
    tone: 'warn',
    title: `${all} is served, ${but(view, text)}`,
    text: `${onPurpose === '' ? '' : `${onPurpose}. `}${nextFailure(view)}${ended(view)}`,
  };
}

/** The longest current outage among the groups, if any is known. */
function unservedFor({ status }: View, groups: Groups): string | undefined {
  const since = groups.flatMap(([, { unservedSince }]) => unservedSince ?? []).map(Date.parse);
  return since.length === 0 ? undefined : span(Date.parse(status.at) - Math.min(...since));
}

function notServed(view: View, down: Groups, stopped: readonly string[], all: number): Headline {
  const outage = unservedFor(view, down);
  const held = outage === undefined ? '' : `For ${outage} now. `;
  const served = down.length + stopped.length < all ? 'Everything else is served.' : 'Nothing else is configured.';
  const rest = stopped.length === 0 ? served : `${are(stopped)} stopped on purpose.`;
  const others = down.length === all && all > 1 ? 'None of the groups is.' : rest;
  const next = new Set(down.map(([, group]) => startsSoonOn(group, view.status)));
  const [node] = next;
  const who = next.size === 1 ? `${node} starts ${down.length === 1 ? 'it' : 'them'}` : 'They start';
  const soon = next.has(undefined) ? '' : `${who} in a moment: you need not do anything yet. `;
  return {
    tone: 'bad',
    title: `${are(namesOf(down))} not served`,
    text: `${held}${soon}${others}${ended(view)}`,
  };
}

/** For groups whose owner is lost while a pause or maintenance prevents failover. */
function noContactText(unreported: Groups): Headline {
  const groups = names(namesOf(unreported));
  const owners = [...new Set(unreported.flatMap(([, { owner }]) => owner ?? []))];
  return {
    tone: 'warn',
    title: `It is unknown whether ${groups} ${unreported.length === 1 ? 'is' : 'are'} served`,
    text: `${are(owners)} silent, and nobody takes over during a pause or maintenance.`,
  };
}

function changingText(view: View, changing: Groups): Headline {
  const groups = namesOf(changing);
  const operation = view.operations.find(
    (one) => isAtWork(one) && (one.kind === 'standby' || (one.group !== null && groups.includes(one.group))),
  );
  if (operation !== undefined) return { tone: 'busy', ...operationText(operation, view), operation };
  const outage = unservedFor(view, changing);
  const so =
    outage === undefined
      ? 'That takes as long as the services need.'
      : `Not served for ${outage} so far. You need not do anything yet.`;
  const [, first] = changing[0] ?? [];
  if (first?.state === 'stopping') return { tone: 'busy', title: `${are(groups)} being stopped`, text: so };
  const owners = new Set(changing.map(([, { owner }]) => owner));
  const on = owners.size === 1 && first?.owner != null ? ` on ${first.owner}` : '';
  return { tone: 'busy', title: `${are(groups)} coming up${on}`, text: so };
}

/** For the seconds in which a node's reports are overdue, but it is not lost yet. */
function silentText({ status }: View, node: string, silentMs: number | null): Headline {
  const has = Object.entries(status.groups).filter(([, group]) => group.owner === node);
  const stays = has.filter(([, group]) => isFailoverSuspended(group, status.nodes));
  const next =
    has.length === 0
      ? 'It runs nothing.'
      : `If it stays silent, ${are(namesOf(has))} taken over in a moment. You need not do anything yet.`;
  return {
    tone: 'busy',
    title: `${node} has not answered${silentMs === null ? ' yet' : ` for ${span(silentMs)}`}`,
    text: stays.length > 0 ? `${names(namesOf(stays))} may still run there, and nobody takes over meanwhile.` : next,
  };
}

/** Names the single failure that would leave the most groups unserved. Undefined if none would leave any. */
function worstFailureText({ status, failures }: View, also = ''): string | undefined {
  const fatal = (failures?.failures ?? []).flatMap(({ node, groups }) => {
    const lost = Object.entries(groups).filter(
      ([name, { how }]) => how === 'down' && isServed(status.groups[name]?.state),
    );
    return lost.length === 0 ? [] : { node, lost: namesOf(lost) };
  });
  // machines fail more often than the coordinator
  const [worst] = fatal.toSorted(
    (a, b) => Number(a.node === null) - Number(b.node === null) || b.lost.length - a.lost.length,
  );
  return worst && `If ${worst.node ?? 'the coordinator'} fails${also}, ${are(worst.lost)} down.`;
}

function safety(view: View): string {
  if (view.failures === undefined) return '';
  return (
    worstFailureText(view) ?? 'If any one node fails, or the coordinator, everything is served again within seconds.'
  );
}

/** Says whether the repair can wait, judging by the impact of one more failure. */
function nextFailure(view: View): string {
  if (view.status.usage?.exceeds !== undefined) return 'When Cloudflare’s limit is reached, nothing fails over.';
  const worst = worstFailureText(view, ' as well');
  if (worst !== undefined) return worst;
  const alone = Object.entries(view.status.groups).filter(
    ([, group]) => isServed(group.state) && lacksSuccessor(group),
  );
  if (alone.length > 0) return `No other node could take over ${names(namesOf(alone))}.`;
  return view.failures === undefined ? '' : 'It can wait: after one more failure, everything is still served.';
}

/** The worst problem, as a clause of the heading. The list of findings has the rest. */
function but(view: View, verdict: string): string {
  const { status } = view;
  const { groupsWith, nodesWith } = affectedIn(status);
  const lost = namesOf(nodesWith('lost', 'not-started'));
  if (lost.length > 0) return `but ${are(lost)} silent`;
  const degraded = namesOf(groupsWith('degraded'));
  if (degraded.length > 0) return `but ${names(degraded)} only in part`;
  const paused = namesOf(groupsWith('paused'));
  if (paused.length > 0) return `but ${are(paused)} paused`;
  const inMaintenance = namesOf(nodesWith('maintenance'));
  if (inMaintenance.length > 0) return `but ${are(inMaintenance)} in maintenance`;
  const drained = namesOf(Object.entries(status.nodes).filter(([, { state }]) => state === 'standby'));
  if (drained.length > 0) return `but ${are(drained)} drained`;
  const needs = needsOf(view).length;
  if (needs === 0) return `but ${verdict}`;
  return needs === 1 ? 'but 1 finding needs attention' : `but ${needs} findings need attention`;
}

export function groupHeadline(name: string, group: Group, view: View): Headline {
  const { status, operations } = view;
  const { state, owner, paused, reason, everywhere, unservedSince } = group;
  const now = Date.parse(status.at);
  const why = reason === undefined ? '' : `${sentence(localTimesIn(status, reason), status)}.`;
  if (state === 'stopped')
    return {
      tone: 'off',
      colour: 'soft',
      title: `${name} is stopped on purpose`,
      text: 'It starts when somebody starts it.',
    };
  if (isDown(group)) {
    const since = unservedSince === undefined ? '' : `For ${span(now - Date.parse(unservedSince))} now. `;
    const text = hasNoEligibleNode(group) ? 'No node can run it now. Below is why, and what would help.' : why;
    return { tone: 'bad', title: `${name} is not served`, text: `${since}${text}` };
  }
  const operation = operations.find((one) => isAtWork(one) && one.group === name);
  if (operation !== undefined) return { tone: 'busy', ...operationText(operation, view) };
  const address = addressesOf(group);
  const at = address === '' ? 'For' : `At ${address}, for`;
  const lasts = `${at} ${span(now - Date.parse(group.since))}.`;
  const done = ended(view, name);
  if (everywhere !== undefined) {
    const title = `${name} runs on ${shareText(everywhere)}`;
    return { tone: state === 'running' ? 'ok' : 'warn', title, text: `${lasts} ${why}${done}` };
  }
  if (!isServed(state))
    return { tone: 'busy', title: `${name} is ${state}${owner === null ? '' : ` on ${owner}`}`, text: why };
  const title = `${name} runs ${state === 'degraded' ? 'in part ' : ''}on ${owner}`;
  if (paused !== undefined) {
    const until = `Paused until ${clock(paused.until, status.at)}: “${paused.reason}”. Nobody takes over.`;
    return { tone: 'pause', colour: 'warn', title, text: `${lasts} ${until}${done}` };
  }
  const next = isFailoverSuspended(group, status.nodes) ? undefined : successor(group);
  const then = next === undefined ? 'No other node could take over now.' : `If ${owner} fails, ${next} takes over.`;
  const tone = next === undefined || state === 'degraded' ? 'warn' : 'ok';
  return { tone, title, text: `${lasts} ${state === 'degraded' ? `${why} ` : ''}${then}${done}` };
}

/** How long a result stays in the heading. */
const RESULT_SHOWN_MS = { succeeded: 15_000, failed: 60_000 };

function operationText(operation: Operation, { status }: View): { title: string; text: string } {
  const { kind, group, node, progress, restart } = operation;
  const text = `${sentence(localTimesIn(status, progress), status)}.`;
  if (restart !== undefined) return { title: `${group} restarts`, text };
  if (operation.roundTrip !== undefined) return { title: `${group} is in a drill`, text };
  const titles = {
    move: `${group} is moving${node === null ? '' : ` to ${node}`}`,
    standby: `${node} is being drained`,
    stop: `${group} is being stopped`,
    start: `${group} is starting`,
  };
  return { title: titles[kind], text };
}

/** The result of an operation that has just finished. @param of limits it to one group. */
function ended({ status, operations }: View, of?: string): string {
  const now = Date.parse(status.at);
  const last = operations.find(({ state, finishedAt, group, drill }) => {
    if (drill !== undefined || (of !== undefined && group !== of)) return false;
    const shownMs = RESULT_SHOWN_MS[state === 'succeeded' ? 'succeeded' : 'failed'];
    return finishedAt !== null && now - Date.parse(finishedAt) < shownMs;
  });
  if (last === undefined) return '';
  const what = ` The ${title({ ...last, node: last.group === null ? last.node : null, ...(last.restart && { restart: {} }) })}`;
  if (last.state === 'succeeded') return `${what} is done.`;
  return last.state === 'cancelled'
    ? `${what} was cancelled.`
    : `${what} failed: ${localTimesIn(status, last.progress)}.`;
}
