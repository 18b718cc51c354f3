/** How much an import reads. More is refused before anything is parsed. */

/** Of one file, and of all files together. */
export const MAX_IMPORT_BYTES = 10 * 1024 * 1024;
/** Of all files together. The report has a verdict for each. */
export const MAX_IMPORT_LINES = 250_000;
/** With those that they refer to. */
export const MAX_IMPORT_FILES = 256;
