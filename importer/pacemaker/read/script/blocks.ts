/** Nests the steps of a script by the shell's compound commands. */
import { keywordMap, wordSet } from '../../../collections.ts';
import { ImportError, type Span, type Word } from '../../../source.ts';
import { MAX_DEPTH } from '../limits.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';
import type { ShellStep, Step } from './steps.ts';

export interface Block {
  readonly kind: 'block';
  /** `function`, or a key of `CLOSERS`. */
  readonly keyword: string;
  /** The words after `for`, `select`, `case` or `function`. */
  readonly head: readonly Word[];
  readonly body: Item[];
  /** `then`, `elif`, `else` and `do`, by the index of the item that follows. */
  readonly dividers: Map<number, string>;
  readonly at: Span;
}

export type Item = Step | Block;

const CLOSERS = keywordMap({ if: 'fi', 'for select while until': 'done', case: 'esac', '{': '}', '( $(': ')' });
const CLOSING = new Set(CLOSERS.values());
const WITH_HEAD = wordSet('for select case');
const DIVIDERS = wordSet('then elif else do');

/** @throws {ImportError} if the blocks are nested too deeply. */
export function nest(steps: Iterable<Step>, statements: Statements): Item[] {
  const top: Item[] = [];
  const open: Block[] = [];
  let inPattern = false;
  const add = (item: Item) => (open.at(-1)?.body ?? top).push(item);
  const begin = (keyword: string, head: readonly Word[], at: Span) => {
    const block: Block = { kind: 'block', keyword, head, body: [], dividers: new Map(), at };
    add(block);
    if (open.push(block) > MAX_DEPTH)
      throw new ImportError(`the commands are nested more than ${MAX_DEPTH} deep`, USE_THE_CIB, at);
    inPattern = keyword === 'case';
  };
  const end = (closer: string, at: Span) => {
    if (CLOSERS.get(open.at(-1)?.keyword ?? '') === closer) open.pop();
    else statements.unsupported(at, closer, 'it closes no open block: correct the script');
    if (open.at(-1)?.keyword === 'function') open.pop();
    inPattern = false;
  };
  const command = (step: ShellStep) => {
    const { words, at } = step;
    let index = 0;
    for (; index < words.length; index++) {
      const text = words[index]?.text ?? '';
      if (CLOSING.has(text)) end(text, at);
      else if (inPattern) index = words.length;
      else if (WITH_HEAD.has(text)) {
        begin(text, words.slice(index + 1), at);
        index = words.length;
      } else if (text === 'function') begin(text, words.slice(++index, index + 1), at);
      else if (CLOSERS.has(text)) begin(text, [], at);
      else if (DIVIDERS.has(text)) open.at(-1)?.dividers.set(open.at(-1)?.body.length ?? 0, text);
      else break;
    }
    if (index > 0) statements.frame(at, 'shell syntax');
    if (index < words.length || step.substitutions.length > 0) add({ ...step, words: words.slice(index) });
  };
  for (const step of steps) {
    if (step.kind === 'shell') command(step);
    else if (step.kind !== 'operator') add(step);
    else if (inPattern) inPattern = step.text !== ')';
    else if (step.text === ';;') inPattern = open.at(-1)?.keyword === 'case';
    else if (step.text === ')') end(step.text, step.at);
    else if (CLOSERS.has(step.text)) begin(step.text, [], step.at);
    else add(step);
  }
  const unclosed = open.at(-1);
  if (unclosed !== undefined)
    statements.unsupported(unclosed.at, unclosed.keyword, 'it is not closed: correct the script');
  return top;
}
