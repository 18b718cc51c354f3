/** Standard output with `--json`. A command that fails after it has a result still prints only one object. */
import { redactSecrets } from '../schemas/secrets.ts';
import { Refused } from './client/client.ts';
import { type CliError, EXIT } from './exit.ts';
import type { Io } from './io.ts';
import { jsonText } from './text/format.ts';

/** By `io.exit`, which all copies of one command's `Io` share. */
const pending = new WeakMap<Io['exit'], { result?: unknown }>();

/** Defers the result of `printJson` until `finishJson`. Not for commands that print a stream of objects. */
export function deferJson(io: Io): void {
  pending.set(io.exit, {});
}

export function printJson(io: Io, value: unknown): void {
  const deferred = pending.get(io.exit);
  if (deferred !== undefined && deferred.result === undefined) deferred.result = value;
  else {
    finishJson(io);
    io.data(jsonText(value));
  }
}

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** For a wait that follows a change: if an error or a signal ends the wait, the change's result is still printed. */
export async function preservingResult<T>(io: Io, result: object, wait: Promise<T>): Promise<T> {
  const flush = (signal: NodeJS.Signals) => {
    io.data(jsonText(result));
    process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.once(signal, flush);
  try {
    return await wait;
  } catch (error) {
    printJson(io, result);
    throw error;
  } finally {
    for (const signal of SIGNALS) process.off(signal, flush);
  }
}

/** Prints the deferred result. An error is added to it, or else is printed as an object of its own. */
export function finishJson(io: Io, error?: CliError): void {
  const result = pending.get(io.exit)?.result;
  pending.delete(io.exit);
  // holdfast/local-status/v1 may have an `error` of its own
  if (error !== undefined && !Object.hasOwn(result ?? {}, 'error'))
    io.data(jsonText({ ...(result ?? { schema: 'holdfast/error/v1' }), error: errorFields(error) }));
  else if (result !== undefined) io.data(jsonText(result));
}

function errorFields(error: CliError) {
  const { exit, message, lines, next, errors } = error;
  const problem = error instanceof Refused ? error.problem : undefined;
  return {
    code: problem?.code ?? ERROR_CODES[exit] ?? 'failed',
    exit,
    message: redactSecrets(message),
    details: lines.map((line) => redactSecrets(line)),
    next: next === undefined ? undefined : redactSecrets(next),
    errors: errors ?? problem?.errors,
  };
}

/** For errors without a problem document of the coordinator. */
const ERROR_CODES: Readonly<Partial<Record<CliError['exit'], string>>> = {
  [EXIT.wouldBeDown]: 'would-be-down',
  [EXIT.usage]: 'usage',
  [EXIT.badConfiguration]: 'invalid-configuration',
  [EXIT.unreachable]: 'unreachable',
  [EXIT.internal]: 'internal',
  [EXIT.tryAgain]: 'try-again',
  [EXIT.notAllowed]: 'not-allowed',
  [EXIT.notSetUp]: 'not-set-up',
  [EXIT.unsafe]: 'unsafe',
  [EXIT.outcomeUnknown]: 'outcome-unknown',
  [EXIT.timedOut]: 'timed-out',
};
