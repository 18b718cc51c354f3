import { verdictOf } from '../../messages/verdict.ts';
import type { Status } from '../../schemas/api/api.ts';
import { noteLine } from '../text/status.ts';

/** @returns the verdict, its notes as `status` prints them. */
export function verdictShown(status: Status) {
  const verdict = verdictOf(status);
  return { ...verdict, notes: verdict.notes.map(noteLine) };
}
