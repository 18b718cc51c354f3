/** Reads the output of `pcs config`, `pcs resource config` and `pcs constraint`, from pcs 0.9 to 0.12. */

import { atMost, texts } from '../command.ts';
import { addLevel } from '../levels.ts';
import { isHostName, type Statements } from '../statements.ts';
import {
  CONSTRAINT_KINDS,
  newAgent,
  newResource,
  type PairSet,
  Unreadable,
  type WrittenOperation,
  type WrittenResource,
} from '../written.ts';
import { readConstraint } from './constraints.ts';
import {
  annotated,
  descendants,
  type Entry,
  leaf,
  oneWord,
  outline,
  pairsIn,
  readSet,
  withoutNotes,
} from './outline.ts';

const KINDS = new Map<string, WrittenResource['kind']>([
  ['Resource', 'primitive'],
  ['Group', 'group'],
  ['Clone', 'clone'],
  ['Master', 'master'],
  ['Bundle', 'bundle'],
]);
const SETS = new Map<string, 'params' | 'meta' | 'utilization'>([
  ['Attributes', 'params'],
  ['Meta Attrs', 'meta'],
  ['Meta Attributes', 'meta'],
  ['Utilization', 'utilization'],
]);

/** Location constraints also begin with `Resource:`, but have no agent in brackets. */
export function isResource({ label, text }: Entry): boolean {
  return KINDS.has(label) && (label !== 'Resource' || text.endsWith(')'));
}

/** `monitor interval=10s (ID)` up to pcs 0.10; since 0.11 `monitor: ID` with the values on further lines. */
function readOperations(entry: Entry): WrittenOperation[] {
  const operations: (WrittenOperation & { at: { lastLine: number } })[] = [];
  for (const { label, text, line } of [{ ...entry, label: '' }, ...descendants(entry)]) {
    const [first = ''] = text.split(' ', 1);
    const begins = label === '' && first !== '' && !first.includes('=') && !first.startsWith('(');
    if (begins) operations.push({ name: first.replace(/:$/, ''), values: [{ pairs: [], at: line }], at: { ...line } });
    const operation = operations.at(-1);
    if (label !== '' && !SETS.has(label)) throw new Unreadable(`line ${line.line} is not valid in an operation`);
    if (text === '' || (label !== '' && !first.includes('=') && oneWord(text))) continue;
    if (operation === undefined) throw new Unreadable(`line ${line.line} names no operation`);
    operation.at.lastLine = line.lastLine;
    const { text: values, notes } = annotated(begins ? text.slice(first.length).trim() : text);
    const isHeading = begins && first.endsWith(':');
    // Only the operation's id may follow.
    atMost(1, [...notes, ...(isHeading ? values.split(/[ =]/) : [])]);
    atMost(
      0,
      [...notes].filter(([name, value]) => value !== '' && name !== 'id'),
    );
    if (isHeading) continue;
    for (const pair of pairsIn(values, line)) operation.values[0]?.pairs.push(pair);
  }
  if (operations.some(({ values }) => values[0]?.pairs.length === 0))
    throw new Unreadable('an operation has no NAME=VALUE');
  return operations;
}

function declare(statements: Statements, entry: Entry): void {
  const { notes } = annotated(entry.text);
  const id = oneWord(withoutNotes(entry.text, ['class', 'provider', 'type']));
  const resource = newResource(KINDS.get(entry.label) ?? 'primitive', id, entry.at);
  if (resource.kind === 'primitive') {
    const [standard, provider, type] = ['class', 'provider', 'type'].map((name) => notes.get(name));
    if (standard === undefined || type === undefined)
      throw new Unreadable('it lacks the class or the type of its agent');
    resource.agent = newAgent(standard, provider, type);
  }
  for (const child of entry.children) {
    const part = SETS.get(child.label);
    if (part !== undefined) resource[part].push(readSet(child));
    else if (child.label === 'Operations') resource.operations = resource.operations.concat(readOperations(child));
    else if (child.label === 'Description')
      resource.meta.push({ pairs: [{ name: 'description', value: child.text, at: child.at }], at: child.at });
    else if (isResource(child) && resource.kind !== 'primitive') {
      resource.members.push(annotated(child.text).text);
      readResource(statements, child);
    } else if (resource.kind !== 'bundle') throw new Unreadable(`line ${child.line.line} is not valid in a resource`);
    statements.spend(resource.operations.length, child.line);
  }
  if (resource.members.length === 0 && resource.kind !== 'primitive' && resource.kind !== 'bundle')
    throw new Unreadable('no resource is indented below it');
  statements.declare(resource);
}

function readResource(statements: Statements, entry: Entry): void {
  const old = `${entry.label} ${entry.text.slice(0, 60).split(' ', 1)[0]}`;
  statements.attempt(entry.at, old, () => declare(statements, entry));
}

/** The original line, for a capitalised name that was mistaken for a label. */
function wholeText({ label, text }: Entry): string {
  return label === '' ? text : `${label}: ${text}`;
}

/** `name: value` up to pcs 0.11.5, `name=value` later, or a whole set. */
function readOption(statements: Statements, entry: Entry, sets: PairSet[], plain: PairSet): void {
  if (entry.label.startsWith('Meta Attr')) {
    sets.push(readSet(entry));
    statements.frame(entry.line, entry.label);
    return;
  }
  const [start, name] = /^([^\s:=]+):(?: |$)/.exec(wholeText(leaf(entry))) ?? [];
  if (start !== undefined && name !== undefined)
    plain.pairs.push({ name, value: wholeText(entry).slice(start.length), at: entry.at });
  else if (!entry.text.includes('=')) throw new Unreadable('it has no value');
  else for (const pair of pairsIn(entry.text, entry.at)) plain.pairs.push(pair);
}

/** `NODE: name=value …`, or `Node: NODE` with sets below it. */
function readNodeValues(statements: Statements, entry: Entry, part: 'attributes' | 'utilization'): void {
  if (entry.label === 'Node') {
    const node = statements.node(entry.text, entry.line);
    for (const child of entry.children) node[child.label === 'Utilization' ? 'utilization' : part].push(readSet(child));
    statements.frame(entry.at, 'Node');
    return;
  }
  const [start, name] = /^(\S+): /.exec(wholeText(leaf(entry))) ?? [];
  if (start === undefined || name === undefined) throw new Unreadable('it names no node');
  const pairs = pairsIn(wholeText(entry).slice(start.length), entry.at);
  statements.node(name, entry.at)[part].push({ pairs, at: entry.at });
}

/** `Target: NODE` or `Target (regexp): PATTERN`, above `Level 1 - a,b` or `Level 1: a b`. */
function readLevels(statements: Statements, entry: Entry): void {
  const [, kind, target] = /^(?:Node|Target)(?: \((\w+)\))?: (.+)$/.exec(wholeText(entry)) ?? [];
  if (target === undefined) throw new Unreadable('it names no target');
  // Older versions do not print the kind.
  const prefix = target.includes('=') ? 'attrib%' : kind === 'regexp' || !isHostName(target) ? 'regexp%' : '';
  for (const { text, line } of descendants(entry)) {
    const [, index, devices = ''] = /^Level (\d+)(?::| -) (.*)$/.exec(text) ?? [];
    addLevel(statements, prefix + target, Number(index), devices, line);
  }
  statements.frame(entry.line, 'Target');
}

function readEntry(statements: Statements, { label }: Entry, entry: Entry, options?: [PairSet[], PairSet]): void {
  const { text, at } = entry;
  const constraint = CONSTRAINT_KINDS.find((kind) => label.toLowerCase().startsWith(kind));
  if (isResource(entry)) readResource(statements, entry);
  else if (/^No \w+ (?:set|defined)$/.test(text)) statements.frame(leaf(entry).at, text);
  else if (constraint !== undefined) readConstraint(statements, entry, constraint);
  else if (options !== undefined) readOption(statements, entry, ...options);
  else if (label.endsWith(' Nodes') && entry.label === '') readNodes(statements, leaf(entry), label);
  else if (label.startsWith('Node '))
    readNodeValues(statements, entry, label === 'Node Attributes' ? 'attributes' : 'utilization');
  else if (label === 'Tags') statements.tag(text, texts(entry.children), at);
  else if (label === 'Fencing Levels') readLevels(statements, entry);
  else if (label === 'Quorum') {
    if (entry.children.length === 0 && text === '') statements.frame(at, entry.label);
    else statements.others.push({ kind: 'quorum', text: `quorum ${entry.label.toLowerCase()}`.trim(), at });
  } else if (entry.label === 'Alert') {
    const recipients = descendants(entry).flatMap((child) =>
      child.label === 'Recipient' ? (annotated(child.text).notes.get('value') ?? []) : [],
    );
    statements.alert(annotated(text).notes.get('path') ?? text, recipients, at);
  } else if (entry.label === 'Warning' || entry.label === 'Deprecation Warning')
    statements.note(at, entry.label, 'not needed', 'it is a message of pcs');
  else throw new Unreadable('`pcs config` does not print such a line here, or the indentation was lost');
}

function readNodes(statements: Statements, { text, line }: Entry, label: string): void {
  for (const name of text.split(' '))
    if (name !== '') {
      statements.spend(100, line);
      statements.declareNode(name, line, label.includes('Remote') ? 'remote' : undefined);
    }
}

export function readPcsConfig(statements: Statements, file: string, content: string): void {
  const lists = new Map([
    ['Cluster Properties', statements.properties],
    ['Resources Defaults', statements.resourceDefaults],
    ['Operations Defaults', statements.operationDefaults],
  ]);
  for (const heading of outline(statements, file, content)) {
    const { label, text, line } = heading;
    if (label === 'Cluster Name' && text !== '') {
      statements.name = text;
      statements.note(line, `Cluster Name: ${text}`, 'over', 'as `cluster`');
    } else if (label !== '') statements.frame(line, label);
    if (label.endsWith(' Nodes')) readNodes(statements, heading, label);
    else if (!(label.startsWith('Cluster ') ? /^(?:\w[\w.-]*)?(?: score=\S+)?$/ : /^$/).test(text))
      statements.unknown(line, 'text', text);
    const sets = lists.get(label);
    const plain: PairSet = { pairs: [], id: text.split(' ', 1)[0], at: line };
    sets?.push(plain);
    for (const entry of heading.children)
      statements.attempt(entry.at, entry.label || label || 'line', () =>
        readEntry(statements, heading, entry, sets && [sets, plain]),
      );
  }
}
