/** `--reason` of a move, drain or stop. */
import { MAX_PAUSE_REASON } from '../schemas/limits.ts';
import { CliError, EXIT } from './exit.ts';

export const REASON_OPTION = ['--reason <text>', 'the reason, which `why`, the events and the audit log show'] as const;

/** @throws {CliError} `usage` if the reason is blank or too long. */
export function reasonOption(text: string | undefined): string | undefined {
  const reason = text?.trim();
  if (reason === undefined || (reason !== '' && reason.length <= MAX_PAUSE_REASON)) return reason;
  throw new CliError(EXIT.usage, `--reason: it has ${reason.length} characters`, {
    next: `give 1 to ${MAX_PAUSE_REASON} characters, or omit --reason`,
  });
}
