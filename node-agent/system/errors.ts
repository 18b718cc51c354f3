/** @returns the errno name of a system error. */
export function errnoOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

/** @returns what `act` returns; `otherwise` where it throws one of these system errors. */
export function tolerating<T, U>(codes: readonly string[], act: () => T, otherwise: U): T | U {
  try {
    return act();
  } catch (error) {
    if (codes.includes(errnoOf(error) ?? '')) return otherwise;
    throw error;
  }
}

/** A `catch` handler that turns errors of this class, or with one of these codes, into undefined. */
export function ignoring(expected: readonly string[] | (new (...args: never[]) => Error)) {
  return (error: unknown): undefined => {
    const isExpected =
      typeof expected === 'function' ? error instanceof expected : expected.includes(errnoOf(error) ?? '');
    if (!isExpected) throw error;
  };
}

/** The message of an error, or else its code: the AggregateError of a failed connect has no message. */
export function textOf(error: unknown): string {
  return error instanceof Error ? error.message || (errnoOf(error) ?? error.name) : String(error);
}
