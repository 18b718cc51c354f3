/**
 * O6: a node that leaves with paused groups running reports an unlimited pause extension for their leases. The
 * coordinator stores it, and grants these groups to no node until an operator confirms that they are gone. Pure.
 */
import { ABANDONED_MS, PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../schemas/limits.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import type { GuardState } from '../guard/index.ts';

type Sender = Pick<Report, 'id' | 'node' | 'history' | 'agentVersion' | 'leaseMs' | 'abilities' | 'coordinator'>;

/** Send it after the agent has exited, or a later report would shorten the extension. Undefined: no armed lease. */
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

/** @returns why the reply does not prove that the pause extensions are stored; undefined if it does. */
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
