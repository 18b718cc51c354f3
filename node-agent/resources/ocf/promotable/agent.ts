/** A promotable agent with its parameters and times: what an instance runs by. */
import { OPERATION_TIMES } from '../../../../schemas/limits.ts';
import { type DeclarationOf, remainderOf } from '../../../../schemas/resources/index.ts';
import type { Cgroup, GroupCgroup } from '../../../system/index.ts';
import { findAction, type OcfMetadata } from '../metadata.ts';
import type { OcfResource } from '../ocf.ts';
import { pidFileOf } from './processes.ts';

export interface Agent {
  readonly id: string;
  readonly ocf: OcfResource;
  /** Every instance is promoted, without a lease. */
  readonly all: boolean;
  readonly group: GroupCgroup;
  /** Of its processes while it is not under a lease. */
  readonly cgroup: Cgroup;
  readonly promoteMs: number;
  readonly demoteMs: number;
  /** Undefined: the agent takes no notifications. */
  readonly notifyMs: number | undefined;
  readonly pidFile: string | undefined;
  /** Without processes it still leaves nothing behind. */
  readonly isHarmless: boolean;
  /** More variables for a demote that no failure has caused. */
  readonly withPlannedDemote: Readonly<Record<string, string>>;
}

/**
 * heartbeat:pgsql leaves a lock file after a demote unless it hears of no standby, and then refuses to start. The lock guards against a primary that has
 * more than its successor. After a planned demote the standby has received everything; where it has not, PostgreSQL refuses to follow the new timeline.
 */
const WITHOUT_LOCK = { OCF_RESKEY_CRM_meta_notify_slave_uname: ' ' };

/** @param metadata undefined: the agent cannot give it just now; default times are used, and it is notified. */
export function agentOf(
  declaration: DeclarationOf<'ocf'>,
  ocf: OcfResource,
  group: GroupCgroup,
  metadata: OcfMetadata | undefined,
): Agent {
  const { id, agent, params, times, promotable } = declaration;
  const { startMs, stopMs, monitorMs } = OPERATION_TIMES.promote;
  const timeOf = (action: string) => (metadata && findAction(metadata, action)?.timeoutMs) || undefined;
  const notifies = metadata === undefined || findAction(metadata, 'notify') !== undefined;
  return {
    ...{ id, ocf, group, cgroup: group.resource(id), all: promotable === 'all' },
    promoteMs: times.promoteMs ?? timeOf('promote') ?? startMs,
    demoteMs: times.demoteMs ?? timeOf('demote') ?? stopMs,
    notifyMs: notifies ? (timeOf('notify') ?? monitorMs) : undefined,
    pidFile: pidFileOf(agent, (name) => params[name] ?? metadata?.parameters.get(name)?.default ?? ''),
    isHarmless: remainderOf(declaration) === 'nothing',
    withPlannedDemote: agent.endsWith(':pgsql') ? WITHOUT_LOCK : {},
  };
}
