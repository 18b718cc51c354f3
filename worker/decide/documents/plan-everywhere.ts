/** The effect of a new document on a group that is, or becomes, an `everywhere` group. */

import type { Plan } from '../../../schemas/api/api.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { holdsFor, ordersOf } from '../../../schemas/document/relations.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { canRunEverywhere, nodesWith } from '../instances/instances.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { areEqual, changedMembers, changeText, memberChange } from './members.ts';

type Effect = Omit<Plan['effects'][number], 'group'>;

/**
 * @param owner the holder of the group's lease.
 * @returns undefined unless one of the two documents declares the group `everywhere`.
 */
export function effectEverywhere(
  state: ClusterState,
  record: GroupRecord | undefined,
  owner: string | undefined,
  before: GroupConfig | undefined,
  after: GroupConfig | undefined,
): Effect | undefined {
  const has = record === undefined ? [] : nodesWith(record);
  if (after?.everywhere !== true) {
    if (before?.everywhere !== true) return undefined;
    if (has.length === 0) return after && { effect: 'settings', detail: 'from now on it runs on one node' };
    if (after === undefined)
      return { effect: 'removed', detail: `${namesText(has)} ${verb(has, 'stop')} it`, interrupts: true };
    const detail = `${namesText(has)} ${verb(has, 'stop')} it, then it starts on one of its nodes`;
    return { effect: 'restarts', detail, interrupts: true };
  }
  const able = after.on.filter((node) => canRunEverywhere(state, node));
  const unable = after.on.filter((node) => !able.includes(node) && state.durable.nodes[node]?.removed === false);
  const without = unable.length === 0 ? '' : `; not on ${namesText(unable)}, whose agent is too old`;
  if (before === undefined) return { effect: 'created', detail: `${startsOn(able)}${afterText(after)}${without}` };
  if (before.everywhere !== true) {
    if (owner === undefined) return { effect: 'settings', detail: `${startsOn(able)}, without a lease${without}` };
    const others = able.filter((node) => node !== owner);
    if (!able.includes(owner)) return staysLeased(state, owner, others, before, after);
    const first = others.length === 0 ? '' : `${startsOn(others)}; then `;
    const detail = `${first}${owner} releases its lease and starts it again${without}`;
    return { effect: 'restarts', detail, interrupts: others.length === 0 };
  }
  return changeEverywhere(state, record, has, before, after, without);
}

/** The effect if the owner's agent is too old to run the group without a lease. */
function staysLeased(
  { durable }: ClusterState,
  owner: string,
  others: readonly string[],
  before: GroupConfig,
  after: GroupConfig,
): Effect {
  const change = memberChange(before.resources, after.resources, durable.nodes[owner]?.abilities);
  const isSame = changedMembers(before.resources, after.resources).size === 0;
  const interrupts = change.restarts.length > 0;
  const detail = [
    ...(isSame ? [] : [changeText(change, owner)]),
    `${owner} runs it by its lease until its agent is upgraded`,
    ...(others.length === 0 ? [] : [startsOn(others)]),
  ].join('; ');
  return { effect: interrupts ? 'restarts' : 'settings', detail, ...(interrupts ? { interrupts } : {}) };
}

function changeEverywhere(
  state: ClusterState,
  record: GroupRecord | undefined,
  has: readonly string[],
  before: GroupConfig,
  after: GroupConfig,
  without: string,
): Effect {
  const come = after.on.filter((node) => !before.on.includes(node));
  const go = before.on.filter((node) => !after.on.includes(node) && has.includes(node));
  const places = [
    ...(come.length === 0 ? [] : [`starts on ${namesText(come)}`]),
    ...(go.length === 0 ? [] : [`stops on ${namesText(go)}`]),
  ];
  const listed = [...places, ...(without === '' ? [] : [without.slice(2)])].map((text) => `; ${text}`).join('');
  const isLast = (node: string) => Number(record?.roles?.members[node]?.role === 'promoted');
  const stay = has.filter((node) => after.on.includes(node)).toSorted((a, b) => isLast(a) - isLast(b));
  const differing = [...changedMembers(before.resources, after.resources)];
  if (differing.length > 0 && record?.desired === 'stopped')
    return {
      effect: 'settings',
      detail: `${namesText(differing)} changed; an operator has stopped the group: it stays down${listed}`,
    };
  // Agents that support `everywhere` also support minimal restarts.
  const change = memberChange(before.resources, after.resources, state.durable.nodes[stay[0] ?? '']?.abilities);
  if (change.restarts.length > 0 && stay.length > 0)
    return {
      effect: 'restarts',
      detail: `${changeText(change, 'each node')}, one node at a time: ${stay.join(', ')}${listed}`,
      interrupts: stay.length === 1 || go.length > 0,
    };
  if (areEqual(before, after)) return { effect: 'unchanged', detail: 'no change' };
  const detail = differing.length === 0 ? 'no restart' : changeText(change, 'each node');
  return { effect: 'settings', detail: `${detail}${listed}`, interrupts: go.length > 0 || change.stops.length > 0 };
}

const startsOn = (nodes: readonly string[]) => `starts on ${nodes.length === 0 ? 'no node yet' : namesText(nodes)}`;
const verb = (nodes: readonly string[], word: string) => (nodes.length === 1 ? `${word}s` : word);

/** A suffix that names the groups that must start first. Empty if there are none. */
export function afterText(group: GroupConfig): string {
  const orders = ordersOf(group).filter((order) => holdsFor(order, 'start'));
  const [firm = [], optional = []] = [undefined, true].map((kind) =>
    orders.filter((order) => order.optional === kind).map((order) => order.group),
  );
  const once = firm.length === 0 ? '' : `, once ${firm.join(' and ')} ${firm.length === 1 ? 'is' : 'are'} up`;
  return optional.length === 0 ? once : `${once}, after ${optional.join(' and ')} if starting too`;
}
