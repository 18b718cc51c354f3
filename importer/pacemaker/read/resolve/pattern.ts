/** `rsc-pattern` is an untrusted POSIX regular expression, so its cost is bounded before it runs. */
import type { Span } from '../../../source.ts';
import { MAX_PATTERN_LENGTH } from '../limits.ts';
import type { Statements } from '../statements.ts';
import { Unreadable } from '../written.ts';

const CLASSES = new Map([
  ['[:alpha:]', 'A-Za-z'],
  ['[:digit:]', '0-9'],
  ['[:alnum:]', 'A-Za-z0-9'],
  ['[:upper:]', 'A-Z'],
  ['[:lower:]', 'a-z'],
  ['[:xdigit:]', '0-9A-Fa-f'],
]);

/** The backtracking limit for one name, and the number of tries that cost one step. */
const MAX_TRIES = 1e9;
const TRIES_PER_STEP = 10;

export interface Match {
  readonly id: string;
  /** What `%0` to `%9` stand for in the rule. */
  readonly groups: readonly (string | undefined)[];
}

function compile(source: string): RegExp {
  if (source.length > MAX_PATTERN_LENGTH || /\)[*+{]|\\\d|\(\?/.test(source))
    throw new Unreadable('the pattern is too long, repeats a group or refers back to one');
  const translated = source.replace(/\[:[a-z]+:\]/g, (name) => {
    const range = CLASSES.get(name);
    if (range === undefined) throw new Unreadable(`the pattern has the unknown class ${name}`);
    return range;
  });
  try {
    return new RegExp(translated);
  } catch {
    throw new Unreadable('the pattern is not a regular expression');
  }
}

/**
 * The ids that match; with `!` in front, those that do not.
 * @throws Unreadable
 */
export function matching(statements: Statements, pattern: string, ids: readonly string[], at: Span): Match[] {
  const inverted = pattern.startsWith('!');
  const source = inverted ? pattern.slice(1) : pattern;
  const expression = compile(source);
  const repeats = source.match(/[*+{]/g)?.length ?? 0;
  const choices = source
    .split('(')
    .reduce((product, part) => product * part.split('|').length * 2 ** (part.split('?').length - 1), 1);
  return ids.flatMap((id): Match[] => {
    // The start and each repeat divide the name at one point, and the points come in order.
    let tries = choices * source.length;
    for (let point = 1; point <= repeats + 1; point++) tries *= (id.length + point) / point;
    if (tries > MAX_TRIES) throw new Unreadable('the pattern has too many repeats and alternatives');
    statements.spend(tries / TRIES_PER_STEP, at);
    const groups = expression.exec(id);
    return (groups === null) === inverted ? [{ id, groups: groups ?? [] }] : [];
  });
}
