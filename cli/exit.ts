/** Exit codes, and the error that ends a command with one. */
import type { ProblemError } from '../schemas/api/problem.ts';

export const EXIT = {
  ok: 0,
  /** Refused, failed or cancelled. */
  refused: 1,
  /** Only with `--detailed-exitcode` of `plan` and `import`. */
  planChanges: 2,
  /** Only of `simulate`, `drill` and `--safe`: a group would not be served. */
  wouldBeDown: 3,
  usage: 64,
  badConfiguration: 65,
  unreachable: 69,
  /** A bug. The agent also exits with this code when it loses its guard. */
  internal: 70,
  /** The command succeeded, but its output could not be written. */
  unwritten: 74,
  tryAgain: 75,
  notAllowed: 77,
  notSetUp: 78,
  /** Refused until a risk is accepted by its name. */
  unsafe: 107,
  /** The request was sent and not answered: it may still be carried out. */
  outcomeUnknown: 112,
  timedOut: 124,
} as const;
export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Ends the command with an exit code. The message says what failed and why; `next` says what to do about it. */
export class CliError extends Error {
  readonly exit: ExitCode;
  readonly next: string | undefined;
  /** Lines that belong to the message, such as the places in a document. */
  readonly lines: readonly string[];
  /** The errors in a document, for `--json`. */
  readonly errors: readonly ProblemError[] | undefined;

  constructor(
    exit: ExitCode,
    message: string,
    options: {
      next?: string | undefined;
      lines?: readonly string[];
      errors?: readonly ProblemError[];
      cause?: unknown;
    } = {},
  ) {
    super(message, { cause: options.cause });
    this.name = 'CliError';
    this.exit = exit;
    this.next = options.next;
    this.lines = options.lines ?? [];
    this.errors = options.errors;
  }
}

/** @returns undefined if the attempt fails with a CliError that the caller expects; by default with any. */
export function orUndefined<T>(attempt: Promise<T>, isExpected = (_: CliError) => true): Promise<T | undefined> {
  return attempt.catch((error: unknown) => {
    if (error instanceof CliError && isExpected(error)) return undefined;
    throw error;
  });
}

/** Formats an error for standard error. */
export function errorText(error: CliError): string {
  const sentence = /[.!?]$/.test(error.message) ? error.message : `${error.message}.`;
  const next = error.next === undefined ? [] : [`Next: ${error.next}`];
  return [`Error: ${sentence}`, ...error.lines, ...next].join('\n');
}

const READ_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EISDIR: 'it is a directory',
  ENOTDIR: 'a part of its path is not a directory',
  ENAMETOOLONG: 'its name is too long',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
};

/** Explains why a file could not be read. */
export function whyUnreadable(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? String(error.code) : undefined;
  return code === undefined ? String(error) : (READ_ERRORS[code] ?? code);
}

export const unreadable = (file: string, cause: unknown) =>
  new CliError(EXIT.usage, `cannot read ${file}: ${whyUnreadable(cause)}`, { cause });
