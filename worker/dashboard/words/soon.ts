/** Does the cluster help itself in a moment? Then nobody has to do anything yet. */

import { isObjection } from '../../../messages/reasons.ts';
import { staysPut, successor } from '../../../messages/takeover.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Status } from '../../../schemas/api/status.ts';
import type { Group } from '../view.ts';

/** What speaks against a node for seconds alone. */
const PASSING: readonly Reason['rule'][] = ['quarantine', 'outdated-config', 'unheard', 'epochs-unreported'];
/** Whoever has not started the group by then has a reason that is not known here. */
const SOON_MS = 30_000;

/** @returns the node that is about to start a group that is not served; undefined: none is. */
export function startsSoonOn(group: Group, { at, nodes }: Status): string | undefined {
  if (staysPut(group, nodes) || group.halted !== undefined || group.down !== undefined) return undefined;
  if (Date.parse(at) - Date.parse(group.unservedSince ?? group.since) > SOON_MS) return undefined;
  const inTime = group.candidates.find(
    ({ node, reasons }) =>
      node !== group.owner && reasons.filter(isObjection).every(({ rule }) => PASSING.includes(rule)),
  );
  return successor(group) ?? inTime?.node;
}
