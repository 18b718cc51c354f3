/** The blockers of the maintenance slot, and their texts. */
import type { Reason } from '../schemas/api/decisions.ts';
import type { ShownSlot, SlotPhase } from '../schemas/api/slot.ts';
import { because } from '../schemas/phrases.ts';
import { reasonText } from './reasons.ts';

export type SlotBlocker =
  | { readonly code: 'coordinator-unsure' }
  | { readonly code: 'taken'; readonly node: string; readonly phase: SlotPhase }
  | {
      readonly code: 'not-reporting' | 'report-pending' | 'in-maintenance' | 'no-boot-id' | 'not-rebooted';
      readonly node: string;
    }
  | {
      readonly code: 'unserved' | 'would-be-unserved' | 'unmanaged';
      readonly group: string;
      readonly reason: string | undefined;
    }
  | { readonly code: 'changing'; readonly group: string }
  | {
      readonly code:
        | 'still-runs'
        | 'no-successor'
        | 'needs-replica'
        | 'needs-coordinator'
        | 'instance-unhealthy'
        | 'not-in-sync';
      readonly group: string;
      readonly node: string;
    }
  | { readonly code: 'ineligible'; readonly group: string; readonly node: string; readonly reason: Reason };

export const PHASE_TEXTS: Readonly<Record<SlotPhase, string>> = {
  draining: 'draining',
  held: 'drained for the work',
  failed: 'the work has failed',
  returning: 'waiting for its return',
  recovering: 'waiting until it is healthy',
};

export function blockerText(blocker: SlotBlocker): string {
  switch (blocker.code) {
    case 'coordinator-unsure':
      return 'the coordinator has just started or was restored, and waits for the nodes’ reports';
    case 'taken':
      return `${blocker.node} has the maintenance slot (${PHASE_TEXTS[blocker.phase]})`;
    case 'not-reporting':
      return `${blocker.node} does not report, or is shutting down`;
    case 'report-pending':
      return `waiting for the next report of ${blocker.node}`;
    case 'in-maintenance':
      return `${blocker.node} is in maintenance`;
    case 'no-boot-id':
      return `the agent of ${blocker.node} is too old to report its boot id; upgrade it first`;
    case 'not-rebooted':
      return `${blocker.node} has not rebooted yet`;
    case 'unserved':
      return `${blocker.group} is not served${because(blocker.reason)}`;
    case 'would-be-unserved':
      return `${blocker.group} would not be served${because(blocker.reason)}`;
    case 'unmanaged':
      return `${blocker.group} is unmanaged${because(blocker.reason)}`;
    case 'changing':
      return `${blocker.group} is starting, stopping or moving`;
    case 'still-runs':
      return `${blocker.node} still runs ${blocker.group}`;
    case 'no-successor':
      return `no standby is certain to take over ${blocker.group}; see \`holdfast why ${blocker.group}\`, or drain ${blocker.node} yourself first`;
    case 'needs-replica':
      return `${blocker.group} needs the replica on ${blocker.node}`;
    case 'needs-coordinator':
      return `${blocker.group} would stop without the coordinator, which runs on ${blocker.node}`;
    case 'instance-unhealthy':
      return `the instance of ${blocker.group} on ${blocker.node} is not healthy`;
    case 'not-in-sync':
      return `the replica of ${blocker.group} on ${blocker.node} is not in sync`;
    case 'ineligible':
      return `${blocker.node} cannot run ${blocker.group}: it ${reasonText(blocker.reason, blocker)}`;
    default:
      return blocker satisfies never;
  }
}

export const shownBlockers = (blockers: readonly SlotBlocker[]): ShownSlot['waitsFor'] =>
  blockers.map((blocker) => ({ code: blocker.code, detail: blockerText(blocker) }));

const MAX_NAMED = 3;

export function blockersText(blockers: ShownSlot['waitsFor']): string {
  const more = blockers.length > MAX_NAMED ? [`and ${blockers.length - MAX_NAMED} more`] : [];
  return [...blockers.slice(0, MAX_NAMED).map(({ detail }) => detail), ...more].join('; ');
}

/** `draining: alice still runs web` */
export const slotProgressText = ({ phase, waitsFor }: Pick<ShownSlot, 'phase' | 'waitsFor'>): string =>
  `${PHASE_TEXTS[phase]}${because(blockersText(waitsFor) || undefined)}`;
