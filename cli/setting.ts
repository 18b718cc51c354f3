/** The context of a command: input and output, and a connection to the coordinator on demand. */

import { Command } from 'commander';
import { DEFAULT_STATE_DIR } from '../node-agent/state/index.ts';
import { Client } from './client/client.ts';
import { type Connection, type ConnectionOptions, connectionFrom, readingConnectionFrom } from './client/context.ts';
import { ioWithContext } from './client/named-contexts.ts';
import { checkDirectory } from './input-file.ts';
import type { Io } from './io.ts';
import { deferJson, printJson } from './json-output.ts';
import { refuseMisplacedSecrets } from './misplaced-secrets.ts';
import { jsonText, table } from './text/format.ts';

export interface Setting {
  readonly io: Io;
  readonly json: boolean;
  readonly options: ConnectionOptions;
  /** The local node's state directory. */
  readonly stateDir: string;
  /** @throws {CliError} `notSetUp` if no coordinator is named. */
  readonly connect: () => Promise<Client>;
  /** Connects if necessary, and calls a route. */
  readonly call: Client['call'];
  /** For read-only commands, which need no token on a node. @throws {CliError} as `connect`. */
  readonly connectToRead: () => Promise<Client>;
}

/** An option of every read-only command. */
export const NODE_HERE = [
  '--state-dir <dir>',
  'state directory of the local node: its key is used when no token is given, and its agent is queried when the coordinator does not answer',
  DEFAULT_STATE_DIR,
] as const;

/** Commands that print one object a line with `--json`, each at once. */
const STREAMS = ['events', 'watch'];

/** @returns an adapter from a function of setting, arguments and options to a commander action. */
export function actionsWith(terminal: Io) {
  return <Given extends unknown[]>(act: (setting: Setting, ...given: Given) => void | Promise<void>) =>
    async (...words: unknown[]): Promise<void> => {
      // commander passes the command itself last
      const command = words.pop() as Command;
      const options = command.optsWithGlobals<ConnectionOptions & { readonly json?: boolean }>();
      const io = ioWithContext(terminal, options.context);
      const { json = false, stateDir = DEFAULT_STATE_DIR } = options;
      if (json && !STREAMS.includes(command.name())) deferJson(io);
      // `join` creates the directory, and has its own error and exit code
      if (command.name() !== 'join') await checkDirectory('--state-dir', options.stateDir);
      await checkDirectory('--data', options.data);
      refuseMisplacedSecrets(command, io.env);
      const clientFor = (connection: Connection) => {
        refuseMisplacedSecrets(command, io.env, connection.token);
        return new Client(connection);
      };
      // connects once: a token on standard input cannot be read twice
      let client: Client | undefined;
      const connect = async () => (client ??= clientFor(await connectionFrom(options, io)));
      const call: Client['call'] = async (id, ...input) => (await connect()).call(id, ...input);
      const connectToRead = async () => clientFor(await readingConnectionFrom(options, io));
      await act({ io, json, options, stateDir, connect, call, connectToRead }, ...(words as Given));
    };
}

/** A command of `holdfast`. Its subcommands are of this class too. */
export class CliCommand extends Command {
  /** `help` is handled as `--help`, so that it is not a command of each family. */
  override createCommand(name?: string): CliCommand {
    return new CliCommand(name).helpCommand(false);
  }

  /** Ends the help with a blank line and this text: details and examples. */
  epilogue(text: string): this {
    return this.addHelpText('after', `\n${text.trimStart()}`);
  }
}

/** Adds a command, or a family of commands, to the program. */
export type Register = (program: CliCommand, action: ReturnType<typeof actionsWith>) => void;

export { printJson };

/** Prints a result: with `--json` the object, else the text. */
export function print({ io, json }: Setting, value: unknown, text: string): void {
  if (json) printJson(io, value);
  else io.data(text);
}

export function printDone(setting: Setting, detail: string): void {
  print(setting, { schema: 'holdfast/done/v1', detail }, detail);
}

/** Prints a list: the object with `--json`, otherwise a table or `ifEmpty`. */
export function printTable(
  setting: Setting,
  value: unknown,
  header: readonly string[],
  rows: readonly (readonly string[])[],
  ifEmpty: string,
): void {
  if (setting.json || rows.length > 0) print(setting, value, table(header, rows));
  else setting.io.note(ifEmpty);
}

/**
 * Prints what the coordinator answers only once, such as a secret.
 * @param sent the whole answer, for `--json`. @param ifLost what to do if it cannot be written.
 * @returns whether the output is text for a person, which may be followed by more.
 */
export async function printSecret(
  { io, json }: Setting,
  text: string,
  sent: unknown,
  ifLost: string,
): Promise<boolean> {
  await io.once(json ? jsonText(sent) : text, ifLost);
  return !json;
}
