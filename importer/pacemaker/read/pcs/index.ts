/** The commands of `pcs`, from 0.9 to 0.12. A command with `-f FILE` counts as if the file were pushed. */
import type { Place } from '../../../source.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';
import { changed, type Handler, noEffect, notNeeded, table, texts, type Word, wordAt } from '../words.ts';
import { shown } from '../written.ts';
import * as cluster from './cluster.ts';
import { type PcsCommand, splitFlags } from './command.ts';
import * as constraints from './constraints.ts';
import * as resources from './resources.ts';

type Run = Handler<PcsCommand>;

const ofTheStack: Run = (command) => notNeeded(command, 'it sets up or runs Pacemaker and Corosync themselves');
const ofTheFile: Run = (command) => notNeeded(command, 'the import reads the commands that change the file');

function defaults(list: cluster.Lists): [string, Run][] {
  return [
    ['', cluster.setOptions(list)],
    [' update', cluster.setOptions(list)],
    [' set create', cluster.createSet(list)],
    [' set update', cluster.changeSet(list, 'update')],
    [' set delete', cluster.changeSet(list, 'delete')],
    [' set remove', cluster.changeSet(list, 'delete')],
  ];
}

function under(prefix: string, handlers: Iterable<readonly [string, Run]>): [string, Run][] {
  return Array.from(handlers, ([name, run]) => [`${prefix} ${name.trim()}`.trim(), run]);
}

const OPERATION_COMMANDS = table<PcsCommand>({
  add: resources.addOperation,
  'delete remove': resources.deleteOperation,
});
const NODE_STATES = table<PcsCommand>({
  standby: cluster.nodeState('standby', 'on'),
  unstandby: cluster.nodeState('standby', ''),
  maintenance: cluster.nodeState('maintenance', 'on'),
  unmaintenance: cluster.nodeState('maintenance', ''),
});

/** By the words that name a command. The longest match counts. */
const COMMANDS = new Map<string, Run>([
  ...['resource', 'stonith'].flatMap((kind) => [
    ...under(kind, resources.RESOURCE_COMMANDS),
    ...under(`${kind} op`, OPERATION_COMMANDS),
    ...under(`${kind} defaults`, defaults('resourceDefaults')),
    ...under(`${kind} op defaults`, defaults('operationDefaults')),
  ]),
  ...under('resource group', table<PcsCommand>({ add: resources.group, 'delete remove': resources.ungroup })),
  ...under(
    'resource bundle',
    table<PcsCommand>({
      create: resources.bundle,
      'update reset': (command) => changed(command.statements.resource(wordAt(command.words, 0, 'a bundle')), command),
    }),
  ),
  ...under(
    'stonith',
    table<PcsCommand>({
      create: resources.createStonith,
      level: cluster.other('fencing-level'),
      sbd: cluster.other('sbd'),
    }),
  ),
  ...under(
    'constraint',
    table<PcsCommand>({
      location: constraints.locate,
      order: constraints.addOrder,
      'delete remove rm': constraints.removeById,
      ref: noEffect,
    }),
  ),
  ...under(
    'constraint location',
    table<PcsCommand>({ add: constraints.addLocation, 'delete remove': constraints.removeById }),
  ),
  ...under('constraint rule', table<PcsCommand>({ add: constraints.addRule, 'delete remove': constraints.removeById })),
  ...under(
    'constraint colocation',
    table<PcsCommand>({ add: constraints.addColocation, 'delete remove': constraints.removeColocation }),
  ),
  ...under(
    'constraint order',
    table<PcsCommand>({ add: constraints.addOrder, 'delete remove': constraints.removeOrder }),
  ),
  ...under(
    'constraint ticket',
    table<PcsCommand>({ add: constraints.addTicket, 'delete remove': constraints.removeTicket }),
  ),
  ...(['colocation', 'order', 'ticket'] as const).map((kind): [string, Run] => [
    `constraint ${kind} set`,
    (command) => constraints.addSets(command, kind),
  ]),
  ...under(
    'property',
    table<PcsCommand>({
      set: cluster.setOptions('properties'),
      unset: cluster.setOptions('properties', true),
      defaults: noEffect,
    }),
  ),
  ...under('node', NODE_STATES),
  ...under(
    'node',
    table<PcsCommand>({ attribute: cluster.nodeValues('attributes'), utilization: cluster.nodeValues('utilization') }),
  ),
  ...under('cluster', NODE_STATES),
  ...under(
    'cluster',
    table<PcsCommand>({
      setup: cluster.setup,
      'cib cib-push push': ofTheFile,
      'auth start stop kill enable disable sync reload verify corosync authkey link uidgid report pcsd-status cib-upgrade':
        ofTheStack,
      destroy: (command) =>
        command.statements.resources.size === 0
          ? ofTheStack(command)
          : command.statements.note(
              command.at,
              command.old,
              'differently',
              'the import keeps what the lines before it declare',
            ),
    }),
  ),
  ...under(
    'cluster node',
    table<PcsCommand>({
      add: (command) => cluster.addNode(command, 'member'),
      'add-remote add-guest': (command) => cluster.addNode(command, 'remote'),
      'delete remove delete-remote remove-remote delete-guest remove-guest': cluster.removeNodes,
    }),
  ),
  ...under(
    'tag',
    table<PcsCommand>({ create: cluster.createTag, update: cluster.updateTag, 'delete remove': cluster.removeTags }),
  ),
  ['alert create', cluster.addAlert],
  ['alert recipient add', cluster.addRecipient],
  ...table<PcsCommand>({
    alert: cluster.other('alert'),
    acl: cluster.other('acl'),
    'quorum qdevice': cluster.other('quorum'),
    'host pcsd client': ofTheStack,
    status: noEffect,
  }),
]);

const LONGEST_NAME = 5;
const SHOWING = new Set(['show', 'config', 'list', 'status', 'describe', 'help']);
const FAMILIES = new Set(
  'resource stonith constraint location order colocation ticket property defaults op set group tag alert acl quorum level sbd cluster node'.split(
    ' ',
  ),
);

/** The name of a family alone shows its state, and so does `show` or `config` after it. */
function onlyShows(names: readonly string[], count: number): boolean {
  const index = names.findIndex((name) => !FAMILIES.has(name));
  if (index < 0) return count <= LONGEST_NAME;
  return (
    SHOWING.has(names[index] ?? '') && !names.includes('restore') && !(names[1] === 'order' && names.includes('then'))
  );
}

/** @returns the words whose values went into the configuration. */
export function runPcs<Given extends Word>(statements: Statements, all: readonly Given[], at: Place): Given[] {
  const { words, flags } = splitFlags(all);
  const names = texts(words.slice(0, LONGEST_NAME));
  if (flags.has('help') || flags.has('h') || onlyShows(names, words.length)) {
    noEffect({ statements, old: `pcs ${shown(names[0] ?? '')}`.trim(), words, at });
    return [];
  }
  let name = '';
  let found: { name: string; length: number; run: Run } | undefined;
  for (const [index, word] of names.entries()) {
    name = index === 0 ? word : `${name} ${word}`;
    const run = COMMANDS.get(name);
    if (run !== undefined) found = { name, length: index + 1, run };
  }
  if (found === undefined) {
    const old = `pcs ${names.slice(0, 2).map(shown).join(' ')}`;
    statements.note(at, old, 'not possible', `the import does not carry out this command: ${USE_THE_CIB}`);
    return [];
  }
  const { run } = found;
  const command: PcsCommand = { statements, old: `pcs ${found.name}`, words: words.slice(found.length), flags, at };
  statements.attempt(at, command.old, () => run(command));
  return run === noEffect || run === ofTheStack || run === ofTheFile || names[0] === 'stonith' ? [] : words;
}
