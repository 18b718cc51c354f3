/** The limits of one import of keepalived's files. They count what all nodes read together, after `include`, `$NAME` and `~SEQ`. */

/** Lines that are neither blank nor a comment, and statements. */
export const MAX_LINES = 100_000;
export const MAX_CHARACTERS = 32 * 1024 * 1024;
/** Of a line that is no comment. */
export const MAX_LINE_LENGTH = 4_096;
/** Of blocks, and of includes, parameters and loops within each other. */
export const MAX_DEPTH = 32;
export const MAX_INCLUDES = 1_000;
/** Statements outside `virtual_server`, with the entries of their lists. */
export const MAX_VRRP_STATEMENTS = 20_000;
/** Directly in one instance, sync group or definition, and in `global_defs`. */
export const MAX_SETTINGS = 200;
/** Of one node. */
export const MAX_INSTANCES = 1_000;
/** Entries in the `track_…` blocks of one group on one node. */
export const MAX_TRACKED = 256;
