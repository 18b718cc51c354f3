/** The options of constraints, resource sets and rules that the import understands, in any notation. */
import { keywordMap } from '../../collections.ts';
import type { Span } from '../../source.ts';
import type { Statements } from './statements.ts';
import type { Options, WrittenConstraint } from './written.ts';

const ANY = /^/;
/** A name, or a value that is validated where it is used. */
const WORD = /^[^\s=]*$/;
const BOOLEAN = /^(?:true|false|yes|no|on|off|[yn01])$/i;
const DISCOVERY = /^(?:always|never|exclusive)$/;
const COMMON = { id: WORD, 'description lifetime': ANY };

const KNOWN = {
  location: keywordMap({
    ...COMMON,
    'rsc node role score score-attribute': WORD,
    'rsc-pattern': ANY,
    'resource-discovery': DISCOVERY,
  }),
  colocation: keywordMap({
    ...COMMON,
    'rsc with-rsc rsc-role with-rsc-role rsc-instance with-rsc-instance score node-attribute': WORD,
    influence: BOOLEAN,
  }),
  order: keywordMap({
    ...COMMON,
    'first then first-action then-action first-instance then-instance kind score': WORD,
    'symmetrical require-all': BOOLEAN,
  }),
  ticket: keywordMap({ ...COMMON, 'rsc rsc-role ticket loss-policy': WORD }),
  set: keywordMap({
    'id role action score kind': WORD,
    'sequential require-all symmetrical': BOOLEAN,
    ordering: /^(?:group|listed)$/,
  }),
  rule: keywordMap({
    'id id-ref constraint-id role score score-attribute': WORD,
    'boolean-op': /^(?:and|or)$/i,
    'resource-discovery': DISCOVERY,
  }),
};

/** @returns the first option whose name or value is unknown. */
export function unknownOption(owner: keyof typeof KNOWN, options: Options): string | undefined {
  for (const [name, value] of options) if (KNOWN[owner].get(name)?.test(value) !== true) return name;
  return undefined;
}

export function checkOptions(statements: Statements, owner: keyof typeof KNOWN, options: Options, at: Span): void {
  const name = unknownOption(owner, options);
  if (name !== undefined) statements.unknown(at, KNOWN[owner].has(name) ? 'option’s value' : 'option', name);
}

export function checkConstraint(statements: Statements, { kind, options, sets, rules, at }: WrittenConstraint): void {
  checkOptions(statements, kind, options, at);
  for (const set of sets) checkOptions(statements, 'set', set.options, at);
  for (const rule of rules) checkOptions(statements, 'rule', rule.options, rule.at);
  if (kind !== 'location' && rules.length > 0) statements.unknown(at, 'keyword', 'rule');
}
