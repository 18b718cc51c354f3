/** `why` as text: every candidate with its reasons, and the last grant. Pure. */

import { causeText } from '../../messages/incident.ts';
import { orderText } from '../../messages/order.ts';
import { onText } from '../../messages/place.ts';
import { briefReason, showsDetail } from '../../messages/reason-parts.ts';
import { reasonLines, reasonText } from '../../messages/reasons.ts';
import { whatWouldChange } from '../../messages/remedies.ts';
import { plainText } from '../../messages/spans.ts';
import { serviceOf } from '../../messages/takeover.ts';
import type { Why } from '../../schemas/api/api.ts';
import type { Candidate, Decision, Reason } from '../../schemas/api/decisions.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { someOf, stateText } from '../../schemas/phrases.ts';
import type { Io } from '../io.ts';
import { oneLine } from './format.ts';
import { candidateTable, everywhereText } from './status.ts';

export function whyText(why: Why, only: string | undefined, io: Pick<Io, 'paint'>): string {
  const candidates = only === undefined ? why.candidates : why.candidates.filter(({ node }) => node === only);
  const { everywhere } = why;
  const nodes =
    everywhere === undefined ? candidateTable(why.group, candidates, why.owner) : everywhereText(everywhere, io, only);
  const parts = [headline({ ...why, reason: briefReason(why, why.group, candidates) }, io), nodes];
  const orders = (why.orders ?? []).filter(
    ({ action, subject }) => action !== 'drain' || subject === (only ?? subject),
  );
  if (orders.length > 0) parts.push(['Orders in force:', ...orders.map((one) => oneLine(orderText(one)))].join('\n  '));
  if (everywhere !== undefined) return parts.join('\n\n');
  if (only !== undefined) {
    const changes = whatWouldChange(why, only).map(plainText).map(oneLine);
    if (changes.length > 0) parts.push(`For ${only} to be chosen:\n${changes.map((text) => `  ${text}`).join('\n')}`);
  }
  if (only === undefined && why.lastGrant !== null) parts.push(lastGrantText(why.lastGrant, candidates));
  const refusals = why.refusals.filter((one) => (only === undefined || one.node === only) && !isRoutine(one));
  if (refusals.length > 0) parts.push(`Refused since then:\n${refusals.map(refusalLine).join('\n')}`);
  return parts.join('\n\n');
}

function headline(why: Why, { paint }: Pick<Io, 'paint'>): string {
  const aside = `${pausedLine(why)}${maintenanceLine(why)}`;
  // The line about the pause or maintenance fully explains a group whose owner is silent.
  const isExplained = why.reason === undefined || (serviceOf(why) === 'unheard' && aside !== '');
  // For a running group, `reason` names a problem and not the cause of its state.
  const link = why.state === 'running' ? 'but' : 'because';
  const start = why.state === 'stopped' ? `; \`holdfast group start ${why.group}\` starts it` : '';
  const reason = `${isExplained ? '' : `\n  ${link} ${oneLine(why.reason ?? '')}${start}`}${aside}`;
  const is = stateText(why.state);
  if (why.everywhere !== undefined) {
    const where = why.state === 'running' ? onText(why) : `: it runs${onText(why)}`;
    return `${paint('bold', why.group)} ${is}${where}${isInTable(why) ? aside : reason}`;
  }
  const nowhere = why.reasonCode === 'awaits-fencing' ? '' : ' and runs nowhere';
  if (why.owner === null) return `${paint('bold', why.group)} ${is}${nowhere}${reason}`;
  const hold = why.halted?.kind === 'hold' ? `, ${paint('red', 'ON HOLD')},` : '';
  const name = paint('bold', why.group);
  const where = `on ${why.owner}, epoch ${why.epoch}`;
  if (why.down !== undefined)
    return `${name} is ${paint('red', 'not served')} ${where}: ${why.down.join(', ')} does not run, and is not restarted meanwhile${reason}`;
  if (serviceOf(why) === 'unheard') return `${name} was last reported running ${where}; ${noContactText(why)}${reason}`;
  return `${name} is ${why.state}${hold} ${where}${reason}`;
}

/** True if the instance table of an `everywhere` group already shows the reason. */
function isInTable({ state, everywhere }: Why): boolean {
  const isWanted = state !== 'stopping' && state !== 'stopped';
  return isWanted && Object.values(everywhere?.nodes ?? {}).some(({ reason }) => reason !== undefined);
}

/** For a group whose owner is silent. */
function noContactText({ owner, candidates, unheardMs, state, paused }: Why): string {
  const silence = `${owner} has not answered for ${formatElapsed(unheardMs ?? 0)}`;
  if (state === 'waiting' || paused !== undefined) return `${silence}, and may still run it`;
  const next = candidates.find(({ node, eligible }) => eligible && node !== owner)?.node ?? 'nobody';
  return `${silence}; if that lasts, ${next} takes it over`;
}

function maintenanceLine({ owner, candidates }: Why): string {
  const reasons = candidates.find(({ node }) => node === owner)?.reasons ?? [];
  const maintenance = reasons.find((reason) => reason.rule === 'maintenance');
  if (maintenance === undefined || owner === null) return '';
  return `\n  ${owner} is in maintenance until ${maintenance.until} (${oneLine(maintenance.detail)}): nothing there is started, stopped or taken over; \`holdfast node ready ${owner}\` ends it`;
}

function pausedLine({ group, paused }: Why): string {
  if (paused === undefined) return '';
  return `\n  paused until ${paused.until} (${oneLine(paused.reason)}): nothing is started, stopped or taken over; \`holdfast group resume ${group}\` ends it`;
}

/** True if the claim only lost a race, which explains nothing. */
function isRoutine({ reasons }: Decision): boolean {
  return reasons.length > 0 && reasons.every(({ rule }) => rule === 'renewal-not-newest' || rule === 'owner-has-it');
}

function refusalLine(refusal: Decision): string {
  return `  ${refusal.at}  ${refusedBecause(refusal)}`;
}

export function refusedBecause(refusal: Decision): string {
  const reasons = refusal.reasons.map((reason) => reasonText(reason, refusal)).join('; ');
  return `${refusal.node}: ${oneLine(reasons) || 'no reason recorded'}`;
}

/** A candidate of a grant with its reasons. @param indent of all lines but the first. */
export function candidateLines(
  { node, reasons }: Decision['candidates'][number],
  group: string,
  indent: string,
  table: readonly Candidate[] = [],
): string {
  const isRepeated = (reason: Reason) => 'detail' in reason && showsDetail(table, reason.detail);
  const lines = reasonLines(reasons, { group, node }, isRepeated).map(oneLine);
  return `${node}: ${lines.join(`\n${indent}`) || 'no reason recorded'}`;
}

/** The last grant: why the lease was free, which node got it, and how long the group was not served. */
export function lastGrantText(grant: Decision, table: readonly Candidate[]): string {
  const before = grant.lastServedBy ?? grant.from;
  const from = before === undefined || before === grant.node ? '' : `${before} -> `;
  const start = grant.lastRenewalAt ?? grant.at;
  const after = (at: string) => `+${seconds(Date.parse(at) - Date.parse(start))} s`;
  const timeLine = (label: string, at: string) =>
    `  ${label.padEnd(14)}${at}${grant.lastRenewalAt === null ? '' : `  ${after(at)}`}`;
  const { fenced } = grant;
  const lines = [
    `Last change: ${grant.order === undefined ? '' : `${oneLine(orderText(grant.order))}\n  `}${causeText(grant)}`,
    `  ${from}${grant.node}, epoch ${grant.epoch}, decision ${grant.seq}`,
    ...(grant.lastRenewalAt === null ? [] : [`  last renewal  ${grant.lastRenewalAt}`]),
    ...actionsLine('stops', grant.stops),
    ...(fenced === undefined
      ? []
      : [timeLine('fence ordered', fenced.orderedAt), timeLine('proven off', fenced.provenAt)]),
    timeLine('granted', grant.at),
    ...actionsLine('starts', grant.starts),
    grant.runningAt === null
      ? '  running       not yet'
      : `  running       ${grant.runningAt}  ${after(grant.runningAt)}`,
    ...outageLine(grant),
  ];
  const others = grant.candidates.filter((candidate) => candidate.node !== grant.node);
  if (others.length === 0) return lines.join('\n');
  const passedOver = others.map((candidate) => `    ${candidateLines(candidate, grant.group, '      ', table)}`);
  return [...lines, '  passed over then:', ...passedOver].join('\n');
}

const seconds = (ms: number) => (ms / 1_000).toFixed(2);

/** How long each resource took, in their order. */
function actionsLine(what: 'starts' | 'stops', actions: Decision['starts']): string[] {
  if (actions === undefined) return [];
  const each = actions.map(({ resource, ms }) => `${resource} ${seconds(ms)} s`);
  return [`  ${what.padEnd(12)}  ${someOf(each, ', ')}`];
}

/**
 * The time from the last proof of service to the report that the group runs again. For a lost owner, that proof is its
 * last renewal.
 */
function outageLine({ lastServedAt, lastRenewalAt, runningAt, cause }: Decision): string[] {
  const since = lastServedAt ?? lastRenewalAt;
  if (since === null || runningAt === null || cause === 'first-start') return [];
  const from = since === lastRenewalAt ? 'last renewal' : 'last served';
  const ms = Math.max(0, Date.parse(runningAt) - Date.parse(since));
  return [`  outage        ${seconds(ms)} s at most (${from} to running)`];
}
