/** The constraints in `pcs config`. Options are in brackets up to pcs 0.11.5, and on the following lines later. */

import { readColocation, readOrder, readSets, setId } from '../pcs/constraints.ts';
import { isScore } from '../spellings.ts';
import type { Statements } from '../statements.ts';
import { type ConstraintKind, type Options, type ResourceSet, Unreadable, type WrittenConstraint } from '../written.ts';
import { annotated, type Entry, isRule, leaf, oneWord, optionsOf, readRule } from './outline.ts';

type Parts = Pick<WrittenConstraint, 'options' | 'sets' | 'rules'>;

function readResourceSet(statements: Statements, entry: Entry, kind: ConstraintKind): ResourceSet {
  const set: ResourceSet = { options: new Map([['id', entry.text]]), members: [] };
  for (const { label, text, line } of entry.children.map(leaf))
    if (label === 'Resources') set.members = text.split(',').map((name) => oneWord(name.trim()).replaceAll("'", ''));
    else for (const option of optionsOf(text, line)) set.options.set(...option);
  const sorted =
    set.members.length > 1 && set.members.every((id, index) => index === 0 || (set.members[index - 1] ?? '') < id);
  const isOrdered =
    (kind === 'order' || kind === 'colocation') && !/^(?:0|false)$/.test(set.options.get('sequential') ?? '');
  const what = 'some pcs versions sort a set alphabetically: check its order with `cibadmin --query`';
  if (sorted && isOrdered) statements.note(entry.at, 'Resource Set', 'differently', what);
  return set;
}

/** Reads the lines indented below a constraint. */
function partsOf(statements: Statements, entry: Entry, kind: ConstraintKind, options: Options): Parts {
  const parts: Parts = { options, sets: [], rules: [] };
  for (const child of entry.children)
    if (child.label === 'Resource Set') parts.sets.push(readResourceSet(statements, child, kind));
    else if (child.label === 'Lifetime') options.set('lifetime', '');
    else if ((child.label === 'Rules' && child.text === '') || isRule(child))
      for (const rule of isRule(child) ? [child] : child.children) parts.rules.push(readRule(rule));
    else for (const option of optionsOf(leaf(child).text, child.line)) options.set(...option);
  return parts;
}

function add(statements: Statements, { at }: Entry, kind: ConstraintKind, defaultId: string, parts: Parts): void {
  statements.constrain({ kind, id: parts.options.get('id') || statements.freeId(defaultId), ...parts, at });
}

/** `set A B (id:…) set C setoptions score=1 (id:…)` */
function readSetLine(statements: Statements, entry: Entry, kind: ConstraintKind): void {
  const { text, notes } = annotated(leaf(entry).text);
  const words = text
    .split(' ')
    .flatMap((word) => (word === '' || word.startsWith('(id:') ? [] : { text: word, at: entry.line }));
  const { sets, options } = readSets(words);
  for (const note of notes) options.set(...note);
  add(statements, entry, kind, setId(kind, sets), { options, sets, rules: [] });
}

/** `Resource: ID` or `Resource pattern: PATTERN`, with its locations below it. */
function readLocationsOf(statements: Statements, entry: Entry): void {
  const subject: [string, string] = [entry.label === 'Resource' ? 'rsc' : 'rsc-pattern', entry.text];
  statements.frame(entry.line, entry.label);
  for (const child of entry.children) {
    const { text, notes } = annotated(child.text);
    if (child.label.startsWith('Constraint')) {
      const options = notes.set(...subject).set('id', text);
      add(statements, child, 'location', `location-${entry.text}`, partsOf(statements, child, 'location', options));
      continue;
    }
    if (child.label !== 'Enabled on' && child.label !== 'Disabled on')
      throw new Unreadable(`line ${child.line.line} is not a location`);
    if (child.text === '') statements.frame(child.line, child.label);
    for (const one of child.text === '' ? child.children : [child]) {
      const { text: node, notes: options } = annotated(leaf(one).text);
      const score = options.get('score') ?? (child.label === 'Enabled on' ? 'INFINITY' : '-INFINITY');
      options.set(...subject);
      options.set('node', node).set('score', score);
      add(statements, one, 'location', `location-${entry.text}-${node}-${score}`, { options, sets: [], rules: [] });
    }
  }
}

/** `[ROLE] resource [pattern] 'ID' [prefers|avoids node 'NODE' with score N]` */
function readLocation(text: string, options: Options): string {
  const match = /^(?:(\w+) )?resource (pattern )?'([^']*)'(?: (prefers|avoids) node '([^']*)' with score (\S+))?$/.exec(
    text,
  );
  if (match === null) throw new Unreadable('it is not a location');
  const [, role, pattern, subject = '', verb, node, score] = match;
  options.set(pattern === undefined ? 'rsc' : 'rsc-pattern', subject);
  if (role !== undefined) options.set('role', role);
  if (node === undefined) return `location-${subject}`;
  options.set('node', node).set('score', `${verb === 'avoids' ? '-' : ''}${score}`);
  return `location-${subject}-${node}-${options.get('score')}`;
}

/** `[ROLE] ID ticket=TICKET …`, or `[ROLE] resource 'ID' depends on ticket 'TICKET'` */
function readTicket(words: readonly string[], options: Options): string {
  const end = words.findIndex((word) => word === 'depends' || word.includes('='));
  const ticket = words.find((word) => word.startsWith('ticket='))?.slice(7) ?? words.at(-1);
  const resource = words[end - 1];
  if (resource === undefined || ticket === undefined) throw new Unreadable('it is not a ticket constraint');
  options.set('rsc', resource).set('ticket', ticket);
  return `ticket-${ticket}-${resource}`;
}

/** One entry below a heading of constraints. @throws Unreadable */
export function readConstraint(statements: Statements, entry: Entry, kind: ConstraintKind): void {
  if (entry.label === 'Resource Sets') {
    statements.frame(entry.line, entry.label);
    for (const child of entry.children) statements.attempt(child.at, 'set', () => readSetLine(statements, child, kind));
  } else if (entry.label === 'Set Constraint') {
    const parts = partsOf(statements, entry, kind, new Map([['id', entry.text]]));
    add(statements, entry, kind, setId(kind, parts.sets), parts);
  } else if (kind === 'location' && entry.label.startsWith('Resource')) readLocationsOf(statements, entry);
  else {
    const { text, notes: options } = annotated(entry.text);
    const parts = partsOf(statements, entry, kind, options);
    if (options.delete('non-symmetrical')) options.set('symmetrical', 'false');
    if (options.get('score') === '') options.set('score', '0');
    // Early versions wrote the score or the kind without its name.
    for (const [note, value] of [...options])
      if (value === '' && isScore(note)) options.set('score', note).delete(note);
      else if (value === '' && /^(?:Mandatory|Optional|Serialize)$/.test(note)) options.set('kind', note).delete(note);
    const words = text.replaceAll("resource '", '').replaceAll("'", '').split(/\s+/);
    if ((kind === 'order' && !words.includes('then')) || (kind === 'colocation' && !words.includes('with')))
      throw new Unreadable('it is not a constraint');
    const read = { colocation: readColocation, order: readOrder, ticket: readTicket };
    add(statements, entry, kind, kind === 'location' ? readLocation(text, options) : read[kind](words, options), parts);
  }
}
