/**
 * Decides when an instance may start. A crashed primary waits indefinitely until no standby follows it: Redis restarts
 * briefly as a primary, with stale data or none, and its replicas would discard theirs.
 */

import { namesText } from '../../../../schemas/phrases.ts';
import { allowsPromotion, type RoleView, scoreName } from '../../../../schemas/wire/roles.ts';
import { anySignal } from '../../../system/index.ts';
import type { Outcome } from '../../resource.ts';
import type { Agent } from './agent.ts';
import type { InstanceDeps } from './deps.ts';
import type { InstanceRecord, InstanceStore } from './store.ts';

/** How long a rebooted standby waits for the coordinator before it starts from the stored view. */
export const FIRST_VIEW_MS = 3_000;

interface Starting extends Pick<InstanceDeps, 'node' | 'memory' | 'clock'> {
  readonly agent: Agent;
  readonly stored: RoleView | null;
}

/** What a start waits for. `isHeld`: for other instances, which the coordinator has to know. */
export interface Wait {
  readonly progress: string;
  readonly isHeld: boolean;
}

/** @returns false if the signal fired first. */
export async function awaitStart(
  { node, memory, agent, clock, stored }: Starting,
  signal: AbortSignal,
  onWait: (wait: Wait | undefined) => void,
): Promise<boolean> {
  const hasView = ({ view }: InstanceRecord) => view !== null;
  if (!(await memory.until(hasView, anySignal([signal, clock.limit(FIRST_VIEW_MS)]))) && !signal.aborted) {
    if (stored !== null) memory.change({ view: { ...stored, session: memory.now.session } });
    else onWait({ progress: 'waits until the coordinator has reported the other instances', isHeld: false });
  }
  if (!(await memory.until(hasView, signal))) return false;
  const isFree = (now: InstanceRecord) => {
    const hold = agent.driver?.startsAsStandby === true ? undefined : startHold(now, node, agent);
    onWait(hold === undefined ? undefined : { progress: hold, isHeld: true });
    return hold === undefined;
  };
  return memory.until(isFree, signal);
}

type Action = (signal: AbortSignal) => Promise<Outcome>;

/** The start of heartbeat:redis waits for the link to the primary, even when that is gone. */
export function whileSamePrimary({ memory, agent }: Starting, signal: AbortSignal, start: Action) {
  const primaryIn = ({ view }: InstanceRecord) => view?.instances.find(({ role }) => role === 'promoted')?.node;
  const primary = agent.driver?.detach && primaryIn(memory.now);
  return whileTrue(memory, (now) => primary === undefined || primaryIn(now) === primary, signal, start);
}

/** After a power cut, a joining Galera server waits until all former members are back, even when none of them runs. */
export function whileJoinable(
  { node, memory }: Pick<Starting, 'node' | 'memory'>,
  signal: AbortSignal,
  promote: Action,
) {
  const joins = isAnotherPromoted(memory.now.view, node);
  return whileTrue(memory, ({ view }) => !joins || isAnotherPromoted(view, node), signal, promote);
}

/** @returns undefined: the action was ended because the condition stopped holding. */
async function whileTrue(
  memory: InstanceStore,
  holds: (now: InstanceRecord) => boolean,
  signal: AbortSignal,
  action: Action,
): Promise<Outcome | undefined> {
  const ended = new AbortController();
  const unwatch = memory.watch(() => holds(memory.now) || ended.abort());
  const outcome = await action(anySignal([signal, ended.signal])).finally(unwatch);
  return !outcome.ok && ended.signal.aborted && !signal.aborted ? undefined : outcome;
}

export function isAnotherPromoted(view: RoleView | null, node: string): boolean {
  return view?.instances.some((one) => one.node !== node && one.role === 'promoted') === true;
}

/** @returns what a former primary waits for; undefined: it may start. */
function startHold(
  { view, wasPromoted, lastSample, demotion }: InstanceRecord,
  node: string,
  { id: resource, driver }: Agent,
): string | undefined {
  // after an orderly stop it has all its data, but its node may still have the address to which clients write
  const mayBeReached = lastSample !== null && demotion !== null && view?.replication !== undefined;
  const followers = view?.replication?.followers ?? view?.replication?.followedBy;
  // a lost primary is shown as promoted while it may have the lease
  if (isAnotherPromoted(view, node) && !followers?.length) return undefined;
  // a node that is cut off may still follow an earlier primary; without a probe nobody knows whom a node follows
  if (!wasPromoted && !mayBeReached)
    return driver !== undefined && lastSample === null && followers?.length
      ? `waits until it is no longer followed by ${namesText(followers)}`
      : undefined;
  // any other view may be from before its promotion
  const isKnownDown = view?.instances.find((one) => one.node === node)?.role === 'stopped';
  if (view === null || !isKnownDown || (view.replication !== undefined && followers === undefined))
    return 'was the primary, and waits for the coordinator';
  if (followers?.length === 0 || !wasPromoted) return undefined;
  if (followers !== undefined)
    return `was the primary, and waits until it is no longer followed by ${namesText(followers)}`;
  // an older coordinator does not detach standbys, so one of them must be promoted first
  const scoreOf = (other: string) =>
    view.attributes.find((one) => one.node === other && one.name === scoreName(resource))?.value;
  const hasSuccessor = view.instances.some((one) => one.role !== 'stopped' && allowsPromotion(scoreOf(one.node)));
  return hasSuccessor ? 'was the primary, and waits until a standby is promoted' : undefined;
}
