/**
 * O6: before a node leaves its cluster with paused groups running, it reports that their leases rest without an end. The coordinator stores that as any rest,
 * so it grants these groups to nobody until an operator confirms that they are gone. Pure.
 */
import { ABANDONED_MS, PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../schemas/limits.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import type { GuardState } from '../guard/index.ts';

type Sender = Pick<Report, 'id' | 'node' | 'history' | 'agentVersion' | 'leaseMs' | 'abilities' | 'coordinator'>;

/** To be sent when the agent has ended: a later report of it would shorten the rest. @returns undefined if the guard has no lease to abandon. */
export function abandonmentReport(
  sender: Sender,
  { incarnation, groups }: GuardState,
  nowMs: number,
): Report | undefined {
  const rest = { forMs: ABANDONED_MS, isKept: true };
  const leases = [...groups].flatMap(([group, { state, epoch }]) =>
    state === 'armed' ? [{ group, epoch, rest }] : [],
  );
  if (incarnation === undefined || leases.length === 0) return undefined;
  return {
    type: 'report',
    version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
    ...sender,
    incarnation,
    sentMs: Math.ceil(nowMs),
    revision: 0,
    quarantineMs: 0,
    leases,
    claims: [],
    releases: [],
  };
}

/** @returns why the reply does not prove that the rests are stored; undefined: it does. */
export function abandonmentProblem(report: Report, reply: Reply): string | undefined {
  if (reply.id !== report.id) return 'it answered another request';
  if (reply.problem !== undefined) return reply.problem.detail;
  for (const { group, epoch } of report.leases) {
    const answer = reply.leases.find((one) => one.group === group && one.epoch === epoch);
    if (answer?.verdict === 'refused') return answer.reason;
    if (answer?.pausedMs === undefined) return `${group} is not paused there`;
  }
  return undefined;
}
