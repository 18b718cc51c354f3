/**
 * Suggests the right command for one without its family (`stop web`), in another order (`group web stop`), with the word of another program
 * (`switchover web`), or mistyped. Pure.
 */
import type { Command } from 'commander';
import { shellWord } from '../schemas/phrases.ts';
import { nearest } from '../schemas/spelling.ts';
import { childCalled, commandPath, lineage, readLine, visibleCommands } from './completion/index.ts';

/** Synonyms from pcs, crmsh, patronictl, kubectl, docker and systemctl. Without a family, the first match wins. */
const SYNONYMS: Readonly<Record<string, string>> = {
  status: 'ps groups resources',
  events: 'log logs journal',
  doctor: 'check health diagnose',
  move: 'failover switchover migrate relocate mv switch takeover',
  validate: 'lint',
  'cluster list': 'clusters',
  'incident list': 'incidents',
  'node list': 'nodes members',
  'node drain': 'standby cordon evacuate offline',
  'node fence': 'stonith poweroff',
  'node ready': 'unstandby uncordon undrain unmaintenance online',
  'group start': 'enable up',
  'group stop': 'disable down',
  'group pause': 'freeze unmanage',
  'group resume': 'unpause unfreeze manage',
  'group cleanup': 'refresh reset-failed clear',
  'group restart': 'bounce reload',
  'op cancel': 'abort kill',
  'config history': 'log logs revisions versions',
  'webhook deliveries': 'log logs',
  'audit list': 'log logs',
  'policy allow': 'create add new make register permit',
  'context set': 'create add new make register save',
};

/** Verbs that display something. Each family has some of the first three. */
const DISPLAY_VERBS: readonly string[] = 'list show get ls cat print view describe info status'.split(' ');

/** Synonymous verbs, and the command names that they map to. */
const VERBS: readonly { readonly typed: readonly string[]; readonly names: readonly string[] }[] = [
  { typed: DISPLAY_VERBS, names: ['list', 'show', 'get'] },
  { typed: ['delete', 'remove', 'rm', 'del', 'drop', 'destroy'], names: ['delete', 'remove', 'revoke'] },
  { typed: ['create', 'add', 'new', 'make', 'register'], names: ['create'] },
];

/** Arguments that these commands need. */
const NEEDS: Readonly<Record<string, readonly [option: string, example: string]>> = {
  'group pause': ['--reason', '"disk swap"'],
  'node maintenance': ['--reason', '"disk swap"'],
  'node token create': ['--node', 'NAME'],
};

interface Misplaced {
  /** The word that is not a valid command at its position. */
  readonly word: string;
  /** Similar commands, without the name of the program: `group stop`. */
  readonly meant: readonly string[];
  /** The corrected line, if only one command fits. */
  readonly line: string | undefined;
}

/** @returns undefined if all command words are valid. */
export function misplaced(program: Command, args: readonly string[]): Misplaced | undefined {
  const at = wordOfNoCommand(program, args);
  const word = args[at];
  if (word === undefined) return undefined;
  const { command: family } = readLine(program, [...args.slice(0, at), '']);
  const options = args.slice(0, at).filter((_, index) => !isCommandWanted(program, args, index));
  const found = (paths: readonly string[], rest: readonly string[]): Misplaced => {
    const [only, ...others] = paths;
    const line = only === undefined || others.length > 0 ? undefined : lineOf(program, only, [...options, ...rest]);
    return { word, meant: paths, line };
  };

  const rest = args.slice(at + 1);
  const [next = '', ...behind] = rest;
  const noun = family === program ? familyNamed(program, next) : undefined;
  // `delete token ci`
  if (noun !== undefined) return found(within(program, noun, word, behind), behind);
  const meantBy = (verb: string, given: readonly string[]) =>
    family === program ? anywhere(program, verb) : within(program, family, verb, given);
  const byNext = meantBy(next, [word, ...behind]);
  if (family === program && DISPLAY_VERBS.includes(word) && byNext.length === 1) return found(byNext, behind);
  const exact = meantBy(word, rest);
  // a command of another family is not a typo either
  if (exact.length > 0 || anywhere(program, word).length > 0) return found(exact, rest);

  const siblings = visibleCommands(family);
  const leaves = family === program ? leavesOf(program) : [];
  const names = [...siblings.map((one) => one.name()), ...leaves.map(({ name }) => name)];
  const like = nearest(
    word,
    names.filter((name) => !isOpposite(word, name)),
  );
  const sibling = siblings.find((one) => one.name() === like);
  // the name precedes the verb, unless the first word is a mistyped family
  const isSwapped = byNext.length === 1 && !sibling?.commands.some((one) => one.name() === next);
  if (isSwapped) return found(byNext, [word, ...behind]);
  if (like === undefined) return found([], rest);
  return sibling === undefined ? found(anywhere(program, like), rest) : { word, meant: [like], line: undefined };
}

/** `disallow` is not a typo of `allow`. */
const isOpposite = (word: string, name: string) => /^(?:un|dis|de)/.test(word) && word.endsWith(name);

/** Index of the first word that should be a command and is not; -1: none. */
function wordOfNoCommand(program: Command, args: readonly string[]): number {
  return args.findIndex((word, index) => {
    const { command } = readLine(program, args.slice(0, index + 1));
    return isCommandWanted(program, args, index) && childCalled(command, word) === undefined;
  });
}

const isCommandWanted = (program: Command, args: readonly string[], index: number) =>
  readLine(program, args.slice(0, index + 1)).wanted.kind === 'command';

/** Commands that a word may mean where no family is named. */
function anywhere(program: Command, word: string): readonly string[] {
  if (DISPLAY_VERBS.includes(word)) return ['status'];
  const names = namesFor(word);
  const paths = leavesOf(program).flatMap(({ name, path }) => (names.includes(name) ? [path] : []));
  return paths.length > 1 ? paths : [...paths, ...synonymsOf(word).slice(0, 1)];
}

/**
 * The commands that a word may mean after a family: the family's own, and top-level ones for the same kind of object
 * (`group move`). Never another family's: `ci` names a different object there, which might get deleted.
 */
function within(program: Command, family: Command, word: string, rest: readonly string[]): readonly string[] {
  const leaves = leavesOf(program);
  const own = leaves.filter(({ command }) => lineage(command).includes(family));
  const related = leaves.filter(({ command }) => command.parent === program && actsOn(program, command, family));
  const called = (among: readonly Leaf[], names: readonly string[]) =>
    among.filter(({ name }) => names.includes(name)).map(({ path }) => path);
  const choices = [
    called(own, [word]),
    called(related, [word]),
    called(own, namesFor(word)),
    synonymsOf(word).filter((path) => path.startsWith(`${pathOf(family)} `)),
    called(related, synonymsOf(word)),
    family.name() === 'group' && DISPLAY_VERBS.includes(word) ? ['status'] : [],
  ].flat();
  const best = choices.find((path) => fits(program, path, rest)) ?? choices[0];
  return best === undefined ? [] : [best];
}

const namesFor = (word: string): readonly string[] => VERBS.find(({ typed }) => typed.includes(word))?.names ?? [word];

const synonymsOf = (word: string): readonly string[] =>
  Object.keys(SYNONYMS).filter((path) => SYNONYMS[path]?.split(' ').includes(word));

/** The family that a word names, in the singular or plural. */
const familyNamed = (program: Command, word: string): Command | undefined =>
  visibleCommands(program).find((one) => one.commands.length > 0 && [one.name(), `${one.name()}s`].includes(word));

/** True if a top-level command takes this family's kind of object. `cluster` matches all; `config` matches files. */
function actsOn(program: Command, command: Command, family: Command): boolean {
  const name = command.registeredArguments[0]?.name();
  if (name === undefined || family.name() === 'cluster') return true;
  const noun = name === 'file' ? 'config' : familyNamed(program, name)?.name();
  return noun === undefined || noun === family.name();
}

/** Whether a command takes as many arguments as there are. */
function fits(program: Command, path: string, rest: readonly string[]): boolean {
  const { command, taken, left } = argumentsOf(program, path, rest);
  return left.length === 0 && taken >= command.registeredArguments.filter((one) => one.required).length;
}

/** How many of these words the command takes as arguments, and the indexes of the surplus ones. */
function argumentsOf(program: Command, path: string, rest: readonly string[]) {
  const lineTo = (end: number) => readLine(program, [...path.split(' '), ...rest.slice(0, end)]);
  const kinds = rest.map((_, index) => lineTo(index + 1).wanted.kind);
  const left = rest.flatMap((word, index) => (kinds[index] === 'option' && !word.startsWith('-') ? [index] : []));
  const { command } = readLine(program, [...path.split(' '), '']);
  return { command, taken: kinds.filter((kind) => kind === 'argument').length, left };
}

type Leaf = { readonly command: Command; readonly name: string; readonly path: string };

function leavesOf(command: Command): readonly Leaf[] {
  const children = visibleCommands(command);
  if (children.length > 0) return children.flatMap(leavesOf);
  return [{ command, name: command.name(), path: pathOf(command) }];
}

const pathOf = (command: Command) => commandPath(command).slice(1).join(' ');

function lineOf(program: Command, path: string, rest: readonly string[]): string {
  const [option, example] = NEEDS[path] ?? [];
  const isMissing = option !== undefined && !rest.some((word) => word.startsWith(option));
  const { command, left } = argumentsOf(program, path, rest);
  // a surplus argument is dropped (`token show ci`), or becomes the value of a required option (`node add alice`)
  const dropped = command.registeredArguments.length === 0 ? left : [];
  const kept = rest.filter((_, index) => !dropped.includes(index)).map(shellWord);
  const [value = example] = dropped.map((index) => shellWord(rest[index] ?? ''));
  const words = [...kept, ...(isMissing ? [option, value] : [])].join(' ');
  return `${program.name()} ${path} ${words}`.trim();
}

/** Rewrites `help`, `help group` and `group help` to `--help`, adding a missing family. Other lines are unchanged. */
export function withHelp(program: Command, args: readonly string[]): readonly string[] {
  const at = wordOfNoCommand(program, args);
  const words = args[at] === 'help' ? [...args.slice(0, at), ...args.slice(at + 1), '--help'] : args;
  if (!words.some((word) => word === '--help' || word === '-h')) return args;
  const { meant = [] } = misplaced(program, words) ?? {};
  const [only, ...others] = meant;
  return only === undefined || others.length > 0 ? words : [...only.split(' '), '--help'];
}
