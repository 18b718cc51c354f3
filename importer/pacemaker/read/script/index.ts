/**
 * Follows the control flow of a script, a transcript or a crmsh listing. A command counts as run only if the text
 * proves it: at the top level, in a `for` loop over known words, or in a function that such a command calls. Conditions
 * are evaluated only to find where the script certainly fails.
 */

import { keywordMap, wordSet } from '../../../collections.ts';
import type { Span, Word } from '../../../source.ts';
import { baseName } from '../changes.ts';
import { type Session, texts } from '../command.ts';
import { Crmsh } from '../crmsh/commands.ts';
import { MAX_DEPTH, OBJECT_STEPS } from '../limits.ts';
import { type Cause, USE_THE_CIB } from '../statements.ts';
import { shown } from '../written.ts';
import { type Block, type Item, nest } from './blocks.ts';
import { CLUSTER_TOOL, foreignHost, runCommand, runCrmsh } from './commands.ts';
import { isAssignment, succeeds, unwrap } from './programs.ts';
import { type ShellStep, shellSteps, stepsOf } from './steps.ts';
import { type Expanded, rejectUnknown, unknownValue, type Value, Variables } from './variables.ts';

const DECLARING = wordSet('export local readonly declare typeset');
/** Builtins that give the variables among their arguments an unknown value. */
const READING = wordSet('read let getopts mapfile readarray');
/** The inside of `$((i++))` or `$((i += 1))`. */
const ARITHMETIC_ASSIGNMENT = /^\(.*(?:\+\+|--|=)/;
const CIB_VARIABLE = /^CIB_(?:file|shadow)=/;

/** The attribute is stored beside its variable, so that it ends with the same function or subshell. */
const readonlyKey = (name: string) => `readonly ${name}`;

function uncertain(
  at: Span,
  old: string,
  why = 'the import cannot know whether the commands that depend on it ran',
): Cause {
  return {
    at,
    old,
    what: `${why}, so the changes are not imported: write out the commands that ran, or ${USE_THE_CIB}`,
  };
}

/** A part of the script that `exit`, `return`, `break` or `continue` can leave. */
interface Scope {
  readonly kind: 'shell' | 'function' | 'loop';
  /** Why the rest of it may not have run. */
  left?: Cause;
  /** The outer values of its local variables. */
  readonly shadowed: Map<string, Value | undefined>;
}

class Script {
  readonly #session: Session;
  readonly #variables: Variables;
  readonly #listing: Crmsh;
  #functions = new Map<string, { readonly block: Block; readonly condition: Cause | undefined }>();
  readonly #uncalled = new Set<Block>();
  readonly #running = new Set<Block>();
  readonly #scopes: Scope[] = [];
  /** Variables whose attributes, such as `declare -i`, change the values that they are given. */
  readonly #converting = new Set<string>();
  /** True in commands that run only after a change has failed. */
  #handlesError = false;
  /** True if the current command has no condition, or only constant ones that hold. */
  #isReached = false;
  /** The result of the latest command, if it is constant. */
  #succeeded: boolean | undefined;
  #errexit = false;
  /** True within a condition, where the shell ignores `set -e`. */
  #isTested = false;

  constructor(session: Session) {
    this.#session = session;
    this.#variables = new Variables(session);
    this.#listing = new Crmsh(session);
  }

  /** Applies the options of `set` or of the `#!` line. */
  setOptions(words: readonly string[], at: Span, condition?: Cause): void {
    const options = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
    for (const [index, option] of options.entries()) {
      if (!/^[-+][A-Za-z]+$/.test(option)) continue;
      const has = (letter: string, name: string) =>
        option.includes(letter) || (option.includes('o') && options[index + 1] === name);
      const isOn = option.startsWith('-');
      if (isOn && has('n', 'noexec'))
        this.#session.statements.unsupported(at, 'noexec', 'the shell runs no command after it: remove it');
      if (has('e', 'errexit') && (isOn || condition === undefined)) this.#errexit = isOn;
    }
  }

  read(items: readonly Item[]): void {
    this.#within('shell', () => this.#run(items, undefined));
    for (const block of this.#uncalled) {
      const cause = uncertain(block.at, `function ${shown(block.head[0]?.text ?? '')}`, 'no line calls this function');
      this.#call(block, undefined, cause);
    }
    this.#listing.finish();
    this.#session.changes.uncertainty = this.#session.changes.target = undefined;
  }

  #within(kind: Scope['kind'], run: () => void): void {
    const scope: Scope = { kind, shadowed: new Map() };
    this.#scopes.push(scope);
    run();
    this.#scopes.pop();
    for (const [name, value] of scope.shadowed) this.#variables.set(name, value);
  }

  #subshell(at: Span, run: () => void): void {
    const outer = this.#functions;
    const errexit = this.#errexit;
    this.#session.statements.spend(outer.size * 5, at);
    this.#functions = new Map(outer);
    this.#variables.isolated(at, () => this.#within('shell', run));
    this.#functions = outer;
    this.#errexit = errexit;
  }

  /** @param outer why the items may not have run. */
  #run(items: readonly Item[], outer: Cause | undefined, dividers?: Block['dividers']): void {
    const operatorAt = (index: number) => {
      const item = items[index];
      return item?.kind === 'operator' ? item.text : undefined;
    };
    let chain: Cause | undefined;
    let wasAction = false;
    let followsAction = false;
    const inHandler = this.#handlesError;
    const wasReached = this.#isReached;
    const wasTested = this.#isTested;
    let inTest = dividers !== undefined;
    let inBranch = true;
    let allTestsFailed = true;
    let inList = false;
    for (const [index, item] of items.entries()) {
      this.#session.statements.spend(OBJECT_STEPS * (1 + costOf(item)), item.at);
      const divider = dividers?.get(index);
      if (divider !== undefined) {
        inTest = divider === 'elif';
        inBranch = divider === 'then' ? this.#succeeded === true : allTestsFailed;
        if (divider === 'then') allTestsFailed = this.#succeeded === false;
      }
      if (item.kind === 'operator') {
        if (item.text === '&' && inList)
          this.#session.statements.unsupported(
            item.at,
            '&',
            'the import does not follow a background list: put it in parentheses',
          );
        followsAction = wasAction && chain === undefined;
        if (item.text === '||' || (item.text === '&&' && !wasAction)) chain ??= uncertain(item.at, item.text);
        continue;
      }
      const [before = ';', after] = [operatorAt(index - 1), operatorAt(index + 1)];
      if (before === ';' || before === '&') chain = undefined;
      const condition = this.#scopes.find(({ left }) => left !== undefined)?.left ?? outer ?? chain;
      this.#session.changes.uncertainty = condition;
      this.#handlesError = inHandler || (before === '||' && followsAction);
      if (before !== '|') inList = before === '&&' || before === '||';
      const isSelected = inBranch && (!inList || this.#succeeded === (before === '&&'));
      this.#isReached =
        condition === undefined ||
        (isSelected && (outer === undefined || wasReached) && this.#scopes.every(({ left }) => !left));
      const isNegated = item.kind === 'shell' && item.words[0]?.text === '!';
      this.#isTested = wasTested || inTest || isNegated || /^(?:&&?|\|\|)$/.test(after ?? '');
      const hasListFailed = before === '&&' && this.#succeeded === false;
      this.#succeeded = undefined;
      const run = () => {
        if (item.kind === 'block') this.#block(item, condition);
        else if (item.kind !== 'shell') runCrmsh(this.#session, this.#listing, item);
        wasAction =
          item.kind === 'shell' &&
          this.#command(withPipedInput(item, items[index - 2], before, after), condition, before);
      };
      if (before === '|' || after === '|' || after === '&') this.#subshell(item.at, run);
      else run();
      if (hasListFailed) this.#succeeded = false;
      else if (this.#errexit && this.#succeeded === false && !this.#isTested && item.kind === 'shell')
        this.#session.statements.unsupported(item.at, 'set -e', 'this command fails and ends the script: remove it');
    }
    this.#isReached = wasReached;
    this.#isTested = wasTested;
    this.#handlesError = inHandler;
  }

  #block(block: Block, condition: Cause | undefined): void {
    const { keyword, head, body, at } = block;
    const conditional = condition ?? uncertain(at, keyword);
    if (!['if', '{', '('].includes(keyword)) this.#isReached = false;
    if (keyword === 'function') {
      const name = head[0]?.text ?? '';
      if (condition !== undefined && (this.#functions.has(name) || CLUSTER_TOOL.test(`${name} `)))
        this.#session.statements.reject(condition, at);
      this.#functions.set(name, { block, condition });
      this.#uncalled.add(block);
    } else if (keyword === '{') this.#run(body, condition);
    else if (keyword.endsWith('('))
      this.#subshell(at, () => this.#run(body, keyword === '(' ? condition : conditional));
    else if (keyword === 'if' || keyword === 'case') this.#run(body, conditional, block.dividers);
    else this.#within('loop', () => this.#loop(block, condition, conditional));
  }

  #loop({ keyword, head, body, at }: Block, condition: Cause | undefined, conditional: Cause): void {
    const [name, divider, ...list] = this.#variables.expand(head);
    const isList = keyword === 'for' && divider?.text === 'in' && list.length > 0;
    const isKnown =
      isList && condition === undefined && list.every(({ text, unknown }) => !unknown && !/[*?[]/.test(text));
    if (name?.text === 'let') this.#forget(head, at);
    else this.#checkWritable(name?.text ?? '', at);
    for (const value of isKnown ? texts(list) : [conditional]) {
      this.#variables.set(name?.text ?? '', this.#scopes.at(-1)?.left ?? value);
      this.#run(body, isKnown ? undefined : conditional);
    }
  }

  #call(block: Block, words: readonly Expanded[] | undefined, condition: Cause | undefined): void {
    this.#uncalled.delete(block);
    if (this.#running.has(block) || this.#running.size >= MAX_DEPTH) {
      this.#session.statements.reject(
        uncertain(block.at, 'function', 'the import does not follow recursive calls'),
        block.at,
      );
      return;
    }
    const outer = this.#variables.positional;
    // An unknown argument may be several words or none, which moves the later ones.
    let unknown: Cause | undefined;
    this.#variables.positional = words?.map((word) => {
      unknown ??= word.unknown;
      return { ...word, unknown };
    });
    this.#running.add(block);
    this.#within('function', () => this.#run(block.body, condition));
    this.#running.delete(block);
    this.#variables.positional = outer;
  }

  /** Reads commands that are given as text, to report those that change the cluster. */
  #embedded(text: string, at: Span, cause: Cause): void {
    const { statements, changes } = this.#session;
    const first = /^\s*(\S*)/.exec(text)?.[1] ?? '';
    if (!CLUSTER_TOOL.test(text) && !this.#functions.has(first) && !first.startsWith('$')) return;
    const { uncertainty } = changes;
    const wasReached = this.#isReached;
    this.#isReached = false;
    const steps = shellSteps({ statements, file: at.file, lines: [text.replaceAll('\n', ';')], first: at.line }, 0, 0);
    if (this.#scopes.length > MAX_DEPTH) statements.reject(cause, at);
    else this.#subshell(at, () => this.#run(nest(steps, statements), cause));
    changes.uncertainty = uncertainty;
    this.#isReached = wasReached;
  }

  /** @returns true if the command is run for its effect, and false if it may be a test. */
  #command(step: ShellStep, condition: Cause | undefined, operator: string): boolean {
    const { statements, changes } = this.#session;
    const { at } = step;
    for (const text of step.substitutions)
      this.#embedded(text, at, condition ?? uncertain(at, '$(…)', 'the import does not run the commands inside it'));
    for (const text of step.substitutions) if (ARITHMETIC_ASSIGNMENT.test(text)) this.#forget([{ text, at }], at);
    const isNegated = step.words[0]?.text === '!';
    const written = step.words.slice(Number(isNegated));
    if (written.every(isAssignment) || DECLARING.has(written[0]?.text ?? '')) {
      this.#assign(written, at, condition);
      // The shell reads `NAME=<placeholder>` as a redirection.
      if (step.input !== undefined) this.#forget(written, at);
      return step.substitutions.length === 0;
    }
    const { words: all, environment, wrappers, host } = unwrap(this.#variables.expand(written));
    const [first, ...words] = all;
    const name = baseName(first?.text ?? ':');
    const called = wrappers.length === 0 ? this.#functions.get(first?.text ?? '') : undefined;
    if (called !== undefined) {
      statements.note(at, shown(name), 'not needed', 'the function’s commands have their own verdicts');
      this.#within('function', () => {
        if (environment.length > 0)
          this.#assign([{ text: 'local', at }, ...written.slice(0, environment.length)], at, condition);
        this.#call(called.block, words, condition ?? called.condition);
      });
      if (isNegated && this.#succeeded !== undefined) this.#succeeded = !this.#succeeded;
      return false;
    }
    if (name.includes('$') && rejectUnknown(statements, all.slice(0, 1), at)) return false;
    if (name === 'trap') {
      this.#embedded(words[0]?.text ?? '', at, condition ?? uncertain(at, name));
      statements.frame(at, name);
      return true;
    }
    const result = this.#isReached ? succeeds(name, texts(words)) : undefined;
    this.#succeeded = result === undefined ? undefined : result !== isNegated;
    if (name === 'set') this.setOptions(texts(words), at, condition);
    this.#builtin(name, words, at, condition);
    if (!step.isPrompted) this.#jump(wrappers.includes('exec') ? 'exec' : name === 'exec' ? '' : name, words, at);
    const inherited = this.#variables.get('CIB_file') || this.#variables.get('CIB_shadow') || undefined;
    changes.target =
      texts(environment)
        .find((text) => CIB_VARIABLE.test(text))
        ?.replace(CIB_VARIABLE, '') ?? (typeof inherited === 'object' ? '$CIB_file' : inherited);
    changes.uncertainty ??= foreignHost(this.#session, host, words);
    const call = { session: this.#session, variables: this.#variables, step, name, words, isPiped: operator === '|' };
    return runCommand(call) && !isNegated;
  }

  /** Applies the builtins that change variables. */
  #builtin(name: string, words: readonly Expanded[], at: Span, condition: Cause | undefined): void {
    const variables = this.#variables;
    if (READING.has(name)) this.#forget(name === 'let' ? words : words.filter(({ text }) => /^\w+$/.test(text)), at);
    else if (name === 'printf' && words[0]?.text === '-v') this.#forget(words.slice(1, 2), at);
    else if (name === 'unset')
      for (const { text } of words) {
        this.#checkWritable(text, at);
        variables.set(text, condition);
        const defined = this.#functions.get(text);
        if (defined !== undefined) this.#functions.set(text, { ...defined, condition: uncertain(at, name) });
      }
    else if (name === 'shift')
      variables.positional = condition === undefined && words.length === 0 ? variables.positional?.slice(1) : undefined;
    else if (name === 'set' && (!/^[-+]\w/.test(words[0]?.text ?? '') || texts(words).includes('--')))
      variables.positional = undefined;
  }

  #checkWritable(name: string, at: Span): void {
    if (this.#variables.get(readonlyKey(name)) !== undefined)
      this.#session.statements.unsupported(at, shown(name), 'it changes a readonly variable: correct the script');
  }

  #forget(words: readonly Word[], at: Span): void {
    for (const name of words.flatMap(({ text }) => text.match(/[A-Za-z_]\w*/g) ?? []))
      this.#variables.set(name, unknownValue(name, `line ${at.line} reads or computes its value`));
  }

  #jump(name: string, [status]: readonly Word[], at: Span): void {
    const kind = JUMPS.get(name);
    // A loop that carries on after a failure expects some iterations to fail.
    if (kind === undefined || (this.#handlesError && kind !== 'loop')) return;
    const scope = this.#scopes.findLast((one) => one.kind === kind || one.kind === 'shell');
    if (scope === undefined || scope.left !== undefined) return;
    const isFailure = /^[1-9]/.test(status?.text ?? '');
    if (isFailure && this.#isReached && kind !== 'loop' && scope !== this.#scopes[0]) this.#succeeded = false;
    // The script has built the cluster, so it did not fail, and did not end before its first change.
    const isGuard = isFailure || this.#session.changes.isEmpty;
    if (name === 'exit' && !this.#isReached && isGuard && scope === this.#scopes[0])
      this.#session.statements.note(at, name, 'differently', 'the import assumes that the script did not exit here');
    else {
      const isMultilevel = kind === 'loop' && status !== undefined;
      for (const one of isMultilevel ? this.#scopes.filter((outer) => outer.kind === kind) : [scope])
        one.left ??= uncertain(at, name, 'the commands after it may not have run');
    }
  }

  #assign(words: readonly Word[], at: Span, condition: Cause | undefined): void {
    const { statements } = this.#session;
    const variables = this.#variables;
    const declaration = words[0]?.text ?? '';
    const scope = /^(?:local|declare|typeset)$/.test(declaration)
      ? this.#scopes.findLast(({ kind }) => kind === 'function')
      : undefined;
    const hasAttributes = words.some(({ text }) => /^-(?![rx]+$)/.test(text));
    const isReadonly = declaration === 'readonly' || words.some(({ text }) => /^-\w*r/.test(text));
    // A declaration expands all its arguments before it assigns the first.
    const given: readonly Expanded[] = DECLARING.has(declaration) ? variables.expand(words.slice(1), false) : words;
    for (const word of given) {
      const [{ text, unknown } = { text: '' }] = variables.expand([word], false);
      const [, name = '', operator = '', value = ''] = /^(\w*)([^=]*=)?(.*)$/s.exec(text) ?? [];
      const isNewLocal = scope?.shadowed.has(name) === false;
      if (hasAttributes) this.#converting.add(name);
      if (isNewLocal) scope.shadowed.set(name, variables.get(name));
      if (isNewLocal) scope.shadowed.set(readonlyKey(name), variables.get(readonlyKey(name)));
      const attribute = variables.get(readonlyKey(name));
      // A local variable may shadow the caller's, and two conditional assignments may be alternatives.
      if (isNewLocal && attribute === 'local') variables.set(readonlyKey(name), undefined);
      const isAlternative = condition !== undefined && attribute === 'conditional';
      if (operator !== '' && !isAlternative) this.#checkWritable(name, at);
      if (isReadonly && name !== '')
        variables.set(readonlyKey(name), condition ? 'conditional' : scope ? 'local' : 'global');
      if (name === '' || (operator === '' && !isNewLocal)) continue;
      if (name === 'IFS')
        statements.unsupported(at, name, 'the import splits values only at white space: write them out');
      const earlier = operator === '+=' ? (variables.get(name) ?? '') : '';
      if (condition !== undefined) variables.set(name, unknownValue(name, `line ${at.line} sets it under a condition`));
      else if (
        unknown !== undefined ||
        this.#converting.has(name) ||
        operator.length > 2 ||
        typeof earlier !== 'string'
      )
        variables.set(name, unknownValue(name, `the value that line ${at.line} gives it is unknown`));
      else variables.set(name, earlier + value);
    }
    statements.note(at, shown(declaration), 'not needed', 'it sets a variable of the script');
  }
}

const JUMPS = keywordMap<Scope['kind']>({ 'exit exec': 'shell', return: 'function', 'break continue': 'loop' });

/** The work of running an item once, in allocations. */
function costOf(item: Item): number {
  if (item.kind === 'xml' || item.kind === 'operator') return item.text.length >> 4;
  const words = texts(item.kind === 'block' ? item.head : item.words);
  const more =
    item.kind === 'shell'
      ? [item.input ?? '', item.output ?? '', ...item.substitutions, ...(item.here?.lines ?? [])]
      : [];
  return [...words, ...more].reduce((sum, text) => sum + 1 + (text.length >> 5), 0);
}

/** Hands the here-document of `cat <<END | …` to the next command. */
function withPipedInput(
  step: ShellStep,
  previous: Item | undefined,
  before: string,
  after: string | undefined,
): ShellStep {
  const isCat = ({ words }: ShellStep) => texts(words).join(' ') === 'cat';
  const { here: _here, ...plain } = step;
  if (after === '|' && isCat(step)) return plain;
  return before === '|' && previous?.kind === 'shell' && previous.here && isCat(previous)
    ? { ...step, here: previous.here }
    : step;
}

export function readScript(session: Session, file: string, text: string): void {
  const { statements } = session;
  // The lexer marks variables with control characters.
  const lines = text.replace(/[^\P{Cc}\s]/gu, '\uFFFD').split('\n');
  const script = new Script(session);
  if (lines[0]?.startsWith('#!')) script.setOptions(lines[0].split(/\s+/), { file, line: 1, lastLine: 1 });
  script.read(nest(stepsOf({ statements, file, lines, first: 1 }), statements));
}
