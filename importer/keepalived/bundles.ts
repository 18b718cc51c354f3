/** What moves together: the same virtual router in the files of all nodes, and the routers of a sync group. */
import { instancesOf, type Machine } from './machines.ts';
import { entriesOf, type Statement, settingOf } from './syntax.ts';

/** What one node's file says of a bundle. */
export interface Part {
  readonly machine: Machine;
  readonly instances: readonly Statement[];
  readonly syncGroups: readonly Statement[];
}

/** It becomes one group. */
export interface Bundle {
  readonly old: string;
  /** Its sync group, or its first instance. */
  readonly head: Statement;
  readonly parts: readonly Part[];
}

interface Router {
  readonly instances: Map<Machine, Statement>;
  /** Another router of its sync group; following these leads to the one that stands for all. */
  joined?: Router;
}

export const nameOf = (statement: Statement) => statement.values[0] ?? statement.word;

/** The entries of all lists with one of these words. */
export function listed(owner: Statement, ...words: readonly string[]): Statement[] {
  return (owner.block ?? []).flatMap((list) => (words.includes(list.word) ? entriesOf(list) : []));
}

export const addressesOf = (instance: Statement) => listed(instance, 'virtual_ipaddress', 'virtual_ipaddress_excluded');

/** The names in a sync group, each with its statement. The first versions had them without `group { }`. */
export function membersOf(syncGroup: Statement): { readonly name: string; readonly entry: Statement }[] {
  const grouped = listed(syncGroup, 'group');
  const bare = (syncGroup.block ?? []).filter(({ values, block }) => values.length === 0 && block === undefined);
  const entries = grouped.length > 0 ? grouped : bare;
  return entries.flatMap((entry) => [entry.word, ...entry.values].map((name) => ({ name, entry })));
}

/** What tells that two instances are the same router, from the surest to the weakest. Names are local, so they only decide between equal ids. */
const KEYS: readonly ((instance: Statement) => string[])[] = [
  (instance) => {
    const id = idOf(instance);
    return ipsOf(instance).map((ip) => `${id} ${ip}`);
  },
  ipsOf,
  (instance) => [`${idOf(instance)} ${settingOf(instance.block, 'interface')}`],
  (instance) => [`${idOf(instance)} ${nameOf(instance)}`],
  (instance) => [idOf(instance)],
];

function ipsOf(instance: Statement): string[] {
  const ips = addressesOf(instance).map(({ word }) => (word.split('/')[0] ?? '').toLowerCase());
  return ips.filter((ip) => !ip.startsWith('fe80:'));
}

function idOf(instance: Statement): string {
  const family = addressesOf(instance)[0]?.word.includes(':') === true ? 6 : 4;
  return `${settingOf(instance.block, 'virtual_router_id')}/${family}`;
}

function matchRouters(machines: readonly Machine[]): Map<Statement, Router> {
  const routers = new Map<Statement, Router>();
  const indexes = KEYS.map((keysOf) => ({ keysOf, known: new Map<string, Set<Router>>() }));
  for (const machine of machines) {
    const instances = instancesOf(machine.top);
    const take = (instance: Statement, router: Router) => {
      router.instances.set(machine, instance);
      routers.set(instance, router);
    };
    for (const { keysOf, known } of indexes)
      for (const instance of instances.filter((one) => !routers.has(one)))
        for (const key of keysOf(instance)) {
          const router = [...(known.get(key) ?? [])].find((one) => !one.instances.has(machine));
          if (router === undefined) continue;
          take(instance, router);
          break;
        }
    for (const instance of instances) {
      const router = routers.get(instance) ?? { instances: new Map() };
      take(instance, router);
      for (const { keysOf, known } of indexes)
        for (const key of keysOf(instance)) known.set(key, (known.get(key) ?? new Set()).add(router));
    }
  }
  return routers;
}

function rootOf(router: Router): Router {
  let root = router;
  while (root.joined !== undefined) root = root.joined;
  if (root !== router) router.joined = root;
  return root;
}

/** @returns the bundles in the order of the files. */
export function bundlesOf(machines: readonly Machine[]): Bundle[] {
  const routers = matchRouters(machines);
  for (const machine of machines) {
    const byName = new Map(instancesOf(machine.top).map((instance) => [nameOf(instance), routers.get(instance)]));
    for (const syncGroup of machine.top.filter(({ word }) => word === 'vrrp_sync_group')) {
      const [first, ...others] = membersOf(syncGroup).flatMap(({ name }) => byName.get(name) ?? []);
      if (first === undefined) continue;
      routers.set(syncGroup, first);
      for (const other of others) if (rootOf(other) !== rootOf(first)) rootOf(other).joined = rootOf(first);
    }
  }
  const parts = new Map<Router, Map<Machine, { machine: Machine; instances: Statement[]; syncGroups: Statement[] }>>();
  for (const machine of machines)
    for (const statement of [...instancesOf(machine.top), ...machine.top.filter(isSyncGroup)]) {
      const router = routers.get(statement);
      if (router === undefined) continue;
      const ofBundle = parts.get(rootOf(router)) ?? new Map();
      const part = ofBundle.get(machine) ?? { machine, instances: [], syncGroups: [] };
      (isSyncGroup(statement) ? part.syncGroups : part.instances).push(statement);
      parts.set(rootOf(router), ofBundle.set(machine, part));
    }
  return [...parts.values()].flatMap((byMachine) => {
    const all = [...byMachine.values()];
    const head = all.flatMap(({ syncGroups }) => syncGroups)[0] ?? all[0]?.instances[0];
    return head === undefined ? [] : [{ old: nameOf(head), head, parts: all }];
  });
}

const isSyncGroup = ({ word }: Statement) => word === 'vrrp_sync_group';
