/** Converts old names into valid Holdfast names. */

import { MAX_NAME_LENGTH } from '../schemas/limits.ts';
import { distinctBy } from './collections.ts';

/** Lower case, with a letter or digit at both ends. */
export function plainName(old: string, length = MAX_NAME_LENGTH): string {
  const words = old
    .slice(0, 4 * length)
    .toLowerCase()
    .replace(/[^a-z0-9._-]+/g, '-');
  const name = words
    .replace(/^[._-]+/, '')
    .slice(0, length)
    .replace(/[._-]+$/, '');
  return name === '' ? 'unnamed' : name;
}

export const isSameHost = (one: string, other: string | undefined) => one.toLowerCase() === other?.toLowerCase();
export const distinctHosts = (names: readonly string[]) => distinctBy(names, (name) => name.toLowerCase());

/** Allocates unique names: the second `web` becomes `web-2`. */
export class Names {
  /** How often each name was requested. */
  readonly #taken = new Map<string, number>();

  take(old: string): string {
    const wanted = plainName(old);
    let name = wanted;
    let count = this.#taken.get(wanted) ?? 1;
    while (this.#taken.has(name)) {
      const suffix = `-${++count}`;
      name = plainName(wanted, MAX_NAME_LENGTH - suffix.length) + suffix;
    }
    this.#taken.set(name, 1).set(wanted, count);
    return name;
  }
}
