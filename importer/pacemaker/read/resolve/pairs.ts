/** Flattens sets of name-value pairs into one list, in which the first pair of each name wins. */
import { keywordMap } from '../../../collections.ts';
import type { Pair } from '../../model.ts';
import { OBJECT_STEPS } from '../limits.ts';
import { roleOf } from '../spellings.ts';
import type { Statements } from '../statements.ts';
import { type PairSet, shown, spanning, Unreadable, type WrittenPair, type WrittenRule } from '../written.ts';

/** Among the sets of cluster properties this one comes first, whatever the scores are. */
const BOOTSTRAP_SET = 'cib-bootstrap-options';

const CURRENT_NAMES = keywordMap({ 'master-max': 'promoted-max', 'master-node-max': 'promoted-node-max' });

function referenced<Target>(named: ReadonlyMap<string, Target>, id: string): Target {
  const target = named.get(id);
  if (target === undefined) throw new Unreadable(`it refers to \`${shown(id)}\`, which the files do not declare`);
  return target;
}

/** @throws Unreadable */
export function followRule(statements: Statements, written: WrittenRule): WrittenRule {
  const ref = written.options.get('id-ref');
  return ref === undefined ? written : { ...referenced(statements.named.rules, ref), at: written.at };
}

function followSet(statements: Statements, set: PairSet): PairSet {
  if (set.ref === undefined) return set;
  const found = referenced(statements.named.sets, set.ref);
  statements.spend(OBJECT_STEPS * found.pairs.length, set.at);
  const rule = found.rule && { ...found.rule, at: set.at };
  return { ...found, rule, pairs: found.pairs.map((pair) => ({ ...pair, at: set.at })) };
}

function followPair(statements: Statements, pair: WrittenPair): Pair | undefined {
  const { ref } = pair;
  if (ref === undefined) return pair;
  return statements.attempt(pair.at, 'id-ref', () => {
    const found = referenced(statements.named.pairs, ref);
    return { name: pair.name || found.name, value: found.value, at: pair.at };
  });
}

function rank(set: PairSet): number {
  return set.id === BOOTSTRAP_SET ? Number.MAX_VALUE : Math.max(-1e9, Math.min(1e9, set.score ?? 0));
}

/**
 * The set with the highest score comes first, and of equal sets the last one, as in Pacemaker 2.1.
 * The span of a pair includes its rule, so that the rule's lines get the pair's verdict.
 */
export function flatten(statements: Statements, written: readonly PairSet[]): Pair[] {
  const pairs: Pair[] = [];
  const sets = written.flatMap((set) => statements.attempt(set.at, 'id-ref', () => followSet(statements, set)) ?? []);
  for (const set of sets.reverse().sort((one, other) => rank(other) - rank(one))) {
    const { rule: stated } = set;
    const rule = stated && statements.attempt(set.at, 'rule', () => followRule(statements, stated));
    if (stated !== undefined && rule === undefined) continue;
    if (rule !== undefined && set.pairs.length === 0)
      statements.note(rule.at, 'rule', 'not needed', 'its set has no values');
    for (const entry of set.pairs) {
      const pair = followPair(statements, entry);
      if (pair === undefined) continue;
      const at = rule === undefined ? pair.at : spanning(pair.at, rule.at);
      if (pair.value === '#default') statements.note(at, `${pair.name}=#default`, 'not needed', 'it is the default');
      else pairs.push(rule === undefined ? pair : { ...pair, at, rule: rule.rule });
    }
  }
  return pairs;
}

/** Converts legacy names and roles to their current spelling. */
export function modernised(pair: Pair): Pair {
  const name = CURRENT_NAMES.get(pair.name) ?? pair.name;
  const value = (name === 'role' || name === 'target-role' ? roleOf(pair.value) : undefined) ?? pair.value;
  return name === pair.name && value === pair.value ? pair : { ...pair, name, value };
}
