/** The rules and the lists of name-value pairs of crmsh. */

import { keywordMap } from '../../../collections.ts';
import type { Span, Word } from '../../../source.ts';
import { isPair, pairOf, reach, texts } from '../command.ts';
import { OBJECT_STEPS } from '../limits.ts';
import { eitherRule, parseRule } from '../rules.ts';
import { isScore, scoreOf } from '../spellings.ts';
import type { Statements } from '../statements.ts';
import type { Options, PairSet, WrittenPair, WrittenRule } from '../written.ts';

const SCORE_WORDS = keywordMap({ mandatory: 'INFINITY', advisory: '0' });

/** Parses `inf:`, `100:` or `ATTRIBUTE:`. Undefined for any other word. */
export function scoreOption(word = ''): [name: string, value: string] | undefined {
  if (word.length < 2 || word.indexOf(':') !== word.length - 1 || word.includes('=')) return undefined;
  const value = SCORE_WORDS.get(word.slice(0, -1).toLowerCase()) ?? word.slice(0, -1);
  return [isScore(value) ? 'score' : 'score-attribute', value];
}

/** Reads each `rule …` from `words[from]` on. */
export function readRules(statements: Statements, words: readonly Word[], from: number) {
  const rules: WrittenRule[] = [];
  const all = words[from]?.text === 'rule' ? texts(words) : [];
  let end = from;
  for (let word = words[end]; word?.text === 'rule'; word = words[end]) {
    const options: Options = new Map();
    for (end++; /^\$?(?:id|id-ref|role)=/.test(all[end] ?? ''); end++) {
      const { name, value } = pairOf({ text: all[end] ?? '', at: word.at });
      options.set(name.replace('$', ''), value);
    }
    statements.spend(5 * OBJECT_STEPS, word.at);
    let parsed: ReturnType<typeof parseRule> = { rule: { kind: 'rule', join: 'and', expressions: [] }, end };
    if (!options.has('id-ref')) {
      const score = scoreOption(all[end]);
      options.set(...(score ?? ['score', 'INFINITY']));
      parsed = parseRule(all, score === undefined ? end : end + 1);
    }
    end = parsed.end;
    const rule = { options, rule: parsed.rule, at: reach(word.at, words.slice(end - 1, end)) };
    const id = options.get('id');
    if (id !== undefined) statements.named.rules.set(id, rule);
    rules.push(rule);
  }
  return { rules, end };
}

/** `name=value`, `$id:name=value`, `@id`, `@id:name`, or a name without a value. */
function readPair(statements: Statements, word: Word): WrittenPair | undefined {
  if (word.text.startsWith('@')) {
    const [ref = '', name = ''] = word.text.slice(1).split(':');
    return { name, value: '', ref, at: word.at };
  }
  if (!isPair(word)) {
    const what = 'a word has no value: quote the preceding value, or remove the word';
    statements.note(word.at, 'parameter', 'not possible', what);
    return undefined;
  }
  const pair = pairOf(word);
  if (!pair.name.startsWith('$')) return pair;
  const [id = '', name = id] = pair.name.slice(1).split(':');
  const named = { ...pair, name };
  statements.named.pairs.set(id, named);
  return named;
}

/** `[$id=ID | ID:] [SCORE:] [rule …] name=value …`, or `$id-ref=ID` */
export function readSet(statements: Statements, words: readonly Word[], at: Span): PairSet {
  const set: PairSet = { pairs: [], at };
  let index = 0;
  for (let word = words[0]; word !== undefined; word = words[++index]) {
    const score = scoreOption(word.text);
    if (word.text.startsWith('$id=')) set.id = word.text.slice(4);
    else if (word.text.startsWith('$id-ref=')) set.ref = word.text.slice(8);
    else if (score?.[0] === 'score') set.score = scoreOf(score[1]);
    else if (score !== undefined) set.id = score[1];
    else break;
  }
  const { rules, end } = readRules(statements, words, index);
  set.rule = eitherRule(rules);
  set.pairs = words.slice(end).flatMap((word) => readPair(statements, word) ?? []);
  if (set.id !== undefined) statements.named.sets.set(set.id, set);
  return set;
}
