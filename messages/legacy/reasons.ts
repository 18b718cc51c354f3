/** 0.1.0 has no `code` in a `refuses` reason. It marks the cause by optional fields and reserved resource names. */
import type { Reason, RefusalCode, RefusalReason } from '../../schemas/api/decisions.ts';

/** The flags by which its clients recognise a cause. */
export const LEGACY_FLAGS: { readonly [Code in RefusalCode]?: Partial<RefusalReason> } = {
  'node-unavailable': { ofNode: true },
  'need-unmet': { needs: 'unmet' },
  'not-leader': { needs: 'unmet', leader: true },
  'companion-down': { needs: 'unmet' },
  'needs-unknown': { needs: 'unknown' },
  'not-promotable': { promotion: true },
  'abstains-rejoined': { rejoined: true },
};

/** The code of a refusal by any coordinator. Causes that 0.1.0 does not mark count as `resource-unavailable`. */
export function refusalCode(reason: RefusalReason): RefusalCode {
  if (reason.code !== undefined) return reason.code;
  if (reason.holder !== undefined) return 'orphan';
  if (reason.abstains !== undefined) return reason.rejoined === true ? 'abstains-rejoined' : 'abstains';
  if (reason.promotion === true) return 'not-promotable';
  if (reason.ofNode === true) return 'node-unavailable';
  if (reason.leader === true) return 'not-leader';
  if (reason.needs === 'unknown') return 'needs-unknown';
  if (reason.needs === 'unmet') return reason.resource.startsWith('with: ') ? 'companion-down' : 'need-unmet';
  return reason.resource === 'fence' ? 'reset-unsupported' : 'resource-unavailable';
}

/** Adds the codes to the reasons of a stored decision. */
export function withCodes(reasons: readonly Reason[]): Reason[] {
  return reasons.map((reason) => (reason.rule === 'refuses' ? { ...reason, code: refusalCode(reason) } : reason));
}
