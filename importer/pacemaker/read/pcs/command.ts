/** Flags and rules, shared by all `pcs` commands. */
import { keywordMap } from '../../../collections.ts';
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

/** For each flag, the commands with which the import understands it. */
const FLAGS = keywordMap({
  'f force yes wait debug request-timeout skip-offline': /./,
  'group disabled no-default-ops clone future': / create$/,
  'agent-validation': / (?:create|update)$/,
  'before after': / (?:create|group add|tag update)$/,
  'master promoted': / (?:create|move|move-with-constraint|ban)$/,
  'strict autodelete': / move$/,
  'simulate safe brief no-strict': /disable$/,
  'no-stop': / (?:delete|remove)$/,
  expired: / clear$/,
  all: /(?:standby|maintenance|destroy|setup)$/,
  node: / property /,
  autocorrect: / (?:constraint|acl)/,
  config: / cluster (?:cib|push)/,
  [`name start enable local u p token token_coefficient transport rrpmode addr0 addr1 mcast0 mcast1 mcastport0 mcastport1 ttl0 ttl1
    broadcast0 broadcast1 ipv6 join consensus miss_count_const fail_recv_const encryption wait_for_all auto_tie_breaker
    last_man_standing last_man_standing_window no-keys-sync no-cluster-uuid corosync_conf overwrite watchdog device
    no-watchdog-validation`]: / (?:cluster setup|cluster node|sbd|quorum|qdevice)/,
});

export function checkFlags({ statements, old, flags, at }: PcsCommand): void {
  for (const name of flags.keys())
    if (FLAGS.get(name)?.test(old) !== true) statements.unknown(at, 'option', `${name.length > 1 ? '--' : '-'}${name}`);
}

/** @returns in `values`, the words that hold the flags whose values go into the configuration. */
export function splitFlags<Given extends Word>(all: readonly Given[]) {
  const values: Given[] = [];
  const words: Given[] = [];
  const flags: Options = new Map();
  let ended = false;
  for (let index = 0, word = all[0]; word !== undefined; word = all[++index]) {
    const { text } = word;
    if (ended || !text.startsWith('-') || isScore(text)) words.push(word);
    else if (text === '--') ended = true;
    else if (/^-f./.test(text)) flags.set('f', text.slice(2));
    else {
      const [name = '', ...value] = text.replace(/^--?/, '').split('=');
      flags.set(name, WITH_VALUE.test(text) ? (all[++index]?.text ?? '') : value.join('='));
      if (/^(?:name|group|node|before|after)$/.test(name)) values.push(all[index] ?? word);
      if (POSITIONAL.includes(text) && words[1]?.text === 'create') words.push(word);
    }
  }
  return { words, flags, values };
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
