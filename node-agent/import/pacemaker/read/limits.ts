/** What the readers accept. Together these keep any input within two seconds. */

/** Of one file. */
export const MAX_CHARACTERS = 10 * 1024 * 1024;

/** Of one file. A CIB of 10 MB has about 150,000. */
export const MAX_LINES = 400_000;

/** Of XML elements, of brackets in a rule, and of shell loops. A real CIB has about 10 levels. */
export const MAX_DEPTH = 32;

/** After resource sets, tags and patterns have become single constraints. */
export const MAX_CONSTRAINTS = 200_000;

/**
 * A short text can ask for much work: a template that many resources use, a loop, a command that searches all constraints.
 * One step is about one comparison; to make an object costs `OBJECT_STEPS`.
 */
export const MAX_STEPS = 40_000_000;
export const OBJECT_STEPS = 20;

/** Of an `rsc-pattern`. */
export const MAX_PATTERN_LENGTH = 256;
