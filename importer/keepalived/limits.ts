/** Limits for keepalived. Totals cover all nodes, after `include`, `$NAME` and `~SEQ` are expanded. */

/** Statements, and lines that are neither blank nor comments. */
export const MAX_LINES = 100_000;
export const MAX_CHARACTERS = 32 * 1024 * 1024;
/** Comments do not count. */
export const MAX_LINE_LENGTH = 4_096;
/** Nesting of blocks, and of includes, parameters and loops. */
export const MAX_DEPTH = 32;
export const MAX_INCLUDES = 1_000;
/** Statements outside `virtual_server`, with the entries of their lists. */
export const MAX_VRRP_STATEMENTS = 20_000;
/** Direct children of one instance, sync group or definition, and of `global_defs`. */
export const MAX_SETTINGS = 200;
/** Per node. */
export const MAX_INSTANCES = 1_000;
/** Entries in the `track_…` blocks of one group on one node. */
export const MAX_TRACKED = 256;
