/** The rules and the sets of name-value pairs in a CIB. */
import type { Expression, Pair, Rule } from '../../model.ts';
import { comparisonOf, eitherRule, resourceExpression } from '../rules.ts';
import { scoreOf } from '../spellings.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';
import { type Options, type PairSet, shown, Unreadable, type WrittenPair, type WrittenRule } from '../written.ts';
import type { Element } from './xml.ts';

/** Before Pacemaker 1.0 names had underscores. */
export function hyphenated(name: string): string {
  return name.includes('_') ? name.replaceAll('_', '-') : name;
}

export function optionsOf({ attributes }: Element): Options {
  const options: Options = new Map();
  for (const name in attributes) options.set(hyphenated(name), attributes[name] ?? '');
  return options;
}

/** @throws Unreadable */
export function attribute({ tag, attributes }: Element, name: string): string {
  const value = attributes[name];
  if (value === undefined) throw new Unreadable(`<${shown(tag)}> has no \`${name}\``);
  return value;
}

/** The attributes of an element as pairs, but for those that say what it is. */
export function attributePairs({ attributes, at, opened }: Element, known: readonly string[]): PairSet[] {
  const pairs: Pair[] = [];
  const tag = at.lastLine === opened ? at : { ...at, lastLine: opened };
  for (const name in attributes)
    if (!known.includes(name)) pairs.push({ name: hyphenated(name), value: attributes[name] ?? '', at: tag });
  return pairs.length === 0 ? [] : [{ pairs, at: tag }];
}

export function unknownElement(statements: Statements, { tag, at }: Element): void {
  const what = `the import does not know this element at this place: carry it over by hand, or ${USE_THE_CIB}`;
  statements.note(at, `<${shown(tag)}>`, 'not possible', what);
}

/** The opening and the closing tag of an element whose children speak for themselves. */
export function frame(statements: Statements, { tag, at, opened }: Element): void {
  statements.frame({ ...at, lastLine: opened }, `<${tag}>`);
  if (at.lastLine > opened) statements.frame({ ...at, line: at.lastLine }, `</${tag}>`);
}

function expressionOf(statements: Statements, element: Element): Expression {
  const { attributes } = element;
  switch (element.tag) {
    case 'rule': {
      const { options, rule } = readRule(statements, element);
      if (options.has('id-ref')) throw new Unreadable('a rule inside a rule has an `id-ref`');
      return rule;
    }
    case 'expression':
      if ((attributes['value-source'] ?? 'literal') !== 'literal')
        throw new Unreadable('the rule compares with a value of the resource (`value-source`)');
      return comparisonOf(
        attribute(element, 'attribute'),
        attribute(element, 'operation'),
        attributes.value,
        attributes.type,
      );
    case 'date_expression':
      return { kind: 'date' };
    case 'rsc_expression':
      return resourceExpression(attributes.class, attributes.provider, attributes.type);
    case 'op_expression': {
      const { interval } = attributes;
      return { kind: 'operation', name: attribute(element, 'name'), ...(interval !== undefined && { interval }) };
    }
    default:
      throw new Unreadable(`<${shown(element.tag)}> is no part of a rule`);
  }
}

/** @throws Unreadable */
export function readRule(statements: Statements, element: Element): WrittenRule {
  const options = optionsOf(element);
  const join = options.get('boolean-op')?.toLowerCase() === 'or' ? 'or' : 'and';
  const rule: Rule = { kind: 'rule', join, expressions: element.children.map((one) => expressionOf(statements, one)) };
  const written = { options, rule, at: element.at };
  if (element.attributes.id !== undefined) statements.named.rules.set(element.attributes.id, written);
  return written;
}

/** Before Pacemaker 1.0 the pairs of a set stood in `<attributes>`. */
export function isOldSet({ children }: Element): boolean {
  return children.some(({ tag }) => tag === 'attributes');
}

function readPair(statements: Statements, element: Element): WrittenPair | undefined {
  const { attributes, at } = element;
  const ref = attributes['id-ref'];
  if (ref !== undefined) return { name: attributes.name ?? '', value: '', ref, at };
  const name = attribute(element, 'name');
  if (attributes.value === undefined) {
    statements.note(at, shown(name), 'not needed', 'it has no value');
    return undefined;
  }
  const pair = { name, value: attributes.value, at };
  if (attributes.id !== undefined) statements.named.pairs.set(attributes.id, pair);
  return pair;
}

/**
 * @param names `options`: the names are Pacemaker's own, which old versions spell with underscores.
 * @throws Unreadable
 */
export function readSet(statements: Statements, element: Element, names: 'options' | 'free'): PairSet {
  const { id, score, 'id-ref': ref } = element.attributes;
  const set: PairSet = { pairs: [], id, ref, score: score === undefined ? 0 : scoreOf(score), at: element.at };
  const old = isOldSet(element);
  const rules: WrittenRule[] = [];
  const children = old
    ? element.children.flatMap((child) => (child.tag === 'attributes' ? child.children : child))
    : element.children;
  for (const child of children) {
    if (child.tag === 'nvpair') {
      const pair = readPair(statements, child);
      if (pair) set.pairs.push(old && names === 'options' ? { ...pair, name: hyphenated(pair.name) } : pair);
    } else if (child.tag === 'rule') {
      rules.push(readRule(statements, child));
    } else unknownElement(statements, child);
  }
  set.rule = eitherRule(rules);
  if (id !== undefined && ref === undefined) statements.named.sets.set(id, set);
  return set;
}
