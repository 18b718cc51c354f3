/** crmsh constraints. Two resources form a plain constraint; any other number forms sets, whose direction differs. */

import { type Command, texts, wordAt } from '../command.ts';
import { actionOf, roleOf } from '../spellings.ts';
import {
  type ConstraintKind,
  type Options,
  type ResourceSet,
  shown,
  Unreadable,
  type WrittenConstraint,
} from '../written.ts';
import { readRules, scoreOption } from './values.ts';

type Qualifier = 'role' | 'action';

function split(word: string): [string, string] {
  const equals = word.indexOf('=');
  return [word.slice(word.startsWith('$') ? 1 : 0, equals), word.slice(equals + 1)];
}

/** `a ( b c:start ) [ d e ]`: a bracket, and each change of the role or action, begins a new set. */
function readSets(words: readonly string[], qualifier: Qualifier): ResourceSet[] {
  const sets: ResourceSet[] = [];
  let options: Options = new Map();
  let members: string[] = [];
  let current = '';
  let closing: string | undefined;
  const endSet = () => {
    if (members.length > 0)
      sets.push({ options: new Map(current ? [...options, [qualifier, current]] : options), members });
    members = [];
  };
  for (const word of words.flatMap((text) => text.match(/[()[\]]|[^()[\]\s]+/g) ?? [])) {
    if (word === '(' || word === '[') {
      if (closing !== undefined) throw new Unreadable('resource sets cannot be nested');
      endSet();
      closing = word === '(' ? ')' : ']';
      options = new Map([['sequential', 'false']]);
      if (word === '[') options.set('require-all', 'false');
    } else if (word === ')' || word === ']') {
      if (word !== closing) throw new Unreadable('the brackets do not match');
      endSet();
      closing = undefined;
      options = new Map();
    } else if (word.includes('=')) {
      const [name, value] = split(word);
      if (name !== 'sequential' && name !== 'require-all')
        throw new Unreadable(`a set has no option \`${shown(name)}\``);
      // crmsh omits default values, and Pacemaker treats an order without `sequential` specially.
      if (/^(?:true|yes|on|1)$/i.test(value)) options.delete(name);
      else options.set(name, value);
    } else if (word !== '_rsc_set_') {
      const [id = '', qualified = ''] = word.split(':');
      if (qualified !== current) endSet();
      current = qualified;
      if (id === '') throw new Unreadable('a resource is missing before a colon');
      members.push(id);
    }
  }
  if (closing !== undefined) throw new Unreadable('the brackets do not match');
  endSet();
  if (sets.length === 0) throw new Unreadable('it lacks resources');
  return sets;
}

function begin({ words, at }: Command, kind: ConstraintKind): WrittenConstraint {
  return { kind, id: wordAt(words, 0, 'a name'), options: new Map(), sets: [], rules: [], at };
}

const SIDES = { location: ['rsc'], colocation: ['rsc', 'with-rsc'], order: ['first', 'then'], ticket: ['rsc'] };

function finish(command: Command, constraint: WrittenConstraint, from: number): void {
  const sides = SIDES[constraint.kind];
  const qualifier = constraint.kind === 'order' ? 'action' : 'role';
  const words = texts(command.words.slice(from));
  while (/^(?:symmetrical|node-attribute|loss-policy|influence|kind)=/.test(words.at(-1) ?? ''))
    constraint.options.set(...split(words.pop() ?? ''));
  if (words.length !== sides.length || words.some((word) => /[()[\]=]|^_rsc_set_$/.test(word))) {
    if (words.length < sides.length) throw new Unreadable('it lacks a resource');
    constraint.sets = readSets(words, qualifier);
  } else
    for (const [index, side] of sides.entries()) {
      const [id = '', qualified] = (words[index] ?? '').split(':');
      constraint.options.set(side, id);
      if (qualified === undefined) continue;
      const isInstance = /^\d+$/.test(qualified);
      if (!isInstance && (qualifier === 'role' ? roleOf(qualified) : actionOf(qualified)) === undefined)
        throw new Unreadable(`\`${shown(qualified)}\` is not a valid ${qualifier}`);
      constraint.options.set(`${side}-${isInstance ? 'instance' : qualifier}`, qualified);
    }
  command.statements.constrain(constraint);
}

export function readColocation(command: Command): void {
  const constraint = begin(command, 'colocation');
  const score = scoreOption(command.words[1]?.text);
  if (score?.[0] !== 'score') throw new Unreadable('it lacks a score such as `inf:`');
  constraint.options.set(...score);
  finish(command, constraint, 2);
}

export function readOrder(command: Command): void {
  const constraint = begin(command, 'order');
  const score = scoreOption(command.words[1]?.text);
  if (score !== undefined) constraint.options.set(score[0] === 'score' ? 'score' : 'kind', score[1]);
  finish(command, constraint, score === undefined && command.words[1]?.text !== ':' ? 1 : 2);
}

export function readTicket(command: Command): void {
  const constraint = begin(command, 'ticket');
  constraint.options.set('ticket', wordAt(command.words, 1, 'a ticket').replace(/:$/, ''));
  finish(command, constraint, 2);
}

/** `location ID (RESOURCE | /PATTERN/ | { SETS }) [name=value …] (SCORE: NODE | rule …)` */
export function readLocation(command: Command): void {
  const constraint = begin(command, 'location');
  const { options } = constraint;
  const words = texts(command.words);
  const subject = words[1] ?? '';
  let index = 2;
  if (subject.startsWith('{')) {
    index = words.findIndex((word) => word.endsWith('}')) + 1;
    if (index === 0) throw new Unreadable('the brackets do not match');
    const inner = words.slice(1, index).map((word) => word.replace(/[{}]/g, ''));
    constraint.sets = readSets(inner, 'role');
  } else if (subject.length > 2 && subject.startsWith('/') && subject.endsWith('/'))
    options.set('rsc-pattern', subject.slice(1, -1));
  else options.set('rsc', wordAt(command.words, 1, 'a resource'));
  const readOptions = () => {
    for (; words[index]?.includes('='); index++) options.set(...split(words[index] ?? ''));
  };
  readOptions();
  const score = scoreOption(words[index]);
  if (score === undefined) {
    const { rules, end } = readRules(command.statements, command.words, index);
    for (const rule of rules) constraint.rules.push(rule);
    index = end;
  } else {
    options.set(...score).set('node', wordAt(command.words, index + 1, 'a node'));
    index += 2;
    readOptions();
  }
  if (index < words.length)
    throw new Unreadable(`\`${shown(words[index] ?? '')}\` is neither a score nor part of a rule`);
  command.statements.constrain(constraint);
}
