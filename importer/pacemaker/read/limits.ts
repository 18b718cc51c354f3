/** Limits of the Pacemaker readers. Together they keep any input within two seconds. */

/** Nesting of XML elements, brackets in a rule, and shell loops. A real CIB has about 10 levels. */
export const MAX_DEPTH = 32;

/** Primitives, groups, clones and templates together. The largest real clusters have a few thousand. */
export const MAX_RESOURCES = 10_000;

/** Checked before and after resource sets, tags and patterns are expanded. */
export const MAX_CONSTRAINTS = 50_000;

/**
 * A short text can cause much work: a widely used template, a loop, a command that searches all constraints. One step
 * is about one comparison; an allocation costs `OBJECT_STEPS`.
 */
export const MAX_STEPS = 25_000_000;
export const OBJECT_STEPS = 20;

/** Per XML element. */
export const MAX_ATTRIBUTES = 256;

/** Applies to `rsc-pattern`. */
export const MAX_PATTERN_LENGTH = 256;
