/** `pcs constraint …` */

import type { Word } from '../../../source.ts';
import { applied, atMost, isPair, optionsIn, removeConstraints, sections, texts, wordAt } from '../command.ts';
import { actionOf, isScore, roleOf, scoreOf } from '../spellings.ts';
import {
  type ConstraintKind,
  type Options,
  type ResourceSet,
  shown,
  Unreadable,
  type WrittenConstraint,
  type WrittenRule,
} from '../written.ts';
import { type PcsCommand, readRule } from './command.ts';

function add(
  { statements, at }: PcsCommand,
  kind: ConstraintKind,
  defaultId: string,
  options: Options,
  sets: ResourceSet[] = [],
) {
  statements.constrain({ kind, id: options.get('id') ?? statements.freeId(defaultId), options, sets, rules: [], at });
}

/** `set A B [name=value …] set C … [setoptions name=value …]` */
export function readSets(words: readonly Word[]): { sets: ResourceSet[]; options: Options } {
  const parts = sections(words, ['set', 'setoptions']);
  const sets = parts
    .filter(({ keyword, words }) => keyword === 'set' || (keyword === '' && words.length > 0))
    .map(({ words }) => ({
      options: optionsIn(words.filter(isPair)),
      members: texts(words.filter((word) => !isPair(word))),
    }));
  if (sets.length === 0 || sets.some(({ members }) => members.length === 0))
    throw new Unreadable('a set has no resources');
  return { sets, options: optionsIn(parts.flatMap(({ keyword, words }) => (keyword === 'setoptions' ? words : []))) };
}

export function setId(kind: ConstraintKind, sets: readonly ResourceSet[]): string {
  const members = sets.flatMap((set) => set.members).slice(0, 3);
  return `${kind}_set_${members.map((id) => `${id[0]}${id.at(-1)}`).join('')}`;
}

export function addSets(command: PcsCommand, kind: ConstraintKind): void {
  const { sets, options } = readSets(command.words);
  if (kind === 'colocation' && !options.has('score')) options.set('score', 'INFINITY');
  add(command, kind, setId(kind, sets), options, sets);
}

/** `[ROLE or ACTION] RESOURCE` */
function readSide(words: readonly string[], options: Options, side: string, qualifier: 'role' | 'action'): string {
  const [first, second] = words;
  if (first === undefined || words.length > 2)
    throw new Unreadable(`it needs one resource on each side, with at most one ${qualifier}`);
  if (second !== undefined && (qualifier === 'role' ? roleOf(first) : actionOf(first)) === undefined)
    throw new Unreadable(`\`${shown(first)}\` is not a valid ${qualifier}`);
  if (second !== undefined) options.set(`${side}-${qualifier}`, first);
  options.set(side, second ?? first);
  return second ?? first;
}

/** The words on both sides of `with` or `then`. Early versions had two resources and no such word. */
function divide(words: readonly string[], keyword: string): [string[], string[]] {
  const index = words.indexOf(keyword);
  return index < 0 ? [words.slice(0, 1), words.slice(1)] : [words.slice(0, index), words.slice(index + 1)];
}

/** Reads `A with B [SCORE]` into the options. @returns the id that pcs gives it. */
export function readColocation(words: string[], options: Options): string {
  const last = words.at(-1) ?? '';
  if (isScore(last) && words.length > 2 && words.at(-2) !== 'with') options.set('score', words.pop() ?? '');
  if (!options.has('score')) options.set('score', 'INFINITY');
  const [dependent, primary] = divide(words, 'with');
  return `colocation-${readSide(dependent, options, 'rsc', 'role')}-${readSide(primary, options, 'with-rsc', 'role')}-${options.get('score')}`;
}

/** Reads `A then B` into the options. @returns the id that pcs gives it. */
export function readOrder(words: readonly string[], options: Options): string {
  if (words.includes('nonsymmetrical')) options.set('symmetrical', 'false');
  const [first, next] = divide(
    words.filter((word) => !/^(?:non)?symmetrical$/.test(word)),
    'then',
  );
  const ids = `${readSide(first, options, 'first', 'action')}-${readSide(next, options, 'then', 'action')}`;
  return `order-${ids}-${options.get('kind') ?? options.get('score') ?? 'mandatory'}`;
}

function plain({ words }: PcsCommand): [string[], Options] {
  return [texts(words.filter((word) => !isPair(word))), optionsIn(words.filter(isPair))];
}

export function addColocation(command: PcsCommand): void {
  const [words, options] = plain(command);
  add(command, 'colocation', readColocation(words, options), options);
}

export function addOrder(command: PcsCommand): void {
  const [words, options] = plain(command);
  const id = readOrder(words, options);
  // In a CIB the second action defaults to the first; pcs writes `start`.
  if (!options.has('then-action')) options.set('then-action', 'start');
  add(command, 'order', id, options);
}

export function addTicket(command: PcsCommand): void {
  const [[ticket = '', ...words], options] = plain(command);
  add(command, 'ticket', `ticket-${ticket}-${readSide(words, options, 'rsc', 'role')}`, options.set('ticket', ticket));
}

/** `ID`, `resource%ID` or `regexp%PATTERN` */
function subjectOf(word: string): { option: [string, string]; name: string } {
  if (!word.startsWith('regexp%')) {
    const name = word.replace(/^resource%/, '');
    return { option: ['rsc', name], name };
  }
  return { option: ['rsc-pattern', word.slice(7)], name: word.slice(7).replace(/[^\w.-]/g, '') };
}

function place(command: PcsCommand, id: string, options: Options): void {
  const { statements, at } = command;
  const { locationsByNode: placed } = statements;
  const key = `${options.get('rsc') ?? `%${options.get('rsc-pattern')}`} ${options.get('node')}`;
  const earlier = placed.get(key);
  if (earlier !== undefined && statements.constraints.get(earlier.id) === earlier)
    statements.removeConstraint(earlier.id, at);
  const constraint: WrittenConstraint = { kind: 'location', id, options, sets: [], rules: [], at };
  statements.spend(100, at);
  statements.constrain(constraint);
  placed.set(key, constraint);
}

/** `location add ID RESOURCE NODE SCORE [name=value …]` */
export function addLocation(command: PcsCommand): void {
  const [[id, subject, node, score, ...more], options] = plain(command);
  atMost(0, more);
  if (id === undefined || subject === undefined || node === undefined)
    throw new Unreadable('it needs a name, a resource and a node');
  if (score !== undefined) options.set('score', score);
  place(command, id, options.set(...subjectOf(subject).option).set('node', node));
}

/** `location RESOURCE prefers|avoids NODE[=SCORE] …`, or `location RESOURCE rule …` */
export function locate(command: PcsCommand): void {
  const { statements, words, at } = command;
  const { option, name } = subjectOf(words[0]?.text ?? '');
  const verb = wordAt(words, 1, '`prefers`, `avoids` or `rule`');
  if (verb === 'rule') {
    const rule = readRule(words.slice(2), at);
    const id = rule.options.get('constraint-id') ?? statements.freeId(`location-${name}`);
    statements.constrain({ kind: 'location', id, options: new Map([option]), sets: [], rules: [rule], at });
    return;
  }
  if (verb !== 'prefers' && verb !== 'avoids')
    throw new Unreadable(`\`${shown(verb)}\` is not \`prefers\`, \`avoids\` or \`rule\``);
  if (words.length < 3) throw new Unreadable('it lacks a node');
  const scores = texts(words.slice(2)).map((word) => {
    const [node = '', written = 'INFINITY', ...more] = word.split('=');
    atMost(0, more);
    return { node, score: String(scoreOf(written) * (verb === 'avoids' ? -1 : 1)).toUpperCase() };
  });
  const isKnown = (node: string) => statements.nodes.has(node) || statements.resources.has(node);
  for (const { node } of scores)
    if (statements.hasAllNodes && !isKnown(node)) statements.unknown(at, 'node name', node);
  for (const { node, score } of scores)
    place(command, `location-${name}-${node}-${score}`, new Map([option, ['node', node], ['score', score]]));
}

/** `rule add CONSTRAINT …`: the rule replaces the constraint's node. */
export function addRule(command: PcsCommand): void {
  const { statements, words, at } = command;
  const id = wordAt(words, 0, 'a constraint');
  const constraint = statements.constraints.get(id);
  if (constraint?.kind !== 'location') throw new Unreadable(`no earlier line declares the location \`${shown(id)}\``);
  constraint.rules.push(readRule(words.slice(1), at));
  if (constraint.options.delete('node')) statements.undone(constraint.at, `location ${id}`, at);
}

/** Removes constraints or rules by id. */
export function removeById(command: PcsCommand): void {
  const { statements, words, at } = command;
  for (const id of texts(words)) {
    if (statements.removeConstraint(id, at)) continue;
    const hasId = (owner: WrittenConstraint) => (rule: WrittenRule, index: number) =>
      (rule.options.get('id') ?? `${owner.id}-rule${index > 0 ? `-${index}` : ''}`) === id;
    const owner = [...statements.searchConstraints(at)].find((constraint) => constraint.rules.some(hasId(constraint)));
    if (owner === undefined) {
      // A `cli-` constraint may come from a `move` that the import did not record.
      if (!id.startsWith('cli-')) throw new Unreadable(`no earlier line declares \`${shown(id)}\``);
    } else if (owner.rules.length === 1) statements.removeConstraint(owner.id, at);
    else
      for (const rule of owner.rules.splice(owner.rules.findIndex(hasId(owner)), 1))
        statements.undone(rule.at, `rule ${id}`, at);
  }
  applied(command);
}

export function removeColocation(command: PcsCommand): void {
  atMost(2, command.words);
  const [one, other] = texts(command.words).map((id) => command.statements.resource(id).id);
  removeConstraints(command, ({ kind, options }) => {
    const sides = [options.get('rsc'), options.get('with-rsc')];
    return kind === 'colocation' && other !== undefined && sides.includes(one) && sides.includes(other);
  });
}

/** Removes each order that names one of the resources, and takes them out of ordered sets. */
export function removeOrder(command: PcsCommand): void {
  const ids = new Set<string | undefined>(texts(command.words).map((id) => command.statements.resource(id).id));
  removeConstraints(command, (constraint) => {
    if (constraint.kind !== 'order') return false;
    if (constraint.sets.length === 0)
      return ids.has(constraint.options.get('first')) || ids.has(constraint.options.get('then'));
    for (const set of constraint.sets) set.members = set.members.filter((id) => !ids.has(id));
    constraint.sets = constraint.sets.filter((set) => set.members.length > 0);
    return constraint.sets.length === 0;
  });
}

export function removeTicket(command: PcsCommand): void {
  atMost(2, command.words);
  const [ticket, resource] = texts(command.words);
  removeConstraints(command, ({ options }) => options.get('ticket') === ticket && options.get('rsc') === resource);
}
