/** A group's `reason` in parts that name the violations they quote, so that clients can avoid repeating those. */
import type { Candidate, Reason } from '../schemas/api/decisions.ts';
import type { GroupStatus, NodeStatus, ReasonPart } from '../schemas/api/status.ts';
import { legacyBriefReason, legacyQuotesRefusal } from './legacy/group-reason.ts';
import { reasonText } from './reasons.ts';
import { hasCode, UNMET } from './refusals.ts';

type Explained = Pick<GroupStatus, 'reason' | 'reasonParts'>;
export type Phrase = string | ReasonPart;

export function reasonFrom(...phrases: readonly Phrase[]): { reason: string; reasonParts: ReasonPart[] } {
  const parts = phrases.map((phrase) => (typeof phrase === 'string' ? { text: phrase } : phrase));
  const reason = parts.map(({ text }) => text).join('');
  return { reason, reasonParts: parts.some(({ quotes }) => quotes !== undefined) ? parts : [] };
}

/** Joins clauses with semicolons. */
export const clauses = (all: readonly Phrase[]): Phrase[] => all.flatMap((one) => ['; ', one]).slice(1);

/** The text of a violation. @param prefix its grammatical subject, with a trailing space. */
export function quote(prefix: string, reason: Reason, about: { group: string; node?: string }): ReasonPart {
  const text = `${prefix}${reasonText(reason, about)}`;
  if (reason.rule !== 'refuses' && reason.rule !== 'failed-here' && reason.rule !== 'group-halted') return { text };
  const brief = `${prefix}${reasonText(reason, { ...about, brief: true })}`;
  const quotes = { node: about.node, resource: reason.resource, detail: reason.detail };
  return { text, quotes, ...(brief !== text && { brief }) };
}

/** True if the group's `reason` quotes this refusal of the node. */
export function quotesRefusal(group: Explained, node: string, refusal: NodeStatus['refusals'][number]): boolean {
  if (group.reasonParts === undefined) return legacyQuotesRefusal(group.reason ?? '', node, refusal);
  // Parts with a brief form quote a failure or an unmet need instead.
  const refusals = group.reasonParts.flatMap(({ quotes, brief }) => (brief === undefined && quotes) || []);
  return refusals.some(
    (one) => one.node === node && one.resource === refusal.resource && one.detail === refusal.reason,
  );
}

const failuresAndNeeds = (table: readonly Candidate[]) =>
  table.flatMap(({ reasons }) => reasons).filter((one) => one.rule === 'failed-here' || hasCode(one, ...UNMET));

/** True if the table of candidates shows this output of a failed resource, or this cause of an unmet need. */
export function showsDetail(table: readonly Candidate[], detail: string | undefined): boolean {
  return failuresAndNeeds(table).some((reason) => 'detail' in reason && reason.detail === detail);
}

/** The group's `reason` without the details that the table of candidates shows. */
export function briefReason({ reason, reasonParts }: Explained, group: string, table: readonly Candidate[]) {
  if (reasonParts === undefined) return reason && legacyBriefReason(reason, group, failuresAndNeeds(table));
  if (reasonParts.length === 0) return reason;
  return reasonParts
    .map(({ text, brief = text, quotes }) => (showsDetail(table, quotes?.detail) ? brief : text))
    .join('');
}
