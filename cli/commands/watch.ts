/** `watch`: redraws the status on a terminal. Elsewhere it prints a line per change; with --json, the whole status. */

import { onText } from '../../messages/place.ts';
import { serviceOf } from '../../messages/takeover.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { Client } from '../client/client.ts';
import { orLocally } from '../client/local.ts';
import { untilAborted, withBackoff } from '../client/retry.ts';
import type { Io } from '../io.ts';
import { NODE_HERE, printJson, type Register, type Setting } from '../setting.ts';
import { oneLine, printableInColour } from '../text/format.ts';
import { statusText } from '../text/status.ts';
import { connectionLost, fetchEvents } from './events.ts';

/** A node that falls silent causes no event, so the status is also requested at this interval. */
const POLL_SECONDS = 2;
/** A poll costs two requests. At the usual interval, one command would use most of Cloudflare's free daily limit. */
const FREE_PLAN_POLL_SECONDS = 15;
const HEADER_LINES = 2;

async function watch(setting: Setting, client: Client): Promise<void> {
  const view = viewOf(setting);
  await untilAborted(follow(setting.io, client, view), setting.io.interrupted).finally(view.end);
}

/** Renders a changing status. */
interface View {
  readonly show: (status: Status, sent: unknown) => void;
  readonly lost: (reason: string) => void;
  readonly end?: () => void;
}

function viewOf({ io, json }: Setting): View {
  let last: Status | undefined;
  const lost = (reason: string) => io.note(connectionLost(io, reason));
  if (json) {
    let line: string | undefined;
    return {
      show(status, sent) {
        const key = changeKey(status);
        if (key !== line) printJson(io, sent);
        line = key;
      },
      lost,
    };
  }
  if (!io.outIsTerminal)
    return {
      show(status) {
        for (const line of changes(last, status)) io.data(`${status.at} ${line}`);
        last = status;
      },
      lost,
    };
  let text = '';
  const draw = (header: string) => {
    const lines = truncate(`${header}\n\n${text}`.split('\n'), io.rows() - 1);
    io.raw(`\u001b[H${lines.map((line) => `${printableInColour(line)}\u001b[K`).join('\n')}\u001b[J`);
  };
  io.raw('\u001b[?1049h\u001b[?25l');
  return {
    show(status) {
      text = statusText(status, io);
      // notes come first, so that they are never cut off
      if (text.split('\n').length + HEADER_LINES >= io.rows()) text = statusText(status, io, 'notes-first');
      draw(io.paint('dim', `live ${status.at}   Ctrl-C ends`));
    },
    lost: (reason) => draw(io.paint('red', `no connection: ${reason}; the status below is stale`)),
    end: () => io.raw('\u001b[?25h\u001b[?1049l'),
  };
}

/** Truncates the text to the terminal's height, and adds the number of omitted lines. */
function truncate(lines: readonly string[], rows: number): readonly string[] {
  if (lines.length <= rows) return lines;
  return [...lines.slice(0, Math.max(0, rows - 1)), `… ${lines.length - rows + 1} more lines: holdfast status`];
}

async function follow(io: Io, client: Client, view: View): Promise<void> {
  const signal = io.interrupted;
  // subscribes before the first status, so that no event is missed
  let next = (await fetchEvents(client, { limit: 1 }, signal)).next;
  for (;;) {
    const poll = async () => {
      const { value, sent } = await client.call('getStatus', { signal });
      view.show(value, sent);
      const wait = value.usage?.plan === 'free' ? FREE_PLAN_POLL_SECONDS : POLL_SECONDS;
      return (await fetchEvents(client, { after: next, wait }, signal)).next;
    };
    next = await withBackoff(poll, signal, view.lost);
  }
}

function groupSummary(group: Status['groups'][string]): string {
  const where = onText(group);
  const paused =
    group.paused === undefined ? '' : `, paused until ${group.paused.until} (${oneLine(group.paused.reason)})`;
  const service = serviceOf(group);
  const state = service === 'unheard' || group.down !== undefined ? service : group.state;
  const epoch = group.everywhere === undefined ? ` (epoch ${group.epoch})` : '';
  return `${state}${where}${epoch}${paused}`;
}

function nodeSummary(node: Status['nodes'][string]): string {
  if (!node.joined && node.state !== 'removed') return 'not joined';
  const { maintenance } = node;
  const maintenanceText =
    maintenance === undefined ? '' : `, in maintenance until ${maintenance.until} (${oneLine(maintenance.reason)})`;
  const state = node.silent === true ? 'silent' : node.state;
  return `${state}${node.note === undefined ? '' : ` (${oneLine(node.note)})`}${maintenanceText}`;
}

/** The status without the times that always change. */
function changeKey(status: Status): string {
  const groups = Object.entries(status.groups).map(([name, group]) => [name, groupSummary(group), group.reason]);
  const nodes = Object.entries(status.nodes).map(([name, node]) => [name, nodeSummary(node), node.refusals]);
  return JSON.stringify([status.revision, status.restored !== undefined, groups, nodes]);
}

/** One line for each difference; without an earlier status everything is new. */
export function changes(before: Status | undefined, after: Status): string[] {
  const lines: string[] = [];
  const compare = (what: string, old: string | undefined, now: string | undefined, note = '') => {
    if (old === now) return;
    const from = old === undefined ? '' : `${old} -> `;
    lines.push(`${what}: ${from}${now ?? 'gone'}${note}`);
  };
  compare('configuration', before && `revision ${before.revision}`, `revision ${after.revision}`);
  for (const name of new Set([...Object.keys(before?.nodes ?? {}), ...Object.keys(after.nodes)])) {
    const [old, now] = [before?.nodes[name], after.nodes[name]];
    compare(`node ${name}`, old && nodeSummary(old), now && nodeSummary(now));
  }
  for (const name of new Set([...Object.keys(before?.groups ?? {}), ...Object.keys(after.groups)])) {
    const [old, now] = [before?.groups[name], after.groups[name]];
    const note = now?.reason === undefined ? '' : `: ${oneLine(now.reason)}`;
    compare(`group ${name}`, old && groupSummary(old), now && groupSummary(now), note);
  }
  return lines;
}

export const registerWatch: Register = (program, action) => {
  program
    .command('watch')
    .option(...NODE_HERE)
    .description('Show the status as it changes: redrawn on a terminal, else one line per change')
    .epilogue('Example: holdfast watch --json | jq .groups')
    .action(action((setting) => orLocally(setting, (client) => watch(setting, client))));
};
