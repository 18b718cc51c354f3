/** The statements of crmsh that declare resources and nodes. */

import type { Word } from '../../../source.ts';
import { atMost, type Command, changed, isPair, pairOf, reach, sections, texts, wordAt } from '../command.ts';
import { agentOf } from '../spellings.ts';
import { newResource, Unreadable, type WrittenOperation, type WrittenResource } from '../written.ts';
import { readSet } from './values.ts';

const PARTS = ['params', 'meta', 'utilization', 'operations', 'op', 'op_params', 'op_meta'];

function readOperation({ statements }: Command, words: readonly Word[], start: Word['at']): WrittenOperation {
  const at = reach(start, words);
  const set = readSet(statements, words.slice(1), at);
  return { name: wordAt(words, 0, 'the name of an operation'), id: set.id, values: [set], at };
}

function readParts(command: Command, resource: WrittenResource, all: readonly Word[]): void {
  const { statements } = command;
  const [first] = all;
  const described = first?.text.startsWith('description=') === true;
  if (described) resource.meta.push({ pairs: [pairOf(first)], at: first.at });
  for (const { keyword, words, at: start } of sections(described ? all.slice(1) : all, PARTS)) {
    if (start === undefined || (keyword === '' && words.length === 0)) continue;
    const at = reach(start, words);
    if (keyword === 'op') {
      resource.operations.push(readOperation(command, words, start));
      continue;
    }
    const set = readSet(statements, words, at);
    if (keyword === 'operations') {
      atMost(0, set.pairs);
      resource.operationsRef = set.ref;
      if (set.id !== undefined) statements.named.operations.set(set.id, resource);
    } else if (keyword === 'op_params' || keyword === 'op_meta') {
      const operation = resource.operations.pop();
      if (operation === undefined) throw new Unreadable(`\`${keyword}\` must follow an \`op\``);
      operation.values.push(set);
      resource.operations.push({ ...operation, at: reach(operation.at, words) });
    } else resource[keyword === 'meta' || keyword === 'utilization' ? keyword : 'params'].push(set);
  }
}

export function readPrimitive(command: Command, kind: 'primitive' | 'template'): void {
  const { statements, words } = command;
  const resource = newResource(kind, wordAt(words, 0, 'a name'), command.at);
  const agent = wordAt(words, 1, 'a resource agent');
  if (PARTS.includes(agent)) throw new Unreadable('it lacks a resource agent');
  if (agent.startsWith('@')) resource.template = agent.slice(1);
  else resource.agent = agentOf(agent);
  readParts(command, resource, words.slice(2));
  // The translator reports the masked values of a stonith device.
  if (resource.agent?.standard !== 'stonith')
    for (const { name, value, at } of resource.params.flatMap((set) => set.pairs))
      if (value === '******') statements.unsupported(at, name, 'crmsh masked the value: fill it in');
  statements.declare(resource);
}

export function readParent(command: Command, kind: 'group' | 'clone' | 'master'): void {
  const { words } = command;
  const resource = newResource(kind, wordAt(words, 0, 'a name'), command.at);
  const found = words.findIndex((word, index) => index > 0 && (isPair(word) || PARTS.includes(word.text)));
  const end = found < 0 ? words.length : found;
  resource.members = texts(words.slice(1, end));
  if (resource.members.length === 0) throw new Unreadable('it lacks a resource');
  if (kind !== 'group' && resource.members.length > 1) throw new Unreadable('a clone takes exactly one resource');
  readParts(command, resource, words.slice(end));
  if (resource.operations.length + resource.utilization.length > 0)
    command.statements.unknown(command.at, 'keyword', resource.operations.length > 0 ? 'op' : 'utilization');
  command.statements.declare(resource);
}

export function readBundle(command: Command): void {
  const resource = newResource('bundle', wordAt(command.words, 0, 'a name'), command.at);
  for (const { keyword, words } of sections(command.words, ['meta', 'primitive', 'network', 'storage']))
    if (keyword === 'primitive') resource.members = [wordAt(words, 0, 'a resource')];
    else if (keyword === 'meta') resource.meta.push(readSet(command.statements, words, command.at));
  command.statements.declare(resource);
}

/** `monitor RESOURCE[:ROLE] INTERVAL[:TIMEOUT]` */
export function readMonitor(command: Command): void {
  const { statements, words, at } = command;
  atMost(2, words);
  const [id = '', role] = wordAt(words, 0, 'a resource').split(':');
  const [interval, timeout] = wordAt(words, 1, 'an interval').split(':');
  const pairs = Object.entries({ role, interval, timeout }).flatMap(([name, value]) =>
    value ? { name, value, at } : [],
  );
  const resource = statements.resource(id);
  resource.operations.push({ name: 'monitor', values: [{ pairs, at }], at });
  changed(resource, command);
}

/** `node [ID: | $id=ID] NAME[:TYPE] [attributes …] [utilization …]` */
export function readNode({ statements, words: all, at }: Command): void {
  const rest = /^\$id=|:$/.test(all[0]?.text ?? '') ? all.slice(1) : all;
  const [name = '', type] = wordAt(rest, 0, 'a name').split(':');
  const parts = type === 'ping' ? [] : rest.slice(rest[1]?.text.startsWith('description=') ? 2 : 1);
  atMost(0, sections(parts, ['attributes', 'utilization'])[0]?.words ?? []);
  const sets = sections(parts, ['attributes', 'utilization']).map(
    ({ keyword, words }) => [keyword, readSet(statements, words, at)] as const,
  );
  const node = statements.declareNode(name, at, type);
  for (const [keyword, set] of sets) node?.[keyword === 'utilization' ? keyword : 'attributes'].push(set);
}
