/** Finds bundles: instances that move together, as one virtual router on several nodes or as a sync group. */

import { memoized, Partition } from '../collections.ts';
import type { Verdict } from '../draft.ts';
import type { ByNode, DraftBuilder } from '../draft-builder.ts';
import { instancesOf, type Machine } from './machines.ts';
import { entriesOf, type Statement, settingOf } from './syntax.ts';

/** One node's statements for a bundle. */
export interface Part {
  readonly machine: Machine;
  readonly instances: readonly Statement[];
  readonly syncGroups: readonly Statement[];
}

/** A bundle becomes one group. */
export interface Bundle {
  readonly old: string;
  /** Its sync group, or its first instance. */
  readonly head: Statement;
  readonly parts: readonly Part[];
}

/** One virtual router, as the machines that have an instance of it. */
type Router = Set<Machine>;

export const nameOf = (statement: Statement) => statement.values[0] ?? statement.word;

/** The entries of all lists with one of these keywords. */
export function listed(owner: Statement, ...words: readonly string[]): Statement[] {
  return (owner.block ?? []).flatMap((list) => (words.includes(list.word) ? entriesOf(list) : []));
}

export const addressesOf = (instance: Statement) => listed(instance, 'virtual_ipaddress', 'virtual_ipaddress_excluded');

/** The members of a sync group. Early versions listed them without `group { }`. */
export function membersOf(syncGroup: Statement): { readonly name: string; readonly entry: Statement }[] {
  const grouped = listed(syncGroup, 'group');
  const bare = (syncGroup.block ?? []).filter(({ values, block }) => values.length === 0 && block === undefined);
  const entries = grouped.length > 0 ? grouped : bare;
  return entries.flatMap((entry) => [entry.word, ...entry.values].map((name) => ({ name, entry })));
}

/** Keys that match instances across nodes, strongest first. Names are local, so they only break ties between ids. */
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
    for (const { keysOf, known } of indexes)
      for (const instance of instances.filter((one) => !routers.has(one))) {
        const candidates = keysOf(instance).flatMap((key) => [...(known.get(key) ?? [])]);
        const router = candidates.find((one) => !one.has(machine));
        if (router !== undefined) routers.set(instance, router.add(machine));
      }
    for (const instance of instances) {
      const router = routers.get(instance) ?? new Set();
      routers.set(instance, router.add(machine));
      for (const { keysOf, known } of indexes)
        for (const key of keysOf(instance)) known.set(key, (known.get(key) ?? new Set()).add(router));
    }
  }
  return routers;
}

/** @returns the bundles in the order of the files. */
export function bundlesOf(machines: readonly Machine[]): Bundle[] {
  const routers = matchRouters(machines);
  const together = new Partition<Router>();
  for (const machine of machines) {
    const byName = new Map(instancesOf(machine.top).map((instance) => [nameOf(instance), routers.get(instance)]));
    for (const syncGroup of machine.top.filter(isSyncGroup)) {
      const [first, ...others] = membersOf(syncGroup).flatMap(({ name }) => byName.get(name) ?? []);
      if (first === undefined) continue;
      routers.set(syncGroup, first);
      for (const other of others) together.join(first, other);
    }
  }
  const parts = new Map<Router[], Part[]>();
  for (const machine of machines) {
    const byBundle = Map.groupBy([...instancesOf(machine.top), ...machine.top.filter(isSyncGroup)], (statement) => {
      const router = routers.get(statement);
      return router && together.of(router);
    });
    for (const [bundle, statements] of byBundle) {
      const part = { machine, instances: instancesOf(statements), syncGroups: statements.filter(isSyncGroup) };
      if (bundle !== undefined) parts.set(bundle, [...(parts.get(bundle) ?? []), part]);
    }
  }
  return [...parts.values()].flatMap((all) => {
    const head = all.flatMap(({ syncGroups }) => syncGroups)[0] ?? all[0]?.instances[0];
    return head === undefined ? [] : [{ old: nameOf(head), head, parts: all }];
  });
}

const isSyncGroup = ({ word }: Statement) => word === 'vrrp_sync_group';

/** What the translators of one bundle share. */
export interface Context {
  readonly draft: DraftBuilder;
  readonly bundle: Bundle;
  readonly group: string;
  /** The group's nodes in order of preference. A node without a file uses the first node's part. */
  readonly on: ReadonlyMap<string, Part>;
  /** Records a verdict. @param old defaults to the statement's text, so pass it if that may contain a secret. */
  readonly note: (statement: Statement, verdict: Verdict, what: string, old?: string) => void;
}

export function byNode({ on }: Context, of: (part: Part) => string): ByNode {
  const textOf = memoized(of);
  return new Map([...on].map(([node, part]) => [node, textOf(part)]));
}

/** One name if all nodes agree, otherwise a name per node. */
export function oneOrEach(names: ByNode): string | Record<string, string> {
  const [name = '', other] = new Set(names.values());
  return other === undefined ? name : Object.fromEntries(names);
}

/** The direct children of the part's instances and sync groups that have one of the keywords. */
export function statementsOf({ instances, syncGroups }: Part, ...words: readonly string[]): Statement[] {
  return [...instances, ...syncGroups].flatMap(({ block = [] }) => block.filter(({ word }) => words.includes(word)));
}

export function isInterfaceName(name: string): boolean {
  return /^\w[\w.@-]{0,126}$/.test(name);
}
