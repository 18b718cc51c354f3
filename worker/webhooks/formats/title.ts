/** The short title of a notice, for a phone. */

import type { Notice } from '../../../schemas/api/webhook.ts';
import { formatElapsed } from '../../../schemas/duration.ts';
import { someOf, withTimestamps } from '../../../schemas/phrases.ts';
import { operationResult } from './alarm.ts';

type Phrase = (notice: Notice & { readonly what: string; readonly is: string; readonly where: string }) => string;

/** Titles by event kind. Other events use their kind as the title. */
const PHRASES: Readonly<Record<string, Phrase>> = {
  failover: ({ groups = [], from, to, what }) =>
    to === undefined || from === null || from === to
      ? `${what} ${groups.length > 1 ? 'run' : 'runs'} again`
      : `${what} failed over to ${to}`,
  'group.running': ({ what, where }) => `${what} runs on ${where}`,
  'group.granted': ({ what, where }) => `${where} takes ${what}`,
  'group.waiting': ({ what, is }) => `${what} ${is} not served`,
  'group.failed': ({ what, is }) => `${what} ${is} not served`,
  'group.degraded': ({ what, is }) => `${what} ${is} degraded`,
  'group.stopped': ({ what, is }) => `${what} ${is} stopped`,
  'group.held': ({ what, is }) => `${what} ${is} on hold`,
  'node.lost': ({ where }) => `${where} is lost`,
  'node.fenced': ({ where }) => `${where} was fenced`,
  'node.fence-failed': ({ where }) => `${where} could not be fenced`,
  'device.failed': ({ where }) => `a power device of ${where} has failed`,
  'device.healthy': ({ where }) => `a power device of ${where} no longer fails`,
  'slot.overdue': ({ where }) => `the maintenance of ${where} has not finished`,
  'slot.released': ({ where }) => `the maintenance of ${where} is over`,
  'node.removed': ({ where }) => `${where} was removed`,
  'node.returned': ({ where }) => `${where} is back`,
  'node.refuses': ({ where, what, group, groups = [] }) =>
    `${where} could not take over${group === undefined ? '' : ` ${groups.length > 1 ? what : group}`}`,
  'agent.state-not-writable': ({ where }) => `${where} could start nothing`,
  'node.accepts': ({ where }) => `${where} could take over again`,
  'resource.stop-failed': ({ what, where }) => `${what} does not stop on ${where}`,
  'resource.warning': ({ what, where }) => `${what} has a warning on ${where}`,
  'resource.warning-cleared': ({ what, where }) => `the warning of ${what} on ${where} is cleared`,
  'agent.guard-lost': ({ where }) => `${where} has lost its guard`,
  'coordinator.limit-near': () => 'Cloudflare’s free plan is running out',
  'coordinator.restored': () => 'the coordinator was restored',
  'invariant.broken': () => 'Holdfast has detected an internal bug',
  'copy.current': ({ what, where }) => `the replica of ${what} on ${where} is up to date again`,
  'agent.watchdog-free': ({ where }) => `${where} has its watchdog again`,
  'copy.split-brain': ({ what }) => `${what}: split brain`,
  'operation.finished': (notice) => {
    const { type, state, scheduled } = operationResult(notice);
    if (type === 'trial' && state === 'failed' && !scheduled) return 'a document was not confirmed';
    const target = notice.what || notice.node;
    return `${scheduled ? 'scheduled ' : ''}${type} ${state}${target === undefined ? '' : `: ${target}`}`;
  },
  'webhook.disabled': () => 'a webhook is disabled',
  // A ping with a sequence number replaces a notice that the receiver rejected.
  'test.ping': ({ seq }) => (seq === 0 ? 'a test, nothing has happened' : 'a notice was refused'),
};

export function titleOf(notice: Notice): string {
  const { cluster, kind, group, groups = [], resource, node } = notice;
  const what =
    groups.length > 1 ? someOf(groups, ', ') : [group, resource].filter((part) => part !== undefined).join('/');
  const is = groups.length > 1 ? 'are' : 'is';
  const phrase = PHRASES[kind];
  if (phrase !== undefined) return `${cluster}: ${phrase({ ...notice, what, is, where: node ?? 'a node' })}`;
  const subject = [what, node].filter((part) => part !== undefined && part !== '').join(' on ');
  return `${cluster}: ${kind}${subject === '' ? '' : ` ${subject}`}`;
}

const MINUTE_MS = 60_000;

/** `outage 4.2 s at most` */
export const outageText = (outageMs: number): string =>
  `outage ${outageMs < MINUTE_MS ? `${(outageMs / 1_000).toFixed(1)} s` : formatElapsed(outageMs)} at most`;

/**
 * The text on one line, with times as `22:53 UTC`. The date is added if it differs from that of `at`.
 * @param quoted the parts that may be users' text, whose times stay as written. Default: all of it.
 */
export function readable(text: string, at: string, quoted = text): string {
  const day = (time: string) => (at.startsWith(time.slice(0, 10)) ? '' : `${time.slice(0, 10)} `);
  return withTimestamps(
    text.replaceAll(/\s*[\r\n]+\s*/g, ' ').trim(),
    (time) => `${day(time)}${time.slice(11, 16)} UTC`,
    quoted,
  );
}

/** The text below the title. */
export function textOf({ detail, kind, outageMs }: Notice): string {
  return typeof outageMs === 'number' && kind !== 'group.granted' ? `${detail}; ${outageText(outageMs)}` : detail;
}
