/** Finds the completions of an unfinished command line. The scripts of the shells only show them. */
import type { Command } from 'commander';
import type { ConnectionOptions } from '../client/context.ts';
import { oneLine } from '../text/format.ts';
import { defaultChild, flagOf, type Line, optionsOf, readLine, repeatable, visibleCommands } from './line.ts';
import { type NameKind, type Suggestion, sourceOf } from './values.ts';

/** Gets names from the coordinator; a parameter, so that tests need none. */
type AskNames = (kind: NameKind, options: ConnectionOptions) => Promise<readonly Suggestion[]>;

interface Completion {
  /** `files` and `directories` leave the completion to the shell. */
  readonly kind: 'words' | 'files' | 'directories';
  readonly suggestions: readonly Suggestion[];
}

/** @param words everything after the name of the program; the last one is being written and may be empty. */
export async function complete(program: Command, words: readonly string[], ask: AskNames): Promise<Completion> {
  const line = readLine(program, words);
  const found = await candidates(line, ask);
  const suggestions = found.suggestions
    .filter(({ value }) => value.startsWith(line.fragment))
    .map((one) => ({ ...one, value: line.prefix + one.value }));
  return { ...found, suggestions };
}

async function candidates(line: Line, ask: AskNames): Promise<Completion> {
  const { command, wanted } = line;
  switch (wanted.kind) {
    case 'command': {
      const commands = visibleCommands(command).flatMap((one) =>
        // aliases are offered only after the first character
        [one.name(), ...(line.fragment === '' ? [] : one.aliases())].map((value) => ({
          value,
          description: one.description(),
        })),
      );
      const child = defaultChild(command);
      const [argument] = child?.registeredArguments ?? [];
      if (child === undefined || argument === undefined) return words(commands);
      const { suggestions } = await candidates(
        { ...line, command: child, wanted: { kind: 'argument', argument } },
        ask,
      );
      return words([...suggestions, ...commands]);
    }
    case 'option':
      return words(options(line));
    case 'value':
    case 'argument': {
      const source = sourceOf(command, wanted.kind === 'value' ? wanted.option : wanted.argument);
      if (source === undefined || source.kind === 'free') return words([]);
      if (source.kind === 'names') return words(await ask(source.of, connection(line)));
      return source.kind === 'fixed' ? words(source.suggestions) : { kind: source.kind, suggestions: [] };
    }
    default:
      return wanted satisfies never;
  }
}

const words = (suggestions: readonly Suggestion[]): Completion => ({ kind: 'words', suggestions });

function options({ command, given }: Line): Suggestion[] {
  const open = optionsOf(command)
    .filter((option) => repeatable(option) || !given.has(flagOf(option)))
    .filter((option) => flagOf(option) !== '--version' || command.parent === null);
  const listed = open.map((option) => ({ value: flagOf(option), description: option.description }));
  return [...listed, { value: '--help', description: 'explain this command' }];
}

/** The connection options on the command line. */
function connection({ given }: Line): ConnectionOptions {
  const [url, cluster, tokenFile, stateDir] = ['--url', '--cluster', '--token-file', '--state-dir'].map((one) =>
    given.get(one),
  );
  return { url, cluster, tokenFile, stateDir, context: given.get('--context') };
}

/** The format that the scripts read: the kind, then `VALUE<tab>DESCRIPTION` for each suggestion. */
export function completionText({ kind, suggestions }: Completion): string {
  const lines = suggestions.map(({ value, description }) =>
    description === undefined ? value : `${value}\t${oneLine(description)}`,
  );
  return [kind, ...lines].join('\n');
}
