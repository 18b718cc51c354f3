/** Shell variables. Only values that the script itself assigns are known. */
import type { Span, Word } from '../../../source.ts';
import type { Changes } from '../changes.ts';
import type { Session } from '../command.ts';
import { OBJECT_STEPS } from '../limits.ts';
import { type Cause, type Statements, USE_THE_CIB } from '../statements.ts';
import { QUOTED, UNQUOTED } from './lexer.ts';

const MARKED = new RegExp(`([${QUOTED}${UNQUOTED}])([^${QUOTED}${UNQUOTED}]*)\\1`, 'g');

/** Marks where an unquoted variable's value splits a word. */
const DIVIDER = '\u0003';

export interface Expanded extends Word {
  /** Why a variable or `$(…)` in the word has no known value. It stays unexpanded. */
  readonly unknown?: Cause | undefined;
}

/** A value, or the reason why it is unknown. */
export type Value = string | Cause;

export function unknownValue(name: string, why: string): Cause {
  return { old: `$${name}`, what: `${why}: fill it in, or ${USE_THE_CIB}` };
}

/** Makes the lines not possible if a word has an unknown value. @returns true if one has. */
export function rejectUnknown(statements: Statements, words: readonly Expanded[], at: Span): boolean {
  const causes = words.flatMap(({ unknown }) => unknown ?? []);
  for (const cause of causes) statements.reject(cause, at);
  return causes.length > 0;
}

/** `web{1..3}` or `web{a,b}` as words. */
function braceWords(text: string): string[] | undefined {
  const [, before, inside, after] = /^([\w.-]{0,80})\{([\w.,-]+)\}([\w.-]{0,80})$/.exec(text) ?? [];
  const [, first = '', last = ''] = /^(\d{1,4})\.\.(\d{1,4})$/.exec(inside ?? '') ?? [];
  if (inside?.includes(',')) return inside.split(',').map((part) => before + part + after);
  if (first === '' || Number(last) < Number(first)) return undefined;
  const width = /^0./.test(first) || /^0./.test(last) ? Math.max(first.length, last.length) : 0;
  return Array.from(
    { length: Number(last) - Number(first) + 1 },
    (_, index) => before + `${Number(first) + index}`.padStart(width, '0') + after,
  );
}

export class Variables {
  /** The arguments of the current function. Those of the script are unknown. */
  positional: readonly Expanded[] | undefined;
  #values = new Map<string, Value | undefined>();
  readonly #defaulted = new Set<string>();
  readonly #statements: Statements;
  readonly #changes: Changes;

  constructor({ statements, changes }: Session) {
    this.#changes = changes;
    this.#statements = statements;
  }

  get(name: string): Value | undefined {
    return this.#values.get(name);
  }

  set(name: string, value: Value | undefined): void {
    this.#values.set(name, value);
  }

  /** Runs a subshell, whose assignments end with it. */
  isolated<Result>(at: Span, run: () => Result): Result {
    const outer = this.#values;
    const { positional } = this;
    this.#statements.spend(outer.size * 5, at);
    this.#values = new Map(outer);
    const result = run();
    this.#values = outer;
    this.positional = positional;
    return result;
  }

  /** @param divide false disables word splitting, as on the right side of an assignment. */
  expand(words: readonly Word[], divide = true): Expanded[] {
    return words.flatMap((word) => {
      if (!word.text.includes(QUOTED) && !word.text.includes(UNQUOTED)) return word;
      if (word.text === `${QUOTED}@${QUOTED}` && this.positional !== undefined) {
        this.#statements.spend(OBJECT_STEPS * this.positional.length, word.at);
        return this.positional.map((one) => ({ ...one, at: word.at }));
      }
      let unknown: Cause | undefined;
      const text = word.text.replace(MARKED, (_, mark: string, name: string) => {
        const value = this.#valueOf(name, word.at);
        if (typeof value !== 'string') unknown = value;
        const text = typeof value === 'string' ? value : `$${name}`;
        this.#statements.spend(OBJECT_STEPS + 2 * text.length, word.at);
        return divide && mark === UNQUOTED ? text.replace(/\s+/g, DIVIDER) : text;
      });
      const parts = text.split(DIVIDER);
      this.#statements.spend(OBJECT_STEPS * parts.length, word.at);
      const isQuoted = word.text.includes(QUOTED);
      return parts.filter((part) => part !== '' || isQuoted).map((part) => ({ text: part, at: word.at, unknown }));
    });
  }

  /** A line of a here-document. */
  expandLine(text: string, at: Span): Expanded {
    const marked = text.replace(
      /\\([$`\\])|\$([A-Za-z_]\w*|[\d@*])|\$\{([^{}]{1,200})\}|\$\(|`/g,
      (_, escaped?: string, bare?: string, braced?: string) => escaped ?? QUOTED + (bare ?? braced ?? '(') + QUOTED,
    );
    return this.expand([{ text: marked, at }], false)[0] ?? { text: '', at };
  }

  /** Resolves `NAME` or `NAME:-DEFAULT`. */
  #valueOf(name: string, at: Span): Value {
    const [, plain, colon, operator, fallback] = /^(\w+)(?:(:?)([-=])"?([^$`"']*)"?)?$/.exec(name) ?? [];
    if (plain === undefined)
      return (
        braceWords(name)?.join(' ') ??
        unknownValue(/^\w{1,60}/.exec(name)?.[0] ?? '(…)', 'the import does not evaluate this expansion')
      );
    const argument = this.positional?.[Number(plain) - 1];
    const value = argument?.unknown ?? argument?.text ?? this.#values.get(plain);
    if (fallback === undefined || (value === undefined && /^\d/.test(plain) && this.positional === undefined))
      return value ?? unknownValue(plain, 'the script does not set its value');
    if (value !== undefined && (value !== '' || colon === '')) return value;
    if (value === undefined && !this.#defaulted.has(plain))
      this.#statements.note(
        at,
        `$${plain}`,
        'differently',
        'its default is imported: check that the environment did not set it',
      );
    this.#defaulted.add(plain);
    if (operator === '=') this.set(plain, this.#changes.uncertainty ?? fallback);
    return fallback;
  }
}
