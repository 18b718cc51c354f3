/** Input limits. Larger input is rejected before parsing. */

import { ImportError, type Source } from './source.ts';
import { withoutXmlComments } from './text.ts';

/** Applies to each file and to all files together. */
export const MAX_IMPORT_BYTES = 10 * 1024 * 1024;
/** Applies to all files together. The report has a verdict for each line. */
export const MAX_IMPORT_LINES = 250_000;
/** Includes referenced files. */
export const MAX_IMPORT_FILES = 256;
/**
 * The total size of all statements, without comments, indentation and a CIB's `status`. It bounds the run time, and
 * more statements would not fit into a document anyway.
 */
const MAX_STATEMENT_CHARACTERS = 2 * 1024 * 1024;

/** A line without its indentation, unless it is a comment. In manuals `#` is also root's prompt. */
const STATEMENT = /^[ \t]*((?:[^\s#!]|# (?:pcs|crm) ).*)/gm;

/** @throws {ImportError} beyond `MAX_STATEMENT_CHARACTERS`. */
export function checkStatements(sources: readonly Source[]): void {
  let characters = 0;
  for (const { name, text } of sources)
    for (const [, statement = ''] of withoutStatus(withoutXmlComments(text)).matchAll(STATEMENT)) {
      characters += statement.length;
      if (characters > MAX_STATEMENT_CHARACTERS)
        throw new ImportError(
          `${name} brings the input above the limit of ${MAX_STATEMENT_CHARACTERS / 2 ** 20} MiB of statements`,
          'split the resources into several clusters, and import each separately',
        );
    }
}

function withoutStatus(text: string): string {
  const [start, end] = [text.search(/<status[\s>]/), text.lastIndexOf('</status>')];
  return start === -1 || end < start ? text : text.slice(0, start) + text.slice(end);
}
