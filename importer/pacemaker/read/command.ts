/** Command parsing, and the changes that both crmsh and `pcs` can make. */
import type { Span, Word } from '../../source.ts';
import type { Other, Pair } from '../model.ts';
import type { Changes } from './changes.ts';
import type { Cause, Statements } from './statements.ts';
import { type Options, shown, Unreadable, type WrittenConstraint, type WrittenResource } from './written.ts';

/** What the commands of all files of an import share. */
export interface Session {
  readonly statements: Statements;
  readonly changes: Changes;
  /** True if `--nodes` names the nodes. */
  readonly hasGivenNodes: boolean;
}

export interface Command {
  readonly statements: Statements;
  /** The command's name, for findings: `pcs resource create`. */
  readonly old: string;
  /** The arguments. */
  readonly words: readonly Word[];
  readonly at: Span;
}

export type Handler<Given = Command> = (command: Given) => void;

export function texts(words: readonly Word[]): string[] {
  return words.map(({ text }) => text);
}

export function isPair({ text }: Word): boolean {
  return text.indexOf('=') > 0;
}

/** @throws Unreadable unless the word is `name=value`. The message omits the word: it may be part of a password. */
export function pairOf({ text, at, unknown }: Word & { readonly unknown?: Cause | undefined }): Pair {
  const equals = text.indexOf('=');
  if (equals < 1) throw new Unreadable(`a word in line ${at.line} is not NAME=VALUE`);
  return { name: text.slice(0, equals), value: text.slice(equals + 1), at, ...(unknown && { unexpanded: true }) };
}

export function optionsIn(words: readonly Word[]): Options {
  return new Map(words.map(pairOf).map(({ name, value }) => [name, value]));
}

/** @throws Unreadable if the command has too few words. */
export function wordAt(words: readonly Word[], index: number, what: string): string {
  const word = words[index];
  if (word === undefined || word.text === '') throw new Unreadable(`it lacks ${what}`);
  if (isPair(word)) throw new Unreadable(`it has \`${shown(word.text)}\` in place of ${what}`);
  return word.text;
}

/** @throws Unreadable if there are more words. The message omits them: they may be part of a password. */
export function atMost(count: number, words: readonly unknown[]): void {
  if (words.length > count) throw new Unreadable('it has more words than the import understands');
}

/** Reports a removal that finds nothing to remove in a configuration. In an empty one it is only a cleanup. */
export function checkDeclared({ statements, at }: Command, id: string): void {
  const { resources, constraints, tags, nodes } = statements;
  if (
    resources.size > 0 &&
    !id.startsWith('cli-') &&
    ![resources, constraints, tags, nodes].some((known) => known.has(id))
  )
    statements.note(at, shown(id), 'differently', 'no earlier line declares it, so nothing is removed: check the name');
}

export interface Section {
  /** Empty for the words before the first keyword. */
  readonly keyword: string;
  readonly words: Word[];
  readonly at: Span | undefined;
}

/** Divides the words at each keyword. */
export function sections(words: readonly Word[], keywords: readonly string[]): Section[] {
  let section: Section = { keyword: '', words: [], at: words[0]?.at };
  const all = [section];
  for (const word of words)
    if (keywords.includes(word.text)) {
      section = { keyword: word.text, words: [], at: word.at };
      all.push(section);
    } else section.words.push(word);
  return all;
}

/** The lines from `start` to the last of the words. */
export function reach(start: Span, words: readonly Word[]): Span {
  const lastLine = words.at(-1)?.at.lastLine ?? start.lastLine;
  return lastLine === start.lastLine ? start : { ...start, lastLine };
}

export function notNeeded({ statements, at, old }: Command, why: string): void {
  statements.note(at, old, 'not needed', why);
}

/** For a command whose effect has verdicts of its own, on this line or on others. */
export function applied(command: Command): void {
  notNeeded(command, 'the result of the command is imported');
}

export function noEffect(command: Command): void {
  notNeeded(command, 'it changes nothing in the configuration');
}

/** Sets one meta attribute of each resource that the words name; an empty value removes it. */
export function setMeta(command: Command, name: string, value: string): void {
  const { statements, words, at } = command;
  const resources = texts(words)
    .flatMap((id) => statements.tags.get(id) ?? id)
    .map((id) => statements.resource(id));
  if (resources.length === 0) throw new Unreadable('it lacks a resource');
  for (const resource of resources) {
    statements.spend(100, at);
    statements.assign(resource.meta, [{ name, value, at }]);
  }
}

export function setNodeAttribute({ statements, at }: Command, nodes: readonly string[], name: string, value: string) {
  for (const node of nodes) {
    statements.spend(100, at);
    statements.assign(statements.node(node, at).attributes, [{ name, value, at }]);
  }
}

/** The location that `move` or `ban` leaves, under the id that Pacemaker gives it. */
export function leaveLocation(command: Command, verb: 'move' | 'ban', resource: string, node?: string, role?: string) {
  if (node === undefined) {
    command.statements.note(
      command.at,
      command.old,
      'differently',
      'it may leave a ban on the current node, which is unknown and not imported',
    );
    return;
  }
  const options: Options = new Map(
    Object.entries({ rsc: resource, node, score: verb === 'move' ? 'INFINITY' : '-INFINITY' }),
  );
  if (role !== undefined) options.set('role', role);
  const id = verb === 'move' ? `cli-prefer-${resource}` : `cli-ban-${resource}-on-${node}`;
  command.statements.constrain({ kind: 'location', id, options, sets: [], rules: [], at: command.at });
}

export function removeConstraints(command: Command, matches: (constraint: WrittenConstraint) => boolean): void {
  const { statements, at } = command;
  for (const constraint of statements.searchConstraints(at))
    if (matches(constraint)) statements.removeConstraint(constraint.id, at);
  applied(command);
}

/** Undoes `move` and `ban`. */
export function clearLocations(command: Command): void {
  const resource = wordAt(command.words, 0, 'a resource');
  atMost(2, command.words);
  command.statements.resource(resource);
  const node = command.words[1] && wordAt(command.words, 1, 'a node');
  removeConstraints(
    command,
    ({ id, options }) =>
      id.startsWith('cli-') && options.get('rsc') === resource && (node === undefined || options.get('node') === node),
  );
}

export function changed(resource: WrittenResource, { old, at }: Command): void {
  if (resource.at !== at) resource.changes.push({ old, at });
}

/** Records a statement that no resource depends on. */
export function other(kind: Other['kind']): Handler {
  return ({ statements, old, at }) => statements.others.push({ kind, text: old, at });
}
