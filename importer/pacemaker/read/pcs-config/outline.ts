/** Parses the output of `pcs config` into a tree by indentation, and reads its values and rules. */

import type { Span } from '../../../source.ts';
import type { Expression, Pair } from '../../model.ts';
import { atMost } from '../command.ts';
import { MAX_DEPTH, OBJECT_STEPS } from '../limits.ts';
import { unknownOption } from '../options.ts';
import { ruleWords, wholeRule } from '../pcs/command.ts';
import { eitherRule } from '../rules.ts';
import { promptLength } from '../script/steps.ts';
import { scoreOf } from '../spellings.ts';
import type { Statements } from '../statements.ts';
import { type Options, type PairSet, shown, Unreadable, type WrittenRule } from '../written.ts';
import { unwrapped } from './wrapped.ts';

export interface Entry {
  /** `Resource` of `Resource: web (…)`; empty if the line has none. */
  readonly label: string;
  /** What follows the label. */
  readonly text: string;
  readonly children: Entry[];
  /** Its own line. */
  readonly line: Span;
  /** Includes the children. */
  readonly at: { readonly file: string; readonly line: number; lastLine: number };
}

const HEADING =
  /^(?:Cluster (?:Name|UUID|Properties)|(?:Corosync|Pacemaker)(?: Remote)? Nodes|Stonith Devices|Fencing Levels|(?:Location|Ordering|Order|Colocation|Ticket)(?: Set)? Constraints|(?:Resources|Operations) Defaults|Node (?:Attributes|Utilization)|Alerts|Tags|Quorum)$/;

/** The headings with their lines. Lines before the first heading, or after a prompt, get an empty heading. */
export function outline(statements: Statements, file: string, content: string): Entry[] {
  const headings: Entry[] = [];
  let open: { entry: Entry; indent: number }[] = [];
  for (const { text: whole, at: line } of unwrapped(statements, file, content)) {
    const trimmed = whole.trim();
    if (trimmed === '') continue;
    statements.spend(2 * OBJECT_STEPS + (trimmed.length >> 1), line);
    if (trimmed.startsWith('#') || promptLength(whole) !== undefined || /^(?:sudo )?pcs /.test(trimmed)) {
      if (/\bpcs .* (?:create|delete|remove|update|add|set|disable|prefers|avoids) /.test(trimmed.slice(0, 500)))
        statements.unsupported(line, 'pcs', 'a command inside a listing is not applied: pass it as a file of its own');
      else if (!trimmed.startsWith('#'))
        statements.note(line, 'pcs', 'not needed', 'it is the command that prints the listing');
      if (trimmed.includes('pcs ')) open = [];
      continue;
    }
    const [labelled = '', label = ''] = /^([A-Z][A-Za-z ]{0,40}(?:\(expired\))?):(?: +|$)/.exec(trimmed) ?? [];
    const entry: Entry = { label, text: trimmed.slice(labelled.length), children: [], line, at: { ...line } };
    if (HEADING.test(label) || trimmed === 'Resources:') {
      headings.push(entry);
      open = [{ entry, indent: -1 }];
      continue;
    }
    if (open.length === 0) {
      const heading: Entry = { label: '', text: '', children: [], line, at: { ...line } };
      headings.push(heading);
      open.push({ entry: heading, indent: -1 });
    }
    const indent = whole.length - whole.trimStart().length;
    while (open.length > MAX_DEPTH || (open.at(-1)?.indent ?? -1) >= indent) open.pop();
    open.at(-1)?.entry.children.push(entry);
    for (const outer of open) outer.entry.at.lastLine = line.lastLine;
    open.push({ entry, indent });
  }
  return headings;
}

/** @throws Unreadable if the entry has children. */
export function leaf(entry: Entry): Entry {
  if (entry.children.length > 0) throw new Unreadable(`unexpected indentation below line ${entry.line.line}`);
  return entry;
}

export function descendants({ children }: Entry): Entry[] {
  return children.flatMap((child) => [child, ...descendants(child)]);
}

/** Splits off trailing annotations: `(score:50) (id: x) (non-symmetrical) (Options: a=b)`. */
export function annotated(whole: string): { text: string; notes: Options } {
  const notes: Options = new Map();
  let text = whole;
  while (text.endsWith(')')) {
    const start = text.lastIndexOf('(');
    if (start < 0 || (start > 0 && text[start - 1] !== ' ' && text[start - 1] !== ')')) break;
    const note = text.slice(start + 1, -1).replace(/^Options: /, '');
    for (const part of note.replaceAll(': ', ':').split(' ')) {
      const divider = part.search(/[:=]/);
      notes.set(divider < 0 ? part : part.slice(0, divider), divider < 0 ? '' : part.slice(divider + 1));
    }
    text = text.slice(0, start).trimEnd();
  }
  return { text, notes };
}

/** The text without its annotations. @throws Unreadable if one of them is not `known`. */
export function withoutNotes(whole: string, known = ['id']): string {
  const { text, notes } = annotated(whole);
  const unknown = [...notes.keys()].find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Unreadable(`the import does not understand \`${shown(unknown)}\``);
  return text;
}

/** @throws Unreadable if the text has several words. */
export function oneWord(text: string): string {
  atMost(1, text.split(' '));
  return text;
}

/**
 * `a=1 b="x y"`. Old versions did not quote values with spaces, so a word without `=` continues the previous value.
 * @throws Unreadable
 */
export function pairsIn(text: string, at: Span): Pair[] {
  const pairs: { name: string; value: string; at: Span }[] = [];
  const unclosed = new Set<string>();
  for (let index = 0; index < text.length;) {
    const space = text.indexOf(' ', index);
    let end = space < 0 ? text.length : space;
    const word = text.slice(index, end);
    const equals = word.indexOf('=');
    const last = pairs.at(-1);
    if (equals > 0 && !word.startsWith('-')) {
      const quote = word[equals + 1] ?? '';
      const from = index + equals + 2;
      const quoted = (quote === '"' || quote === "'") && !unclosed.has(quote);
      const closing = quoted ? closingQuote(text, quote, from) : -1;
      if (quoted && closing < 0) unclosed.add(quote);
      if (closing >= 0) end = closing + 1;
      const value = closing < 0 ? word.slice(equals + 1) : text.slice(from, closing).replaceAll(`\\${quote}`, quote);
      pairs.push({ name: word.slice(0, equals), value, at });
    } else if (last !== undefined) last.value += ` ${word}`;
    else if (word !== '') throw new Unreadable(`line ${at.line} has no NAME=VALUE`);
    index = end + 1;
  }
  return pairs;
}

/** The next quote that is followed by a space or the end of the line. */
function closingQuote(text: string, quote: string, from: number): number {
  for (let index = text.indexOf(quote, from); index >= 0; index = text.indexOf(quote, index + 1))
    if (index + 1 === text.length || (text[index + 1] === ' ' && text[index - 1] !== '\\')) return index;
  return -1;
}

export function optionsOf(text: string, at: Span): Options {
  return new Map(pairsIn(text, at).map(({ name, value }) => [name, value]));
}

export function isRule({ label }: Entry): boolean {
  return label === 'Rule' || label.startsWith('Rule (');
}

function expressionOf(entry: Entry): Expression[] {
  if (isRule(entry)) return [readRule(entry).rule];
  if (entry.label !== 'Expression') throw new Unreadable(`line ${entry.line.line} is not valid in a rule`);
  if (/^(?:Date Spec|Duration)$/.test(entry.children[0]?.label ?? '')) return [{ kind: 'date' }];
  return [...wholeRule(ruleWords(withoutNotes(leaf(entry).text))).expressions];
}

export function readRule(entry: Entry): WrittenRule {
  const options = optionsOf(withoutNotes(entry.text), entry.line);
  const unknown = unknownOption('rule', options);
  if (unknown !== undefined) throw new Unreadable(`the import does not understand \`${shown(unknown)}\``);
  const join = options.get('boolean-op') === 'or' ? 'or' : 'and';
  if (entry.children.length === 0)
    throw new Unreadable(`the rule in line ${entry.line.line} has no expression below it`);
  return { options, rule: { kind: 'rule', join, expressions: entry.children.flatMap(expressionOf) }, at: entry.at };
}

/** Up to pcs 0.10 the pairs follow the label. Since 0.11 the id of the set does, and each pair has a line. */
export function readSet(entry: Entry): PairSet {
  const set: PairSet = { pairs: [], at: entry.at };
  const [first = '', ...rest] = entry.text.split(' ');
  if (first.includes('=')) set.pairs = pairsIn(entry.text, entry.line);
  else {
    atMost(
      0,
      rest.filter((word) => !word.startsWith('score=')),
    );
    set.id = first;
    set.score = scoreOf(rest.find((word) => word.startsWith('score='))?.slice(6) ?? '0');
  }
  set.rule = eitherRule(entry.children.filter(isRule).map(readRule));
  for (const child of entry.children)
    if (!isRule(child)) {
      const { label, text, line } = leaf(child);
      if (label !== '') throw new Unreadable(`line ${line.line} is not NAME=VALUE`);
      for (const pair of pairsIn(text.replace(/ \(id: ?[^()\s]{1,200}\)$/, ''), line)) set.pairs.push(pair);
    }
  return set;
}
