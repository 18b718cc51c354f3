/** TypeScript as a tree of roles, parsed by oxc. */
import { type ParseResult, parseSync } from 'vite';
import type { Node, Range, Role, Tree } from './tree.ts';

interface Syntax extends Range {
  readonly type: string;
  readonly [field: string]: unknown;
}

/** By ESTree `Type.field`, or else by field. */
const ROLES: Readonly<Record<string, Role>> = {
  'AssignmentExpression.right': 'value',
  'BlockStatement.body': 'statement',
  'ForOfStatement.right': 'value',
  'Program.body': 'statement',
  'ReturnStatement.argument': 'value',
  'SwitchCase.consequent': 'statement',
  alternate: 'else',
  arguments: 'argument',
  body: 'body',
  consequent: 'then',
  elements: 'element',
  init: 'value',
  left: 'left',
  object: 'receiver',
  properties: 'property',
  property: 'member',
  right: 'right',
  test: 'condition',
  value: 'value',
};

/** @throws on a syntax error. */
export function checkSyntax(text: string): ParseResult {
  const result = parseSync('source.ts', text);
  if (result.errors[0] !== undefined) throw new Error(`syntax error: ${result.errors[0].message}`);
  return result;
}

/** @throws on a syntax error. */
export function parseTypeScript(text: string): Tree {
  const { program, comments } = checkSyntax(text);
  return { root: nodeOf({ ...program }, 'other', text), comments };
}

function isSyntax(value: unknown): value is Syntax {
  return typeof value === 'object' && value !== null && 'type' in value;
}

function nodeOf(syntax: Syntax, role: Role, text: string): Node {
  const key = isSyntax(syntax.key) ? text.slice(syntax.key.start, syntax.key.end) : undefined;
  return { role, key, kind: kindOf(syntax), start: syntax.start, end: syntax.end, children: childrenOf(syntax, text) };
}

function kindOf({ type }: Syntax): Node['kind'] {
  if (type.includes('Function')) return 'function';
  if (/(Statement|Declaration)$/.test(type)) return 'statement';
  return /^(Logical|Binary|Conditional|Assignment|Await)Expression$/.test(type) ? 'operation' : 'other';
}

function childrenOf(syntax: Syntax, text: string): Node[] {
  const { type, start, end, expression, left, operator } = syntax;
  if (type === 'ParenthesizedExpression' && isSyntax(expression)) return childrenOf(expression, text);
  if (type === 'LogicalExpression') return operandsOf(syntax, operator).map((one) => nodeOf(one, 'operand', text));
  if (syntax.shorthand === true && isSyntax(syntax.value) && syntax.value.type === 'Identifier')
    return [{ role: 'value', kind: 'shorthand', start, end, children: [] }];
  const children = Object.entries(syntax).flatMap(([field, value]) =>
    [value]
      .flat()
      .filter(isSyntax)
      .map((child) => nodeOf(child, ROLES[`${type}.${field}`] ?? ROLES[field] ?? 'other', text)),
  );
  if (isSyntax(left) && typeof operator === 'string') {
    const at = text.indexOf(operator, left.end);
    children.push({ role: 'operator', kind: 'other', start: at, end: at + operator.length, children: [] });
  }
  return children;
}

/** Flattens `a && b && c`. */
function operandsOf(syntax: Syntax, operator: unknown): Syntax[] {
  if (syntax.operator !== operator) return [syntax];
  return [syntax.left, syntax.right].filter(isSyntax).flatMap((side) => operandsOf(side, operator));
}
