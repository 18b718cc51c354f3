/** Renders a reader's result as lines that a test can compare. */
import type { Configuration, Constraint, Expression, Pairs, Resource } from '../../model.ts';
import { readPacemaker } from '../index.ts';

export const read = (text: string): Configuration => readPacemaker([{ name: 'file', text }]);

const pairs = (list: Pairs) => list.map(({ name, value }) => `${name}=${value}`);

function resource(one: Resource): string {
  const values = [one.id, ...pairs(one.params), ...pairs(one.meta)];
  if (one.kind === 'primitive') {
    const operations = one.operations.map(({ name, values }) => `${name}(${pairs(values).join(' ')})`);
    return [[one.standard, one.provider, one.type].filter(Boolean).join(':'), ...values, ...operations].join(' ');
  }
  const members = one.kind === 'group' ? one.members : one.child === undefined ? [] : [one.child];
  const kind = one.kind === 'clone' && one.promotable ? 'promotable' : one.kind;
  return `${kind} ${values.join(' ')} [${members.map(resource).join(', ')}]`;
}

function expression(one: Expression): string {
  if (one.kind === 'rule') return one.expressions.map(expression).join(` ${one.join} `);
  if (one.kind !== 'attribute') return one.kind;
  return one.value === undefined
    ? `${one.operation} ${one.attribute}`
    : `${one.attribute} ${one.operation} ${one.value}`;
}

function constraint(one: Constraint): string {
  const inRole = (id: string, role?: string) => (role === undefined ? id : `${id}:${role}`);
  switch (one.kind) {
    case 'location':
      return `${inRole(one.resource, one.role)} at ${one.score} if ${expression(one.rule)}`;
    case 'colocation':
      return `${inRole(one.resource, one.role)} with ${inRole(one.with, one.withRole)} ${one.score}`;
    case 'order':
      return `${one.firstAction} ${one.first} then ${one.nextAction} ${one.next} ${one.strength}${one.oneOfSeveral ? ' any' : ''}`;
    case 'ticket':
      return `${one.resource} needs ${one.ticket}`;
  }
}

export function facts(text: string): string[] {
  const { properties, resourceDefaults, resources, constraints } = read(text);
  return [
    ...pairs(properties).map((pair) => `property ${pair}`),
    ...pairs(resourceDefaults).map((pair) => `default ${pair}`),
    ...resources.map(resource),
    ...['location', 'colocation', 'order', 'ticket'].flatMap((kind) =>
      constraints.filter((one) => one.kind === kind).map(constraint),
    ),
  ];
}

/** The lines that are not possible. */
export function refused(text: string): number[] {
  return read(text)
    .findings.flatMap(({ verdict, at }) => (verdict === 'not possible' ? (at?.line ?? 0) : []))
    .sort((a, b) => a - b);
}

/** The lines, other than blanks and comments, that no span of the model covers. */
export function uncovered(text: string): string[] {
  const covered = new Set<number>();
  JSON.stringify(read(text), (key, value) => {
    if (key === 'at') for (let line = value.line; line <= value.lastLine; line++) covered.add(line);
    return value;
  });
  return text.split('\n').filter((line, index) => !/^\s*(?:#|$)/.test(line) && !covered.has(index + 1));
}
