/**
 * Shared by `group pause` and `node maintenance`. An operator may unplug a cable right after either command, so both
 * wait briefly for the owners to acknowledge, and name those that have not.
 */

import { setTimeout } from 'node:timers/promises';
import { isFailoverSuspended } from '../../messages/takeover.ts';
import type { Status } from '../../schemas/api/api.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { MAX_PAUSE_REASON, PAUSE_DEFAULT_MS, PAUSE_MAX_MS } from '../../schemas/limits.ts';
import { CliError, EXIT, orUndefined } from '../exit.ts';
import { durationOption } from '../options.ts';
import type { Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

export const DEFAULT_FOR = formatDuration(PAUSE_DEFAULT_MS);
const LONGEST = `${formatDuration(PAUSE_MAX_MS)} (30 days)`;

export interface PauseOptions {
  readonly reason?: string;
  readonly for: string;
}

/**
 * Validates the options and returns the request body.
 * @param command repeated in the advice: `holdfast group pause db`.
 * @throws {CliError} `usage`
 */
export function pauseBody(options: PauseOptions, command: string): { forMs: number; reason: string } {
  const forMs = durationOption(options.for, '--for');
  if (forMs <= 0 || forMs > PAUSE_MAX_MS)
    throw new CliError(EXIT.usage, `--for: ${options.for} is not between 1ms and ${LONGEST}`, {
      next: `you can end it early, or extend it by repeating the command: ${withOptions(command, options, DEFAULT_FOR)}`,
    });
  const reason = options.reason?.trim() ?? '';
  if (reason === '')
    throw new CliError(EXIT.usage, '--reason is required: other operators will see it', {
      next: withOptions(command, options, options.for),
    });
  if (reason.length > MAX_PAUSE_REASON)
    throw new CliError(EXIT.usage, `--reason: ${reason.length} characters are too many (at most ${MAX_PAUSE_REASON})`);
  return { forMs, reason };
}

function withOptions(command: string, { reason }: PauseOptions, lasts: string): string {
  return `${command} --reason "${reason === undefined || reason.trim() === '' ? 'disk swap' : reason}" --for ${lasts}`;
}

type Group = Status['groups'][string];
type GroupFilter = (name: string, group: Group) => boolean;

/** Short, because the coordinator wakes the owners and they report at once. */
const ACK_TIMEOUT_MS = 5_000;
const POLL_MS = 50;

/**
 * Sends a pause or resume, which the coordinator extends to all groups of a database.
 * @returns `group`, then the other groups whose pause changed with it. Only `group` if the status is unavailable.
 */
export async function groupsChangedBy(
  { call }: Setting,
  group: string,
  send: () => Promise<unknown>,
): Promise<string[]> {
  // the action must not depend on the status; `untilOwners` reports a lasting failure
  const fetchGroups = async () => (await orUndefined(call('getStatus')))?.value.groups;
  const before = await fetchGroups();
  await send();
  const after = await fetchGroups();
  if (before === undefined || after === undefined) return [group];
  const others = Object.keys(after).filter((name) => {
    const expiry = after[name]?.paused?.until;
    return name !== group && expiry !== before[name]?.paused?.until && expiry === after[group]?.paused?.until;
  });
  return [group, ...others];
}

/** After a pause or maintenance began: waits until each owner would keep its groups running when it is cut off. */
export async function awaitPauseAck(setting: Setting, isSelected: GroupFilter): Promise<void> {
  await untilOwners(setting, isSelected, ({ owner, cutOff }, name, { nodes }) => {
    if (cutOff !== 'unconfirmed' || owner === null) return undefined;
    if (nodes[owner]?.state === 'lost')
      return `${owner} is lost and has not received the change: if it runs ${name}, it stops it at the previous expiry`;
    return `${owner} has not confirmed it yet: if it loses the coordinator now, ${name} may be stopped there`;
  });
}

/** Waits until the owners acknowledge the end of a pause. Until then their groups are granted to no other node. */
export async function awaitResumeAck(setting: Setting, isSelected: GroupFilter): Promise<void> {
  await untilOwners(setting, isSelected, (group, name, { nodes }) => {
    const { owner, cutOff, reason } = group;
    if (cutOff !== 'runs-on' || isFailoverSuspended(group, nodes)) return undefined;
    return `${owner} has not acknowledged it yet${reason === undefined ? '' : `; ${name}: ${oneLine(reason)}`}`;
  });
}

/** @param missing describes what an owner has yet to acknowledge, if anything. */
async function untilOwners(
  { io, call }: Setting,
  isSelected: GroupFilter,
  missing: (group: Group, name: string, status: Status) => string | undefined,
): Promise<void> {
  const until = io.now() + ACK_TIMEOUT_MS;
  for (;;) {
    let status: Status;
    try {
      status = (await call('getStatus')).value;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      io.note(`whether the nodes have acknowledged it is not known: ${error.message}`);
      return;
    }
    const selected = Object.entries(status.groups).filter(([name, group]) => isSelected(name, group));
    const pending = selected.flatMap(([name, group]) => missing(group, name, status) ?? []);
    if (pending.length > 0 && io.now() < until) {
      await setTimeout(POLL_MS);
      continue;
    }
    for (const line of pending) io.note(line);
    for (const [name, { owner, cutOff, state, paused }] of selected) {
      if (cutOff === 'stopped')
        io.note(`if ${owner} loses the coordinator meanwhile, ${name} is stopped there: its agent or guard is older`);
      if (paused !== undefined && (state === 'waiting' || state === 'failed'))
        io.note(`${name} is ${state}, and stays down until the pause ends`);
    }
    return;
  }
}
