/** Expands resource sets, tags, templates and patterns into constraints on single resources. */
import { isFalse, isTrue } from '../../../resources/index.ts';
import type { Action, Colocation, Constraint, Location, Order, Role, Rule, Ticket } from '../../model.ts';
import { MAX_CONSTRAINTS, OBJECT_STEPS } from '../limits.ts';
import { checkConstraint } from '../options.ts';
import { actionOf, roleOf, scoreOf } from '../spellings.ts';
import { type Statements, tooMany } from '../statements.ts';
import { encloses, type Options, type ResourceSet, shown, Unreadable, type WrittenConstraint } from '../written.ts';
import { followRule } from './pairs.ts';
import { type Match, matching } from './pattern.ts';

interface Scope {
  readonly statements: Statements;
  /** The resources that have no parent. Only those match a pattern. */
  readonly top: readonly string[];
  /** The resources that a tag or a template stands for. */
  readonly aliases: ReadonlyMap<string, readonly string[]>;
}

function required(options: Options, name: string): string {
  const value = options.get(name);
  if (value === undefined) throw new Unreadable(`it has no \`${name}\``);
  return value;
}

/** `Started` is equivalent to no role. */
function roleIn(options: Options, name = 'role'): Role | undefined {
  const word = options.get(name);
  if (word === undefined || word === '') return undefined;
  const role = roleOf(word);
  if (role === undefined) throw new Unreadable(`\`${shown(word)}\` is not a role`);
  return role === 'Started' ? undefined : role;
}

function actionIn(options: Options): Action {
  const word = options.get('action') ?? 'start';
  const action = actionOf(word);
  if (action === undefined) throw new Unreadable(`\`${shown(word)}\` is not start, stop, promote or demote`);
  return action;
}

function expand({ statements, aliases }: Scope, { at }: WrittenConstraint, ids: readonly string[]): string[] {
  return ids.flatMap((id) => {
    const meant = aliases.get(id);
    statements.spend(OBJECT_STEPS * (meant?.length ?? 0), at);
    return meant ?? id;
  });
}

/** One side of a plain constraint as a set, which is how Pacemaker expands a tag. */
function side(scope: Scope, written: WrittenConstraint, name: string, key: string, value?: string): ResourceSet {
  const options: Options = new Map(value === undefined ? [] : [[key, value]]);
  return { options, members: expand(scope, written, [required(written.options, name)]) };
}

function setsOf(scope: Scope, written: WrittenConstraint): ResourceSet[] {
  return written.sets.map(({ options, members }) => ({ options, members: expand(scope, written, members) }));
}

function submatched(text: string, { groups }: Match): string {
  return groups.length === 0 ? text : text.replace(/%(\d)/g, (whole, digit) => groups[Number(digit)] ?? whole);
}

/** The rule for one resource. Every copy counts as work, because the translator evaluates each. */
function ruleFor(scope: Scope, written: WrittenConstraint, rule: Rule, match: Match): Rule {
  scope.statements.spend(OBJECT_STEPS * rule.expressions.length, written.at);
  const expressions = rule.expressions.map((one) => {
    if (one.kind === 'rule') return ruleFor(scope, written, one, match);
    return one.kind === 'attribute' ? { ...one, attribute: submatched(one.attribute, match) } : one;
  });
  return { ...rule, expressions };
}

function* locations(scope: Scope, written: WrittenConstraint): Generator<Location> {
  const { id, options, at } = written;
  const pattern = options.get('rsc-pattern');
  const node = options.get('node');
  const rules = written.rules.map((rule) => followRule(scope.statements, rule));
  if (node !== undefined) {
    const expressions = [{ kind: 'attribute', attribute: '#uname', operation: 'eq', value: node } as const];
    rules.unshift({ options, rule: { kind: 'rule', join: 'and', expressions }, at });
  }
  if (rules.length === 0) throw new Unreadable('it has neither a node nor a rule');
  const simple = pattern === undefined && written.sets.length === 0;
  const subjects =
    pattern === undefined
      ? (simple ? [side(scope, written, 'rsc', 'role')] : setsOf(scope, written)).flatMap((set) =>
          set.members.map((member) => ({ id: member, groups: [], role: roleIn(set.options) })),
        )
      : matching(scope.statements, pattern, scope.top, at).map((match) => ({ ...match, role: undefined }));
  for (const subject of subjects)
    for (const stated of rules) {
      const role = roleIn(stated.options) ?? subject.role ?? roleIn(options);
      const attribute = stated.options.get('score-attribute');
      const score = stated.options.get('score');
      // Keep the lifetime as a date expression, so that the constraint is not treated as permanent.
      const rule: Rule = options.has('lifetime')
        ? { kind: 'rule', join: 'and', expressions: [stated.rule, { kind: 'date' }] }
        : stated.rule;
      yield {
        kind: 'location',
        id,
        resource: subject.id,
        role,
        rule: ruleFor(scope, written, rule, subject),
        score:
          score === undefined && attribute !== undefined
            ? { attribute: submatched(attribute, subject) }
            : scoreOf(required(stated.options, 'score')),
        at: encloses(at, stated.at) ? at : stated.at,
      };
    }
}

function* colocations(scope: Scope, written: WrittenConstraint): Generator<Colocation> {
  const { id, options, at } = written;
  const score = scoreOf(options.get('score') ?? '0');
  // Pacemaker ignores `node-attribute` where there are sets.
  const attribute = written.sets.length === 0 ? options.get('node-attribute') : undefined;
  const colocation = ([one, other]: Link, strength: number): Colocation => ({
    kind: 'colocation',
    id,
    resource: one.id,
    role: roleIn(one.options),
    with: other.id,
    withRole: roleIn(other.options),
    score: strength,
    ...(attribute !== undefined && attribute !== '#uname' && { attribute }),
    ...(isFalse(options.get('influence')) && { influence: false }),
    at,
  });
  if (written.sets.length === 0) {
    const dependent = side(scope, written, 'rsc', 'role', options.get('rsc-role'));
    const primary = side(scope, written, 'with-rsc', 'role', options.get('with-rsc-role'));
    for (const link of between(dependent, 'all', primary, 'all')) yield colocation(link, score);
  }
  // Inside a set a member depends on the one before it; but a set depends on the set after it.
  const endOf = (set: ResourceSet, which: End) => (isSequential(set) ? which : 'all');
  let previous: ResourceSet | undefined;
  for (const set of setsOf(scope, written)) {
    const own = set.options.has('score') ? scoreOf(required(set.options, 'score')) : score;
    const forwards = own > 0 && (set.options.get('ordering') ?? 'group') !== 'group';
    if (isSequential(set) && own !== 0)
      for (const [one, other] of within(set, own > 0 ? 'next' : 'all'))
        yield colocation(forwards ? [one, other] : [other, one], own);
    if (previous !== undefined && score !== 0)
      for (const link of between(previous, endOf(previous, 'first'), set, endOf(set, 'last')))
        yield colocation(link, score);
    previous = set;
  }
}

function strengthOf(options: Options): Order['strength'] {
  const kind = options.get('kind')?.toLowerCase();
  if (kind === undefined) return scoreOf(options.get('score') ?? 'INFINITY') === 0 ? 'optional' : 'mandatory';
  if (kind === 'mandatory' || kind === 'optional' || kind === 'serialize') return kind;
  throw new Unreadable(`\`${shown(kind)}\` is not Mandatory, Optional or Serialize`);
}

function* orders(scope: Scope, written: WrittenConstraint): Generator<Order> {
  const { id, options, at } = written;
  const strength = strengthOf(options);
  const order = ([one, other]: Link, kind: Order['strength'], oneOfSeveral: boolean, symmetrical?: string): Order => ({
    kind: 'order',
    id,
    first: one.id,
    firstAction: actionIn(one.options),
    next: other.id,
    nextAction: actionIn(other.options),
    strength: kind,
    symmetrical: kind !== 'serialize' && !isFalse(symmetrical ?? options.get('symmetrical')),
    ...(oneOfSeveral && { oneOfSeveral }),
    at,
  });
  if (written.sets.length === 0) {
    const action = options.get('first-action');
    const first = side(scope, written, 'first', 'action', action);
    const next = side(scope, written, 'then', 'action', options.get('then-action') ?? action);
    const any = isFalse(options.get('require-all'));
    for (const link of between(first, 'all', next, 'all')) yield order(link, strength, any);
  }
  // Without `sequential` Pacemaker orders all members of two sets. If mandatory, ordering the ends is equivalent.
  const isChain = (set: ResourceSet) =>
    isTrue(set.options.get('sequential')) ||
    (isSequential(set) && strength === 'mandatory' && !set.options.has('kind'));
  let previous: ResourceSet | undefined;
  for (const set of setsOf(scope, written)) {
    if (previous !== undefined) {
      const starts = ['start', 'promote'].includes(actionIn(previous.options));
      const any = starts && previous.members.length > 1 && isFalse(previous.options.get('require-all'));
      const from = !any && isChain(previous) ? 'last' : 'all';
      for (const link of between(previous, from, set, !any && isChain(set) ? 'first' : 'all'))
        yield order(link, strength, any);
    }
    const own = set.options.has('kind') ? strengthOf(set.options) : strength;
    if (own === 'serialize' || isSequential(set))
      for (const link of within(set, own === 'serialize' ? 'all' : 'next'))
        yield order(link, own, false, set.options.get('symmetrical'));
    previous = set;
  }
}

function* tickets(scope: Scope, written: WrittenConstraint): Generator<Ticket> {
  const ticket = required(written.options, 'ticket');
  for (const set of written.sets.length === 0 ? [side(scope, written, 'rsc', 'role')] : setsOf(scope, written))
    for (const resource of set.members) yield { kind: 'ticket', id: written.id, resource, ticket, at: written.at };
}

const RESOLVERS = { location: locations, colocation: colocations, order: orders, ticket: tickets };
const INSTANCE_OPTIONS = ['rsc-instance', 'with-rsc-instance', 'first-instance', 'then-instance'];

function aliasesOf(statements: Statements): Map<string, string[]> {
  const aliases = new Map<string, string[]>();
  for (const { kind, id } of statements.resources.values()) if (kind === 'template') aliases.set(id, []);
  for (const { id, template } of statements.resources.values())
    if (template !== undefined) aliases.get(template)?.push(id);
  for (const [tag, members] of statements.tags) if (!statements.resources.has(tag)) aliases.set(tag, members);
  return aliases;
}

export function resolveConstraints(statements: Statements, top: readonly string[]): Constraint[] {
  const scope: Scope = { statements, top, aliases: aliasesOf(statements) };
  const constraints: Constraint[] = [];
  let made = 0;
  for (const written of statements.constraints.values()) {
    const { kind, at, options } = written;
    const old = `${kind} ${written.id}`;
    checkConstraint(statements, written);
    const counted = (constraint: Constraint) => {
      if (++made > MAX_CONSTRAINTS) throw tooMany(`${MAX_CONSTRAINTS} constraints after its sets are expanded`, at);
      return constraint;
    };
    const resolved = statements.attempt(at, old, () => Array.from(RESOLVERS[kind](scope, written), counted));
    if (resolved?.length === 0) statements.note(at, old, 'not needed', 'it has no effect on any resource');
    if (kind !== 'location' && options.has('lifetime'))
      statements.note(at, old, 'not possible', 'its lifetime is ignored: remove the rule when it expires');
    if (INSTANCE_OPTIONS.some((name) => options.has(name)))
      statements.note(at, old, 'not possible', 'it names one instance of a clone, but is imported for all: check it');
    for (const constraint of resolved ?? []) constraints.push(constraint);
  }
  return constraints;
}

/** A resource with the options of its set, which give it a role or an action. */
type Member = { readonly id: string; readonly options: Options };
type Link = readonly [Member, Member];

function isSequential(set: ResourceSet): boolean {
  return !isFalse(set.options.get('sequential'));
}

/** Each member with the next one, or with all later ones. */
function* within(set: ResourceSet, reach: 'next' | 'all'): Generator<Link> {
  const members = end(set, 'all');
  for (const [index, one] of members.entries())
    for (const other of members.slice(index + 1, reach === 'next' ? index + 2 : undefined)) yield [one, other];
}

type End = 'first' | 'last' | 'all';

function end({ members, options }: ResourceSet, which: End): Member[] {
  const ids = which === 'all' ? members : which === 'first' ? members.slice(0, 1) : members.slice(-1);
  return ids.map((id) => ({ id, options }));
}

/** Pairs the members of two sets as Pacemaker's scheduler does. Lazy, because two sets can yield very many pairs. */
function* between(oneSet: ResourceSet, oneEnd: End, otherSet: ResourceSet, otherEnd: End): Generator<Link> {
  for (const one of end(oneSet, oneEnd)) for (const other of end(otherSet, otherEnd)) yield [one, other];
}
