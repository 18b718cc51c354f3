/** Why a node cannot run a group, in full and for a map cell. Commands are omitted where the page has a button. */

import { isViolation, richReason } from '../../../messages/reasons.ts';
import { hasCode, UNMET } from '../../../messages/refusals.ts';
import { joinRich, type RichText } from '../../../messages/spans.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { clock, richLocalTimes } from './format.ts';

/** @returns predicates of the node: `is lost, last seen 22:53:29`. */
export function blockerText({ node, reasons }: Candidate, group: string, now: string): RichText {
  const texts = reasons.filter(isViolation).map((reason) => {
    switch (reason.rule) {
      case 'failed-here': {
        const again = reason.until === undefined ? '' : `. It tries again at ${clock(reason.until, now)}`;
        return `tried it, and ${reason.resource} failed: ${reason.detail}${again}`;
      }
      case 'maintenance': {
        const owner = reason.node === undefined ? '' : `${reason.node}, which has it, `;
        return `${owner}is in maintenance until ${clock(reason.until, now)} (${reason.detail})`;
      }
      default:
        return richLocalTimes(richReason(reason, { group, node }), now, 'detail' in reason ? reason.detail : '');
    }
  });
  return joinRich(texts, '; ');
}

const SHORT: Readonly<Partial<Record<Reason['rule'], string>>> = {
  'not-joined': 'not joined',
  removed: 'removed',
  standby: 'drained',
  lost: 'silent',
  'not-started': 'not started',
  unheard: 'no report yet',
  'agent-ended': 'no agent',
  'failed-here': 'failed here',
  quarantine: 'just restarted',
  'outdated-config': 'in a moment',
  'declared-dead': 'off',
  maintenance: 'maintenance',
  leaving: 'shutting down',
  'no-watchdog': 'no watchdog',
  'fuse-unfit': 'watchdog unfit',
  'not-with': 'elsewhere',
  'not-apart': 'kept apart',
  'manual-failover': 'by hand only',
  'not-voter': 'was cut off',
  promised: 'promised',
  'copy-unknown': 'data unknown',
  'copy-unfit': 'data incomplete',
  'copy-behind': 'data behind',
  'split-brain': 'split brain',
};

/** The first blocker in two words. */
export function shortReason({ reasons }: Candidate): string {
  const [first] = reasons.filter(isViolation);
  if (first === undefined) return 'see why';
  if (hasCode(first, 'not-promotable')) return 'not promotable';
  if (first.rule === 'refuses') return hasCode(first, ...UNMET, 'needs-unknown') ? 'needs unmet' : 'refuses it';
  return SHORT[first.rule] ?? 'see why';
}
