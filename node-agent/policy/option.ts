/** Parses a policy entry given on the command line: `vip=192.0.2.0/24`, `ocf=heartbeat:nginx:port=80`. */

import { shellWord } from '../../schemas/phrases.ts';
import { nearest } from '../../schemas/spelling.ts';
import { isParameterName, type ListName, parseAgentName, patternProblem } from '../resources/index.ts';
import { DEFAULT_STATE_DIR } from '../state/index.ts';
import { scriptProblem } from './file.ts';
import { LIST_TYPES, LISTS } from './types.ts';

export type Allowed =
  | { readonly list: ListName; readonly value: string }
  | { readonly script: string; readonly command: string }
  | { readonly agent: string; readonly parameter?: { readonly name: string; readonly value: string } };

/** The start of another parameter inside a value. */
const NEXT_PARAMETER = /,([A-Za-z_][A-Za-z0-9_]*)=/;

/** Quotes a parameter value that seems to contain another parameter, or is itself enclosed in quotes. */
export const parameterWord = (value: string): string =>
  NEXT_PARAMETER.test(value) || /^".*"$/s.test(value) ? `"${value}"` : value;

/** The command that adds these options to the policy of a joined node. */
export function allowCommand(options: readonly string[], stateDir: string): string {
  const where = stateDir === DEFAULT_STATE_DIR ? [] : ['--state-dir', stateDir];
  return ['holdfast policy allow', ...[...where, ...options].map(shellWord)].join(' ');
}

export function readAllowed(option: string): Allowed | { readonly problem: string } {
  const match = /^([^=]*)=(.*)$/s.exec(option);
  const key = (match?.[1] ?? option).trim();
  const value = match?.[2]?.trimStart() ?? '';
  const known = [...LISTS, 'ocf', 'script'];
  if (match === null || !known.includes(key)) {
    const near = match === null ? undefined : nearest(key, known);
    const forms = `write one of ${known.map((name) => `${name}=…`).join(', ')}`;
    return { problem: near === undefined ? forms : `unknown key ${key}; did you mean ${near}?` };
  }
  if (key === 'script') return readScript(value);
  const list = LISTS.find((name) => name === key);
  if (list === undefined) return readAgent(value);
  const problem = LIST_TYPES[list].entryProblem(value);
  return problem === undefined ? { list, value } : { problem };
}

function readScript(text: string): Allowed | { readonly problem: string } {
  const [, name, command = ''] = /^([^=]*)=(.*)$/s.exec(text) ?? [];
  if (name === undefined) return { problem: 'write script=NAME=COMMAND' };
  const problem = scriptProblem(name.trim(), command);
  return problem === undefined ? { script: name.trim(), command: command.trim() } : { problem };
}

function readAgent(text: string): Allowed | { readonly problem: string } {
  const parts = /^(?:ocf:)?([^:=]+:[^:=]+)(?::([^=]*)=(.*))?$/s.exec(text);
  const agent = parts?.[1];
  if (agent === undefined || parseAgentName(agent) === undefined)
    return { problem: 'write ocf=provider:type:parameter=value' };
  const name = parts?.[2];
  if (name === undefined) return { agent };
  if (!isParameterName(name)) return { problem: `${JSON.stringify(name)} cannot be the name of a parameter` };
  const written = parts?.[3] ?? '';
  const quoted = /^"(.*)"$/s.exec(written)?.[1];
  const next = quoted === undefined ? NEXT_PARAMETER.exec(written) : null;
  if (next !== null) {
    const [first, rest] = [written.slice(0, next.index), written.slice(next.index + 1)];
    return {
      problem: `one parameter at a time: ocf=${agent}:${name}=${first} and ocf=${agent}:${rest}; if all of it is the value of ${name}, write ${name}="${written}"`,
    };
  }
  const value = quoted ?? written;
  const problem = patternProblem(value);
  return problem === undefined ? { agent, parameter: { name, value } } : { problem };
}
