/** The first thing to read: is everything served, and if not, since when and must somebody get up? */

import { isAtWork } from '../../../messages/operations.ts';
import { isServed, lacksSuccessor, serviceOf, staysPut } from '../../../messages/takeover.ts';
import { verdictOf } from '../../../messages/verdict.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { Group, Tone, View } from '../view.ts';
import { isDown } from './cells.ts';
import { are, names } from './names.ts';
import { needsOf, startsSoonOn } from './needs.ts';
import { ended, operationText } from './operations.ts';
import { span } from './times.ts';

export interface Headline {
  readonly tone: Tone;
  readonly title: string;
  readonly text: string;
  /** What goes on and can be taken back. */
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
  const unheard = groups.filter(([, group]) => serviceOf(group) === 'unheard');
  if (unheard.length > 0) return unheardText(unheard);
  const { level, text } = verdictOf(status);
  if (status.revision === 0 || groups.length === 0)
    return { tone: 'off', title: 'Nothing is configured yet', text: 'Say what is meant to run, on the page Config.' };
  const stopped = groups.filter(([, { state }]) => state === 'stopped').map(([name]) => name);
  // or somebody wonders why they do not answer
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

function notServed(view: View, down: readonly (readonly [string, Group])[], all: number): Headline {
  const now = Date.parse(view.status.at);
  const since = down.flatMap(([, { unservedSince }]) =>
    unservedSince === undefined ? [] : [Date.parse(unservedSince)],
  );
  const held = since.length === 0 ? '' : `For ${span(now - Math.min(...since))} now. `;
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

/** Their nodes are silent for good, and a pause or maintenance keeps others from taking over. */
function unheardText(unheard: readonly (readonly [string, Group])[]): Headline {
  const groups = names(unheard.map(([name]) => name));
  const owners = [...new Set(unheard.flatMap(([, { owner }]) => owner ?? []))];
  return {
    tone: 'warn',
    title: `Nobody knows whether ${groups} ${unheard.length === 1 ? 'is' : 'are'} served`,
    text: `${are(owners)} silent, and nobody takes over during a pause or maintenance.`,
  };
}

function changingText(view: View, changing: readonly (readonly [string, Group])[]): Headline {
  const { status, operations } = view;
  const groups = changing.map(([name]) => name);
  const operation = operations.find(
    (one) => isAtWork(one) && (one.kind === 'standby' || (one.group !== null && groups.includes(one.group))),
  );
  if (operation !== undefined) return { tone: 'busy', ...operationText(operation, view), operation };
  const now = Date.parse(status.at);
  const since = changing.flatMap(([, { unservedSince }]) =>
    unservedSince === undefined ? [] : [Date.parse(unservedSince)],
  );
  const so =
    since.length === 0
      ? 'That takes as long as the services need.'
      : `Not served for ${span(now - Math.min(...since))} so far. You need not do anything yet.`;
  const [, first] = changing[0] ?? [];
  if (first?.state === 'stopping') return { tone: 'busy', title: `${are(groups)} being stopped`, text: so };
  const owners = new Set(changing.map(([, { owner }]) => owner));
  const on = owners.size === 1 && first?.owner != null ? ` on ${first.owner}` : '';
  return { tone: 'busy', title: `${are(groups)} coming up${on}`, text: so };
}

/** For these seconds nobody knows, and the page says so. */
function silentText({ status }: View, node: string, silentMs: number | null): Headline {
  const has = Object.entries(status.groups).filter(([, group]) => group.owner === node);
  const stays = has.filter(([, group]) => staysPut(group, status.nodes));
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

/** Groups that a single failure would leave without a node, by what fails. */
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

/** At three in the morning: may this wait? */
function nextFailure(view: View): string {
  if (view.status.usage?.exceeds !== undefined) return 'When Cloudflare’s limit is reached, nothing fails over.';
  const fatal = lostBy(view);
  if (fatal.length > 0) return failsAsWell(fatal, ' as well');
  const alone = Object.entries(view.status.groups).filter(
    ([, group]) => isServed(group.state) && lacksSuccessor(group),
  );
  if (alone.length > 0) return `No other node could take over ${names(alone.map(([name]) => name))}.`;
  return view.failures === undefined ? '' : 'It can wait: if one more thing fails, everything is still served.';
}

function failsAsWell(fatal: ReturnType<typeof lostBy>, also: string): string {
  // machines fail more often than the coordinator
  const [first] = fatal.toSorted(
    (a, b) => Number(a.node === null) - Number(b.node === null) || b.groups.length - a.groups.length,
  );
  return first === undefined ? '' : `If ${first.node ?? 'the coordinator'} fails${also}, ${are(first.groups)} down.`;
}

/** What is not as usual, worst first; the list below has the rest. */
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
  return needs === 1 ? 'but 1 thing needs a look' : `but ${needs} things need a look`;
}
