/** Rules and sets of values in `pcs config`. */
import type { Expression } from '../../model.ts';
import { ruleWords, wholeRule } from '../pcs/command.ts';
import { eitherRule } from '../rules.ts';
import { scoreOf } from '../spellings.ts';
import { type PairSet, Unreadable, type WrittenRule } from '../written.ts';
import { annotated, type Entry, leaf, optionsOf, pairsIn } from './outline.ts';

export function isRule({ label }: Entry): boolean {
  return label === 'Rule' || label.startsWith('Rule (');
}

function expressionOf(entry: Entry): Expression[] {
  if (isRule(entry)) return [readRule(entry).rule];
  if (entry.label !== 'Expression') throw new Unreadable(`line ${entry.line.line} is no part of a rule`);
  if (/^(?:Date Spec|Duration)$/.test(entry.children[0]?.label ?? '')) return [{ kind: 'date' }];
  return [...wholeRule(ruleWords(annotated(leaf(entry).text).text)).expressions];
}

export function readRule(entry: Entry): WrittenRule {
  const options = optionsOf(annotated(entry.text).text, entry.line);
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
    set.id = first;
    set.score = scoreOf(rest.find((word) => word.startsWith('score='))?.slice(6) ?? '0');
  }
  set.rule = eitherRule(entry.children.filter(isRule).map(readRule));
  for (const child of entry.children)
    if (!isRule(child)) {
      const { label, text, line } = leaf(child);
      if (label !== '') throw new Unreadable(`line ${line.line} is no NAME=VALUE`);
      for (const pair of pairsIn(text.replace(/ \(id: ?[^()\s]{1,200}\)$/, ''), line)) set.pairs.push(pair);
    }
  return set;
}
