/** Reports the attributes and children that the reader of an element would otherwise skip. */
import { keywordMap, wordSet } from '../../../collections.ts';
import type { Statements } from '../statements.ts';
import type { Element } from './xml.ts';

/** The attributes of each element, besides `id`. With `*`, each attribute becomes an option that has a verdict. */
const ATTRIBUTES = keywordMap({
  cib: wordSet(
    `validate-with crm-feature-set admin-epoch epoch num-updates cib-last-written update-origin update-client update-user have-quorum
    dc-uuid execution-date no-quorum-panic remote-tls-port remote-clear-port generated ignore-dtd num-peers ccm-transition
    cib-feature-revision crm-debug-origin`,
  ),
  'primitive template group clone master master_slave op rule resource_set rsc_location rsc_colocation rsc_order rsc_ticket':
    wordSet('*'),
  'cluster_property_set instance_attributes meta_attributes utilization': wordSet('id-ref score'),
  operations: wordSet('id-ref'),
  node: wordSet('uname type description'),
  nvpair: wordSet('id-ref name value'),
  expression: wordSet('attribute operation value type value-source'),
  rsc_expression: wordSet('class provider type'),
  op_expression: wordSet('name'),
  'fencing-level': wordSet('index devices target target-pattern target-attribute target-value'),
});

/** The only valid child of each element whose reader does not check its children. */
const CHILD = keywordMap({
  'nvpair expression rsc_expression op_expression resource_ref obj_ref crmsh-ref fencing-level': '',
  resource_set: 'resource_ref',
  tag: 'obj_ref',
});

/** Elements that are never carried over. Their verdict covers all their content. */
const OPAQUE = /^(?:status|bundle|alert|acl_\w+|date_expression|lifetime)$/;

export function checkElement(statements: Statements, { tag, attributes, children, at, opened }: Element): void {
  if (OPAQUE.test(tag)) return;
  const known = ATTRIBUTES.get(tag);
  for (const name of known?.has('*') ? [] : Object.keys(attributes))
    if (!known?.has(name.replaceAll('_', '-')) && name !== 'id')
      statements.unknown({ ...at, lastLine: opened }, 'attribute', name);
  for (const child of children)
    if ((CHILD.get(tag) ?? child.tag) === child.tag) checkElement(statements, child);
    else statements.unknown(child.at, 'element', `<${child.tag}>`);
}
