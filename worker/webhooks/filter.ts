/** The event filter of a webhook. */

/** @param patterns event kinds, prefixes such as `group.*`, or `*`. */
export function wants(patterns: readonly string[], kind: string): boolean {
  return patterns.some(
    (pattern) =>
      pattern === '*' || pattern === kind || (pattern.endsWith('.*') && kind.startsWith(pattern.slice(0, -1))),
  );
}
