/** Joins the lines that a terminal folded at its right edge, as in text that was copied from a console or from tmux. */
import { isCrmshWord } from './crmsh/commands.ts';
import type { PacemakerKind } from './kind.ts';
import { lostIndent } from './pcs-config/wrapped.ts';
import { verdictOn } from './script/programs.ts';
import { promptLength } from './script/steps.ts';
import type { Statements } from './statements.ts';

const [MIN_WIDTH, USUAL_WIDTH, MAX_WIDTH] = [40, 80, 400];
const TAB_WIDTH = 8;

const SHELL_LINE = /\b(?:pcs|crm)[ (]|^[A-Z_]+=\S*$|^(?:\$\S+|if|for|sudo) |^(?:fi|done|else|esac|EOF|END|\})$/;
/** The output of a command in a transcript. */
const MESSAGE = /^[A-Z][a-z]+:? [^=]{9}/;

const widthOf = (line: string) => line.length + (TAB_WIDTH - 1) * line.search(/[^\t]|$/);

/** True if `next` can be a line of its own after `line`. */
function beginsLine(line: string, next: string, kind: PacemakerKind, isListing: boolean): boolean {
  if (next.trim() === '' || /^(?:\t| {2})/.test(next) || promptLength(next) !== undefined) return true;
  if (kind === 'cib') return line.endsWith('>');
  if (kind === 'pcs-config')
    return (
      [line, next].every((one) => /^[\w-]+=\S*$/.test(one)) ||
      lostIndent(line, next, line.length) > 0 ||
      /^ ?[A-Z][A-Za-z ]+:|^ [\w.-]+: /.test(next)
    );
  const [word = ''] = next.split(' ', 1);
  if (line.endsWith('\\') || next.startsWith('#') || (!isListing && (SHELL_LINE.test(next) || MESSAGE.test(next))))
    return true;
  // `op monitor` and `--group` are often folded before their last word.
  return isCrmshWord(word)
    ? !/(?: op ?|-)$/.test(line)
    : !isListing && word.length > 2 && verdictOn(word)[0] === 'not needed';
}

/** Preserves line numbers. The evidence of folding is that the longest lines are followed by fragments. */
export function unfolded(statements: Statements, file: string, text: string, kind: PacemakerKind | undefined): string {
  const lines = text.split('\n');
  const width = lines.reduce((most, line) => Math.max(most, widthOf(line)), 0);
  if (kind === undefined || text.startsWith('#!') || width < MIN_WIDTH || width > MAX_WIDTH) return text;
  const isListing = kind !== 'pcs-commands' && !(kind === 'crmsh' && /\bcrm(?! configure show)[ (]/.test(text));
  // Copying drops a space in the last column.
  const folds = lines.map(
    (line, index) => widthOf(line) >= width - 1 && !beginsLine(line, lines[index + 1] ?? '', kind, isListing),
  );
  const full = lines.filter((line, index) => folds[index] && widthOf(line) === width);
  if (full.length < (width === USUAL_WIDTH || isListing ? 1 : 2)) return text;
  const lineAt = (index: number) => ({ file, line: index + 1, lastLine: index + 1 });
  const what = `a terminal seems to have folded the text at column ${width}, so such lines are joined: check their values`;
  statements.note(lineAt(folds.indexOf(true)), 'folded lines', 'differently', what);
  for (let first = folds.indexOf(true); first >= 0;) {
    const last = folds.indexOf(false, first);
    const parts = lines.slice(first, last).map((line) => (widthOf(line) < width ? `${line} ` : line));
    const joined = parts.join('') + lines[last];
    lines.fill(joined.endsWith('\\') ? '\\' : '', first + 1, last + 1)[first] = joined;
    statements.note(
      { ...lineAt(first + 1), lastLine: last + 1 },
      'folded line',
      'not needed',
      'it is read with the previous line',
    );
    first = folds.indexOf(true, last);
  }
  return lines.join('\n');
}
