/** 0.1.0 sends a group's `reason` without `reasonParts`. These searches match its wording, and never change. */
import type { Reason } from '../../schemas/api/decisions.ts';

export function legacyQuotesRefusal(
  text: string,
  node: string,
  refusal: { resource: string; reason: string },
): boolean {
  return text.includes(`${node} refuses ${refusal.resource}: ${refusal.reason}`);
}

/** Removes the details of these failures and unmet needs. */
export function legacyBriefReason(text: string, group: string, shown: readonly Reason[]): string {
  const details = shown.flatMap((reason) => {
    if (reason.rule === 'refuses') return [`: ${reason.detail}`, ` since ${reason.since}`, `since ${reason.since} `];
    if (reason.rule !== 'failed-here') return [];
    const at = reason.until === undefined ? '' : `at ${reason.until}, or at once `;
    return [`: ${reason.detail}`, `: ${reason.detail}; it tries again ${at}after \`holdfast group cleanup ${group}\``];
  });
  // Longest first, because one detail may contain another.
  return details.toSorted((a, b) => b.length - a.length).reduce((rest, some) => rest.replaceAll(some, ''), text);
}
