/** The `notify` actions of an instance: which are due, and their variables (Pacemaker Explained, "Clone notifications"). Pure. */
import type { InstanceRole, Role } from '../../../../schemas/wire/roles.ts';

type Operation = 'start' | 'stop' | 'promote' | 'demote';

/** A `since` that no promotion has, so that it counts as new. */
const UNNOTIFIED = 0;

export interface Notice {
  readonly type: 'pre' | 'post';
  readonly operation: Operation;
  /** The instances before the change. */
  readonly instances: readonly Pick<InstanceRole, 'node' | 'role'>[];
  /** The nodes on which each operation happens in this change. */
  readonly changes: Readonly<Partial<Record<Operation, readonly string[]>>>;
}

/**
 * The changes between two views, in Pacemaker's order. A node that missed views gets only the net change.
 * @param before the roles of which the OCF agent was last notified.
 */
export function noticesBetween(before: readonly InstanceRole[], after: readonly InstanceRole[]): Notice[] {
  const runs = ({ role }: InstanceRole) => role !== 'stopped';
  const only = (these: readonly InstanceRole[], those: readonly InstanceRole[], is: typeof runs, checksSince = false) =>
    these
      .filter(
        (one) =>
          is(one) && !those.some((it) => it.node === one.node && is(it) && !(checksSince && it.since !== one.since)),
      )
      .map(({ node }) => node);
  const isPromoted = ({ role }: InstanceRole) => role === 'promoted';
  const changes = {
    demote: only(before, after, isPromoted),
    stop: only(before, after, runs),
    start: only(after, before, runs),
    promote: only(after, before, isPromoted, true),
  };
  return (['demote', 'stop', 'start', 'promote'] as const)
    .filter((operation) => changes[operation].length > 0)
    .map((operation) => ({ type: 'post', operation, instances: before, changes }));
}

/**
 * The roles that count as notified when the coordinator's versions restart. Its first view may omit running instances,
 * so only a missed promotion stays due.
 */
export function notifiedAfterReset(before: readonly InstanceRole[], first: readonly InstanceRole[]): InstanceRole[] {
  const known = before.filter(({ role, since }) => role === 'promoted' && since !== UNNOTIFIED);
  return first.map((one) => (known.some(({ node }) => node === one.node) ? one : withPromotionDue(one)));
}

export const withPromotionDue = (one: InstanceRole): InstanceRole =>
  one.role === 'promoted' ? { ...one, since: UNNOTIFIED } : one;

/** @param handedOverBy the demoted node. OCF agents detect a switchover by demote and promote in one transition. */
export function beforePromotion(node: string, instances: readonly InstanceRole[], handedOverBy?: string): Notice {
  const was = (one: InstanceRole): Role => (one.node === handedOverBy ? 'promoted' : one.role);
  return {
    type: 'pre',
    operation: 'promote',
    instances: instances.map((one) => ({ node: one.node, role: one.node === node ? 'unpromoted' : was(one) })),
    changes: { promote: [node], ...(handedOverBy === undefined ? {} : { demote: [handedOverBy] }) },
  };
}

/** The lists of nodes, which Pacemaker also gives to the action itself. An empty list is one space. */
export function listsOf(
  resource: string,
  { instances, changes }: Pick<Notice, 'instances' | 'changes'>,
): Record<string, string> {
  const having = (...roles: Role[]) => instances.filter(({ role }) => roles.includes(role)).map(({ node }) => node);
  const [promoted, unpromoted] = [having('promoted'), having('unpromoted', 'promoting')];
  const lists = {
    start: [],
    stop: [],
    promote: [],
    demote: [],
    ...changes,
    master: promoted,
    promoted,
    slave: unpromoted,
    unpromoted,
    active: [...promoted, ...unpromoted],
    inactive: having('stopped'),
  };
  const variables = Object.entries(lists).flatMap(([name, nodes]): [string, string][] => [
    [`${name}_uname`, nodes.join(' ') || ' '],
    [`${name}_resource`, nodes.map(() => resource).join(' ') || ' '],
  ]);
  return Object.fromEntries(variables.map(([name, value]) => [`OCF_RESKEY_CRM_meta_notify_${name}`, value]));
}

export function variablesOf(resource: string, notice: Notice): Record<string, string> {
  return {
    ...listsOf(resource, notice),
    OCF_RESKEY_CRM_meta_notify_type: notice.type,
    OCF_RESKEY_CRM_meta_notify_operation: notice.operation,
  };
}
