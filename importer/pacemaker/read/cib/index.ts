/** Reads a CIB of any schema, or any part of one. */

import { wordSet } from '../../../collections.ts';
import type { Span } from '../../../source.ts';
import type { Expression, Pair, Rule } from '../../model.ts';
import { addLevel } from '../levels.ts';
import { checkOptions } from '../options.ts';
import { comparisonOf, eitherRule, resourceExpression } from '../rules.ts';
import { scoreOf } from '../spellings.ts';
import type { Statements } from '../statements.ts';
import {
  CONSTRAINT_KINDS,
  type ConstraintKind,
  newAgent,
  newResource,
  type Options,
  type PairSet,
  shown,
  Unreadable,
  type WrittenConstraint,
  type WrittenOperation,
  type WrittenPair,
  type WrittenResource,
  type WrittenRule,
} from '../written.ts';
import { checkElement } from './vocabulary.ts';
import { type Element, parseXml } from './xml.ts';

/** Before Pacemaker 1.0 names had underscores. */
const hyphenated = (name: string) => name.replaceAll('_', '-');

function optionsOf({ attributes }: Element): Options {
  return new Map(Object.entries(attributes).map(([name, value]) => [hyphenated(name), value]));
}

/** @throws Unreadable */
function attribute({ tag, attributes }: Element, name: string): string {
  const value = attributes[name];
  if (value === undefined) throw new Unreadable(`<${shown(tag)}> has no \`${name}\``);
  return value;
}

/** An element's attributes as pairs, except the `known` ones. */
function attributePairs({ attributes, at, opened }: Element, known: readonly string[]): PairSet[] {
  const tag = at.lastLine === opened ? at : { ...at, lastLine: opened };
  const others = Object.entries(attributes).filter(([name]) => !known.includes(name));
  const pairs = others.map(([name, value]): Pair => ({ name: hyphenated(name), value, at: tag }));
  return pairs.length === 0 ? [] : [{ pairs, at: tag }];
}

function unknownElement(statements: Statements, { tag, at }: Element): void {
  statements.unknown(at, 'element', `<${tag}>`);
}

/** Gives a verdict to the opening and closing tags of a container. */
function frame(statements: Statements, { tag, at, opened }: Element): void {
  statements.frame({ ...at, lastLine: opened }, `<${tag}>`);
  if (at.lastLine > opened) statements.frame({ ...at, line: at.lastLine }, `</${tag}>`);
}

function expressionOf(statements: Statements, element: Element): Expression {
  const { attributes } = element;
  const { value, type } = attributes;
  switch (element.tag) {
    case 'rule': {
      const { options, rule } = readRule(statements, element);
      if (options.has('id-ref')) throw new Unreadable('a rule inside a rule has an `id-ref`');
      return rule;
    }
    case 'expression':
      if ((attributes['value-source'] ?? 'literal') !== 'literal')
        throw new Unreadable('the rule compares with a value of the resource (`value-source`)');
      return comparisonOf(attribute(element, 'attribute'), attribute(element, 'operation'), value, type);
    case 'date_expression':
      return { kind: 'date' };
    case 'rsc_expression':
      return resourceExpression(attributes.class, attributes.provider, type);
    case 'op_expression':
      return { kind: 'operation', name: attribute(element, 'name') };
    default:
      throw new Unreadable(`<${shown(element.tag)}> is not valid in a rule`);
  }
}

/** @throws Unreadable */
function readRule(statements: Statements, element: Element): WrittenRule {
  const options = optionsOf(element);
  const join = options.get('boolean-op')?.toLowerCase() === 'or' ? 'or' : 'and';
  const rule: Rule = { kind: 'rule', join, expressions: element.children.map((one) => expressionOf(statements, one)) };
  const written = { options, rule, at: element.at };
  checkOptions(statements, 'rule', options, { ...element.at, lastLine: element.opened });
  if (element.attributes.id !== undefined) statements.named.rules.set(element.attributes.id, written);
  return written;
}

/** Before Pacemaker 1.0 the pairs of a set were wrapped in `<attributes>`. */
function isOldSet({ children }: Element): boolean {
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
function readSet(statements: Statements, element: Element, names: 'options' | 'free'): PairSet {
  const { id, score, 'id-ref': ref } = element.attributes;
  const set: PairSet = { pairs: [], id, ref, score: score === undefined ? 0 : scoreOf(score), at: element.at };
  const old = isOldSet(element);
  const rules: WrittenRule[] = [];
  for (const child of element.children.flatMap((one) => (one.tag === 'attributes' ? one.children : one))) {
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

const CONTAINERS = wordSet(
  'cib configuration crm_config nodes resources constraints tags alerts acls fencing-topology xpath-query',
);
const RESOURCES = ['primitive', 'template', 'group', 'clone', 'master', 'bundle'] as const;
const resourceKind = (tag: string) => (tag === 'master_slave' ? 'master' : RESOURCES.find((kind) => kind === tag));
const constraintKind = (tag: string) => CONSTRAINT_KINDS.find((kind) => `rsc_${kind}` === tag);

/** Before Pacemaker 1.0 these meta attributes could appear among the parameters. */
const OLD_META = wordSet(
  `target_role is_managed resource_stickiness resource_failure_stickiness multiple_active migration_threshold allow_migrate
  clone_max clone_node_max master_max master_node_max globally_unique`,
);
const OLD_PARENT_META = new Set(['notify', 'ordered', 'interleave', 'collocated', 'priority']);

/** Whether a CIB, or a part of one, can begin with this element. */
export function isCibTag(tag: string): boolean {
  const others = ['cluster_property_set', 'rsc_defaults', 'op_defaults'];
  return CONTAINERS.has(tag) || (resourceKind(tag) ?? constraintKind(tag)) !== undefined || others.includes(tag);
}

function readOperation(statements: Statements, element: Element): WrittenOperation {
  const values = attributePairs(element, ['id', 'name']);
  for (const child of element.children)
    if (child.tag === 'instance_attributes' || child.tag === 'meta_attributes')
      values.push(readSet(statements, child, 'free'));
    else unknownElement(statements, child);
  return { name: attribute(element, 'name'), id: element.attributes.id, values, at: element.at };
}

function readParams(statements: Statements, resource: WrittenResource, element: Element): void {
  const set = readSet(statements, element, 'free');
  resource.params.push(set);
  if (!isOldSet(element)) return;
  const isMeta = (name: string) =>
    OLD_META.has(name.replaceAll('-', '_')) || (resource.kind !== 'primitive' && OLD_PARENT_META.has(name));
  const pairs = set.pairs.filter(({ name }) => isMeta(name)).map((pair) => ({ ...pair, name: hyphenated(pair.name) }));
  if (pairs.length > 0) resource.meta.push({ ...set, pairs });
  set.pairs = set.pairs.filter(({ name }) => !isMeta(name));
}

function readResource(statements: Statements, element: Element, kind: WrittenResource['kind']): void {
  const resource = newResource(kind, attribute(element, 'id'), element.at);
  const { provider, template } = element.attributes;
  const hasAgent = kind === 'primitive' || kind === 'template';
  if (template !== undefined) resource.template = template;
  else if (hasAgent) resource.agent = newAgent(attribute(element, 'class'), provider, attribute(element, 'type'));
  for (const child of element.children) {
    if (child.tag === 'instance_attributes') readParams(statements, resource, child);
    else if (child.tag === 'meta_attributes') resource.meta.push(readSet(statements, child, 'options'));
    else if (child.tag === 'utilization') resource.utilization.push(readSet(statements, child, 'free'));
    else if (child.tag === 'operations' && hasAgent) {
      resource.operationsRef = child.attributes['id-ref'];
      if (child.attributes.id !== undefined) statements.named.operations.set(child.attributes.id, resource);
      for (const operation of child.children)
        if (operation.tag === 'op') resource.operations.push(readOperation(statements, operation));
        else unknownElement(statements, operation);
    } else if (resourceKind(child.tag) && !hasAgent && (kind === 'group' || resource.members.length === 0)) {
      resource.members.push(attribute(child, 'id'));
      readElement(statements, child);
    } else if (child.tag === 'crmsh-ref' && !hasAgent) resource.members.push(attribute(child, 'id'));
    else if (kind !== 'bundle') unknownElement(statements, child);
  }
  resource.meta.push(...attributePairs(element, ['id', 'class', 'provider', 'type', 'template']));
  statements.declare(resource);
}

/** Before Pacemaker 1.0 the sides were `from` and `to`. In an order, `to` came first unless the type was `before`. */
function renameSides(kind: ConstraintKind, options: Options): void {
  const rename = (old: string, name: string) => {
    const value = options.get(old);
    if (value !== undefined) options.set(name, value).delete(old);
  };
  if (kind === 'colocation') {
    rename('from', 'rsc');
    rename('to', 'with-rsc');
    rename('from-role', 'rsc-role');
    rename('to-role', 'with-rsc-role');
    return;
  }
  const [from, to] = options.get('type') === 'before' ? (['first', 'then'] as const) : (['then', 'first'] as const);
  rename('from', from);
  rename('to', to);
  options.set(`${from}-action`, options.get('action') ?? 'start');
  options.set(`${to}-action`, options.get('to-action') ?? options.get('action') ?? 'start');
  for (const old of ['type', 'action', 'to-action']) options.delete(old);
}

function readConstraint(statements: Statements, element: Element, kind: ConstraintKind): void {
  const options = optionsOf(element);
  if (options.has('from')) renameSides(kind, options);
  const id = attribute(element, 'id');
  const constraint: WrittenConstraint = { kind, id, options, sets: [], rules: [], at: element.at };
  for (const child of element.children) {
    if (child.tag === 'resource_set')
      constraint.sets.push({ options: optionsOf(child), members: child.children.map((ref) => attribute(ref, 'id')) });
    else if (child.tag === 'rule' && kind === 'location') constraint.rules.push(readRule(statements, child));
    else if (child.tag === 'lifetime') options.set('lifetime', '');
    else unknownElement(statements, child);
  }
  statements.constrain(constraint);
}

function readNode(statements: Statements, element: Element): void {
  const { uname, type } = element.attributes;
  const node = statements.declareNode(uname ?? attribute(element, 'id'), element.at, type);
  if (node === undefined) return;
  for (const child of element.children)
    if (child.tag === 'instance_attributes') node.attributes.push(readSet(statements, child, 'free'));
    else if (child.tag === 'utilization') node.utilization.push(readSet(statements, child, 'free'));
    else unknownElement(statements, child);
}

function readOptions(statements: Statements, element: Element, sets: PairSet[]): void {
  const set = statements.attempt(element.at, `<${element.tag}>`, () => readSet(statements, element, 'options'));
  if (set === undefined) return;
  sets.push(set);
  frame(statements, element);
  for (const child of element.children) if (child.tag === 'attributes') frame(statements, child);
}

/** Guesses whether a bare set belongs to `op_defaults`. crmsh prints some sets as XML without the parent element. */
function isForOperations({ tag, attributes, children }: Element): boolean {
  const isOption = tag === 'nvpair' && /^(?:timeout|interval|on-fail|record-pending)$/.test(attributes.name ?? '');
  return isOption || tag === 'op_expression' || children.some(isForOperations);
}

function readKnown(statements: Statements, element: Element): void {
  const { tag, attributes, children, at } = element;
  const resource = resourceKind(tag);
  const constraint = constraintKind(tag);
  if (resource !== undefined) readResource(statements, element, resource);
  else if (constraint !== undefined) readConstraint(statements, element, constraint);
  else if (CONTAINERS.has(tag)) {
    frame(statements, element);
    for (const child of children) readElement(statements, child);
  } else if (tag === 'rsc_defaults' || tag === 'op_defaults') {
    frame(statements, element);
    const sets = tag === 'rsc_defaults' ? statements.resourceDefaults : statements.operationDefaults;
    for (const child of children)
      if (child.tag === 'meta_attributes') readOptions(statements, child, sets);
      else unknownElement(statements, child);
  } else if (tag === 'cluster_property_set') readOptions(statements, element, statements.properties);
  else if (tag === 'meta_attributes')
    readOptions(statements, element, statements[isForOperations(element) ? 'operationDefaults' : 'resourceDefaults']);
  else if (tag === 'node') readNode(statements, element);
  else if (tag === 'status') statements.note(at, '<status>', 'not needed', 'it is state, not configuration');
  else if (tag === 'tag') {
    const members = children.map((ref) => attribute(ref, 'id'));
    statements.tag(attribute(element, 'id'), members, at);
  } else if (tag === 'fencing-level') {
    const { target, 'target-pattern': pattern, 'target-value': value, index, devices = '' } = attributes;
    const selector =
      target ?? (pattern ? `regexp%${pattern}` : `attrib%${attribute(element, 'target-attribute')}=${value}`);
    addLevel(statements, selector, Number(index), devices, at);
  } else if (tag === 'alert') {
    const recipients = children.flatMap((child) => (child.tag === 'recipient' ? attribute(child, 'value') : []));
    statements.alert(attribute(element, 'path'), recipients, at);
  } else if (tag.startsWith('acl_')) statements.others.push({ kind: 'acl', text: `${tag} ${attributes.id}`, at });
  else unknownElement(statements, element);
}

function readElement(statements: Statements, element: Element): void {
  statements.attempt(element.at, `<${shown(element.tag)}>`, () => readKnown(statements, element));
}

/**
 * @param start where the text begins in its file.
 * @throws ImportError if the text is malformed XML or exceeds a limit.
 */
export function readCib(statements: Statements, text: string, start: Pick<Span, 'file' | 'line'>): void {
  for (const root of parseXml(statements, text, start)) {
    checkElement(statements, root);
    readElement(statements, root);
  }
}
