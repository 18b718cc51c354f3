/** The commands of `pcs`, from 0.9 to 0.12. */

import { keywordMap, wordSet } from '../../../collections.ts';
import type { Span } from '../../../source.ts';
import type { Changes } from '../changes.ts';
import {
  atMost,
  changed,
  type Handler,
  isPair,
  noEffect,
  notNeeded,
  optionsIn,
  other,
  type Session,
  texts,
  wordAt,
} from '../command.ts';
import { addPcsLevel, removePcsLevels } from '../levels.ts';
import { type Expanded, rejectUnknown } from '../script/variables.ts';
import { USE_THE_CIB } from '../statements.ts';
import { type ConstraintKind, shown } from '../written.ts';
import * as cluster from './cluster.ts';
import { checkFlags, type PcsCommand, splitFlags } from './command.ts';
import * as constraints from './constraints.ts';
import * as resources from './resources.ts';

type Run = Handler<PcsCommand>;

const ofTheStack: Run = (command) => notNeeded(command, 'it sets up or runs Pacemaker and Corosync themselves');
const ofTheFile: Run = (command) => notNeeded(command, 'the import reads the commands that change the file');

/** Subcommands by name. A key may list aliases; the empty key handles the command without a subcommand. */
interface Tree {
  readonly [names: string]: Run | Tree;
}

const defaults = (list: cluster.Lists): Tree => ({
  '': cluster.setOptions(list),
  update: cluster.setOptions(list),
  set: {
    create: cluster.createSet(list),
    update: cluster.changeSet(list, 'update'),
    'delete remove': cluster.changeSet(list, 'delete'),
  },
});

const relation = (kind: ConstraintKind, add: Run, remove: Run): Tree => ({
  add,
  set: (command) => constraints.addSets(command, kind),
  'delete remove': remove,
});

const RESOURCE: Tree = {
  ...resources.RESOURCE_COMMANDS,
  defaults: defaults('resourceDefaults'),
  op: {
    add: resources.addOperation,
    'delete remove': resources.deleteOperation,
    defaults: defaults('operationDefaults'),
  },
};

const NODE_STATES: Tree = {
  standby: cluster.nodeState('standby', 'on'),
  unstandby: cluster.nodeState('standby', ''),
  maintenance: cluster.nodeState('maintenance', 'on'),
  unmaintenance: cluster.nodeState('maintenance', ''),
};

const PCS: Tree = {
  resource: {
    ...RESOURCE,
    group: { add: resources.group, 'delete remove': resources.ungroup },
    bundle: {
      create: resources.bundle,
      'update reset': (command) => changed(command.statements.resource(wordAt(command.words, 0, 'a bundle')), command),
    },
  },
  stonith: {
    ...RESOURCE,
    create: (command) => resources.create(command, 'stonith'),
    level: { add: addPcsLevel, 'remove delete clear': removePcsLevels, verify: noEffect },
    sbd: other('sbd'),
  },
  constraint: {
    location: { '': constraints.locate, add: constraints.addLocation, 'delete remove': constraints.removeById },
    rule: { add: constraints.addRule, 'delete remove': constraints.removeById },
    colocation: relation('colocation', constraints.addColocation, constraints.removeColocation),
    order: { '': constraints.addOrder, ...relation('order', constraints.addOrder, constraints.removeOrder) },
    ticket: relation('ticket', constraints.addTicket, constraints.removeTicket),
    'delete remove rm': constraints.removeById,
    ref: noEffect,
  },
  property: {
    set: cluster.setOptions('properties'),
    unset: cluster.setOptions('properties', true),
    defaults: noEffect,
  },
  node: { ...NODE_STATES, attribute: cluster.nodeValues('attributes'), utilization: cluster.nodeValues('utilization') },
  cluster: {
    ...NODE_STATES,
    setup: cluster.setup,
    'cib cib-push push': ofTheFile,
    'auth start stop kill enable disable sync reload verify corosync authkey link uidgid report pcsd-status cib-upgrade':
      ofTheStack,
    destroy(command) {
      const { statements, at, old } = command;
      if (statements.resources.size === 0) ofTheStack(command);
      else statements.unsupported(at, old, 'the import keeps what it destroyed: remove this line or the earlier ones');
    },
    node: {
      add: (command) => cluster.addNode(command, 'member'),
      'add-remote add-guest': (command) => cluster.addNode(command, 'remote'),
      'delete remove delete-remote remove-remote delete-guest remove-guest': cluster.removeNodes,
    },
  },
  tag: { create: cluster.createTag, update: cluster.updateTag, 'delete remove': cluster.removeTags },
  alert: { '': other('alert'), create: cluster.addAlert, recipient: { add: cluster.addRecipient } },
  acl: other('acl'),
  'quorum qdevice': other('quorum'),
  'host pcsd client': ofTheStack,
  status: noEffect,
};

function commandsIn(tree: Run | Tree, path = ''): [string, Run][] {
  if (typeof tree === 'function') return [[path.trim(), tree]];
  return [...keywordMap(tree)].flatMap(([name, branch]) => commandsIn(branch, `${path} ${name}`));
}

/** Handlers by the full name of the command. The longest match wins. */
const COMMANDS = new Map(commandsIn(PCS));

const LONGEST_NAME = 5;
const READ_ONLY = new Set(['show', 'config', 'list', 'status', 'describe', 'help']);
const FAMILIES =
  wordSet(`resource stonith constraint location order colocation ticket property defaults op set group tag
  alert acl quorum level sbd cluster node`);

/** True for a read-only command: a command family alone, or followed by a verb such as `show` or `config`. */
function isReadOnly(names: readonly string[], count: number): boolean {
  const index = names.findIndex((name) => !FAMILIES.has(name));
  if (index < 0) return count <= LONGEST_NAME;
  // A resource may be called `config` or `status`.
  if (/^(?:prefers|avoids|rule)$/.test(names[index + 1] ?? '') || (names[0] === 'constraint' && names[2] === 'set'))
    return false;
  return (
    READ_ONLY.has(names[index] ?? '') && !names.includes('restore') && !(names[1] === 'order' && names.includes('then'))
  );
}

/** `cluster cib [FILE]` and `cluster cib-push FILE`. @param output the file that standard output goes to. */
function transfer(
  { statements, old, words, flags, at }: PcsCommand,
  changes: Changes,
  output: string | undefined,
): void {
  const files = texts(words.filter((word) => !isPair(word)));
  const options = optionsIn(words.filter(isPair));
  for (const name of options.keys())
    if (name !== 'scope' && name !== 'diff-against') statements.unknown(at, 'option', name);
  if (old.endsWith('push') && files.length > 1 && files[0] === 'cib') files.shift();
  atMost(1, files);
  const [file = output] = files;
  const scope = options.get('scope');
  const section = scope === 'configuration' ? undefined : scope;
  if (file !== undefined && flags.has('f') && flags.get('f') !== file) statements.unknown(at, 'option', '-f');
  if (old.endsWith('push')) changes.push(file ?? '', at, options.has('diff-against') ? 'merge' : 'replace', section);
  else if (file !== undefined) changes.copy(file);
}

const SECTIONS = keywordMap({ 'resource stonith': 'resources', constraint: 'constraints', property: 'crm_config' });

/** @returns true if the command is run for its effect, and false if it is a query. */
export function runPcs(session: Session, all: readonly Expanded[], at: Span, output?: string): boolean {
  const { statements, changes } = session;
  const { words, flags, values } = splitFlags(all);
  const names = texts(words.slice(0, LONGEST_NAME));
  if (flags.has('help') || flags.has('h') || isReadOnly(names, words.length)) {
    noEffect({ statements, old: `pcs ${shown(names[0] ?? '')}`.trim(), words, at });
    return false;
  }
  const prefixes = names.map((_, index) => names.slice(0, index + 1).join(' '));
  const last = prefixes.findLastIndex((name) => COMMANDS.has(name));
  const run = COMMANDS.get(prefixes[last] ?? '');
  if (run === undefined) {
    const old = `pcs ${names.slice(0, 2).map(shown).join(' ')}`;
    if (!rejectUnknown(statements, words.slice(0, 2), at))
      statements.reject({ old, what: `the import does not support this command: ${USE_THE_CIB}` }, at);
    return false;
  }
  const command: PcsCommand = { statements, old: `pcs ${prefixes[last]}`, words: words.slice(last + 1), flags, at };
  if (run === noEffect || run === ofTheStack) {
    run(command);
    return run === ofTheStack && !/verify|status/.test(command.old);
  }
  checkFlags(command);
  if (run === ofTheFile) {
    run(command);
    statements.attempt(at, command.old, () => transfer(command, changes, output));
    return command.words.length > 0;
  }
  const used = [...words, ...values];
  const apply = () => {
    if (session.hasGivenNodes && /^pcs cluster (?:setup|node add)$/.test(command.old)) {
      if (used.some(({ unknown }) => unknown !== undefined))
        statements.note(at, command.old, 'differently', '--nodes and --cluster replace its unknown variables');
    } else if (names[0] !== 'stonith' || names[1] === 'level') rejectUnknown(statements, used, at);
    statements.attempt(at, command.old, () => run(command));
  };
  const ifUncertain = () => {
    if (command.old === 'pcs resource create') resources.addPlaceholder(command);
  };
  const section = names.includes('defaults') ? undefined : SECTIONS.get(names[0] ?? '');
  const declares = / (?:create|group add)$/.test(command.old) ? command.words[0]?.text : undefined;
  changes.submit({ at, apply, ifUncertain, section, declares, words: command.words }, flags.get('f'));
  return true;
}
