/** Shell variables. Only values that the script itself assigns are known. */
import type { Span, Word } from '../../../source.ts';
import { OBJECT_STEPS } from '../limits.ts';
import type { Statements } from '../statements.ts';
import { QUOTED, UNQUOTED } from './lexer.ts';

const MARKED = new RegExp(`([${QUOTED}${UNQUOTED}])([^${QUOTED}${UNQUOTED}]*)\\1`, 'g');

/** Marks where an unquoted variable's value splits a word. */
const DIVIDER = '\u0003';

export interface Expanded extends Word {
  /** A variable or `$(…)` in the word whose value is unknown. It stays unexpanded. */
  readonly unknown?: string | undefined;
}

export class Variables {
  readonly #values = new Map<string, string | undefined>();
  readonly #statements: Statements;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  set(name: string, value: string | undefined): void {
    this.#values.set(name, value);
  }

  /** @param divide false disables word splitting, as on the right side of an assignment. */
  expand(words: readonly Word[], divide = true): Expanded[] {
    return words.flatMap((word) => {
      if (!word.text.includes(QUOTED) && !word.text.includes(UNQUOTED)) return word;
      let unknown: string | undefined;
      const text = word.text.replace(MARKED, (_, mark: string, name: string) => {
        const value = this.#valueOf(name, word.at);
        if (value === undefined) unknown = `$${/^\w{1,60}/.exec(name)?.[0] ?? '(…)'}`;
        return value === undefined ? `$${name}` : divide && mark === UNQUOTED ? value.replace(/\s+/g, DIVIDER) : value;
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
      /\\([$`\\])|\$([A-Za-z_]\w*|\d)|\$\{([^{}]{1,200})\}|\$\(|`/g,
      (_, escaped?: string, bare?: string, braced?: string) => escaped ?? QUOTED + (bare ?? braced ?? '(') + QUOTED,
    );
    return this.expand([{ text: marked, at }], false)[0] ?? { text: '', at };
  }

  /** Resolves `NAME` or `NAME:-DEFAULT`. */
  #valueOf(name: string, at: Span): string | undefined {
    const [, plain = name, fallback] = /^([A-Za-z_]\w*):?[-=]"?([^$`"]*)"?$/.exec(name) ?? [];
    const value = this.#values.get(plain) ?? fallback;
    this.#statements.spend(OBJECT_STEPS + 2 * (value?.length ?? 0), at);
    return value;
  }
}
