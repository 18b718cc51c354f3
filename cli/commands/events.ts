/** `events`: prints events, oldest first; with --follow also new ones. */

import { parseDuration, suggestDuration } from '../../schemas/duration.ts';
import { MAX_EVENTS_PER_PAGE } from '../../schemas/limits.ts';
import { namesOffered } from '../../schemas/spelling.ts';
import { plainValue } from '../../schemas/text.ts';
import type { Client, ValueOf } from '../client/client.ts';
import { orLocally } from '../client/local.ts';
import { untilAborted, withBackoff } from '../client/retry.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { NODE_HERE, printJson, type Register, type Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

type ShownEvent = ValueOf<'listEvents'>['events'][number];

type EventPage = Awaited<ReturnType<typeof fetchEvents>>;

type Options = { readonly follow: boolean; readonly since?: string; readonly group?: string };

/** How many events are shown by default. */
const NEWEST = 50;
/** How long one request waits for new events. */
const WAIT_SECONDS = 25;

/** Fetches the events after `query.after`, or the newest without it. */
export async function fetchEvents(
  client: Client,
  query: { after?: number; limit?: number; wait?: number },
  signal?: AbortSignal,
) {
  const { value, sent } = await client.call('listEvents', { query, extraTimeMs: (query.wait ?? 0) * 1_000, signal });
  const bodies = (sent as { events: readonly object[] }).events;
  return { events: value.events.map((event, index) => ({ event, sent: bodies[index] })), next: value.next };
}

async function events(setting: Setting, options: Options): Promise<void> {
  const { io, json } = setting;
  const since = options.since === undefined ? undefined : sinceMs(options.since, io.now());
  const show = (page: EventPage) => {
    for (const { event, sent } of page.events) {
      if (since !== undefined && Date.parse(event.at) < since) continue;
      if (options.group !== undefined && event.group !== options.group) continue;
      if (json) printJson(io, { schema: 'holdfast/event/v1', ...sent });
      else io.data(eventLine(event, io));
    }
  };
  const stored = await orLocally(setting, async (client) => ({
    client,
    next: await showStored(client, options, show),
  }));
  if (!options.follow) return;
  const { client } = stored;
  let { next } = stored;
  const signal = io.interrupted;
  const page = () => fetchEvents(client, { after: next, wait: WAIT_SECONDS }, signal);
  const follow = async () => {
    for (;;) {
      const more = await withBackoff(page, signal, (reason) => io.note(connectionLost(io, reason)));
      show(more);
      next = more.next;
    }
  };
  await untilAborted(follow(), signal);
}

/** Printed on standard error when a stream has to reconnect. */
export function connectionLost(io: Io, reason: string): string {
  return `${new Date(io.now()).toISOString()} connection lost: ${reason}; trying again`;
}

/** Pages through the whole log, which has at most MAX_STORED_EVENTS. @returns the sequence number to continue from. */
async function readLog(client: Client, onPage: (page: EventPage) => void): Promise<number> {
  let next = 0;
  for (;;) {
    const page = await fetchEvents(client, { after: next, limit: MAX_EVENTS_PER_PAGE });
    onPage(page);
    next = page.next;
    if (page.events.length < MAX_EVENTS_PER_PAGE) return next;
  }
}

/**
 * The stored events of a group, which may have been removed. Filtering here works with coordinators of every version.
 * @throws {CliError} if the name is neither in the log nor in the cluster.
 */
async function eventsOfGroup(client: Client, group: string): Promise<EventPage> {
  const found: EventPage['events'] = [];
  const next = await readLog(client, (page) => found.push(...page.events.filter(({ event }) => event.group === group)));
  const known = found.length > 0 ? [group] : Object.keys((await client.call('getStatus')).value.groups);
  if (known.includes(group)) return { events: found, next };
  throw new CliError(EXIT.refused, `--group: no group “${oneLine(group)}” is on record${namesOffered(group, known)}`, {
    next: '`holdfast status` lists the groups',
  });
}

/** Prints stored events: the newest, or all since a time. @returns the sequence number to continue from. */
async function showStored(client: Client, { since, group }: Options, show: (page: EventPage) => void): Promise<number> {
  if (group === undefined && since !== undefined) return await readLog(client, show);
  const page = await (group === undefined ? fetchEvents(client, { limit: NEWEST }) : eventsOfGroup(client, group));
  show(since === undefined ? { ...page, events: page.events.slice(-NEWEST) } : page);
  return page.next;
}

/**
 * `2h` ago, or a point in time; also as journalctl takes them: `-2h`, `2 hours ago`, `yesterday`.
 * @throws {CliError} `usage`
 */
export function sinceMs(text: string, now: number): number {
  const plain = plainValue(text);
  const ago = parseDuration(plain.replace(/^-(?=\d)| +ago$/g, ''));
  if (ago !== undefined) return now - ago;
  if (plain === 'today' || plain === 'yesterday') {
    const day = new Date(now);
    day.setDate(day.getDate() - (plain === 'today' ? 0 : 1));
    return day.setHours(0, 0, 0, 0);
  }
  const at = Date.parse(plain);
  if (!Number.isNaN(at) && /^\d{4}-/.test(plain)) return at;
  const meant = suggestDuration(plain);
  throw new CliError(EXIT.usage, `--since: “${text}” is neither a duration nor a time`, {
    next: meant === undefined ? 'write 2h, 30m, or 2026-11-22T09:00:00Z' : `did you mean ${meant}?`,
  });
}

function eventLine(event: ShownEvent, { paint }: Pick<Io, 'paint'>): string {
  const who = [event.node, event.group, event.resource].filter((part) => part !== undefined).join('/');
  const kind =
    event.severity === 'info' ? event.kind : paint(event.severity === 'error' ? 'red' : 'yellow', event.kind);
  const severity = event.severity === 'info' ? '' : ` ${event.severity.toUpperCase()}`;
  // a group that runs everywhere has no lease
  const epoch = event.epoch === undefined || event.epoch === 0 ? '' : ` (epoch ${event.epoch})`;
  return `${event.at}${severity} ${kind}${who === '' ? '' : ` ${who}`}${epoch}${event.detail === '' ? '' : `: ${oneLine(event.detail)}`}`;
}

export const registerEvents: Register = (program, action) => {
  program
    .command('events')
    .option('-f, --follow', 'keep printing new events until interrupted', false)
    .option('--since <when>', `a duration (2h) or a time; default: the newest ${NEWEST}`)
    .option('--group <group>', 'only the events of this group')
    .option(...NODE_HERE)
    .description('Show events, oldest first; with --json one object per line')
    .epilogue('Example: holdfast events --since 2h --follow')
    .action(action(events));
};
