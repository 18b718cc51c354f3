/** Numbers and booleans that were sent as text. */
import type * as z from 'zod';

/**
 * Converts text in `body` to the number or boolean that the schema wants there: shells and forms send text.
 * @returns whether it changed anything.
 */
export function coerceValues(body: unknown, issues: readonly z.core.$ZodIssue[]): boolean {
  let changed = false;
  for (const issue of issues) {
    const key = issue.path.at(-1);
    if (issue.code !== 'invalid_type' || key === undefined) continue;
    const parent = valueAt(body, issue.path.slice(0, -1));
    const coerced = coerce(issue.expected, Reflect.get(Object(parent), key));
    if (coerced === undefined) continue;
    Reflect.set(Object(parent), key, coerced);
    changed = true;
  }
  return changed;
}

/** @returns the value at this path of a body, or undefined. */
export function valueAt(body: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>((part, step) => Reflect.get(Object(part), step), body);
}

function coerce(expected: string, value: unknown): number | boolean | undefined {
  if (typeof value !== 'string' && typeof value !== 'number') return undefined;
  const text = String(value).trim();
  if (expected === 'boolean') return switchOf(text);
  const isNumber = (expected === 'number' || expected === 'int') && /^-?\d{1,15}(\.\d+)?$/.test(text);
  return isNumber ? Number(text) : undefined;
}

/** @returns true for `yes`, `on`, `1`, …; undefined for a text that means neither on nor off. */
export function switchOf(text: string): boolean | undefined {
  if (/^(1|true|yes|on)$/i.test(text)) return true;
  return /^(0|false|no|off)$/i.test(text) ? false : undefined;
}
