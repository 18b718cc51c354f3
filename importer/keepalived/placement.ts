/** `priority`, `nopreempt` and `preempt_delay` as `on` and `failback`. */

import { formatDuration } from '../../schemas/duration.ts';
import { FAILBACK, type Judgement, overUnless } from '../draft.ts';
import { type Bundle, type Context, type Part, statementsOf } from './bundles.ts';
import { instancesOf, isMaster, leading, type Machines, priorityOf } from './machines.ts';
import { lastOf, numberOf, type Statement, settingOf } from './syntax.ts';

/** keepalived's own limit. */
const MAX_DELAY_SECONDS = 1_000;
/** The priority of the owner of the addresses: it always preempts, and no weight changes it. */
export const OWNER = 255;

export const priorityIn = ({ instances: [first] }: Part) => (first === undefined ? 0 : priorityOf(first));

/** Between equal priorities the higher address wins. */
function addressOf({ instances: [first] }: Part): string {
  return settingOf(first?.block, 'unicast_src_ip') ?? settingOf(first?.block, 'mcast_src_ip') ?? '';
}

/** @returns a function that lists a bundle's nodes in order of preference. */
export function ranking({ draft, machines, fileless }: Machines): (bundle: Bundle) => Map<string, Part> {
  const [only, second] = machines;
  const instances = instancesOf(only?.top ?? []);
  const leads = leading(instances);
  const isLed = (instance: Statement | undefined) => instance !== undefined && leads.has(instance);
  return ({ parts }) => {
    const [first] = parts;
    if (first === undefined) return new Map();
    if (second !== undefined) {
      const ranked = parts.toSorted(
        (a, b) =>
          priorityIn(b) - priorityIn(a) ||
          Number(b.instances.some(isMaster)) - Number(a.instances.some(isMaster)) ||
          addressOf(b).localeCompare(addressOf(a), 'en', { numeric: true }),
      );
      const seen = ranked.map((part) => [part.machine.node, part] as const);
      return new Map([...seen, ...fileless.map((node) => [node, first] as const)]);
    }
    const nodes = draft.nodes.map(({ name }) => name);
    const own = first.machine.node;
    const isCrossed = leads.size > 0 && leads.size < instances.length;
    const others = nodes.filter((node) => node !== own);
    const place = isLed(first.instances[0]) ? 0 : Math.max(1, nodes.indexOf(own));
    return new Map((isCrossed ? others.toSpliced(place, 0, own) : nodes).map((node) => [node, first]));
  };
}

/** keepalived ignores `nopreempt` of an instance that starts as MASTER. */
function isNopreempt(instance: Statement): boolean {
  const last = instance.block?.findLast(({ word }) => word === 'nopreempt' || word === 'preempt');
  return last?.word === 'nopreempt' && !isMaster(instance) && priorityOf(instance) !== OWNER;
}

export const preempts = (part: Part) => !part.instances.some(isNopreempt);

/** The returning node decides whether to preempt, so the preferred node's file wins. */
export function placementOf(context: Context): { failback?: string; why?: string } {
  const { bundle, on, note } = context;
  const [best] = on.values();
  if (best === undefined) return {};
  const isFlat = bundle.parts.length === on.size && new Set(bundle.parts.map(priorityIn)).size === 1;
  const seconds = Math.max(...best.instances.map(({ block }) => numberOf(block, 'preempt_delay') ?? 0));
  const delay = seconds > 0 && seconds <= MAX_DELAY_SECONDS ? Math.max(1_000, Math.round(seconds * 1_000)) : undefined;
  const failback = isFlat || !preempts(best) ? undefined : delay === undefined ? FAILBACK : formatDuration(delay);
  for (const part of bundle.parts) {
    reportPriorities(context, part);
    for (const instance of part.instances)
      for (const statement of instance.block ?? [])
        if (/^(nopreempt|preempt|preempt_delay)$/.test(statement.word))
          note(statement, ...ofPreemption(statement, instance, failback));
  }
  if (failback === undefined) return {};
  if (delay !== undefined) return { failback, why: 'preempt_delay' };
  const what = `failback: ${failback}; keepalived failed back at once, Holdfast waits until the preferred node has been healthy for that long`;
  for (const instance of best.instances)
    if (lastOf(instance.block, 'nopreempt') === undefined && lastOf(instance.block, 'preempt') === undefined)
      note({ ...instance, at: { ...instance.at, lastLine: instance.at.line } }, 'differently', what, 'no nopreempt');
  for (const statement of statementsOf(best, 'preempt')) note(statement, 'differently', what);
  return { failback, why: 'keepalived preempted' };
}

function reportPriorities({ bundle, on, note }: Context, part: Part): void {
  const order = `on: [${[...on.keys()].join(', ')}]`;
  const isTied = bundle.parts.some((other) => other !== part && priorityIn(other) === priorityIn(part));
  for (const statement of statementsOf(part, 'priority'))
    if (isTied)
      note(statement, 'differently', `${order}; among equal priorities the higher address won, now this order decides`);
    else if (bundle.parts.length === on.size) note(statement, 'over', `${order}, in the order of the priorities`);
    else note(statement, 'over', `${order}; the priorities of nodes without a file are not known: check the order`);
}

function ofPreemption({ word, values }: Statement, instance: Statement, failback: string | undefined): Judgement {
  if (failback === undefined)
    return word === 'nopreempt'
      ? ['over', 'no failback: the group stays where it is']
      : ['not needed', 'no node preempted: no failback'];
  const decided = `failback: ${failback}, from the preferred node’s file`;
  const ignored = `keepalived ignored it with state MASTER or priority ${OWNER} and preempted, so failback: ${failback}; remove that to keep the group in place`;
  if (word === 'nopreempt')
    return ['differently', isNopreempt(instance) ? `a group has one rule for all nodes: ${decided}` : ignored];
  if (word === 'preempt') return ['over', decided];
  if (failback !== formatDuration(Math.round((Number(values[0]) || 0) * 1_000))) return ['differently', decided];
  return overUnless(`failback: ${failback}`, [isMaster(instance) && 'keepalived ignored the delay with state MASTER']);
}
