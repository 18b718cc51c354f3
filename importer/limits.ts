/** How much an import reads. More is refused before anything is parsed. */

import { ImportError, type Source } from './source.ts';
import { withoutXmlComments } from './text.ts';

/** Of one file, and of all files together. */
export const MAX_IMPORT_BYTES = 10 * 1024 * 1024;
/** Of all files together. The report has a verdict for each. */
export const MAX_IMPORT_LINES = 250_000;
/** With those that they refer to. */
export const MAX_IMPORT_FILES = 256;
/**
 * Of the statements of all files: without comments, indentation and the `status` of a CIB. The time of an import grows with them, and a document has no
 * room for what more of them would make.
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
          `with ${name} there are more than ${MAX_STATEMENT_CHARACTERS / 2 ** 20} MiB of statements, which is more than one cluster can take`,
          'divide the resources among several clusters, and import each by itself',
        );
    }
}

function withoutStatus(text: string): string {
  const [start, end] = [text.search(/<status[\s>]/), text.lastIndexOf('</status>')];
  return start === -1 || end < start ? text : text.slice(0, start) + text.slice(end);
}
