/** Why a node cannot run a group: in a sentence, and in two words for a cell of the map. Commands are left out where the page has a button. */

import { isObjection, reasonText } from '../../../messages/reasons.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { clock, ownTimes } from './times.ts';

/** @returns predicates of the node: `is lost, last seen 22:53:29`. */
export function objections({ node, reasons }: Candidate, group: string, now: string): string[] {
  return reasons.filter(isObjection).map((reason) => {
    if (reason.rule === 'failed-here') {
      const again = reason.until === undefined ? '' : `. It tries again at ${clock(reason.until, now)}`;
      return `tried it, and ${reason.resource} failed: ${failure(reason.detail, now)}${again}`;
    }
    return ownTimes(withoutCommand(reasonText(reason, { group, node })), now);
  });
}

/** What a resource said when it failed, without the sentence about its policy. */
export const failure = (detail: string, now?: string): string =>
  ownTimes(detail, now).replace(/ \(failed (\d+) times within [^)]*\)/, ', $1 times');

const withoutCommand = (text: string) => text.replace(/; `holdfast [^`]*`[^;]*$/, '');

const SHORT: Readonly<Partial<Record<Reason['rule'], string>>> = {
  'not-joined': 'not joined',
  removed: 'removed',
  standby: 'drained',
  lost: 'silent',
  'not-started': 'not started',
  unheard: 'not heard yet',
  'agent-ended': 'no agent',
  'failed-here': 'failed here',
  quarantine: 'just restarted',
  'outdated-config': 'in a moment',
  'declared-dead': 'declared dead',
  maintenance: 'maintenance',
  leaving: 'shutting down',
  'no-watchdog': 'no watchdog',
  'fuse-unfit': 'watchdog unfit',
  'not-with': 'elsewhere',
  'not-apart': 'kept apart',
  'manual-failover': 'by hand only',
  'not-voter': 'was cut off',
  promised: 'keeps out',
  'copy-unknown': 'data unknown',
  'copy-unfit': 'data incomplete',
  'copy-behind': 'data behind',
  'split-brain': 'split brain',
};

/** The first objection in two words. */
export function briefly({ reasons }: Candidate): string {
  const [first] = reasons.filter(isObjection);
  if (first === undefined) return 'see why';
  if (first.rule === 'refuses' && first.promotion === true) return 'not promotable';
  if (first.rule === 'refuses') return first.needs === undefined ? 'refuses it' : 'needs unmet';
  return SHORT[first.rule] ?? 'see why';
}
