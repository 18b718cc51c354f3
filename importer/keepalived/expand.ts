/** keepalived's preprocessor: comments, `include`, `@id`, `$NAME=`, `~SEQ` and `~LST`. Source: keepalived.conf(5). */

import type { Finding, Verdict } from '../draft.ts';
import { type Given, ImportError, type Source, type Span, type Word } from '../source.ts';
import { MAX_CHARACTERS, MAX_DEPTH, MAX_INCLUDES, MAX_LINE_LENGTH, MAX_LINES } from './limits.ts';

const HOME = '/etc/keepalived';
/** The minimum cost of a substitution, in characters. */
const LEAST_SUBSTITUTED = 32;
const TOO_MUCH = 'import the instances in parts, or look for a loop of `include`, `$NAME` or `~SEQ`';

/** Bounds the work of one import. */
export class Budget {
  #lines = 0;
  #characters = 0;
  #includes = 0;

  line(at: Span): void {
    if (++this.#lines > MAX_LINES) throw new ImportError(`there are more than ${MAX_LINES} statements`, TOO_MUCH, at);
  }

  characters(count: number, at: Span): void {
    this.#characters += count;
    if (this.#characters > MAX_CHARACTERS)
      throw new ImportError(`the files come to more than ${MAX_CHARACTERS} characters`, TOO_MUCH, at);
  }

  include(at: Span): void {
    if (++this.#includes > MAX_INCLUDES)
      throw new ImportError(`more than ${MAX_INCLUDES} files are included`, TOO_MUCH, at);
  }
}

/** `#` and `!` begin a comment anywhere outside quotes. */
function withoutComment(text: string): string {
  let quote = '';
  for (let index = 0; index < text.length; index++) {
    const char = text.charAt(index);
    if (char === '\\' && quote !== '') index++;
    else if (char === quote) quote = '';
    else if (quote === '' && (char === '"' || char === "'")) quote = char;
    else if (quote === '' && (char === '#' || char === '!')) return text.slice(0, index).trim();
  }
  return text.trim();
}

/** Expands the files of one node. */
export class Expander {
  readonly lines: Word[] = [];
  /** Verdicts on the lines that the parser never sees. */
  readonly findings: Finding[] = [];
  /** The lines whose `@id` selects another machine. */
  readonly skipped: { readonly at: Span; readonly id: string; readonly isNegated: boolean }[] = [];
  /** Every `@id` that occurs, in order. */
  readonly ids = new Set<string>();
  readonly included: Source[] = [];
  readonly #values = new Map<string, string>();
  readonly id: string;
  readonly #find: Given['find'];
  readonly #budget: Budget;

  /** @param id what `@id` is compared with: the host name, or `--config-id`. */
  constructor(source: Source, id: string, find: Given['find'], budget: Budget) {
    this.id = id;
    this.#find = find;
    this.#budget = budget;
    this.#values.set('_INSTANCE', id).set('_HASH', '#').set('_BANG', '!');
    this.#file(source, HOME, 0);
  }

  /** @param directory the file's directory on the node. */
  #file(source: Source, directory: string, depth: number): void {
    const { name: file, text: all } = source;
    this.#budget.characters(all.length, { file, line: 1, lastLine: 1 });
    let continued: { parts: string[]; line: number } | undefined;
    for (let start = 0, line = 1; start <= all.length; line++) {
      const found = all.indexOf('\n', start);
      const end = found === -1 ? all.length : found;
      const text = end === start ? '' : withoutComment(all.slice(start, end));
      start = end + 1;
      if (text === '' && continued === undefined) continue;
      const at = { file, line: continued?.line ?? line, lastLine: line };
      checkLength(text, at);
      const continues = text.endsWith('\\') && (continued !== undefined || /^(@\S+\s+)?\$\w+=/.test(text));
      if (continues && found !== -1) {
        this.#budget.line(at);
        continued ??= { parts: [], line };
        continued.parts.push(text.slice(0, -1).trim());
        continue;
      }
      this.#values.set('_PWD', directory);
      this.#line([...(continued?.parts ?? []), text].join('\n'), at, source, depth);
      continued = undefined;
    }
  }

  #line(text: string, at: Span, source: Source, depth: number): void {
    if (text === '') return;
    this.#budget.line(at);
    this.#budget.characters(depth === 0 ? 0 : text.length, at);
    if (depth > MAX_DEPTH)
      throw new ImportError(`includes or parameters are nested more than ${MAX_DEPTH} deep`, TOO_MUCH, at);
    const again = (rest: string) => this.#line(rest.trim(), at, source, depth + 1);
    if (text.startsWith('@')) {
      const [whole = '', not, id = ''] = /^@(\^?)(\S*)/.exec(text) ?? [];
      this.ids.add(id);
      if ((id === this.id) === (not === '')) again(text.slice(whole.length));
      else this.skipped.push({ at, id, isNegated: not !== '' });
      return;
    }
    const [definition, name] = /^\$([A-Za-z_]\w*)=/.exec(text) ?? [];
    if (definition !== undefined && name !== undefined) {
      this.#values.set(name, text.slice(definition.length).trim());
      this.findings.push({ at, old: `$${name}`, verdict: 'over', what: 'its value is substituted where it is used' });
      return;
    }
    checkLength(text, at);
    if (/^~(SEQx?|LST)\s*\(/.test(text)) {
      this.#loop(text, at, again);
      return;
    }
    const replaced = this.#substitute(text, at);
    if (replaced !== text) {
      if (depth === 0) this.findings.push({ at, old: 'a parameter', verdict: 'not needed', what: 'it is substituted' });
      for (const part of replaced.split('\n')) again(part);
      return;
    }
    const [, variant, pattern] = /^include([rmwba]?)\s+(\S.*)$/s.exec(text) ?? [];
    if (pattern === undefined) this.lines.push({ text, at });
    else this.#include(variant ?? '', pattern.replace(/^"(.*)"$/, '$1'), at, source, depth);
  }

  /** One pass. A multi-line value is inserted verbatim, because its lines may define parameters for each other. */
  #substitute(text: string, at: Span): string {
    return text.replace(/\$\{(\w+)\}|\$(\w+)(?=\s|$)/g, (whole, braced?: string, bare?: string) => {
      const value = this.#values.get(braced ?? bare ?? '') ?? whole;
      this.#budget.characters(Math.max(value.length, LEAST_SUBSTITUTED), at);
      return value;
    });
  }

  #loop(text: string, at: Span, again: (rest: string) => void): void {
    const [open, close] = [text.indexOf('('), text.indexOf(')')];
    const kind = text.slice(1, open).trim();
    const inside = this.#substitute(text.slice(open + 1, Math.max(close, open)), at);
    checkLength(inside, at);
    const rounds = kind === 'LST' ? listed(inside) : counted(inside, kind === 'SEQx' ? 16 : 10);
    if (close === -1 || rounds === undefined)
      throw new ImportError(
        `~${kind} cannot be read`,
        'write ~SEQ(NAME, FIRST, STEP, LAST) or ~LST(NAME, VALUE, …) before the rest of the line',
        at,
      );
    this.findings.push({ at, old: `~${kind}`, verdict: 'not needed', what: 'the loop is expanded' });
    for (const round of rounds) {
      this.#budget.line(at);
      for (const [name, value] of round) this.#values.set(name, value);
      again(text.slice(close + 1));
    }
  }

  #include(variant: string, pattern: string, at: Span, from: Source, depth: number): void {
    const directory = this.#values.get('_PWD') ?? HOME;
    const old = `include${variant} ${pattern}`;
    let count = 0;
    let isComplete = true;
    for (const one of this.#alternatives(pattern, at)) {
      const folder = one.slice(0, Math.max(0, one.lastIndexOf('/')));
      const there = one.startsWith('/') ? folder : [directory, folder].filter((part) => part !== '').join('/');
      const before = count;
      for (const source of this.#find(one, from)) {
        // A pattern that is searched next to the sources may match the including file.
        if (source.name === from.name) continue;
        this.#budget.include(at);
        this.included.push(source);
        this.#file(source, there, depth + 1);
        count++;
      }
      isComplete &&= count > before;
    }
    this.#values.set('_PWD', directory);
    const note = (verdict: Verdict, what: string) => this.findings.push({ at, old, verdict, what });
    if (isComplete) note('over', `read: ${count} ${count === 1 ? 'file' : 'files'}`);
    else
      note(
        'not possible',
        'an included file was not found: copy it from the node beside this file, or remove the `include` if it matches nothing there',
      );
  }

  /** `a/{b,c}` is `a/b` and `a/c`. */
  #alternatives(pattern: string, at: Span): string[] {
    const done = new Set<string>();
    const open = [pattern];
    for (const one of open) {
      this.#budget.include(at);
      const close = one.indexOf('}');
      const start = close === -1 ? -1 : one.lastIndexOf('{', close);
      if (start === -1) done.add(one);
      else
        for (const part of one.slice(start + 1, close).split(','))
          open.push(one.slice(0, start) + part + one.slice(close + 1));
    }
    return [...done];
  }
}

function checkLength(text: string, at: Span): void {
  if (text.length > MAX_LINE_LENGTH)
    throw new ImportError(
      `the line has more than ${MAX_LINE_LENGTH} characters`,
      'check that this is a keepalived.conf; move a long command into a script',
      at,
    );
}

type Round = readonly (readonly [name: string, value: string])[];

const parts = (text: string) => text.split(',').map((part) => part.trim());

/** `N, 1, 2, 9`. The step and the first value are optional. */
function counted(inside: string, base: number): Iterable<Round> | undefined {
  const [name = '', ...written] = parts(inside);
  const numbers = written.map((part) => (part === '' ? Number.NaN : Number(part)));
  const last = numbers.at(-1);
  if (last === undefined || numbers.length > 3 || !numbers.every(Number.isSafeInteger)) return undefined;
  const first = numbers.length > 1 ? (numbers[0] ?? 0) : last < 0 ? -1 : 1;
  const step = numbers.length > 2 ? (numbers[1] ?? 0) : last < first ? -1 : 1;
  if (step === 0) return undefined;
  return (function* () {
    for (let value = first; step > 0 ? value <= last : value >= last; value += step)
      yield [[name, value.toString(base)]] as const;
  })();
}

/** `N, a, b`, or `{N, M}, {a, 1}, {b, 2}`. */
function listed(inside: string): Round[] | undefined {
  const tuples = inside.trimStart().startsWith('{')
    ? [...inside.matchAll(/\{([^{}]*)\}/g)].map(([, tuple = '']) => parts(tuple))
    : parts(inside).map((one) => [one]);
  const [names = [], ...values] = tuples;
  if (values.length === 0 || names.length > MAX_DEPTH) return undefined;
  return values.map((tuple) => names.map((name, index) => [name, tuple[index] ?? '']));
}
