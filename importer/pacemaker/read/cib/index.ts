/** Reads a CIB of any schema, or any part of one. */
import type { Place } from '../../../source.ts';
import type { Statements } from '../statements.ts';
import {
  newResource,
  type Options,
  type PairSet,
  shown,
  type WrittenConstraint,
  type WrittenOperation,
  type WrittenResource,
} from '../written.ts';
import {
  attribute,
  attributePairs,
  frame,
  hyphenated,
  isOldSet,
  optionsOf,
  readRule,
  readSet,
  unknownElement,
} from './values.ts';
import { type Element, parseXml } from './xml.ts';

const CONTAINERS = new Set(
  'cib configuration crm_config nodes resources constraints tags alerts acls fencing-topology xpath-query'.split(' '),
);
const RESOURCES = new Map<string, WrittenResource['kind']>([
  ['primitive', 'primitive'],
  ['template', 'template'],
  ['group', 'group'],
  ['clone', 'clone'],
  ['master', 'master'],
  ['master_slave', 'master'],
  ['bundle', 'bundle'],
]);
const CONSTRAINTS = new Map<string, WrittenConstraint['kind']>([
  ['rsc_location', 'location'],
  ['rsc_colocation', 'colocation'],
  ['rsc_order', 'order'],
  ['rsc_ticket', 'ticket'],
]);

/** Before Pacemaker 1.0 these meta attributes could stand among the parameters. */
const OLD_META = new Set(
  `target_role is_managed resource_stickiness resource_failure_stickiness multiple_active migration_threshold allow_migrate
  clone_max clone_node_max master_max master_node_max globally_unique`.split(/\s+/),
);
const OLD_PARENT_META = new Set(['notify', 'ordered', 'interleave', 'collocated', 'priority']);

/** Whether a CIB, or a part of one, can begin with this element. */
export function isCibTag(tag: string): boolean {
  const others = ['cluster_property_set', 'rsc_defaults', 'op_defaults'];
  return CONTAINERS.has(tag) || RESOURCES.has(tag) || CONSTRAINTS.has(tag) || others.includes(tag);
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
  else if (hasAgent) {
    const standard = attribute(element, 'class');
    // Old tools wrote a provider for every class.
    resource.agent = {
      standard,
      ...(standard === 'ocf' && provider && { provider }),
      type: attribute(element, 'type'),
    };
  }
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
    } else if (RESOURCES.has(child.tag) && !hasAgent && (kind === 'group' || resource.members.length === 0)) {
      resource.members.push(attribute(child, 'id'));
      readElement(statements, child);
    } else if (child.tag === 'crmsh-ref' && !hasAgent) resource.members.push(attribute(child, 'id'));
    else if (kind !== 'bundle') unknownElement(statements, child);
  }
  resource.meta.push(...attributePairs(element, ['id', 'class', 'provider', 'type', 'template']));
  statements.declare(resource);
}

/** Before Pacemaker 1.0 both sides were `from` and `to`, and an order ran from the later to the earlier unless its type was `before`. */
function renameSides(kind: WrittenConstraint['kind'], options: Options): void {
  const rename = (old: string, name: string) => {
    const value = options.get(old);
    if (value !== undefined) options.set(name, value);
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
}

function readConstraint(statements: Statements, element: Element, kind: WrittenConstraint['kind']): void {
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
  if (type === 'ping') {
    statements.note(element.at, `node ${uname}`, 'not needed', 'it is an address to ping, and runs no resources');
    return;
  }
  const node = statements.node(uname ?? attribute(element, 'id'), element.at, true);
  if (type === 'remote') node.type = 'remote';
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

/** crmsh shows a set of defaults that it cannot say as XML, without the element around it that tells which defaults they are. */
function isForOperations({ tag, attributes, children }: Element): boolean {
  const isOption = tag === 'nvpair' && /^(?:timeout|interval|on-fail|record-pending)$/.test(attributes.name ?? '');
  return isOption || tag === 'op_expression' || children.some(isForOperations);
}

function readKnown(statements: Statements, element: Element): void {
  const { tag, attributes, children, at } = element;
  const resource = RESOURCES.get(tag);
  const constraint = CONSTRAINTS.get(tag);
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
    readOptions(
      statements,
      element,
      isForOperations(element) ? statements.operationDefaults : statements.resourceDefaults,
    );
  else if (tag === 'node') readNode(statements, element);
  else if (tag === 'status') statements.note(at, '<status>', 'not needed', 'it is state, not configuration');
  else if (tag === 'tag') {
    const members = children.map((ref) => attribute(ref, 'id'));
    statements.tag(attribute(element, 'id'), members, at);
  } else if (tag === 'fencing-level') {
    const target = attributes.target ?? attributes['target-pattern'] ?? attributes['target-attribute'];
    statements.others.push({ kind: 'fencing-level', text: `fencing level ${attributes.index} of ${target}`, at });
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
 * @throws ImportError if the text is not XML that a CIB can be.
 */
export function readCib(statements: Statements, text: string, start: Pick<Place, 'file' | 'line'>): void {
  for (const root of parseXml(statements, text, start)) readElement(statements, root);
}
