/** What the readers accept. Together these keep any input within two seconds. */

/** Of XML elements, of brackets in a rule, and of shell loops. A real CIB has about 10 levels. */
export const MAX_DEPTH = 32;

/** Primitives, groups, clones and templates together. The largest real clusters have a few thousand. */
export const MAX_RESOURCES = 10_000;

/** As they are written, and again after resource sets, tags and patterns have become single constraints. */
export const MAX_CONSTRAINTS = 50_000;

/**
 * A short text can ask for much work: a template that many resources use, a loop, a command that searches all constraints.
 * One step is about one comparison; to make an object costs `OBJECT_STEPS`.
 */
export const MAX_STEPS = 25_000_000;
export const OBJECT_STEPS = 20;

/** Of one XML element. */
export const MAX_ATTRIBUTES = 256;

/** Of an `rsc-pattern`. */
export const MAX_PATTERN_LENGTH = 256;
