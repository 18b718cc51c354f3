/**
 * Display helpers for free text, such as a group's `reason`. They assume no wording: they find timestamps by their
 * format, and repetitions by rendering the repeated data again. If nothing matches, the reader only sees more text.
 */
import type { GroupStatus, NodeStatus } from '../schemas/api/status.ts';
import { reasonText } from './reasons.ts';
import { hasCode, UNMET } from './refusals.ts';

/** True if the group's `reason` quotes this refusal of the node. */
export function quotesRefusal(group: GroupStatus, node: string, refusal: NodeStatus['refusals'][number]): boolean {
  const text = reasonText({ rule: 'refuses', resource: refusal.resource, detail: refusal.reason });
  return group.reason?.includes(`${node} ${text}`) === true;
}

/** Reformats the ISO 8601 timestamps inside a text. */
export function withTimestamps(text: string, format: (at: string) => string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, format);
}

/**
 * Removes from a group's `reason` the details that the table of candidates repeats: the output of failed resources,
 * their retry times and the causes of unmet needs.
 * @param oneLine the escaping that the text has been through.
 */
export function withoutDetails(
  text: string,
  group: string,
  shown: GroupStatus['candidates'],
  oneLine: (text: string) => string,
): string {
  const details = shown.flatMap(({ node, reasons }) =>
    reasons.flatMap((reason) => {
      if (reason.rule !== 'failed-here' && (reason.rule !== 'refuses' || !hasCode(reason, ...UNMET))) return [];
      const detail = `: ${oneLine(reason.detail)}`;
      const all = oneLine(reasonText(reason, { group, node }));
      return [all.slice(all.indexOf(detail)), detail, ...(reason.rule === 'refuses' ? [` since ${reason.since}`] : [])];
    }),
  );
  // Longest first, because one detail may contain another.
  return details.toSorted((a, b) => b.length - a.length).reduce((rest, some) => rest.replaceAll(some, ''), text);
}
