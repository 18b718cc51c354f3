/**
 * After a pause an operator may unplug a cable at once. The owner must know of the pause by then, so the commands wait a moment for the owners and
 * name those that have not confirmed it.
 */
import { setTimeout } from 'node:timers/promises';
import type { Status } from '../../schemas/api/api.ts';
import type { Client } from '../client/client.ts';
import { CliError } from '../exit.ts';
import type { Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';
import { fetchStatus } from './status.ts';

type Group = Status['groups'][string];
type Meant = (name: string, group: Group) => boolean;

/** Owners report at once when the coordinator nudges them. */
const WITHIN_MS = 5_000;
const LOOK_MS = 50;

/**
 * Sends a pause or resume, which the coordinator extends to all groups of a database.
 * @returns `group`, then the other groups whose pause has changed in the same way; `group` alone if the status is unavailable.
 */
export async function groupsChangedBy(client: Client, group: string, send: () => Promise<unknown>): Promise<string[]> {
  const before = await groupsIfAvailable(client);
  await send();
  const after = await groupsIfAvailable(client);
  if (before === undefined || after === undefined) return [group];
  const others = Object.keys(after).filter((name) => {
    const expiry = after[name]?.paused?.until;
    return name !== group && expiry !== before[name]?.paused?.until && expiry === after[group]?.paused?.until;
  });
  return [group, ...others];
}

async function groupsIfAvailable(client: Client): Promise<Status['groups'] | undefined> {
  try {
    return (await fetchStatus(client)).value.groups;
  } catch (error) {
    // the action must not depend on the status; `untilOwners` reports a lasting failure
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

/** After a pause or maintenance began: waits until each owner would keep its groups running when it is cut off. */
export async function untilLeftAlone(setting: Setting, client: Client, isMeant: Meant): Promise<void> {
  await untilOwners(setting, client, isMeant, ({ owner, cutOff }, name, { nodes }) => {
    if (cutOff !== 'unconfirmed' || owner === null) return undefined;
    if (nodes[owner]?.state === 'lost')
      return `${owner} is lost and has not heard of it: if it runs ${name}, it stops it at the end that it was told before`;
    return `${owner} has not confirmed it yet: if it loses the coordinator now, ${name} may be stopped there`;
  });
}

/** After it ended: until its owner knows, a group is granted to no other node. */
export async function untilHeard(setting: Setting, client: Client, isMeant: Meant): Promise<void> {
  await untilOwners(setting, client, isMeant, ({ owner, cutOff, paused, reason }, name, { nodes }) => {
    const isLeftAlone = paused !== undefined || (owner !== null && nodes[owner]?.maintenance !== undefined);
    if (cutOff !== 'runs-on' || isLeftAlone) return undefined;
    return `${owner} has not heard of it yet${reason === undefined ? '' : `; ${name}: ${oneLine(reason)}`}`;
  });
}

/** @param missing what an owner does not know yet; undefined: nothing. */
async function untilOwners(
  { io }: Setting,
  client: Client,
  isMeant: Meant,
  missing: (group: Group, name: string, status: Status) => string | undefined,
): Promise<void> {
  const until = io.now() + WITHIN_MS;
  for (;;) {
    let status: Status;
    try {
      status = (await fetchStatus(client)).value;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      io.note(`whether the nodes have heard of it is not known: ${error.message}`);
      return;
    }
    const meant = Object.entries(status.groups).filter(([name, group]) => isMeant(name, group));
    const told = meant.flatMap(([name, group]) => missing(group, name, status) ?? []);
    if (told.length > 0 && io.now() < until) {
      await setTimeout(LOOK_MS);
      continue;
    }
    for (const line of told) io.note(line);
    for (const [name, { owner, cutOff, state, paused }] of meant) {
      if (cutOff === 'stopped')
        io.note(`if ${owner} loses the coordinator meanwhile, ${name} is stopped there: its agent or guard is older`);
      if (paused !== undefined && (state === 'waiting' || state === 'failed'))
        io.note(`${name} is ${state}, and nobody starts it before the pause ends`);
    }
    return;
  }
}
