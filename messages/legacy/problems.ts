/** Recovers from the text of older coordinators what newer ones send as fields. */
import type { Operation, Problem } from '../../schemas/api/api.ts';

export function unknownPathOf({ code, detail, unknownPath }: Problem): string | undefined {
  return unknownPath ?? (code === 'not-found' ? /\/\S*[^\s:]/.exec(detail)?.[0] : undefined);
}

/** True if the coordinator does not know a query parameter or body key of the request. */
export function hasUnknownName({ code, detail, unknownName }: Problem): boolean {
  if (unknownName !== undefined) return true;
  return code === 'invalid-value' && /^(\w+: )?(unknown (key|query parameter)|Unrecognized key)/.test(detail);
}

/** The warning that a scheduled operation could not start now. */
export function scheduleWarningOf({ scheduleWarning, progress }: Operation): string | undefined {
  return scheduleWarning ?? /; (it could not begin now: .*)/s.exec(progress)?.[1];
}
