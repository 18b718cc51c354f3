/** The levels and commands of crmsh. The output of `crm configure show` consists of `configure` commands. */

import { keywordMap, wordSet } from '../../../collections.ts';
import type { Span, Word } from '../../../source.ts';
import { readCib } from '../cib/index.ts';
import {
  applied,
  type Command,
  changed,
  clearLocations,
  type Handler,
  leaveLocation,
  noEffect,
  notNeeded,
  other,
  setMeta,
  setNodeAttribute,
  texts,
  wordAt,
} from '../command.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';
import { type PairSet, shown, Unreadable } from '../written.ts';
import { readColocation, readLocation, readOrder, readTicket } from './constraints.ts';
import { readBundle, readMonitor, readNode, readParent, readPrimitive } from './resources.ts';
import { readSet } from './values.ts';

function readOptions({ statements, words, at, old }: Command, sets: PairSet[]): void {
  const set = readSet(statements, words, at);
  statements.frame(at, old);
  const isPlain = set.rule === undefined && set.ref === undefined && set.score === undefined;
  const same = set.id === undefined ? sets : sets.filter(({ id }) => id === set.id);
  statements.spend(sets.length, at);
  if (isPlain && same.length > 0 && (same === sets || same[0]?.rule === undefined)) statements.assign(same, set.pairs);
  else sets.push(set);
}

function readAlert({ statements, words, at }: Command): void {
  const all = texts(words);
  const recipients = all.flatMap((word, index) =>
    word === 'to' ? (all[index + (all[index + 1] === '{' ? 2 : 1)] ?? []) : [],
  );
  statements.alert(wordAt(words, 1, 'a path'), recipients, at);
}

function remove(command: Command): void {
  const { statements, words, at } = command;
  for (const id of texts(words)) {
    if (!statements.removeConstraint(id, at)) statements.removeResource(id, at);
    statements.tags.delete(id);
    statements.removeNode(id, at);
  }
  applied(command);
}

/** `modgroup GROUP add ID [after|before ID]`, `modgroup GROUP remove ID` */
function modifyGroup(command: Command): void {
  const { statements, words, at } = command;
  const group = statements.resource(wordAt(words, 0, 'a group'));
  const id = wordAt(words, 2, 'a resource');
  const [, verb, , side, beside] = texts(words);
  if (verb === 'add')
    statements.adopt(group, id, at, beside === undefined ? undefined : { id: beside, after: side === 'after' });
  else if (verb === 'remove') statements.release(id, at, group);
  else throw new Unreadable('it lacks `add` or `remove`');
  changed(group, command);
}

/** `… OWNER set NAME VALUE`, `… OWNER delete NAME`, `… OWNER show NAME` */
function attribute(setsOf: (command: Command, owner: string) => PairSet[]): Handler {
  return (command) => {
    const { statements, words, at } = command;
    const verb = wordAt(words, 1, '`set`, `delete` or `show`');
    if (verb !== 'set' && verb !== 'delete') return noEffect(command);
    const pair = { name: wordAt(words, 2, 'a name'), value: verb === 'set' ? (words[3]?.text ?? '') : '', at };
    statements.assign(setsOf(command, wordAt(words, 0, 'a name')), [pair]);
  };
}

function nodeState(name: string, value: string): Handler {
  return (command) => {
    const nodes = texts(command.words).filter((word) => word !== 'forever');
    if (nodes.includes('reboot')) notNeeded(command, 'it is transient state, which ends when the node restarts');
    else if (nodes.length === 0) notNeeded(command, 'it applies to the local node, whose name is unknown');
    else setNodeAttribute(command, nodes, name, value);
  };
}

function relocate(verb: 'move' | 'ban'): Handler {
  return (command) => {
    const node = texts(command.words.slice(1)).find((word) => word !== 'force' && !/^P(?:T?\d)/.test(word));
    leaveLocation(command, verb, wordAt(command.words, 0, 'a resource'), node);
  };
}

const DECLARATIONS = keywordMap<Handler>({
  primitive: (command) => readPrimitive(command, 'primitive'),
  rsc_template: (command) => readPrimitive(command, 'template'),
  group: (command) => readParent(command, 'group'),
  clone: (command) => readParent(command, 'clone'),
  'ms master': (command) => readParent(command, 'master'),
  bundle: readBundle,
  monitor: readMonitor,
  node: readNode,
  location: readLocation,
  'colocation collocation': readColocation,
  order: readOrder,
  rsc_ticket: readTicket,
  property: (command) => readOptions(command, command.statements.properties),
  rsc_defaults: (command) => readOptions(command, command.statements.resourceDefaults),
  op_defaults: (command) => readOptions(command, command.statements.operationDefaults),
  tag: ({ statements, words, at }) =>
    statements.tag(wordAt(words, 0, 'a name').replace(/:$/, ''), texts(words.slice(1)), at),
  fencing_topology: other('fencing-level'),
  'role user acl_target acl_group': ({ statements, words, old, at }) =>
    statements.others.push({ kind: 'acl', text: `${old} ${shown(words[0]?.text ?? '')}`, at }),
  alert: readAlert,
  xml: ({ statements, words, at }) => readCib(statements, texts(words).join(' '), at),
  'delete del rm': remove,
  modgroup: modifyGroup,
});

const RESOURCE_COMMANDS = keywordMap<Handler>({
  start: (command) => setMeta(command, 'target-role', 'Started'),
  stop: (command) => setMeta(command, 'target-role', 'Stopped'),
  promote: (command) => setMeta(command, 'target-role', 'Promoted'),
  demote: (command) => setMeta(command, 'target-role', 'Unpromoted'),
  manage: (command) => setMeta(command, 'is-managed', 'true'),
  unmanage: (command) => setMeta(command, 'is-managed', 'false'),
  maintenance: (command) => {
    const value = /^(?:off|false)$/.test(command.words[1]?.text ?? '') ? 'false' : 'true';
    setMeta({ ...command, words: command.words.slice(0, 1) }, 'maintenance', value);
  },
  'move migrate': relocate('move'),
  ban: relocate('ban'),
  'clear unmove unmigrate unban': clearLocations,
  param: attribute(({ statements }, id) => statements.resource(id).params),
  meta: attribute(({ statements }, id) => statements.resource(id).meta),
  utilization: attribute(({ statements }, id) => statements.resource(id).utilization),
  'cleanup restart reprobe failcount locate constraints operations scores trace untrace': noEffect,
});

const NODE_COMMANDS = keywordMap<Handler>({
  standby: nodeState('standby', 'on'),
  online: nodeState('standby', ''),
  maintenance: nodeState('maintenance', 'on'),
  ready: nodeState('maintenance', ''),
  attribute: attribute(({ statements, at }, name) => statements.node(name, at).attributes),
  utilization: attribute(({ statements, at }, name) => statements.node(name, at).utilization),
  delete: remove,
  'fence clearstate status-attr server': noEffect,
});

const LEVELS = keywordMap({ configure: DECLARATIONS, resource: RESOURCE_COMMANDS, node: NODE_COMMANDS });

/** No command in these levels changes the configuration; a shadow CIB counts as committed. */
const QUIET_LEVELS = wordSet('cib ra status history options corosync cluster report cibstatus');
const QUIET = wordSet('commit verify show status list help refresh save ptest simulate graph upgrade schema');
const LEAVING = new Set(['end', 'up', 'back', 'cd', 'quit', 'exit', 'bye']);

/** Whether a line that begins with this word is for crmsh and not for a shell. */
export function isCrmshWord(word: string): boolean {
  if (['rm', 'cd', 'exit'].includes(word)) return false;
  return DECLARATIONS.has(word) || LEVELS.has(word) || QUIET.has(word) || LEAVING.has(word) || word === 'cib';
}

/** True for a continuation line. Pasted listings often lose their backslashes. */
export function continuesStatement(line: string): boolean {
  return /^\s*(?:(?:params|op|op_params|operations|rule|attributes)\s|(?:meta|utilization)\s+\S+=)|^\s+[$\w-]+=/.test(
    line.slice(0, 200),
  );
}

/** crmsh accepts any unique prefix of a level's name. */
function levelNamed(word: string): string | undefined {
  return word.length < 3 ? undefined : [...LEVELS.keys()].find((level) => level.startsWith(word));
}

export class Crmsh {
  readonly #statements: Statements;
  readonly #hasFile: (name: string) => boolean;
  /** Starts at `configure`, because a listing does not enter that level. Empty at the top level. */
  #level = 'configure';

  constructor(statements: Statements, hasFile: (name: string) => boolean) {
    this.#statements = statements;
    this.#hasFile = hasFile;
  }

  /**
   * The arguments of `crm` in a shell. Lines for its standard input go to `run`, and `finish` ends the call.
   * @returns true if the arguments go into the configuration.
   */
  start(all: readonly Word[], at: Span, hasInput: boolean): boolean {
    let index = 0;
    for (let flag = all[0]?.text; flag?.startsWith('-'); flag = all[++index]?.text) {
      if (flag === '-f' || flag === '--file') this.#load(all[index + 1]?.text ?? '', at, hasInput);
      if (/^(?:-[fcDH]|--file|--cib|--display)$/.test(flag)) index++;
    }
    const words = all.slice(index);
    this.#level = '';
    if (hasInput && texts(words).includes('load')) {
      this.#statements.frame(at, 'crm configure load');
      this.#level = 'configure';
    } else this.run(words, at);
    return !texts(words).some((word) => QUIET.has(word) || word === 'load' || word.startsWith('stonith:'));
  }

  finish(): void {
    this.#level = 'configure';
  }

  /** @param prompt the level that the line's prompt shows. */
  run(all: readonly Word[], at: Span, prompt?: string): void {
    const statements = this.#statements;
    let level = prompt ?? this.#level;
    let words = all;
    const first = all[0]?.text ?? '';
    // In `configure`, `node NAME` declares a node.
    const isDeclaration =
      level === 'configure' && first === 'node' && all.length > 1 && !NODE_COMMANDS.has(all[1]?.text ?? '');
    const entered = isDeclaration ? undefined : levelNamed(first);
    if (entered !== undefined) [level, words] = [entered, all.slice(1)];
    const name = words[0]?.text;
    const old = shown(name ?? `crm ${first}`.trim());
    const command: Command = { statements, old, words: words.slice(1), at };
    const handler = LEVELS.get(level)?.get(name ?? '') ?? (level === '' ? DECLARATIONS.get(name ?? '') : undefined);
    if (name === undefined || LEAVING.has(name)) {
      this.#level = name === undefined ? level : (levelNamed(words[1]?.text ?? '') ?? '');
      statements.frame(at, old);
    } else if (handler !== undefined)
      statements.attempt(at, `${old} ${shown(words[1]?.text ?? '')}`.trim(), () => handler(command));
    else if (name === 'load') this.#load(words.at(-1)?.text ?? '', at, false);
    else if (name === 'erase' && statements.resources.size === 0) noEffect(command);
    else if (QUIET.has(name) || QUIET_LEVELS.has(name) || QUIET_LEVELS.has(level)) noEffect(command);
    else statements.note(at, old, 'not possible', `the import does not support this command: ${USE_THE_CIB}`);
  }

  #load(file: string, at: Span, hasInput: boolean): void {
    const statements = this.#statements;
    if (hasInput || this.#hasFile(file)) statements.note(at, 'load', 'not needed', 'the loaded lines are imported');
    else statements.note(at, 'load', 'not possible', `it loads \`${shown(file)}\`: pass that file too`);
  }
}
