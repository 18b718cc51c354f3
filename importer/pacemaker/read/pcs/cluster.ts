/** The commands of `pcs` for the whole cluster: nodes, properties, defaults, tags and alerts. */

import type { Word } from '../../../source.ts';
import {
  applied,
  atMost,
  checkDeclared,
  type Handler,
  isPair,
  noEffect,
  notNeeded,
  optionsIn,
  pairOf,
  sections,
  setNodeAttribute,
  texts,
  wordAt,
} from '../command.ts';
import { scoreOf } from '../spellings.ts';
import { type PairSet, shown, Unreadable } from '../written.ts';
import { type PcsCommand, readRule } from './command.ts';

export type Lists = 'properties' | 'resourceDefaults' | 'operationDefaults';

function checkOptions({ statements, at }: PcsCommand, words: readonly Word[], known: RegExp): void {
  for (const word of words) if (isPair(word) && !known.test(word.text)) statements.unknown(at, 'option', word.text);
}

/** `setup NAME NODE [addr=…] … [transport …]`, and of pcs 0.9 `setup --name NAME NODE[,ADDRESS] …` */
export function setup(command: PcsCommand): void {
  const { statements, words, flags, at } = command;
  const [first] = sections(words, ['transport', 'totem', 'quorum']);
  const names = texts(first?.words.filter((word) => !isPair(word)) ?? []);
  const name = flags.get('name') ?? names.shift();
  if (name === undefined || names.length === 0) throw new Unreadable('it needs a name and nodes');
  checkOptions(command, first?.words ?? [], /^addr=/);
  if (!name.includes('$')) statements.name = name;
  statements.hasAllNodes = !names.some((node) => node.includes('$'));
  for (const node of names) statements.declareNode(node.split(',')[0] ?? node, at);
}

export function addNode(command: PcsCommand, type: 'member' | 'remote'): void {
  const { statements, words, at } = command;
  if (type === 'member')
    atMost(
      1,
      words.filter(({ text }) => !/^(?:addr|watchdog|device)=/.test(text)),
    );
  const node = statements.declareNode(wordAt(words, 0, 'a node').split(',')[0] ?? '', at);
  if (node !== undefined) node.type = type;
}

export function removeNodes(command: PcsCommand): void {
  for (const name of texts(command.words)) checkDeclared(command, name);
  for (const name of texts(command.words)) command.statements.removeNode(name, command.at);
  applied(command);
}

export function nodeState(name: string, value: string): Handler<PcsCommand> {
  return (command) => {
    const nodes = command.flags.has('all') ? [...command.statements.nodes.keys()] : texts(command.words);
    if (nodes.length === 0) notNeeded(command, 'it does not name the node, and changes only its state');
    else setNodeAttribute(command, nodes, name, value);
  };
}

export function nodeValues(part: 'attributes' | 'utilization'): Handler<PcsCommand> {
  return (command) => {
    const { statements, words, at } = command;
    if (words.length < 2) return noEffect(command);
    const pairs = words.slice(1).map(pairOf);
    statements.assign(statements.node(wordAt(words, 0, 'a node'), at)[part], pairs);
    applied(command);
  };
}

/** pcs 0.9 sets the attributes of a node with `property set --node`. */
export function setOptions(list: Lists, unset = false): Handler<PcsCommand> {
  return (command) => {
    const { statements, words, flags, at } = command;
    if (words.length === 0) return noEffect(command);
    const pairs = words.map((word) => (unset ? { name: word.text, value: '', at } : pairOf(word)));
    const node = flags.get('node');
    statements.assign(node === undefined ? statements[list] : statements.node(node, at).attributes, pairs);
    applied(command);
  };
}

/** `defaults set create [id=ID] [score=N] meta name=value … [rule …]` */
export function createSet(list: Lists): Handler<PcsCommand> {
  return (command) => {
    const { statements, at } = command;
    const set: PairSet = { pairs: [], at };
    for (const { keyword, words } of sections(command.words, ['meta', 'rule']))
      if (keyword === 'meta') set.pairs = words.map(pairOf);
      else if (keyword === 'rule') set.rule = readRule(words, at);
      else {
        checkOptions(command, words, /^(?:id|score)=/);
        const options = optionsIn(words);
        set.id = options.get('id');
        set.score = scoreOf(options.get('score') ?? '0');
      }
    statements[list].push(set);
    applied(command);
  };
}

export function changeSet(list: Lists, verb: 'update' | 'delete'): Handler<PcsCommand> {
  return (command) => {
    const { statements, words, at } = command;
    for (const id of verb === 'update' ? [wordAt(words, 0, 'the id of a set')] : texts(words)) {
      statements.spend(statements[list].length, at);
      const set = statements[list].find((one) => one.id === id);
      if (set === undefined) throw new Unreadable(`no earlier line declares the set \`${shown(id)}\``);
      if (verb === 'update' && words[1]?.text !== 'meta') throw new Unreadable('it lacks `meta`');
      const pairs =
        verb === 'update' ? words.slice(2).map(pairOf) : set.pairs.map(({ name }) => ({ name, value: '', at }));
      // Pass the set without its rule, because `assign` skips sets that have one.
      statements.assign([{ pairs: set.pairs, at }], pairs);
    }
    applied(command);
  };
}

export function addAlert({ statements, words, at }: PcsCommand): void {
  statements.alert(optionsIn(words.filter(isPair)).get('path') ?? '', [], at);
}

export function addRecipient({ statements, words, at }: PcsCommand): void {
  const recipient = optionsIn(words.filter(isPair)).get('value') ?? wordAt(words, 1, 'a recipient');
  statements.alert(wordAt(words, 0, 'an alert'), [recipient], at);
}

export function createTag({ statements, words, at }: PcsCommand): void {
  statements.tag(wordAt(words, 0, 'a name'), texts(words.slice(1)), at);
}

/** `tag update TAG [add ID …] [remove ID …]` */
export function updateTag(command: PcsCommand): void {
  const { statements, at } = command;
  const id = wordAt(command.words, 0, 'a tag');
  const members = new Set(statements.tags.get(id));
  statements.spend(8 * members.size, at);
  for (const { keyword, words } of sections(command.words.slice(1), ['add', 'remove']))
    for (const member of texts(words))
      if (keyword === 'add') members.add(member);
      else if (keyword === 'remove') members.delete(member);
      else throw new Unreadable('it lacks `add` or `remove`');
  statements.tag(id, [...members], at);
}

export function removeTags(command: PcsCommand): void {
  for (const id of texts(command.words)) command.statements.tags.delete(id);
  applied(command);
}
