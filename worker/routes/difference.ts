// Version 9: version 10 steps through a MessageChannel, during which workerd serves no other request for up to 0.1 s.
import { createTwoFilesPatch } from 'diff';

/** Computing a diff slows down with the number of changes, so none is shown beyond `maxEditLength` lines. */
const PATCH = { context: 3, maxEditLength: 2_000 };
const TOO_DIFFERENT = 'the two documents have too little in common to be shown line by line\n';

/** Computed in steps, so that renewals are served in between. @param revision the current one, or 0. */
export async function difference(revision: number, current: string, next: string): Promise<string> {
  if (current.trim() === next.trim()) return '';
  return await new Promise((resolve) => {
    createTwoFilesPatch(`revision ${revision}`, 'new', current, next, undefined, undefined, {
      ...PATCH,
      callback: (patch) => resolve(patch ?? TOO_DIFFERENT),
    });
  });
}
