/** Rules, and the one-line language in which crmsh and `pcs` write them. */
import type { Expression, Rule } from '../model.ts';
import { MAX_DEPTH } from './limits.ts';
import { shown, spanning, Unreadable, type WrittenRule } from './written.ts';

const OPERATIONS = ['lt', 'gt', 'lte', 'gte', 'eq', 'ne', 'defined', 'not_defined'] as const;
const TYPES = new Set(['string', 'integer', 'number', 'version']);

/** @throws Unreadable */
export function comparisonOf(attribute: string, word: string, value?: string, type?: string): Expression {
  const operation = OPERATIONS.find((known) => known === word.toLowerCase());
  if (operation === undefined) throw new Unreadable(`\`${shown(word)}\` is not a comparison`);
  if (type !== undefined && !TYPES.has(type)) throw new Unreadable(`\`${shown(type)}\` is not a type of comparison`);
  if (operation === 'defined' || operation === 'not_defined') return { kind: 'attribute', attribute, operation };
  if (value === undefined) throw new Unreadable(`the rule compares \`${shown(attribute)}\` with nothing`);
  return { kind: 'attribute', attribute, operation, value, ...(type !== undefined && { type }) };
}

export function resourceExpression(standard?: string, provider?: string, type?: string): Expression {
  return { kind: 'resource', ...(standard && { standard }), ...(provider && { provider }), ...(type && { type }) };
}

/** A set with several rules applies if any of them holds. */
export function eitherRule(rules: readonly WrittenRule[]): WrittenRule | undefined {
  const [first] = rules;
  if (first === undefined || rules.length === 1) return first;
  const rule: Rule = { kind: 'rule', join: 'or', expressions: rules.map((one) => one.rule) };
  return { options: new Map(), rule, at: spanning(first.at, (rules.at(-1) ?? first).at) };
}

/**
 * Parses the longest expression at `words[from]`. As in `pcs`, `and` and `or` bind equally, from the left.
 * @returns the rule, and the index of the first word after it.
 * @throws Unreadable
 */
export function parseRule(words: readonly string[], from: number): { readonly rule: Rule; readonly end: number } {
  let index = from;
  const peek = () => words[index]?.toLowerCase() ?? '';
  const take = (): string => {
    const word = words[index++];
    if (word === undefined) throw new Unreadable('the rule ends too early');
    return word;
  };

  // The model does not keep which dates a rule names.
  function date(): Expression {
    const operation = peek();
    if (operation === 'lt' || operation === 'gt') {
      take();
      take();
      // `2026-01-31 12:00:00 +01:00` without quotes
      while (/^(?:[+-]?\d\d:\d\d\S*|z)$/.test(peek())) index++;
      return { kind: 'date' };
    }
    const part = /^(?:in_range|in|spec|date[_-]spec|to|duration|\d.*)$/;
    const field =
      /^(?:start|end|id|operation|moon|seconds|minutes|hours|(?:month|week|years?)?days|weeks|months|(?:week)?years)=/;
    while (part.test(peek()) || field.test(peek())) index++;
    return { kind: 'date' };
  }

  function term(depth: number): Expression {
    const word = take();
    const lower = word.toLowerCase();
    if (word === '(') {
      const inner = chain(depth + 1);
      if (take() !== ')') throw new Unreadable('the rule lacks a closing bracket');
      return inner;
    }
    if (lower === 'defined' || lower === 'not_defined') return comparisonOf(take(), lower);
    if (lower === 'date' || lower === 'date-spec') return date();
    if (lower === 'resource' && peek().includes(':')) {
      const parts = take().split(':');
      return parts.length > 2 ? resourceExpression(...parts) : resourceExpression(parts[0], undefined, parts[1]);
    }
    if (lower === 'op' && !OPERATIONS.some((known) => known === peek())) {
      const name = take();
      if (peek().startsWith('interval=')) throw new Unreadable('the import cannot select operations by interval');
      return { kind: 'operation', name };
    }
    // crmsh writes the type as in `number:lt 5`, pcs as in `lt number 5`.
    const [operation = '', prefix] = take().split(':').reverse();
    const typed = TYPES.has(peek()) && !/^(?:and|or|\)|)$/i.test(words[index + 1] ?? '');
    const type = prefix ?? (typed ? take().toLowerCase() : undefined);
    const value = take();
    if (/^(?:param|meta)\{/.test(value)) throw new Unreadable('the rule compares with a value of the resource');
    return comparisonOf(word, operation, value, type);
  }

  function chain(outer: number): Expression {
    let depth = outer;
    const deepen = () => {
      if (depth++ > MAX_DEPTH) throw new Unreadable(`the rule is nested more than ${MAX_DEPTH} deep`);
    };
    deepen();
    let expressions = [term(depth)];
    let join: Rule['join'] | undefined;
    for (let word = peek(); word === 'and' || word === 'or'; word = peek()) {
      index++;
      if (join !== undefined && join !== word) {
        deepen();
        expressions = [{ kind: 'rule', join, expressions }];
      }
      join = word;
      expressions.push(term(depth));
    }
    const [only] = expressions;
    return join === undefined && only !== undefined ? only : { kind: 'rule', join: join ?? 'and', expressions };
  }

  const whole = chain(0);
  return { rule: whole.kind === 'rule' ? whole : { kind: 'rule', join: 'and', expressions: [whole] }, end: index };
}
