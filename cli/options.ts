/** Options that several commands share. */
import { parseDuration, suggestDuration } from '../schemas/duration.ts';
import { CliError, EXIT } from './exit.ts';
import type { Io } from './io.ts';

export const DEFAULT_WAIT = '60s';

/** Collects the values of an option that may be repeated. */
export const append = (value: string, before: readonly string[]) => [...before, value];

/** @throws {CliError} `usage` */
export function durationOption(text: string, option: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return ms;
  const meant = suggestDuration(text);
  throw new CliError(EXIT.usage, `${option}: “${text}” is not a duration`, {
    next: meant === undefined ? 'write it with its unit: 500ms, 30s, 5m' : `did you mean ${meant}?`,
  });
}

export const CONFIRM = ['--confirm <cluster>', 'the name of the cluster, to skip the confirmation prompt'] as const;

/**
 * Commands that destroy a cluster's data make the operator repeat its name. Call this before the first request.
 * @throws {CliError} if `--confirm` names another cluster.
 */
export function checkConfirmation(name: string, given: string | undefined): void {
  if (given !== undefined && given !== name)
    throw new CliError(EXIT.usage, `--confirm ${given} is not the name of the cluster, ${name}; nothing was changed`);
}

/**
 * Prompts for the cluster's name.
 * @param what the action, as a sentence without a full stop.
 * @param lines its consequences.
 * @throws {CliError} without a terminal, or if the name is wrong.
 */
export async function askForName(io: Io, name: string, what: string, lines: readonly string[]): Promise<void> {
  if (!io.mayAsk)
    throw new CliError(EXIT.usage, `${what}, and there is no terminal to ask; nothing was changed`, {
      lines,
      next: `run the same command with --confirm ${name}`,
    });
  io.note([`${what}:`, ...lines].join('\n'));
  const answer = await ask(io, 'Type the name of the cluster to continue: ');
  if (answer.trim() !== name) throw new CliError(EXIT.refused, `that is not “${name}”; nothing was changed`);
}

/** @throws {CliError} unless the operator answers yes. */
export async function askToContinue(io: Io, question: string): Promise<void> {
  const answer = await ask(io, `${question} [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError(EXIT.refused, 'Nothing was changed');
}

/** Ctrl-C and Ctrl-D count as an empty answer. */
function ask(io: Io, question: string): Promise<string> {
  return io.ask(question).catch((error: unknown) => {
    if (error instanceof Error && error.name === 'AbortError') return '';
    throw error;
  });
}
