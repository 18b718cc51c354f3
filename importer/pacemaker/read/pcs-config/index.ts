/** Reads what `pcs config` prints, and the parts of it that `pcs resource config` and `pcs constraint` print, from pcs 0.9 to 0.12. */
import type { Statements } from '../statements.ts';
import { type PairSet, Unreadable } from '../written.ts';
import { readConstraint } from './constraints.ts';
import { annotated, descendants, type Entry, leaf, outline, pairsIn } from './outline.ts';
import { isResource, readResource } from './resources.ts';
import { readSet } from './values.ts';

const CONSTRAINTS = [
  ['Location', 'location'],
  ['Order', 'order'],
  ['Colocation', 'colocation'],
  ['Ticket', 'ticket'],
] as const;

/** The line as it was, for a name with a capital letter that looks like a label. */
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
    const node = statements.node(entry.text, entry.line, false);
    for (const child of entry.children) node[child.label === 'Utilization' ? 'utilization' : part].push(readSet(child));
    statements.frame(entry.at, 'Node');
    return;
  }
  const [start, name] = /^(\S+): /.exec(wholeText(leaf(entry))) ?? [];
  if (start === undefined || name === undefined) throw new Unreadable('it names no node');
  const pairs = pairsIn(wholeText(entry).slice(start.length), entry.at);
  statements.node(name, entry.at, false)[part].push({ pairs, at: entry.at });
}

function readEntry(statements: Statements, { label }: Entry, entry: Entry, options?: [PairSet[], PairSet]): void {
  const { text, at } = entry;
  const constraint = CONSTRAINTS.find(([start]) => label.startsWith(start))?.[1];
  if (isResource(entry)) readResource(statements, entry);
  else if (/^No \w+ (?:set|defined)$/.test(text)) statements.frame(leaf(entry).at, text);
  else if (constraint !== undefined) readConstraint(statements, entry, constraint);
  else if (options !== undefined) readOption(statements, entry, ...options);
  else if (label.endsWith(' Nodes') && entry.label === '') readNodes(statements, leaf(entry), label);
  else if (label.startsWith('Node '))
    readNodeValues(statements, entry, label === 'Node Attributes' ? 'attributes' : 'utilization');
  else if (label === 'Tags')
    statements.tag(
      text,
      entry.children.map((child) => child.text),
      at,
    );
  else if (label === 'Fencing Levels')
    statements.others.push({ kind: 'fencing-level', text: `fencing levels of ${text}`, at });
  else if (label === 'Quorum') {
    if (entry.children.length === 0 && text === '') statements.frame(at, entry.label);
    else statements.others.push({ kind: 'quorum', text: `quorum ${entry.label.toLowerCase()}`.trim(), at });
  } else if (entry.label === 'Alert') {
    const recipients = [...descendants(entry)].flatMap((child) =>
      child.label === 'Recipient' ? (annotated(child.text).notes.get('value') ?? []) : [],
    );
    statements.alert(annotated(text).notes.get('path') ?? text, recipients, at);
  } else if (entry.label === 'Warning' || entry.label === 'Deprecation Warning')
    statements.note(at, entry.label, 'not needed', 'it is a message of pcs');
  else throw new Unreadable('`pcs config` prints no such line at this place, or its indentation is lost');
}

function readNodes(statements: Statements, { text, line }: Entry, label: string): void {
  for (const name of text.split(' '))
    if (name !== '') {
      statements.spend(100, line);
      const node = statements.node(name, line, true);
      if (label.includes('Remote')) node.type = 'remote';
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
    const sets = lists.get(label);
    const plain: PairSet = { pairs: [], id: text.split(' ', 1)[0], at: line };
    sets?.push(plain);
    for (const entry of heading.children)
      statements.attempt(entry.at, entry.label || label || 'line', () =>
        readEntry(statements, heading, entry, sets && [sets, plain]),
      );
  }
}
