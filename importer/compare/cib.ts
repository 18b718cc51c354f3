/** Prepares a CIB for `crm_simulate`, and reads the placements from the result. */
import { isTrue } from '../resources/index.ts';
import { below, child, type Element, element } from './xml.ts';

/** By the id of a primitive or a clone. */
export type Placements = ReadonlyMap<string, { readonly active: string[]; readonly promoted?: string[] }>;

/** Disables fencing and quorum. Unmanaged resources are compared as if they were managed. */
const SETTINGS = new Map([
  ['stonith-enabled', 'false'],
  ['fencing-enabled', 'false'],
  ['no-quorum-policy', 'ignore'],
  ['maintenance-mode', 'false'],
  ['maintenance', 'false'],
  ['is-managed', 'true'],
  ['is-managed-default', 'true'],
]);
const PROPERTIES = ['stonith-enabled', 'fencing-enabled', 'no-quorum-policy'];

/**
 * The configuration alone, with every node up and nothing running.
 * @param nodes are added to the configuration if they are missing.
 * @param sensors the values of the sensors' node attributes.
 * @returns undefined if `root` is neither a CIB nor its configuration.
 */
export function coldCib(
  root: Element,
  nodes: readonly string[],
  sensors: () => ReadonlyMap<string, string>,
): Element | undefined {
  const configuration = root.name === 'configuration' ? root : below(root, 'configuration')[0];
  if (configuration === undefined) return undefined;
  for (const set of below(configuration, 'cluster_property_set', 'meta_attributes', 'nodes'))
    for (const { attributes } of below(set, 'nvpair')) {
      const value = SETTINGS.get(attributes.name ?? '');
      if (value !== undefined) attributes.value = value;
    }
  const properties = PROPERTIES.map((name) => [name, SETTINGS.get(name) ?? ''] as const);
  child(configuration, 'crm_config').children.push(pairs('cluster_property_set', 'holdfast-compare', properties));
  const declared = child(configuration, 'nodes').children;
  for (const uname of nodes)
    if (!declared.some((node) => node.attributes.uname === uname))
      declared.push(element('node', { id: `holdfast-${declared.length}`, uname }));
  for (const section of ['resources', 'constraints']) child(configuration, section);
  const healthy = sensors();
  for (const [index, node] of declared.entries()) {
    const values = new Map([...ruleAttributes(root, node), ...healthy]);
    node.children.push(pairs('instance_attributes', `holdfast-node-${index}`, [...values]));
  }
  const schema = root.attributes['validate-with'] ?? 'none';
  const versions = { admin_epoch: '0', epoch: '1', num_updates: '0' };
  const cib = element('cib', { ...versions, 'validate-with': schema, 'have-quorum': '1' }, [configuration]);
  for (const node of nodes) setNode(cib, node, 'up');
  return cib;
}

function pairs(name: string, id: string, all: readonly (readonly [string, string])[]): Element {
  const children = all.map(([key, value], index) => element('nvpair', { id: `${id}-${index}`, name: key, value }));
  return element(name, { id }, children);
}

/** Also clears the node's resource history, so that nothing runs there. */
export function setNode(cib: Element, uname: string, state: 'up' | 'down'): void {
  const configuration = child(cib, 'configuration');
  const { id = uname } =
    child(configuration, 'nodes').children.find((node) => node.attributes.uname === uname)?.attributes ?? {};
  const isUp = state === 'up';
  const member = isUp ? 'member' : 'down';
  const membership = { in_ccm: `${isUp}`, crmd: isUp ? 'online' : 'offline', join: member, expected: member };
  const transient = pairs('instance_attributes', `status-${id}`, isUp ? promotionScores(configuration) : []);
  const status = child(cib, 'status');
  status.children = [
    ...status.children.filter((one) => one.attributes.uname !== uname),
    element('node_state', { id, uname, ...membership }, [
      element('lrm', { id }, [element('lrm_resources')]),
      element('transient_attributes', { id }, [transient]),
    ]),
  ];
}

function promotionScores(configuration: Element): [string, string][] {
  const primitives = below(configuration, 'master', 'clone')
    .filter(isPromotable)
    .flatMap((clone) => below(clone, 'primitive'));
  return primitives.map(({ attributes }) => [`master-${attributes.id}`, '10000']);
}

/** The node's transient attributes that rules read, as the CIB's `status` has them. */
function ruleAttributes(root: Element, node: Element): [string, string][] {
  const read = new Set(
    below(root, 'expression', 'rule').map(({ attributes }) => attributes.attribute ?? attributes['score-attribute']),
  );
  return below(root, 'node_state')
    .filter(({ attributes }) => attributes.uname === node.attributes.uname)
    .flatMap((state) => below(state, 'nvpair'))
    .flatMap(({ attributes: { name = '', value = '' } }): [string, string][] =>
      read.has(name) ? [[name, value]] : [],
    );
}

function isPromotable({ name, children }: Element): boolean {
  const meta = children.filter((one) => one.name === 'meta_attributes').flatMap((one) => one.children);
  return (
    name === 'master' || meta.some(({ attributes }) => attributes.name === 'promotable' && isTrue(attributes.value))
  );
}

/** Renames nodes in place. */
export function rename(cib: Element, names: ReadonlyMap<string, string>): void {
  for (const { attributes } of below(cib, 'node', 'node_state', 'rsc_location', 'expression', 'nvpair'))
    for (const key of ['uname', 'node', 'value']) {
      const name = names.get(attributes[key] ?? '');
      if (name !== undefined) attributes[key] = name;
    }
}

/** `migrate_from` is the start of a resource that comes by live migration. */
const CHANGES = ['start', 'migrate_from', 'stop', 'promote', 'demote'];

/** Derives placements from each resource's last action on each node. Ignores stonith devices. */
export function placementsIn(cib: Element): Placements {
  const places = new Map<string, { active: string[]; promoted?: string[] }>();
  const resources = child(child(cib, 'configuration'), 'resources');
  const idsOf = (some: readonly Element[]) => some.map(({ attributes }) => attributes.id ?? '');
  const primitives = below(resources, 'primitive').filter(({ attributes }) => attributes.class !== 'stonith');
  for (const id of idsOf(primitives)) places.set(id, { active: [] });
  const clones = below(resources, 'master', 'clone');
  for (const clone of clones.filter(isPromotable))
    for (const id of idsOf(below(clone, 'primitive'))) places.set(id, { active: [], promoted: [] });
  for (const node of child(cib, 'status').children)
    for (const { attributes, children } of below(node, 'lrm_resource')) {
      const last = children
        .map((one) => one.attributes)
        .filter(({ operation = '' }) => CHANGES.includes(operation))
        .toSorted((a, b) => Number(a['call-id']) - Number(b['call-id']))
        .at(-1)?.operation;
      // instances of a unique clone are numbered
      const place = places.get(attributes.id ?? '') ?? places.get(attributes.id?.replace(/:\d+$/, '') ?? '');
      if (last !== undefined && last !== 'stop') place?.active.push(node.attributes.uname ?? '');
      if (last === 'promote') place?.promoted?.push(node.attributes.uname ?? '');
    }
  for (const clone of clones) {
    const last = places.get(idsOf(below(clone, 'primitive')).at(-1) ?? '');
    if (last !== undefined) places.set(clone.attributes.id ?? '', last);
  }
  return places;
}
