/** Finds what an unfinished command line expects next: a command, an option, its value, or an argument. Pure. */

import type { Argument, Command, Option } from 'commander';
import type { CliCommand } from '../setting.ts';

export type Wanted =
  | { readonly kind: 'command' }
  | { readonly kind: 'option' }
  | { readonly kind: 'value'; readonly option: Option }
  | { readonly kind: 'argument'; readonly argument: Argument };

export interface Line {
  /** The command that the words lead to. */
  readonly command: Command;
  readonly wanted: Wanted;
  /** The finished part of the last word: `--to=` of `--to=bo`. */
  readonly prefix: string;
  /** The part that is being completed: `bo`. */
  readonly fragment: string;
  /** The last value of each option on the line, by long name. */
  readonly given: ReadonlyMap<string, string>;
}

/** An option as it is given and listed: its long name, if it has one. */
export function flagOf(option: Option): string {
  return option.long ?? option.short ?? option.flags;
}

export function takesValue(option: Option): boolean {
  return option.required || option.optional;
}

/** True if the option may be repeated. */
export function repeatable(option: Option): boolean {
  return option.variadic || option.parseArg !== undefined;
}

/** From the program down to this command. */
export function lineage(command: Command): readonly Command[] {
  return command.parent === null ? [command] : [...lineage(command.parent), command];
}

/** `['holdfast', 'node', 'list']` */
export const commandPath = (command: Command): string[] => lineage(command).map((one) => one.name());

export function visibleCommands(command: Command): readonly Command[] {
  return command.createHelp().visibleCommands(command);
}

/** The options of this command and of the program. */
export function optionsOf(command: Command): readonly Option[] {
  return lineage(command)
    .toReversed()
    .flatMap((one) => one.options)
    .filter((option) => !option.hidden);
}

/** Finds a subcommand by name or alias. */
export function childCalled(command: Command, word: string): Command | undefined {
  return command.commands.find((one) => one.name() === word || one.aliases().includes(word));
}

/** The default subcommand, such as `group` in `drill group web`. */
export function defaultChild(command: Command): Command | undefined {
  return DEFAULT_CHILDREN.get(command);
}

const DEFAULT_CHILDREN = new WeakMap<Command, Command>();

/** Adds a default subcommand and records it, because commander does not expose which one is the default. */
export function addDefaultChild(parent: CliCommand, name: string): CliCommand {
  const child = parent.command(name, { isDefault: true });
  DEFAULT_CHILDREN.set(parent, child);
  return child;
}

/** @param words everything after the name of the program; the last one is being written and may be empty. */
export function readLine(program: Command, words: readonly string[]): Line {
  const last = words.at(-1) ?? '';
  const given = new Map<string, string>();
  let command = program;
  let argumentsSeen = 0;
  let onlyArguments = false;
  /** The option whose value comes next. */
  let open: Option | undefined;
  for (const word of words.slice(0, -1)) {
    const dashed = word.startsWith('-') && word !== '-';
    if (open !== undefined && !(open.variadic && dashed)) {
      given.set(flagOf(open), word);
      if (!open.variadic) open = undefined;
    } else if (!onlyArguments && word === '--') {
      onlyArguments = true;
    } else if (!onlyArguments && dashed) {
      const { option, value } = optionAt(command, word);
      if (option !== undefined) given.set(flagOf(option), value ?? '');
      open = option !== undefined && takesValue(option) && value === undefined ? option : undefined;
    } else {
      const child = argumentsSeen === 0 ? childCalled(command, word) : undefined;
      if (child === undefined) argumentsSeen++;
      command = child ?? defaultChild(command) ?? command;
    }
  }
  const line = { command, given, prefix: '', fragment: last };
  const dashed = !onlyArguments && last.startsWith('-');
  if (open !== undefined && !(open.variadic && dashed)) return { ...line, wanted: { kind: 'value', option: open } };
  if (dashed) {
    const { option, value } = optionAt(command, last);
    if (value === undefined || option === undefined) return { ...line, wanted: { kind: 'option' } };
    const prefix = last.slice(0, last.length - value.length);
    return { ...line, prefix, fragment: value, wanted: { kind: 'value', option } };
  }
  if (argumentsSeen === 0 && visibleCommands(command).length > 0) return { ...line, wanted: { kind: 'command' } };
  const known = command.registeredArguments;
  const argument = known[argumentsSeen] ?? (known.at(-1)?.variadic ? known.at(-1) : undefined);
  return { ...line, wanted: argument === undefined ? { kind: 'option' } : { kind: 'argument', argument } };
}

/** Splits `--to=bob`. Global options may follow any command. */
function optionAt(command: Command, word: string): { option: Option | undefined; value: string | undefined } {
  const equals = word.startsWith('--') ? word.indexOf('=') : -1;
  const flag = equals === -1 ? word : word.slice(0, equals);
  const option = optionsOf(command).find((one) => one.long === flag || one.short === flag);
  return { option, value: equals === -1 ? undefined : word.slice(equals + 1) };
}
