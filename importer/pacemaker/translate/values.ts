/** Evaluates values and rules as Pacemaker does. */
import { keywordMap } from '../../collections.ts';
import { type Finding, findingOf, type PlacementJudgement } from '../../draft.ts';
import type { Expression, Location, Pair, Pairs, Primitive, Rule, Score } from '../model.ts';

/** The effective pair: the first one without a rule. */
export function pairIn(pairs: Pairs, name: string): Pair | undefined {
  return pairs.find((pair) => pair.name === name && pair.rule === undefined);
}

export const valueIn = (pairs: Pairs, name: string) => pairIn(pairs, name)?.value;

export function judged({ name, value, at }: Pair, ...judgement: PlacementJudgement): Finding {
  return findingOf({ at, old: `${name}=${value}` }, judgement);
}

export const scoreText = (score: Score) => (Number.isFinite(score) ? `${score}` : `${score < 0 ? '-' : ''}INFINITY`);

/** Units other than the second, which is the default. */
const UNIT_MS = keywordMap({ 'us usec': 0.001, 'ms msec': 1, 'm min': 60_000, 'h hr': 3_600_000 });

/** Parses `30`, `30s`, `1min` or `PT30S`. @returns milliseconds, or undefined if the text is not a duration. */
export function durationOf(text: string | undefined): number | undefined {
  if (text === undefined || text.length > 40) return undefined;
  const [, amount, unit = ''] =
    /^(\d+(?:\.\d+)?) ?(msec|ms|usec|us|sec|s|min|m|hr|h|)(?:onds?|utes?|ours?|s)?$/.exec(text.trim().toLowerCase()) ??
    [];
  if (amount !== undefined) return Math.round(Number(amount) * (UNIT_MS.get(unit) ?? 1_000));
  const iso = /^P(?=.)(?:(\d+)W)?(?:(\d+)D)?(?:(?:T|(?=\d+[HS]$))(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/.exec(
    text.trim(),
  );
  if (iso === null) return undefined;
  return [604_800, 86_400, 3_600, 60, 1].reduce(
    (ms, seconds, index) => ms + Number(iso[index + 1] ?? 0) * seconds * 1_000,
    0,
  );
}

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

/** The node attributes that a location reads. */
export function attributesOf({ rule, score }: Location): string[] {
  const compared = expressionsOf(rule).flatMap((one) => (one.kind === 'attribute' ? [one.attribute] : []));
  return [...new Set(typeof score === 'object' ? [...compared, score.attribute] : compared)];
}

/** True if the rule selects only by resource or operation. */
export const choosesResources = (rule: Rule) =>
  expressionsOf(rule).every(({ kind }) => kind === 'resource' || kind === 'operation');

/** The entry of `rsc_defaults` or `op_defaults` that applies to the subject. */
export function defaultIn(defaults: Pairs, name: string, subject: Subject): Pair | undefined {
  const applies = (rule?: Rule) => rule === undefined || (choosesResources(rule) && holds(rule, subject));
  return defaults.find((pair) => pair.name === name && applies(pair.rule));
}

/** Evaluates a rule. Date expressions are always false. */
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
  const isEquality = operation === 'eq' || operation === 'ne';
  const order = difference(actual, value, type ?? (isEquality ? 'string' : 'number'));
  return { lt: order < 0, gt: order > 0, lte: order <= 0, gte: order >= 0, eq: order === 0, ne: order !== 0 }[
    operation
  ];
}

/** Values that are not numbers are compared as strings. */
function difference(one: string, other: string, type: string): number {
  if (type === 'version') {
    const [ones = [], others = []] = [one, other].map((text) =>
      text.split('.').map((part) => Number.parseInt(part, 10)),
    );
    const length = Math.max(ones.length, others.length);
    return Array.from({ length }, (_, index) => (ones[index] || 0) - (others[index] || 0)).find(Boolean) ?? 0;
  }
  const parse = (text: string) => (type === 'integer' ? Number.parseInt(text, 10) : Number.parseFloat(text));
  const byNumber = type === 'string' ? Number.NaN : parse(one) - parse(other);
  const [a, b] = [one.toLowerCase(), other.toLowerCase()];
  return Number.isNaN(byNumber) ? Number(a > b) - Number(a < b) : byNumber;
}
