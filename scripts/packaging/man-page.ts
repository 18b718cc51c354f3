/** Manual pages: texts of packaging/ with the commands and exit codes filled in. */

import { type CommandHelp, commandHelps } from '../reference/commands.ts';
import { exitCodes } from '../reference/exit-codes.ts';

/** The line length that fits an 80-column terminal after the indentation of a manual page. */
const WIDTH = 72;

/**
 * @param source text of the page; @VERSION@, @DATE@, @COMMANDS@ and @EXIT@ are filled in.
 * @param epoch the release date, in seconds.
 */
export function manualPage(source: string, version: string, epoch: number): string {
  const date = new Date(epoch * 1_000).toISOString().slice(0, 10);
  const text = source.replaceAll('@VERSION@', version).replaceAll('@DATE@', date);
  // replace by a function, because `$` is special in a replacement string
  const filled = text
    .replace('@COMMANDS@', () => commandHelps(WIDTH).map(section).join('\n'))
    .replace('@EXIT@', exitTable);
  // roff itself reads Latin-1
  return filled.replaceAll(
    /[^\0-\x7f]/gu,
    (char) => `\\[u${char.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}]`,
  );
}

function section({ path, help }: CommandHelp): string {
  return `.SS ${verbatim(path)}\n.nf\n${verbatim(help)}\n.fi`;
}

function exitTable(): string {
  return exitCodes.map(({ code, meaning }) => `${code}\t${verbatim(meaning)}`).join('\n');
}

/** Escapes text for roff; hyphens stay as they are, so that commands can be copied. */
function verbatim(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll(/^(?=[.'])/gm, '\\&');
}
