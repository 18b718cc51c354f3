/** What all commands share: their common options, and their errors. */

import { type Command, CommanderError } from 'commander';
import { VERSION } from '../node-agent/version.ts';
import { redactSecrets } from '../schemas/secrets.ts';
import { nearest } from '../schemas/spelling.ts';
import { misplaced, withHelp } from './command-suggestions.ts';
import { commandPath, defaultChild, readLine } from './completion/index.ts';
import { CliError, EXIT, errorText } from './exit.ts';
import { type Io, readable } from './io.ts';
import { finishJson } from './json-output.ts';
import { agentOptionsPlace } from './machine/environment.ts';
import { CliCommand } from './setting.ts';
import { asTyped } from './typed-arguments.ts';

const UNKNOWN_COMMAND = 'error: unknown command';

/** The program without its commands. */
export function emptyProgram(io: Io): CliCommand {
  const program = new CliCommand('holdfast');
  program
    .description('High availability for a handful of Linux machines')
    .version(VERSION, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'explain a command')
    .helpCommand(false)
    .option('--context <context>', 'a saved context (HOLDFAST_CONTEXT)')
    .option('--url <url>', 'the coordinator (HOLDFAST_URL)')
    .option('--cluster <name>', 'the cluster (HOLDFAST_CLUSTER)')
    .option('--token-file <file>', 'file with the token; - is standard input (HOLDFAST_TOKEN, HOLDFAST_TOKEN_FILE)')
    .option('--json', 'print one object with a `schema`, or one object a line')
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({
      writeOut: (text) => io.data(text.trimEnd()),
      writeErr: (text) => io.note(text.trimEnd()),
      outputError(text, write) {
        // `usage` adds similar commands
        if (!text.startsWith(UNKNOWN_COMMAND))
          write(redactSecrets(withoutArguments(text)).replace(/^error: /, 'Error: '));
      },
    })
    .showSuggestionAfterError()
    .exitOverride();
  return program;
}

/**
 * Runs one command.
 * @param args without the name of the program.
 * @returns the exit code.
 */
export async function runProgram(
  buildProgram: (io: Io) => Command,
  args: readonly string[],
  terminal: Io,
): Promise<number> {
  const io = readable(terminal);
  const program = buildProgram(io);
  const words = helpOfDefault(program, withHelp(program, asTyped(args)));
  let failure: CliError | undefined;
  try {
    await program.parseAsync([...words], { from: 'user' });
    return io.exit.code;
  } catch (error) {
    const place = words[0] === 'agent' ? agentOptionsPlace(io.env) : undefined;
    if (error instanceof CommanderError) {
      failure = usage(error, program, words, io);
      if (failure !== undefined && place !== undefined) io.note(place);
      return failure?.exit ?? EXIT.ok;
    }
    if (error instanceof CliError) {
      failure = error;
      io.note(errorText(error));
      return error.exit;
    }
    failure = new CliError(EXIT.internal, String(error), { next: 'this is a bug in Holdfast, please report it' });
    throw error;
  } finally {
    if (program.opts().json === true) finishJson(io, failure);
  }
}

/** Commander answers `drill web --help` with the help of `drill`; the options are those of `drill group`. */
function helpOfDefault(program: Command, words: readonly string[]): readonly string[] {
  if (!words.includes('--help') && !words.includes('-h')) return words;
  const { command } = readLine(program, [...words, '']);
  if (command.parent === null || defaultChild(command.parent) !== command) return words;
  return [...commandPath(command).slice(1), '--help'];
}

/** Commander lists all arguments if there are too many, and one may be a secret of any form. */
function withoutArguments(message: string): string {
  return message.replace(/^(error: too many arguments.*? but got \d+): .*\./s, '$1.');
}

/** Completes commander's message on standard error. @returns undefined if help or the version was requested. */
function usage(error: CommanderError, program: Command, args: readonly string[], io: Io): CliError | undefined {
  if (error.code === 'commander.helpDisplayed' || error.code === 'commander.version') return undefined;
  const { command } = readLine(program, [...args, '']);
  const path = commandPath(command).join(' ');
  const next = `${path} --help`;
  // a family without a command, such as `holdfast node`, has shown its help
  if (error.code === 'commander.help') return new CliError(EXIT.usage, `${path} needs a command`, { next });
  if (error.code === 'commander.unknownCommand') {
    const { word, meant = [], line } = misplaced(program, args) ?? {};
    io.note(redactSecrets(`Error: unknown command '${word}'`));
    if (line === undefined && meant.length > 0) io.note(`(Did you mean ${meant.join(', or ')}?)`);
    io.note(redactSecrets(`Next: ${line ?? next}`));
    return new CliError(EXIT.usage, `unknown command '${word}'`, { next: line ?? next });
  }
  if (error.code === 'commander.unknownOption' && !error.message.includes('Did you mean')) {
    const flag = /'(--[^'=]+)=/.exec(error.message)?.[1];
    const known = command.options.map((option) => option.long ?? '').filter((option) => option !== '');
    const meant = flag === undefined ? undefined : nearest(flag, known);
    if (meant !== undefined) io.note(`(Did you mean ${meant}?)`);
  }
  io.note(`Next: ${next}`);
  return new CliError(EXIT.usage, withoutArguments(error.message).replace(/^error: /, ''), { next });
}
