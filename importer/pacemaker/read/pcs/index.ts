/** The commands of `pcs`, from 0.9 to 0.12. A command with `-f FILE` counts as if the file were pushed. */

import { keywordMap, wordSet } from '../../../collections.ts';
import type { Span, Word } from '../../../source.ts';
import { changed, type Handler, noEffect, notNeeded, other, texts, wordAt } from '../command.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';
import { type ConstraintKind, shown } from '../written.ts';
import * as cluster from './cluster.ts';
import { type PcsCommand, splitFlags } from './command.ts';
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
    level: other('fencing-level'),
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
      else statements.note(at, old, 'differently', 'the import keeps the earlier declarations');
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
  return (
    READ_ONLY.has(names[index] ?? '') && !names.includes('restore') && !(names[1] === 'order' && names.includes('then'))
  );
}

/** @returns the words whose values went into the configuration. */
export function runPcs<Given extends Word>(statements: Statements, all: readonly Given[], at: Span): Given[] {
  const { words, flags } = splitFlags(all);
  const names = texts(words.slice(0, LONGEST_NAME));
  if (flags.has('help') || flags.has('h') || isReadOnly(names, words.length)) {
    noEffect({ statements, old: `pcs ${shown(names[0] ?? '')}`.trim(), words, at });
    return [];
  }
  const prefixes = names.map((_, index) => names.slice(0, index + 1).join(' '));
  const last = prefixes.findLastIndex((name) => COMMANDS.has(name));
  const run = COMMANDS.get(prefixes[last] ?? '');
  if (run === undefined) {
    const old = `pcs ${names.slice(0, 2).map(shown).join(' ')}`;
    statements.note(at, old, 'not possible', `the import does not support this command: ${USE_THE_CIB}`);
    return [];
  }
  const command: PcsCommand = { statements, old: `pcs ${prefixes[last]}`, words: words.slice(last + 1), flags, at };
  statements.attempt(at, command.old, () => run(command));
  return run === noEffect || run === ofTheStack || run === ofTheFile || names[0] === 'stonith' ? [] : words;
}
