/** Entity tags of configurations (`"rev-7"`), also in the forms into which proxies change them. */

/** A proxy that compresses makes the tag weak (nginx) or appends the coding (Apache, Jetty). */
const TAG = /^(?:W\/)?"?(?:rev-)?(\d{1,15})(?:[-;]{1,2}(?:gzip|br|deflate|zstd))?"?$/i;

export function tagOf(revision: number): string {
  return `"rev-${revision}"`;
}

/** @returns the revisions in a condition, `any` for `*`, or undefined if a tag is not a revision's. */
export function revisionsIn(condition: string): readonly number[] | 'any' | undefined {
  if (condition.trim() === '*') return 'any';
  const revisions = condition.split(',').map((tag) => Number(TAG.exec(tag.trim())?.[1]));
  return revisions.some(Number.isNaN) ? undefined : revisions;
}
