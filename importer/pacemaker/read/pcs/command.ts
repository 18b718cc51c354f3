/** Flags and rules, shared by all `pcs` commands. */
import type { Span, Word } from '../../../source.ts';
import type { Rule } from '../../model.ts';
import { type Command, isPair, optionsIn } from '../command.ts';
import { parseRule } from '../rules.ts';
import { isScore } from '../spellings.ts';
import { type Options, shown, Unreadable, type WrittenRule } from '../written.ts';

export interface PcsCommand extends Command {
  /** `--group web` is `group` with `web`; a flag without a value has an empty one. */
  readonly flags: Options;
}

const WITH_VALUE =
  /^(?:-[fpu]|--(?:name|group|node|from|to|after|before|request-timeout|corosync_conf|output-format|token|token_coefficient|transport|rrpmode|(?:addr|mcast|mcastport|ttl)[01]|join|consensus|miss_count_const|fail_recv_const|encryption|watchdog|device|cloneopt))$/;

/** In pcs 0.9 these flags start the clone options of `resource create`, so their position matters. */
const POSITIONAL = ['--clone', '--master'];

export function splitFlags<Given extends Word>(all: readonly Given[]): { words: Given[]; flags: Options } {
  const words: Given[] = [];
  const flags: Options = new Map();
  let ended = false;
  for (let index = 0, word = all[0]; word !== undefined; word = all[++index]) {
    const { text } = word;
    if (ended || !text.startsWith('-') || isScore(text)) words.push(word);
    else if (text === '--') ended = true;
    else {
      const [name = '', ...value] = text.replace(/^--?/, '').split('=');
      flags.set(name, WITH_VALUE.test(text) ? (all[++index]?.text ?? '') : value.join('='));
      if (POSITIONAL.includes(text) && words[1]?.text === 'create') words.push(word);
    }
  }
  return { words, flags };
}

/** Tokenises a rule given as one string. Brackets need no spaces, and quotes group a value. */
export function ruleWords(text: string): string[] {
  return Array.from(text.matchAll(/"([^"]*)"|[()]|[^\s()]+/g), ([whole, quoted]) => quoted ?? whole);
}

/** @throws Unreadable unless the words are one whole rule. */
export function wholeRule(words: readonly string[]): Rule {
  const { rule, end } = parseRule(words, 0);
  if (end < words.length) throw new Unreadable(`unexpected \`${shown(words[end] ?? '')}\` in the rule`);
  return rule;
}

/** `[name=value …] EXPRESSION`. Since pcs 0.12 the expression is one word. */
export function readRule(words: readonly Word[], at: Span): WrittenRule {
  const isOption = (word: Word) =>
    isPair(word) && /^(?:id|role|score|score-attribute|constraint-id|resource-discovery)=/.test(word.text);
  const options = optionsIn(words.filter(isOption));
  // Old versions treated a non-numeric score as an attribute name.
  const score = options.get('score');
  if (score !== undefined && !isScore(score)) options.set('score-attribute', score).delete('score');
  else if (!options.has('score-attribute')) options.set('score', score ?? 'INFINITY');
  const rest = words.filter((word) => !isOption(word));
  const parts = rest.flatMap(({ text }) => (rest.length === 1 || !/\s/.test(text) ? ruleWords(text) : text));
  return { options, rule: wholeRule(parts), at };
}
