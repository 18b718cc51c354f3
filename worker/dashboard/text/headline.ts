/** The headings of the cluster and of a group: service state, length of an outage, and whether an operator must act. */
import { isAtWork, title } from '../../../messages/operations.ts';
import { shareText } from '../../../messages/place.ts';
import { isFailoverSuspended, isServed, lacksSuccessor, serviceOf, successor } from '../../../messages/takeover.ts';
import { verdictOf } from '../../../messages/verdict.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { Group, Tone, View } from '../view.ts';
import { isDown } from './cells.ts';
import { addressesOf, are, clock, localTimes, names, sentence, span } from './format.ts';
import { hasNoEligibleNode, needsOf, startsSoonOn } from './needs.ts';

interface Headline {
  readonly tone: Tone;
  /** Default: the colour of `tone`. */
  readonly colour?: Tone | 'soft';
  readonly title: string;
  readonly text: string;
  /** The running operation, which the user can cancel. */
  readonly operation?: Operation;
}

export function headlineOf(view: View): Headline {
  const { status } = view;
  const groups = Object.entries(status.groups);
  const down = groups.filter(([, group]) => isDown(group));
  if (down.length > 0) return notServed(view, down, groups.length);
  const changing = groups.filter(([, group]) => serviceOf(group) === 'changing');
  if (changing.length > 0) return changingText(view, changing);
  const silent = Object.entries(status.nodes).find(([, node]) => node.silent === true);
  if (silent !== undefined) return silentText(view, silent[0], silent[1].lastSeenMs);
  const unreported = groups.filter(([, group]) => serviceOf(group) === 'unheard');
  if (unreported.length > 0) return noContactText(unreported);
  const { level, text } = verdictOf(status);
  if (status.revision === 0 || groups.length === 0)
    return { tone: 'off', title: 'Nothing is configured yet', text: 'Define the groups on the Config page.' };
  const stopped = groups.filter(([, { state }]) => state === 'stopped').map(([name]) => name);
  // Name stopped groups, so that nobody takes them for an outage.
  const onPurpose = stopped.length === 0 ? '' : `${are(stopped)} stopped on purpose`;
  if (level === 'OK') {
    const [title, rest] = onPurpose === '' ? ['Everything is served', ''] : [onPurpose, elseServed(view)];
    return { tone: 'ok', title, text: `${rest}${safety(view)}${ended(view)}`.trimEnd() };
  }
  const all = onPurpose === '' ? 'Everything' : 'Everything else';
  return {
    tone: 'warn',
    title: `${all} is served, ${but(view, text)}`,
    text: `${onPurpose === '' ? '' : `${onPurpose}. `}${nextFailure(view)}${ended(view)}`,
  };
}

const elseServed = ({ status }: View) =>
  Object.values(status.groups).some(({ state }) => state !== 'stopped') ? 'Everything else is served. ' : '';

/** The longest current outage among the groups, if any is known. */
function unservedFor({ status }: View, groups: readonly (readonly [string, Group])[]): string | undefined {
  const since = groups.flatMap(([, { unservedSince }]) => unservedSince ?? []).map(Date.parse);
  return since.length === 0 ? undefined : span(Date.parse(status.at) - Math.min(...since));
}

function notServed(view: View, down: readonly (readonly [string, Group])[], all: number): Headline {
  const outage = unservedFor(view, down);
  const held = outage === undefined ? '' : `For ${outage} now. `;
  const stopped = Object.entries(view.status.groups).flatMap(([name, { state }]) =>
    state === 'stopped' ? [name] : [],
  );
  const served = down.length + stopped.length < all ? 'Everything else is served.' : 'Nothing else is configured.';
  const rest = stopped.length === 0 ? served : `${are(stopped)} stopped on purpose.`;
  const others = down.length === all && all > 1 ? 'None of the groups is.' : rest;
  const next = new Set(down.map(([, group]) => startsSoonOn(group, view.status)));
  const [node] = next;
  const who = next.size === 1 ? `${node} starts ${down.length === 1 ? 'it' : 'them'}` : 'They start';
  const soon = next.has(undefined) ? '' : `${who} in a moment: you need not do anything yet. `;
  return {
    tone: 'bad',
    title: `${are(down.map(([name]) => name))} not served`,
    text: `${held}${soon}${others}${ended(view)}`,
  };
}

/** For groups whose owner is lost while a pause or maintenance prevents failover. */
function noContactText(unreported: readonly (readonly [string, Group])[]): Headline {
  const groups = names(unreported.map(([name]) => name));
  const owners = [...new Set(unreported.flatMap(([, { owner }]) => owner ?? []))];
  return {
    tone: 'warn',
    title: `It is unknown whether ${groups} ${unreported.length === 1 ? 'is' : 'are'} served`,
    text: `${are(owners)} silent, and nobody takes over during a pause or maintenance.`,
  };
}

function changingText(view: View, changing: readonly (readonly [string, Group])[]): Headline {
  const groups = changing.map(([name]) => name);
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
      : `If it stays silent, ${are(has.map(([name]) => name))} taken over in a moment. You need not do anything yet.`;
  return {
    tone: 'busy',
    title: `${node} has not answered${silentMs === null ? ' yet' : ` for ${span(silentMs)}`}`,
    text:
      stays.length > 0
        ? `${names(stays.map(([name]) => name))} may still run there, and nobody takes over meanwhile.`
        : next,
  };
}

/** For each single failure, the groups that it would leave unserved. */
function lostBy(view: View): { readonly node: string | null; readonly groups: readonly string[] }[] {
  return (view.failures?.failures ?? []).flatMap(({ node, groups }) => {
    const gone = Object.entries(groups).flatMap(([name, { how }]) =>
      how === 'down' && isServed(view.status.groups[name]?.state) ? [name] : [],
    );
    return gone.length === 0 ? [] : [{ node, groups: gone }];
  });
}

function safety(view: View): string {
  if (view.failures === undefined) return '';
  const fatal = lostBy(view);
  if (fatal.length === 0)
    return 'If any one node fails, or the coordinator, everything is served again within seconds.';
  return failsAsWell(fatal, '');
}

/** Says whether the repair can wait, judging by the impact of one more failure. */
function nextFailure(view: View): string {
  if (view.status.usage?.exceeds !== undefined) return 'When Cloudflare’s limit is reached, nothing fails over.';
  const fatal = lostBy(view);
  if (fatal.length > 0) return failsAsWell(fatal, ' as well');
  const alone = Object.entries(view.status.groups).filter(
    ([, group]) => isServed(group.state) && lacksSuccessor(group),
  );
  if (alone.length > 0) return `No other node could take over ${names(alone.map(([name]) => name))}.`;
  return view.failures === undefined ? '' : 'It can wait: after one more failure, everything is still served.';
}

function failsAsWell(fatal: ReturnType<typeof lostBy>, also: string): string {
  // machines fail more often than the coordinator
  const [first] = fatal.toSorted(
    (a, b) => Number(a.node === null) - Number(b.node === null) || b.groups.length - a.groups.length,
  );
  return first === undefined ? '' : `If ${first.node ?? 'the coordinator'} fails${also}, ${are(first.groups)} down.`;
}

/** The worst problem, as a clause of the heading. The list of findings has the rest. */
function but(view: View, verdict: string): string {
  const { status } = view;
  const nodes = Object.entries(status.nodes);
  const groups = Object.entries(status.groups);
  const named = (found: readonly (readonly [string, unknown])[]) => found.map(([name]) => name);
  const lost = named(nodes.filter(([, { state, joined }]) => state === 'lost' && joined));
  if (lost.length > 0) return `but ${are(lost)} silent`;
  const degraded = named(groups.filter(([, { state }]) => state === 'degraded'));
  if (degraded.length > 0) return `but ${names(degraded)} only in part`;
  const paused = named(groups.filter(([, group]) => group.paused !== undefined));
  if (paused.length > 0) return `but ${are(paused)} paused`;
  const inMaintenance = named(nodes.filter(([, node]) => node.maintenance !== undefined));
  if (inMaintenance.length > 0) return `but ${are(inMaintenance)} in maintenance`;
  const drained = named(nodes.filter(([, { state }]) => state === 'standby'));
  if (drained.length > 0) return `but ${are(drained)} drained`;
  const needs = needsOf(view).length;
  if (needs === 0) return `but ${verdict}`;
  return needs === 1 ? 'but 1 finding needs attention' : `but ${needs} findings need attention`;
}

export function groupHeadline(name: string, group: Group, view: View): Headline {
  const { status, operations } = view;
  const { state, owner, paused, reason, everywhere, unservedSince } = group;
  const now = Date.parse(status.at);
  const why = reason === undefined ? '' : `${sentence(localTimes(reason, status.at), status)}.`;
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
  const text = `${sentence(localTimes(progress), status)}.`;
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
  const what = ` The ${title({ ...last, node: last.kind === 'standby' ? last.node : null, ...(last.restart && { restart: {} }) })}`;
  if (last.state === 'succeeded') return `${what} is done.`;
  return last.state === 'cancelled' ? `${what} was cancelled.` : `${what} failed: ${localTimes(last.progress)}.`;
}
