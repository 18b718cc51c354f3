/**
 * Judges a group by its status: is it served, would another node take it over, and would it survive an outage of the coordinator?
 */
import type { GroupState, Status } from '../schemas/api/api.ts';
import type { Reason } from '../schemas/api/decisions.ts';
import type { GroupReport } from '../schemas/wire/report.ts';
import { isObjection } from './reasons.ts';

type Group = Status['groups'][string];

/** @returns whether all critical resources are up, by the state of a group or of its run on a node. */
export function isServed(state: GroupState | GroupReport['state'] | undefined): boolean {
  return state === 'running' || state === 'degraded';
}

/** `unheard`: served when its owner was last heard, unknown since. */
export type Service = 'served' | 'unheard' | 'down' | 'changing' | 'stopped';

export function serviceOf({ state, down, unheardMs }: Pick<Group, 'state' | 'down' | 'unheardMs'>): Service {
  if (down !== undefined) return 'down';
  switch (state) {
    case 'running':
    case 'degraded':
      return unheardMs === undefined ? 'served' : 'unheard';
    case 'waiting':
      return unheardMs === undefined ? 'down' : 'unheard';
    case 'failed':
      return 'down';
    case 'starting':
    case 'stopping':
    case 'moving':
      return 'changing';
    case 'stopped':
      return state;
    default:
      return state satisfies never;
  }
}

export function successor(group: Group): string | undefined {
  if (group.takeoverWaitsFor !== undefined) return undefined;
  if (group.successor !== undefined && mayTakeOver(group, group.successor)) return group.successor;
  return group.candidates.find(({ node, eligible }) => eligible && node !== group.owner && mayTakeOver(group, node))
    ?.node;
}

/** Only voters may take over from a lost owner, and none that abstains. */
function mayTakeOver({ owner, outage }: Group, node: string): boolean {
  if (owner === null || outage === undefined) return true;
  return outage.takeover && outage.voters.includes(node) && outage.abstaining?.includes(node) !== true;
}

/** No other node votes, or all that do still abstain, although the group may run there: if the owner is lost, none takes over. */
export function hasNoTakeover({ owner, candidates, outage }: Group): boolean {
  return owner !== null && candidates.length > 1 && outage?.takeover === false;
}

/** The candidates will be known in a moment: the coordinator has just started, or the voters are changing. */
export function unheard(group: Group): boolean {
  const { settling, abstaining } = group.outage ?? {};
  if (settling === true && (hasNoTakeover(group) || abstaining !== undefined)) return true;
  return group.candidates.some(
    ({ node, reasons }) =>
      node !== group.owner && reasons.some(({ rule }) => rule === 'unheard' || rule === 'epochs-unreported'),
  );
}

/** @returns the node that could run a group that is not served, if somebody had not drained it. */
export function drainedFor({ candidates }: Pick<Group, 'candidates'>): string | undefined {
  return candidates.find(({ reasons }) => {
    const against = reasons.filter(isObjection);
    return against.length > 0 && against.every(({ rule }) => rule === 'standby');
  })?.node;
}

/** It runs on a node that does not reach the coordinator, and that other nodes hear. */
export const livesOnPromises = ({ owner, state }: Group, nodes: Status['nodes']): boolean =>
  state === 'degraded' && owner !== null && nodes[owner]?.state === 'lost';

/** Nobody takes it over because of a pause or maintenance. */
export function staysPut(group: Group, nodes: Status['nodes']): boolean {
  const owner = group.owner === null ? undefined : nodes[group.owner];
  return group.paused !== undefined || owner?.maintenance !== undefined;
}

/** None of its other nodes can take it over, and not by its own rules. False for a group with one node. */
export function lacksSuccessor(group: Group): boolean {
  if (group.candidates.length < 2 || successor(group) !== undefined || unheard(group)) return false;
  return ruledOut(group) === undefined;
}

/**
 * An outage of the coordinator would stop it, which the document does not ask for (`requires: uplink`). False while it does not run, and while
 * that is unknown or about to change.
 */
export function isExposed(group: Group): boolean {
  const { outage } = group;
  if (outage === undefined || group.owner === null || !isServed(group.state)) return false;
  return !outage.survives && outage.requires === undefined && outage.settling !== true;
}

/** @returns `with GROUP`, `not without GROUP`, `the next leader` or `by hand` if its own rules prevent an automatic takeover for now. */
export function ruledOut(group: Group): string | undefined {
  // then it cannot be moved by hand either
  if (hasNoTakeover(group)) return undefined;
  if (group.takeoverWaitsFor !== undefined) return `not without ${group.takeoverWaitsFor}`;
  const waiting = group.candidates.filter((candidate) => candidate.node !== group.owner && meantToWait(candidate));
  if (waiting.length === 0) return undefined;
  const leaders = waiting.flatMap(({ reasons }) =>
    reasons.flatMap((reason) => (reason.rule === 'not-with' ? [reason.group] : [])),
  );
  if (leaders.length > 0) return `with ${[...new Set(leaders)].join(', ')}`;
  return waiting.some(({ reasons }) => reasons.some(isOfLeader)) ? 'the next leader' : 'by hand';
}

/** The node lacks what one node at a time has. */
const isOfLeader = (reason: Reason) => reason.rule === 'refuses' && reason.needs === 'unmet' && reason.leader === true;

/** The only reasons against the node are `with` another group, `failover: manual`, and that it is not the leader. */
function meantToWait({ reasons }: Group['candidates'][number]): boolean {
  const byRule = (reason: Reason) =>
    reason.rule === 'not-with' || reason.rule === 'manual-failover' || isOfLeader(reason);
  const inFavour = (reason: Reason) => 'weight' in reason;
  return reasons.some(byRule) && reasons.every((reason) => byRule(reason) || inFavour(reason));
}
