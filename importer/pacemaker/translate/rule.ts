/** Evaluates Pacemaker's rules. */
import type { Expression, Primitive, Rule } from '../model.ts';

type Comparison = Extract<Expression, { kind: 'attribute' }>;

export interface Subject {
  /** The value of a node attribute. */
  readonly attribute?: (name: string) => string | undefined;
  readonly primitive?: Primitive;
  readonly operation?: string;
}

export function expressionsOf(rule: Rule): Exclude<Expression, Rule>[] {
  return rule.expressions.flatMap((one) => (one.kind === 'rule' ? expressionsOf(one) : [one]));
}

export const hasDate = (rule: Rule) => expressionsOf(rule).some(({ kind }) => kind === 'date');

export function attributesOf(rule: Rule): string[] {
  return [...new Set(expressionsOf(rule).flatMap((one) => (one.kind === 'attribute' ? [one.attribute] : [])))];
}

/** Does the rule choose resources or operations, and nothing else? */
export const choosesResources = (rule: Rule) =>
  expressionsOf(rule).every(({ kind }) => kind === 'resource' || kind === 'operation');

/** A date never holds. */
export function holds(expression: Expression, subject: Subject): boolean {
  switch (expression.kind) {
    case 'rule':
      return expression.expressions[expression.join === 'and' ? 'every' : 'some']((one) => holds(one, subject));
    case 'attribute':
      return compares(expression, subject.attribute?.(expression.attribute));
    case 'resource':
      return (['standard', 'provider', 'type'] as const).every(
        (key) => expression[key] === undefined || expression[key] === subject.primitive?.[key],
      );
    case 'operation':
      return expression.name === subject.operation;
    case 'date':
      return false;
  }
}

function compares({ operation, value = '', type }: Comparison, actual: string | undefined): boolean {
  if (operation === 'defined' || operation === 'not_defined')
    return (actual !== undefined) === (operation === 'defined');
  if (actual === undefined) return operation === 'ne';
  const byNumber = type === undefined ? operation !== 'eq' && operation !== 'ne' : type !== 'string';
  const difference = byNumber ? Number.parseFloat(actual) - Number.parseFloat(value) : Number.NaN;
  const order = Number.isNaN(difference) ? actual.toLowerCase().localeCompare(value.toLowerCase(), 'en') : difference;
  return { lt: order < 0, gt: order > 0, lte: order <= 0, gte: order >= 0, eq: order === 0, ne: order !== 0 }[
    operation
  ];
}
