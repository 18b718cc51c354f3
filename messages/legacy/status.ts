/** Facts that a coordinator's answers carry only inside a sentence. */
import type { GroupStatus, NodeStatus } from '../../schemas/api/status.ts';
import { reasonText } from '../reasons.ts';

/** True if the group's `reason` quotes this refusal of the node. */
export function quotesRefusal(group: GroupStatus, node: string, refusal: NodeStatus['refusals'][number]): boolean {
  return group.reason?.includes(`${node} refuses ${refusal.resource}: ${refusal.reason}`) === true;
}

/** Reformats the ISO 8601 timestamps inside a text. */
export function withTimestamps(text: string, format: (at: string) => string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, format);
}

/** The lower bound in the `interruption` of a simulated group: `at least 4.2 s`. */
export const leastInterruption = (interruption: string): string | undefined =>
  /at least [\d.]+ m?s/.exec(interruption)?.[0];

/** The detail of a failure, with its clause about the restart policy shortened to `, 3 times`. */
export function withFailureCount(detail: string): string {
  return detail.replace(/ \(failed (\d+) times within [^)]*\)/, ', $1 times');
}

/** The detail of a failure without its count. */
export const withoutFailureCount = (detail: string): string => withFailureCount(detail).replace(/, \d+ times/, '');

/** The `trigger` of an incident without the kind and node of its event. */
export const triggerDetail = (trigger: string): string =>
  trigger.replace(/(^|; )[a-z]+\.[a-z-]+(?: on [^ :]+)?: /, '$1');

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
      if (reason.rule !== 'failed-here' && (reason.rule !== 'refuses' || reason.needs !== 'unmet')) return [];
      const detail = `: ${oneLine(reason.detail)}`;
      const all = oneLine(reasonText(reason, { group, node }));
      return [all.slice(all.indexOf(detail)), detail, ...(reason.rule === 'refuses' ? [` since ${reason.since}`] : [])];
    }),
  );
  // Longest first, because one detail may contain another.
  return details.toSorted((a, b) => b.length - a.length).reduce((rest, some) => rest.replaceAll(some, ''), text);
}
