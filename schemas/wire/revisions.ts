/**
 * The revision that a node is sent: the document's revision, plus REVISIONS for each resource that is still withheld from the node (C8),
 * and for each group whose starts it defers (prerequisites.ts). Their number only shrinks within a revision, so each value stands for one
 * configuration.
 */
const REVISIONS = 2 ** 32;

export function nodeRevision(document: number, missing: number): number {
  return document + missing * REVISIONS;
}

export function documentRevision(revision: number): number {
  return revision % REVISIONS;
}

/** @returns whether the first of two node revisions is the later configuration. */
export function isLaterRevision(one: number, other: number): boolean {
  const [a, b] = [documentRevision(one), documentRevision(other)];
  return a === b ? one < other : a > b;
}
