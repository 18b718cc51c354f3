/**
 * Suggests the right command for one without its family (`stop web`), in another order (`group web stop`), with the word of another program
 * (`switchover web`), or mistyped. Pure.
 */
import type { Command } from 'commander';
import { shellWord } from '../node-agent/system/index.ts';
import { nearest } from '../schemas/spelling.ts';
import { childCalled, lineage, readLine, visibleCommands } from './completion/index.ts';

/** Words of pcs, crmsh, patronictl, kubectl, docker and systemctl; of two commands with one word, the first is meant where no family is named. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  status: 'ps groups resources',
  events: 'log logs journal',
  doctor: 'check health diagnose',
  move: 'failover switchover migrate relocate mv switch takeover',
  plan: 'validate lint',
  'cluster list': 'clusters',
  'incident list': 'incidents',
  'node list': 'nodes members',
  'node standby': 'drain cordon evacuate offline',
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
  'context set': 'create add new make register save use',
};

/** Words for looking at something; each family has some of the first three. */
const LOOKING: readonly string[] = 'list show get ls cat print view describe info status'.split(' ');

/** Words for one thing, and what the families call it. */
const VERBS: readonly { readonly typed: readonly string[]; readonly names: readonly string[] }[] = [
  { typed: LOOKING, names: ['list', 'show', 'get'] },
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
  /** The word that is not a command at its place. */
  readonly word: string;
  /** Similar commands, without the name of the program: `group stop`. */
  readonly meant: readonly string[];
  /** The corrected line, if only one command fits. */
  readonly line: string | undefined;
}

/** @returns undefined if every command is at its place. */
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
  if (family === program && LOOKING.includes(word) && byNext.length === 1) return found(byNext, behind);
  const exact = meantBy(word, rest);
  // what only another family has is not mistyped either
  if (exact.length > 0 || anywhere(program, word).length > 0) return found(exact, rest);

  const siblings = visibleCommands(family);
  const leaves = family === program ? leavesOf(program) : [];
  const names = [...siblings.map((one) => one.name()), ...leaves.map(({ name }) => name)];
  const like = nearest(
    word,
    names.filter((name) => !isOpposite(word, name)),
  );
  const sibling = siblings.find((one) => one.name() === like);
  // the name first, then what is to become of it; but for a family that is mistyped
  const turned = byNext.length === 1 && !sibling?.commands.some((one) => one.name() === next);
  if (turned) return found(byNext, [word, ...behind]);
  if (like === undefined) return found([], rest);
  return sibling === undefined ? found(anywhere(program, like), rest) : { word, meant: [like], line: undefined };
}

/** `disallow` is no mistyped `allow`. */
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
  if (LOOKING.includes(word)) return ['status'];
  const names = namesFor(word);
  const paths = leavesOf(program).flatMap(({ name, path }) => (names.includes(name) ? [path] : []));
  return paths.length > 1 ? paths : [...paths, ...elsewhere(word).slice(0, 1)];
}

/**
 * Commands that a word may mean behind a family: those of the family, and those without one that act on the same (`group move`). None of another
 * family: what is called `ci` there is something else, and may be deleted.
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
    elsewhere(word).filter((path) => path.startsWith(`${pathOf(family)} `)),
    called(related, elsewhere(word)),
    family.name() === 'group' && LOOKING.includes(word) ? ['status'] : [],
  ].flat();
  const best = choices.find((path) => fits(program, path, rest)) ?? choices[0];
  return best === undefined ? [] : [best];
}

const namesFor = (word: string): readonly string[] => VERBS.find(({ typed }) => typed.includes(word))?.names ?? [word];

const elsewhere = (word: string): readonly string[] =>
  Object.keys(ELSEWHERE).filter((path) => ELSEWHERE[path]?.split(' ').includes(word));

/** The family that a word names, also as `tokens`. */
const familyNamed = (program: Command, word: string): Command | undefined =>
  visibleCommands(program).find((one) => one.commands.length > 0 && [one.name(), `${one.name()}s`].includes(word));

/** Whether a command without a family takes what this one is about. A cluster has everything; documents are files. */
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

/** How many arguments a command would take of these words, and the places of those that are too many. */
function argumentsOf(program: Command, path: string, rest: readonly string[]) {
  const [first = ''] = path.split(' && ');
  const lineTo = (end: number) => readLine(program, [...first.split(' '), ...rest.slice(0, end)]);
  const kinds = rest.map((_, index) => lineTo(index + 1).wanted.kind);
  const left = rest.flatMap((word, index) => (kinds[index] === 'option' && !word.startsWith('-') ? [index] : []));
  const { command } = readLine(program, [...first.split(' '), '']);
  return { command, taken: kinds.filter((kind) => kind === 'argument').length, left };
}

interface Leaf {
  readonly command: Command;
  readonly name: string;
  readonly path: string;
}

function leavesOf(command: Command): readonly Leaf[] {
  const children = visibleCommands(command);
  if (children.length > 0) return children.flatMap(leavesOf);
  return [{ command, name: command.name(), path: pathOf(command) }];
}

const pathOf = (command: Command) =>
  lineage(command)
    .slice(1)
    .map((one) => one.name())
    .join(' ');

function lineOf(program: Command, path: string, rest: readonly string[]): string {
  const [option, example] = NEEDS[path] ?? [];
  const lacks = option !== undefined && !rest.some((word) => word.startsWith(option));
  const { command, left } = argumentsOf(program, path, rest);
  // `token show ci`: the list has it; `node add alice`: the option takes it
  const dropped = command.registeredArguments.length === 0 ? left : [];
  const kept = rest.filter((_, index) => !dropped.includes(index)).map(shellWord);
  const [value = example] = dropped.map((index) => shellWord(rest[index] ?? ''));
  const words = [...kept, ...(lacks ? [option, value] : [])].join(' ');
  return path
    .split(' && ')
    .map((one) => `${program.name()} ${one} ${words}`.trim())
    .join(' && ');
}

/**
 * `help`, `help group` and `group help` as `--help` says it; also of a command without its family.
 * @returns other words as they are.
 */
export function withHelp(program: Command, args: readonly string[]): readonly string[] {
  const at = wordOfNoCommand(program, args);
  const words = args[at] === 'help' ? [...args.slice(0, at), ...args.slice(at + 1), '--help'] : args;
  if (!words.some((word) => word === '--help' || word === '-h')) return args;
  const { meant = [] } = misplaced(program, words) ?? {};
  const [only, ...others] = meant;
  return only === undefined || others.length > 0 || only.includes('&&') ? words : [...only.split(' '), '--help'];
}
