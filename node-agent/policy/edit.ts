/** Adds entries to a policy file, preserving its comments, order and list styles. */
import { isAlias, isMap, isScalar, isSeq, type Node, type Pair, parseDocument, type YAMLMap, type YAMLSeq } from 'yaml';
import { parseAgentName } from '../resources/index.ts';
import { isEmptyNode, PolicyError, type PolicyRules, parsePolicy, rulesIn } from './file.ts';
import type { Allowed } from './option.ts';
import { scalar } from './text.ts';
import { LISTS } from './types.ts';

/** The value under the last key: entries to append to a list, or a replacement scalar. */
type Values = readonly string[] | string;

/**
 * @param defaults the entries that an absent list allows. They are written out when the list is created.
 * @returns the unchanged text if it already has the entry.
 * @throws {PolicyError} if the text is invalid or cannot be edited safely.
 */
export function withAllowed(text: string, allowed: Allowed, path: string, defaults: readonly string[] = []): string {
  const before = parsePolicy(text, path);
  if (listsAll([...entriesOf(before)], [allowed])) return text;
  const { contents } = parseDocument(text);
  const steps = stepsOf(allowed);
  const values = valuesOf(allowed, 'list' in allowed && before.lists[allowed.list] === undefined ? defaults : []);
  const edited = addTo(text, contents, steps, values);
  const after = edited === undefined ? undefined : rulesIn(edited, path);
  // everything that was allowed must stay so, except the old command of a script that is replaced
  const isKept = (one: Allowed) => !('script' in one && 'script' in allowed && one.script === allowed.script);
  const expected = [...entriesOf(before)].filter(isKept).concat(allowed);
  // An entry that is added below an anchor would also be allowed at each of its aliases.
  const added = [
    ...('list' in allowed ? defaults.map((value) => ({ ...allowed, value })) : []),
    ...('agent' in allowed ? [{ agent: allowed.agent }] : []),
  ];
  const entries = after === undefined ? [] : [...entriesOf(after)];
  if (edited === undefined || !listsAll(entries, expected) || !listsAll([...expected, ...added], entries))
    throw new PolicyError(
      path,
      `cannot be edited automatically; put this below \`${steps[0]}:\`: ${flow(steps.slice(1), values)}`,
    );
  return edited;
}

function valuesOf(allowed: Allowed, defaults: readonly string[]): Values {
  if ('script' in allowed) return allowed.command;
  if ('list' in allowed) return [...defaults, allowed.value];
  return allowed.parameter === undefined ? [] : [allowed.parameter.value];
}

function stepsOf(allowed: Allowed): string[] {
  if ('script' in allowed) return ['scripts', allowed.script];
  if ('list' in allowed) return ['allow', allowed.list];
  return ['allow', 'ocf', allowed.agent, ...(allowed.parameter === undefined ? [] : [allowed.parameter.name])];
}

/** Everything that a policy allows, entry by entry. */
function* entriesOf({ lists, agents, scripts }: PolicyRules): Generator<Allowed> {
  for (const list of LISTS) for (const { value } of lists[list] ?? []) yield { list, value };
  for (const [script, { value: command }] of scripts) yield { script, command };
  for (const [agent, { params }] of agents) {
    yield { agent };
    for (const [name, { values }] of params)
      for (const { value } of values) yield { agent, parameter: { name, value } };
  }
}

function listsAll(all: readonly Allowed[], entries: readonly Allowed[]): boolean {
  const keyOf = (entry: Allowed) => JSON.stringify([stepsOf(entry), valuesOf(entry, [])]);
  const listed = new Set(all.map(keyOf));
  return entries.every((entry) => listed.has(keyOf(entry)));
}

/** YAML on one line. */
function flow(steps: readonly string[], values: Values): string {
  const [first, ...rest] = steps;
  if (first === undefined && typeof values === 'string') return JSON.stringify(values);
  if (first === undefined) return values.length === 0 ? '{}' : `[${[values].flat().map(scalar).join(', ')}]`;
  const key = first.includes(':') ? JSON.stringify(first) : first;
  const below = flow(rest, values);
  return `${key}: ${rest.length > 0 ? `{ ${below} }` : below}`;
}

const insert = (text: string, at: number, more: string) => `${text.slice(0, at)}${more}${text.slice(at)}`;
const lineEnd = (text: string, at: number) => (text.indexOf('\n', at) === -1 ? text.length : text.indexOf('\n', at));
const lineStart = (text: string, at: number) => text.lastIndexOf('\n', at - 1) + 1;

/** @returns undefined if there is no safe place to add to. */
function addTo(text: string, node: unknown, steps: readonly string[], values: Values): string | undefined {
  const [step, ...rest] = steps;
  if (step === undefined) {
    if (typeof values === 'string') return replaceScalar(text, node, values);
    return isSeq(node) ? addItems(text, node, values) : addToScalar(text, node, values);
  }
  if (!isMap(node))
    return isEmptyNode(node) ? `${text.replace(/\n*$/, '\n').replace(/^\n$/, '')}${block(steps, values)}` : undefined;
  const pair = node.items.find(({ key }) => isKey(key, step));
  if (pair === undefined) return addKey(text, node, steps, values);
  if (!isEmptyNode(pair.value)) return addTo(text, pair.value, rest, values);
  // a key with nothing but comments below it
  const key = pair.key as Node;
  if (node.flow === true || key.range === undefined || key.range === null) return undefined;
  const indent = ' '.repeat(key.range[0] - lineStart(text, key.range[0]) + 2);
  return insert(text, exampleEnd(text, lineEnd(text, key.range[0]), rest[0]), `\n${indent}${flow(rest, values)}`);
}

function block([top, ...rest]: readonly string[], values: Values): string {
  return `${top}:\n  ${flow(rest, values)}\n`;
}

/** The offset after the commented example that `join` writes for the key, or `fallback`. */
function exampleEnd(text: string, fallback: number, key = ''): number {
  const example = new RegExp(`^ *# ${key}: .*$`, 'm').exec(text);
  return example === null ? fallback : example.index + example[0].length;
}

function isKey(key: unknown, step: string): boolean {
  if (!isScalar(key)) return false;
  const agent = parseAgentName(String(key.value));
  return key.value === step || (agent !== undefined && `${agent.provider}:${agent.type}` === step);
}

function addKey(text: string, map: YAMLMap, steps: readonly string[], values: Values): string | undefined {
  const last = map.items.at(-1);
  const start = (last?.key as Node | undefined)?.range?.[0];
  if (last === undefined || start === undefined) {
    const from = map.range?.[0];
    return from === undefined ? undefined : insert(text, from + 1, ` ${flow(steps, values)} `);
  }
  const end = endOf(last);
  if (end === undefined) return undefined;
  if (map.flow === true) return insert(text, end, `, ${flow(steps, values)}`);
  const indent = ' '.repeat(start - lineStart(text, start));
  return insert(text, exampleEnd(text, lineEnd(text, end), steps[0]), `\n${indent}${flow(steps, values)}`);
}

/** The end of the last token. The library's own end of a block may be on the next line. */
function endOf(part: unknown): number | undefined {
  if (isSeq(part) || isMap(part)) return part.flow === true ? part.range?.[1] : endOf(part.items.at(-1));
  if (isScalar(part) || isAlias(part)) return part.range?.[1];
  const { key, value } = part as Pair;
  return isEmptyNode(value) ? endOf(key) : endOf(value);
}

function addItems(text: string, list: YAMLSeq, values: readonly string[]): string | undefined {
  const last = list.items.at(-1) as Node | undefined;
  const words = values.map(scalar);
  if (last === undefined) return list.range ? insert(text, list.range[0] + 1, words.join(', ')) : undefined;
  const end = endOf(last);
  if (end === undefined || !last.range) return undefined;
  if (list.flow === true) return insert(text, end, `, ${words.join(', ')}`);
  const begin = lineStart(text, last.range[0]);
  const dash = /^ *- +/.exec(text.slice(begin))?.[0];
  return dash === undefined
    ? undefined
    : insert(text, lineEnd(text, end), words.map((word) => `\n${dash}${word}`).join(''));
}

function replaceScalar(text: string, node: unknown, value: string): string | undefined {
  if (!isScalar(node) || !node.range) return undefined;
  return `${text.slice(0, node.range[0])}${JSON.stringify(value)}${text.slice(node.range[1])}`;
}

/** Turns a single value into a list and appends to it. */
function addToScalar(text: string, node: unknown, values: readonly string[]): string | undefined {
  if (!isScalar(node) || !node.range) return undefined;
  const [from, to] = node.range;
  return `${text.slice(0, from)}[${[text.slice(from, to), ...values.map(scalar)].join(', ')}]${text.slice(to)}`;
}
