/** `pcs resource …` and `pcs stonith …` */

import type { Word } from '../../../source.ts';
import type { Pair } from '../../model.ts';
import {
  applied,
  atMost,
  changed,
  checkDeclared,
  clearLocations,
  type Handler,
  isPair,
  leaveLocation,
  noEffect,
  notNeeded,
  pairOf,
  reach,
  sections,
  setMeta,
  texts,
  wordAt,
} from '../command.ts';
import { agentOf, roleOf } from '../spellings.ts';
import { RESOURCE_OPTIONS } from '../statements.ts';
import {
  newResource,
  type PairSet,
  shown,
  Unreadable,
  type WrittenOperation,
  type WrittenResource,
} from '../written.ts';
import type { PcsCommand } from './command.ts';

/** pcs gives a monitor this interval where neither the command nor the agent names one. */
const MONITOR_INTERVAL = '60s';

function operationOf(name: Word, words: readonly Word[]): WrittenOperation {
  const at = reach(name.at, words);
  const all = words.map(pairOf);
  const pairs = all.filter((pair) => pair.name !== 'id');
  if (name.text === 'monitor' && !pairs.some((pair) => pair.name === 'interval'))
    pairs.push({ name: 'interval', value: MONITOR_INTERVAL, at });
  return { name: name.text, id: all.find((pair) => pair.name === 'id')?.value, values: [{ pairs, at }], at };
}

/** After one `op`, each word without `=` begins another operation. */
function operationsIn(words: readonly Word[]): WrittenOperation[] {
  const lists: { name: Word; values: Word[] }[] = [];
  for (const word of words) {
    const last = lists.at(-1);
    if (!isPair(word)) lists.push({ name: word, values: [] });
    else if (last === undefined) throw new Unreadable('`op` lacks the name of an operation');
    else last.values.push(word);
  }
  if (lists.some(({ values }) => values.length === 0)) throw new Unreadable('an operation has no NAME=VALUE');
  return lists.map(({ name, values }) => operationOf(name, values));
}

function valueIn({ values }: WrittenOperation, name: string): string | undefined {
  for (const set of values) for (const pair of set.pairs) if (pair.name === name) return pair.value;
  return undefined;
}

function setOf(pairs: readonly Pair[], { at }: PcsCommand): PairSet[] {
  return pairs.length === 0 ? [] : [{ pairs: pairs.filter(({ value }) => value !== ''), at }];
}

/** Whether the id is new. pcs refuses the command otherwise. */
function isFree(command: PcsCommand, id: string): boolean {
  const earlier = command.statements.resources.get(id);
  if (earlier === undefined || (earlier.kind === 'primitive' && !earlier.agent && !earlier.template)) return true;
  const what = `line ${earlier.at.line} already declares \`${shown(id)}\`, so pcs rejects this command and the first declaration applies`;
  notNeeded(command, what);
  return false;
}

function addToGroup(command: PcsCommand, id: string, members: readonly string[]): void {
  const { statements, flags, at } = command;
  const group = statements.resources.get(id) ?? newResource('group', id, at);
  if (group.kind !== 'group') throw new Unreadable(`\`${shown(id)}\` is not a group`);
  const beside = flags.get('after') ?? flags.get('before');
  if (beside !== undefined && statements.parentOf(beside) !== group)
    throw new Unreadable(`\`${shown(beside)}\` is not in the group`);
  if (!statements.resources.has(id)) statements.declare(group);
  let neighbour = beside === undefined ? undefined : { id: beside, after: flags.has('after') };
  for (const member of members) {
    statements.adopt(group, member, at, neighbour);
    if (neighbour !== undefined) neighbour = { id: member, after: true };
  }
  changed(group, command);
}

function wrap(command: PcsCommand, kind: 'clone' | 'master', id: string, child: string, meta: readonly Pair[]): void {
  const { statements, at } = command;
  const clone = newResource(kind, id, at);
  clone.meta.push(...setOf(meta, command));
  statements.declare(clone);
  statements.adopt(clone, child, at);
}

const CLONING = ['clone', 'promotable', 'master', '--clone', '--master'];
const CREATE_KEYWORDS = ['op', 'meta', 'bundle', 'group', 'before', 'after', ...CLONING];

/** An unreadable or conditional member stays in its group as a placeholder, so that the group cannot start without it. */
export function addPlaceholder(command: PcsCommand): void {
  const { statements, words, flags, at, old } = command;
  const id = words[0]?.text;
  const group = flags.get('group') ?? words[texts(words).indexOf('group') + 1 || -1]?.text;
  if (id === undefined || group === undefined || statements.resources.has(id)) return;
  statements.declare(newResource('primitive', id, at));
  statements.attempt(at, old, () => addToGroup(command, group, [id]));
}

function createOrPlaceholder(command: PcsCommand): void {
  try {
    create(command);
  } catch (error) {
    if (error instanceof Unreadable) addPlaceholder(command);
    throw error;
  }
}

export function create(command: PcsCommand, standard?: 'stonith'): void {
  const { statements, words, flags, at } = command;
  const resource = newResource('primitive', wordAt(words, 0, 'a name'), at);
  const agent = wordAt(words, 1, 'a resource agent');
  resource.agent = standard === undefined ? agentOf(agent) : { standard, type: agent.replace(/^stonith:/, '') };
  const params: Pair[] = [];
  const meta: Pair[] = [];
  const cloneMeta: Pair[] = [];
  let clone: { keyword: string; id: string | undefined } | undefined;
  let parent: { keyword: string; id: string } | undefined;
  for (const { keyword, words: part } of sections(words.slice(2), CREATE_KEYWORDS)) {
    const named = part[0] !== undefined && !isPair(part[0]);
    if (['bundle', 'group', 'before', 'after'].includes(keyword)) atMost(1, part);
    if (keyword === 'op') for (const operation of operationsIn(part)) resource.operations.push(operation);
    else if (keyword === 'bundle' || keyword === 'group') parent = { keyword, id: wordAt(part, 0, `a ${keyword}`) };
    else if (keyword === 'before' || keyword === 'after') flags.set(keyword, wordAt(part, 0, 'a resource'));
    else {
      const cloning = CLONING.includes(keyword);
      if (cloning) clone = { keyword, id: named ? part[0]?.text : undefined };
      // With `--clone` and `--master`, pcs 0.9 gave all meta attributes to the clone.
      const forClone = clone !== undefined || flags.has('clone') || flags.has('master');
      const list = keyword === '' ? params : forClone ? cloneMeta : meta;
      // many guides write crmsh's `params` here
      const skipsWord = named && (cloning || (keyword === '' && part[0]?.text === 'params'));
      for (const word of skipsWord ? part.slice(1) : part) list.push(pairOf(word));
    }
  }
  if (!isFree(command, resource.id)) return;
  if (flags.has('disabled'))
    (clone === undefined ? meta : cloneMeta).push({ name: 'target-role', value: 'Stopped', at });
  resource.params.push(...setOf(params, command));
  resource.meta.push(...setOf(meta, command));
  resource.advisedOperations = !flags.has('no-default-ops');
  statements.declare(resource);
  const group = flags.get('group') ?? (parent?.keyword === 'group' ? parent.id : undefined);
  if (clone !== undefined) {
    const id = clone.id ?? `${resource.id}-${clone.keyword.endsWith('master') ? 'master' : 'clone'}`;
    wrap(command, clone.keyword.endsWith('clone') ? 'clone' : 'master', id, resource.id, cloneMeta);
  } else if (group !== undefined) addToGroup(command, group, [resource.id]);
  else if (parent !== undefined) statements.adopt(statements.resource(parent.id), resource.id, at);
}

/** `clone ID [CLONE] [meta] …`, `promotable …`, and of pcs 0.9 `master [CLONE] ID …` */
function cloneExisting(command: PcsCommand, verb: 'clone' | 'promotable' | 'master'): void {
  const { statements, words, at } = command;
  const names = texts(words.filter((word) => !isPair(word) && word.text !== 'meta'));
  const [child, chosen] = verb === 'master' ? names.reverse() : names;
  if (child === undefined || names.length > 2)
    throw new Unreadable('it needs one resource, and at most one name for the clone');
  const id = chosen ?? `${child}-${verb === 'master' ? 'master' : 'clone'}`;
  const meta = words.filter(isPair).map(pairOf);
  statements.resource(child);
  if (!isFree(command, id)) return;
  wrap(command, verb === 'clone' ? 'clone' : 'master', id, child, meta);
  // pcs redirects the resource's constraints to the clone.
  for (const { options } of statements.searchConstraints(at))
    for (const option of RESOURCE_OPTIONS) if (options.get(option) === child) options.set(option, id);
}

function removeOperations(command: PcsCommand, resource: WrittenResource, matches: (one: WrittenOperation) => boolean) {
  const { statements, at } = command;
  resource.operations = resource.operations.filter((operation) => {
    statements.spend(operation.values.reduce((steps, set) => steps + set.pairs.length, 8) * command.words.length, at);
    if (!matches(operation)) return true;
    statements.undone(operation.at, `op ${operation.name}`, at);
    return false;
  });
}

function update(command: PcsCommand): void {
  const { statements, words } = command;
  const resource = statements.resource(wordAt(words, 0, 'a resource'));
  const parts = sections(words.slice(1), ['op', 'meta']);
  const pairs = (wanted: string) =>
    parts.flatMap(({ keyword, words }) => (keyword === wanted ? words.map(pairOf) : []));
  const [params, meta] = [pairs(''), pairs('meta')];
  const operations = parts.flatMap(({ keyword, words }) => (keyword === 'op' ? operationsIn(words) : []));
  statements.assign(resource.kind === 'primitive' ? resource.params : resource.meta, params);
  statements.assign(resource.meta, meta);
  const role = (operation: WrittenOperation) => roleOf(valueIn(operation, 'role') ?? '');
  for (const operation of operations) {
    // pcs replaces only the first operation with this name and role.
    const replaced = resource.operations.find((one) => one.name === operation.name && role(one) === role(operation));
    removeOperations(command, resource, (one) => one === replaced);
    resource.operations.push(operation);
  }
  applied(command);
}

/** `op delete RESOURCE NAME [name=value …]`, or `op delete ID` */
export function deleteOperation(command: PcsCommand): void {
  const { statements, words, at } = command;
  const id = wordAt(words, 0, 'a resource');
  const name = words[1]?.text;
  const pairs = words.slice(2).map(pairOf);
  const before = statements.findings.length;
  if (name === undefined) statements.spend(8 * statements.resources.size, at);
  for (const resource of name === undefined ? statements.resources.values() : [statements.resource(id)])
    removeOperations(command, resource, (one) =>
      name === undefined
        ? (one.id ?? `${resource.id}-${one.name}-interval-${valueIn(one, 'interval') ?? '0s'}`) === id
        : one.name === name && pairs.every((pair) => valueIn(one, pair.name) === pair.value),
    );
  if (statements.findings.length === before)
    statements.note(at, command.old, 'differently', 'no earlier line declares this operation, so nothing is removed');
  applied(command);
}

export function addOperation(command: PcsCommand): void {
  const resource = command.statements.resource(wordAt(command.words, 0, 'a resource'));
  const [, name, ...values] = command.words;
  if (name === undefined || isPair(name)) throw new Unreadable('it lacks the name of an operation');
  resource.operations.push(operationOf(name, values));
  applied(command);
}

function remove(command: PcsCommand): void {
  const { statements, at } = command;
  const removed = new Set(texts(command.words));
  for (const id of removed) checkDeclared(command, id);
  for (const id of removed) for (const member of statements.resources.get(id)?.members ?? []) removed.add(member);
  for (const id of removed) statements.removeResource(id, at);
  applied(command);
}

function unclone(command: PcsCommand): void {
  const { statements, words, at } = command;
  atMost(1, words);
  const named = statements.resource(wordAt(words, 0, 'a resource'));
  const parent = statements.parentOf(named.id);
  const clone = [named, parent, parent && statements.parentOf(parent.id)].find(
    (one) => one?.kind === 'clone' || one?.kind === 'master',
  );
  if (clone === undefined) throw new Unreadable(`\`${shown(named.id)}\` is not cloned`);
  statements.removeResource(clone.id, at);
  applied(command);
}

export function ungroup(command: PcsCommand): void {
  const { statements, words, at } = command;
  const group = statements.resource(wordAt(words, 0, 'a group'));
  for (const id of words.length > 1 ? texts(words.slice(1)) : group.members)
    if (statements.parentOf(id) === group) statements.release(id, at);
    else throw new Unreadable(`\`${shown(id)}\` is not in the group`);
  applied(command);
}

export function group(command: PcsCommand): void {
  wordAt(command.words, 1, 'a resource');
  addToGroup(command, wordAt(command.words, 0, 'a group'), texts(command.words.slice(1)));
}

export function bundle(command: PcsCommand): void {
  const resource = newResource('bundle', wordAt(command.words, 0, 'a name'), command.at);
  if (isFree(command, resource.id)) command.statements.declare(resource);
}

function assign(command: PcsCommand, part: 'meta' | 'utilization'): void {
  const { statements, words } = command;
  if (words.length < 2) noEffect(command);
  else {
    statements.assign(statements.resource(wordAt(words, 0, 'a resource'))[part], words.slice(1).map(pairOf));
    applied(command);
  }
}

function relocate(command: PcsCommand, verb: 'move' | 'ban'): void {
  const { words, flags } = command;
  if (words.some(({ text }) => text.startsWith('lifetime='))) throw new Unreadable('its constraint may have expired');
  atMost(2, words);
  const node = words[1] && wordAt(words, 1, 'a node');
  const role = flags.has('master') || flags.has('promoted') ? 'Promoted' : undefined;
  leaveLocation(command, verb, wordAt(words, 0, 'a resource'), node, role);
}

/** `enable` and `manage` also apply to the enclosing clone. */
function unset(command: PcsCommand, name: string): void {
  const { statements, words, at } = command;
  const clones = words.flatMap(({ text }) => {
    const parent = statements.parentOf(text);
    return parent === undefined || parent.kind === 'group' ? [] : { text: parent.id, at };
  });
  setMeta({ ...command, words: [...words, ...clones] }, name, '');
}

export const RESOURCE_COMMANDS: Record<string, Handler<PcsCommand>> = {
  create: createOrPlaceholder,
  update,
  meta: (command) => assign(command, 'meta'),
  utilization: (command) => assign(command, 'utilization'),
  'delete remove': remove,
  clone: (command) => cloneExisting(command, 'clone'),
  promotable: (command) => cloneExisting(command, 'promotable'),
  master: (command) => cloneExisting(command, 'master'),
  unclone,
  ungroup,
  add_operation: addOperation,
  remove_operation: deleteOperation,
  'disable safe-disable stop': (command) =>
    command.flags.has('simulate') ? noEffect(command) : setMeta(command, 'target-role', 'Stopped'),
  'enable start': (command) => unset(command, 'target-role'),
  unmanage: (command) => setMeta(command, 'is-managed', 'false'),
  manage: (command) => unset(command, 'is-managed'),
  'move move-with-constraint': (command) => relocate(command, 'move'),
  ban: (command) => relocate(command, 'ban'),
  'clear unmove': (command) =>
    command.words.length === 0 || command.flags.has('expired') ? noEffect(command) : clearLocations(command),
  'cleanup refresh restart failcount relocate relations standards providers agents fence confirm history': noEffect,
  'debug-start debug-stop debug-promote debug-demote debug-monitor': noEffect,
};
