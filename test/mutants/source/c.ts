/** The function bodies of a C file as a tree of roles. Knows brackets and operators, but no types and no macros. */
import type { Node, Range, Role, Tree } from './tree.ts';

/** A pair of brackets is one token: `text` is the opening bracket, `inner` the tokens between the two. */
interface Token extends Range {
  readonly text: string;
  readonly inner: readonly Token[];
}

const TOKEN =
  /\/\*[\s\S]*?\*\/|\/\/.*|#(?:\\\n|.)*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|->|&&|\|\||\+\+|--|(?:<<|>>|[-+*/%&|^<>=!])=?|\S/g;
const ASSIGNMENT = /^(?:<<|>>|[-+*/%&|^])?=$/;
/** Lowest precedence first. */
const BINARY = [/^[=!]=$/, /^[<>]=?$/, /^[-+]$/];

/** @throws if the brackets are unbalanced. */
export function parseC(text: string): Tree {
  const { tokens, comments } = scan(text);
  const children = tokens.flatMap((token, index) => {
    const parameters = tokens[index - 1];
    if (token.text !== '{' || parameters?.text !== '(') return [];
    return [nodeOf([parameters, token], 'other', 'function', statements(token.inner))];
  });
  return { root: { role: 'other', kind: 'other', start: 0, end: text.length, children }, comments };
}

function scan(source: string): { tokens: Token[]; comments: Range[] } {
  const comments: Range[] = [];
  const open: { text: string; start: number; outer: Token[] }[] = [];
  let tokens: Token[] = [];
  for (const { 0: text, index: start } of source.matchAll(TOKEN)) {
    const end = start + text.length;
    if (/^\/[/*]/.test(text)) comments.push({ start, end });
    else if ('([{'.includes(text)) {
      open.push({ text, start, outer: tokens });
      tokens = [];
    } else if (')]}'.includes(text)) {
      const bracket = open.pop();
      if (bracket === undefined) throw new Error(`syntax error: unmatched ${text}`);
      bracket.outer.push({ text: bracket.text, start: bracket.start, end, inner: tokens });
      tokens = bracket.outer;
    } else if (!text.startsWith('#')) tokens.push({ text, start, end, inner: [] });
  }
  if (open.length > 0) throw new Error('syntax error: unclosed bracket');
  return { tokens, comments };
}

function nodeOf(tokens: readonly Token[], role: Role, kind: Node['kind'], children: readonly Node[] = []): Node {
  return { role, kind, start: tokens[0]?.start ?? 0, end: tokens.at(-1)?.end ?? 0, children };
}

function statements(tokens: readonly Token[]): Node[] {
  const queue = [...tokens];
  const found: Node[] = [];
  while (queue.length > 0) found.push(takeStatement(queue, 'statement'));
  return found;
}

/** Removes one statement from the front of the queue. */
function takeStatement(queue: Token[], role: Role): Node {
  const before = [...queue];
  const children = takeParts(queue);
  return nodeOf(before.slice(0, before.length - queue.length), role, 'statement', children);
}

function takeParts(queue: Token[]): readonly Node[] {
  const takeBrackets = (count: number) => queue.splice(0, count).at(-1)?.inner ?? [];
  const takeUntil = (last: string) =>
    queue.splice(0, queue.findIndex(({ text }) => text === last) + 1 || queue.length).slice(0, -1);
  switch (queue[0]?.text) {
    case '{':
      return statements(takeBrackets(1));
    case 'if': {
      const parts = [expression(takeBrackets(2), 'condition'), takeStatement(queue, 'then')];
      if (queue.at(0)?.text !== 'else') return parts;
      queue.shift();
      return [...parts, takeStatement(queue, 'else')];
    }
    case 'while':
      return [expression(takeBrackets(2), 'condition'), takeStatement(queue, 'body')];
    case 'for':
    case 'switch':
      takeBrackets(2);
      return [takeStatement(queue, 'body')];
    case 'do':
      queue.shift();
      return [takeStatement(queue, 'body'), expression(takeUntil(';').slice(1), 'condition')];
    case 'case':
    case 'default':
      takeUntil(':');
      return [];
    case 'return': {
      const value = takeUntil(';').slice(1);
      return value.length === 0 ? [] : [expression(value, 'value')];
    }
    default:
      return expression(takeUntil(';'), 'other').children;
  }
}

function expression(tokens: readonly Token[], role: Role): Node {
  const operands = operandsOf(tokens);
  if (operands !== undefined) return nodeOf(tokens, role, 'operation', operands);
  const children = tokens.flatMap(({ text, inner }, index) => {
    if (inner.length === 0) return [];
    if (text === '{') return split(inner, ',', 'element');
    const isCall = text === '(' && /^\w/.test(tokens[index - 1]?.text ?? '');
    return isCall ? split(inner, ',', 'argument') : expression(inner, 'other').children;
  });
  return nodeOf(tokens, role, 'other', children);
}

/** Splits at the operator of the lowest precedence; undefined if there is none. */
function operandsOf(tokens: readonly Token[]): Node[] | undefined {
  const texts = tokens.map(({ text }) => text);
  const part = (role: Role, from: number, to?: number) => expression(tokens.slice(from, to), role);
  const assignment = texts.findIndex((text) => ASSIGNMENT.test(text));
  if (assignment > 0) return [part('left', 0, assignment), part('value', assignment + 1)];
  const [question, colon] = [texts.indexOf('?'), texts.indexOf(':')];
  if (question > 0 && colon > question)
    return [part('condition', 0, question), part('then', question + 1, colon), part('else', colon + 1)];
  const logical = ['||', '&&'].find((operator) => texts.includes(operator));
  if (logical !== undefined) return split(tokens, logical, 'operand');
  for (const operator of BINARY) {
    const at = texts.findLastIndex((text) => operator.test(text));
    if (at > 0) return [part('left', 0, at), part('operator', at, at + 1), part('right', at + 1)];
  }
  return undefined;
}

function split(tokens: readonly Token[], separator: string, role: Role): Node[] {
  const at = tokens.findIndex(({ text }) => text === separator);
  if (at < 0) return tokens.length === 0 ? [] : [expression(tokens, role)];
  return [expression(tokens.slice(0, at), role), ...split(tokens.slice(at + 1), separator, role)];
}
