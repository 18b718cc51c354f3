/** Parts of sentences. */

/** `1 node`, `2 nodes` */
export function count(number: number, noun: string): string {
  return `${number} ${noun}${number === 1 ? '' : 's'}`;
}

/** Longer lists do not fit on a terminal line. */
const SHOWN = 8;

/** The first names, and the number of the others. */
export function firstNames(names: readonly string[], shown = SHOWN, separator = ', '): string {
  const more = names.length - shown;
  return `${names.slice(0, shown).join(separator)}${more > 0 ? ` and ${more} more` : ''}`;
}

/** Like {@link firstNames}, but a single further name is shown instead of counted. */
export const someOf = (names: readonly string[], separator = ' ', shown = SHOWN): string =>
  firstNames(names, names.length === shown + 1 ? names.length : shown, separator);

/** `a, b and c`, or `a, b or c`. */
export const namesText = (names: readonly string[], last: 'and' | 'or' = 'and'): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} ${last} ${names.at(-1)}`;

/** The state of a group as a predicate: `is waiting`, `has failed`. */
export const stateText = (state: string) => (state === 'failed' ? 'has failed' : `is ${state}`);

/** A reason as a suffix, `: no disk`. Empty without a reason. */
export const because = (reason: string | undefined) => (reason === undefined ? '' : `: ${reason}`);

/**
 * Reformats the timestamps inside a text that have exactly the form that Holdfast writes.
 * @param quoted an operator's reason or a resource's output within the text. Its timestamps stay as they are.
 */
export function withTimestamps(text: string, format: (at: string) => string, quoted = ''): string {
  return text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, (at) =>
    new Date(at).toJSON() === at && !quoted.includes(at) ? format(at) : at,
  );
}

/** @returns the value as one word of a POSIX shell; quoted where it has to be, such as `'srv-my\x2ddata.mount'`. */
export function shellWord(value: string): string {
  return /^[A-Za-z0-9_.,:/=@%+-]+$/.test(value) ? value : `'${value.replaceAll("'", `'\\''`)}'`;
}
