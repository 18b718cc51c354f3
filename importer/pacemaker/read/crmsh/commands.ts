/** The levels and commands of crmsh. The output of `crm configure show` consists of `configure` commands. */

import { keywordMap, wordSet } from '../../../collections.ts';
import type { Span } from '../../../source.ts';
import type { Change } from '../changes.ts';
import { readCib } from '../cib/index.ts';
import {
  applied,
  atMost,
  type Command,
  changed,
  checkDeclared,
  clearLocations,
  type Handler,
  leaveLocation,
  noEffect,
  notNeeded,
  other,
  type Session,
  setMeta,
  setNodeAttribute,
  texts,
  wordAt,
} from '../command.ts';
import { readTopology } from '../levels.ts';
import { type Expanded, rejectUnknown } from '../script/variables.ts';
import { USE_THE_CIB } from '../statements.ts';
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
    if (id === '--force') continue;
    checkDeclared(command, id);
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
  atMost(verb === 'add' && /^(?:after|before)$/.test(side ?? '') ? 5 : 3, words);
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
    if (verb === 'show') return noEffect(command);
    if (verb !== 'set' && verb !== 'delete') throw new Unreadable('it lacks `set`, `delete` or `show`');
    atMost(verb === 'set' ? 4 : 3, words);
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
    const words = command.words.slice(1).filter(({ text }) => text !== 'force');
    if (words.some(({ text }) => /^PT?\d/.test(text))) throw new Unreadable('its constraint may have expired');
    atMost(1, words);
    const node = words[0] && wordAt(words, 0, 'a node');
    leaveLocation(command, verb, wordAt(command.words, 0, 'a resource'), node);
  };
}

/** Imports the name and the nodes of `cluster init`, and reports the options that may configure more. */
function readInitOptions({ statements, words, at }: Command): void {
  for (const [index, { text }] of words.entries()) {
    const [, option, attached] = /^(--[^=]+|-[qySuUMI]*[A-Za-z])=?(.*)$/.exec(text) ?? [];
    if (option === undefined) continue;
    const value = attached || (words[index + 1]?.text ?? '');
    if (/^(?:-\w*n|--name)$/.test(option) && /^[\w$]/.test(value)) {
      if (!value.includes('$')) statements.name = value;
    } else if (/^(?:-\w*N|--nodes?)$/.test(option)) {
      for (const node of value.trim().split(/[\s;]+/)) statements.declareNode(node.slice(node.indexOf('@') + 1), at);
      statements.note(at, option, 'differently', 'the node that ran the command is also a member: check the nodes');
    } else if (!INIT_OPTION.test(option))
      statements.unsupported(at, option, 'the import does not apply this option: remove it');
  }
}

/** Options for prompts, SSH, Corosync's transport and sbd. */
const INIT_OPTION =
  /^(?:-[qySuUMIisw]+|--(?:yes|quiet|unicast|multicast|ipv6|interface|watchdog|sbd-device|enable-sbd|.*ssh.*))$/;

/** `cluster init` can set up sbd, by its options or by the answers to its questions. */
function initCluster(command: Command): void {
  readInitOptions(command);
  const has = (pattern: RegExp) => command.words.some(({ text }) => pattern.test(text));
  if (!has(/^(?:-[qS]*y|--yes$)/))
    command.statements.unsupported(
      command.at,
      'cluster init',
      `it asks whether to set up sbd and an address, and the answers are unknown: ${USE_THE_CIB}`,
    );
  else if (has(/^(?:-[qy]*[sS]|--sbd-device|--enable-sbd|sbd$)/)) other('sbd')(command);
  else applied(command);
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
  fencing_topology: readTopology,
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
    atMost(/^(?:on|off|true|false)$/.test(command.words[1]?.text ?? '') ? 2 : 1, command.words);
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

/** Of the commands in these levels, only `CHANGING` ones change the configuration. */
const QUIET_LEVELS = wordSet('ra status history options corosync cluster report cibstatus');
const CHANGING = /^(?:add|remove|rename|run|-A|--admin-ip.*)$/;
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

/** What the prompt `crm(CIB)LEVEL#` shows. */
export interface Prompt {
  readonly cib: string;
  readonly level: string;
}

/** The standard input of `crm`: lines that go to `Crmsh.run`, or a file. */
export type Input = 'lines' | { readonly file: string } | undefined;

const shadowOf = (cib = 'live') => (cib === 'live' ? undefined : cib);

/** One run of `crm`, or one listing. */
export class Crmsh {
  readonly #session: Session;
  /** Starts at `configure`, because a listing does not enter that level. Empty at the top level. */
  #level = 'configure';
  /** The shadow CIB or the file that receives the changes. */
  #target: string | undefined;
  /** The latest declaration that no `commit` has followed. */
  #pending: { readonly at: Span; readonly isPrompted: boolean } | undefined;
  #quit: Span | undefined;

  constructor(session: Session, target?: string) {
    this.#session = session;
    this.#target = target;
  }

  /** Runs the arguments of `crm`. @returns true if they change the configuration. */
  start(all: readonly Expanded[], at: Span, input: Input): boolean {
    const { statements, changes } = this.#session;
    let file = typeof input === 'object' ? input.file : undefined;
    let index = 0;
    for (let flag = all[0]?.text; flag?.startsWith('-'); flag = all[++index]?.text) {
      const [name = '', attached] = flag.split('=');
      const value = /^(?:-[fcDH]|--file|--cib|--display)$/.test(name) ? (attached ?? all[++index]?.text) : undefined;
      if (name === '-f' || name === '--file') file = value === '-' ? file : value;
      else if (name === '-c' || name === '--cib') this.#target = shadowOf(value);
      else if (value === undefined && !/^(?:-[Fwd]+|--force|--wait|--debug)$/.test(flag))
        statements.unknown(at, 'option', flag);
    }
    const words = all.slice(index);
    if (file !== undefined) changes.push(file, at, 'merge');
    if (input !== undefined && words[1]?.text === 'load' && /^(?:-|\/dev\/stdin)$/.test(words.at(-1)?.text ?? '')) {
      this.#checkLoad(texts(words.slice(2, -1)), at);
      return true;
    }
    this.#level = '';
    // With a command among its arguments, crm does not read commands from its input.
    if (words.length > 1 && input === 'lines') this.#quit = at;
    return this.#dispatch(words, at);
  }

  run(words: readonly Expanded[], at: Span, prompt?: Prompt): void {
    if (prompt !== undefined) [this.#level, this.#target, this.#quit] = [prompt.level, shadowOf(prompt.cib), undefined];
    if (this.#quit === undefined) this.#dispatch(words, at, prompt !== undefined);
    else
      this.#session.statements.reject(
        { at: this.#quit, old: 'crm', what: 'it ends here and reads no further line: remove those lines' },
        at,
      );
  }

  submit(change: Change): void {
    this.#session.changes.submit(change, this.#target);
  }

  /** Without a terminal, crmsh commits when it ends. On a terminal it asks. */
  finish(): void {
    if (this.#pending?.isPrompted)
      this.#session.statements.unsupported(
        this.#pending.at,
        'commit',
        'no `commit` follows the changes up to here, but they are imported: add it',
      );
  }

  #dispatch(all: readonly Expanded[], at: Span, isPrompted = false): boolean {
    const { statements } = this.#session;
    const first = all[0]?.text ?? '';
    // In `configure`, `node NAME` declares a node.
    const isDeclaration =
      this.#level === 'configure' && first === 'node' && all.length > 1 && !NODE_COMMANDS.has(all[1]?.text ?? '');
    const entered = first === 'cib' ? first : isDeclaration ? undefined : levelNamed(first);
    const level = entered ?? this.#level;
    const words = entered === undefined ? all : all.slice(1);
    const name = words[0]?.text;
    const old = shown(name ?? `crm ${first}`.trim());
    const command: Command = { statements, old, words: words.slice(1), at };
    const handler = LEVELS.get(level || 'configure')?.get(name ?? '');
    if (name === undefined || LEAVING.has(name)) {
      this.#level = name === undefined ? level : (levelNamed(words[1]?.text ?? '') ?? '');
      if (/^(?:quit|exit|bye)$/.test(name ?? '') && !isPrompted) this.#quit = at;
      statements.frame(at, old);
    } else if (level === 'cib') statements.attempt(at, old, () => this.#shadow(command));
    else if (handler === undefined || handler === noEffect) this.#other(command, level, handler === noEffect);
    else {
      if (level === 'configure') this.#pending = { at, isPrompted };
      const apply = () => {
        if (!words[2]?.text.startsWith('stonith:')) rejectUnknown(statements, words, at);
        statements.attempt(at, `${old} ${shown(words[1]?.text ?? '')}`.trim(), () => handler(command));
      };
      const declares = /^(?:primitive|group|clone|ms)$/.test(name) ? words[1]?.text : undefined;
      this.submit({ at, apply, declares, words: command.words });
      return words[2]?.text !== 'show';
    }
    return name === 'commit' || name === 'load';
  }

  #other(command: Command, level: string, isQuery: boolean): void {
    const { statements, old, at } = command;
    const words = texts(command.words);
    const isQuiet =
      (QUIET_LEVELS.has(old) || QUIET_LEVELS.has(level)) && ![old, ...words].some((word) => CHANGING.test(word));
    if (old === 'commit') this.#pending = undefined;
    if (old === 'load') {
      this.#checkLoad(words.slice(0, -1), at);
      this.submit({ at, apply: () => this.#session.changes.push(words.at(-1) ?? '', at, 'merge') });
    } else if (old === 'refresh' && level === 'configure' && this.#pending !== undefined)
      statements.unsupported(at, old, 'it discards the uncommitted changes, but they are imported: remove them');
    else if (isQuiet && old === 'cluster' && words[0] === 'init') initCluster(command);
    else if (isQuery || isQuiet || QUIET.has(old) || (old === 'erase' && statements.resources.size === 0))
      noEffect(command);
    else statements.reject({ old, what: `the import does not support this command: ${USE_THE_CIB}` }, at);
  }

  /** `load [xml] update|replace|push` */
  #checkLoad(words: readonly string[], at: Span): void {
    const { statements } = this.#session;
    const known = statements.resources.size === 0 ? /^(?:xml|update|replace|push)$/ : /^(?:xml|update)$/;
    statements.frame(at, 'load');
    for (const word of words) if (!known.test(word)) statements.unknown(at, 'method of `load`', word);
  }

  /** The commands of the level `cib`. */
  #shadow(command: Command): void {
    const { changes } = this.#session;
    const words = texts(command.words).filter((word) => word !== '--force' && word !== 'withstatus');
    const [name = this.#target ?? ''] = words;
    const { old, at } = command;
    atMost(1, words);
    if (!/^(?:new|reset|use|commit|delete|diff|list)$/.test(old))
      throw new Unreadable('the import does not support this command');
    if (old === 'new' || old === 'reset') changes.copy(name);
    if (old === 'new' || old === 'use') this.#target = shadowOf(words[0]);
    if (old === 'delete') changes.discard(name);
    if (old === 'commit') changes.push(name, at, 'replace');
    else command.statements.frame(at, `cib ${old}`);
  }
}
