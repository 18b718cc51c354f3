/** Derives values at and beyond the limits of a JSON Schema. */
import type { Schema } from './description.ts';

interface Variation {
  /** The path of the changed part: `.move.0.group`. */
  readonly place: string;
  readonly part: unknown;
  readonly value: unknown;
}

/** These reveal limits that the schema lacks. */
const TEXTS = ['', ' ', 'Not a name', '-a', 'constructor', 'administrator'];
const UNLIMITED = 3_000;

const around = (min: number, max: number) => [min - 1, min, max, max + 1];

function replacements(schema: Schema, example: unknown): unknown[] {
  if (schema.enum !== undefined) return [...schema.enum, 'other'];
  if (typeof example === 'boolean') return [!example, 'other'];
  if (typeof example === 'number') {
    const { exclusiveMinimum = -UNLIMITED, minimum = exclusiveMinimum + 1, maximum = Number.MAX_SAFE_INTEGER } = schema;
    return [...around(minimum, maximum), minimum + 0.5];
  }
  const { minLength = 0, minItems = minLength, maxLength = UNLIMITED, maxItems = maxLength } = schema;
  const lengths = around(minItems, maxItems).filter((length) => length >= 0);
  if (Array.isArray(example)) return lengths.map((length) => Array(length).fill(example[0]));
  if (typeof example !== 'string') return [{}, { ...Object(example), surplus: 1 }];
  return [...new Set([...TEXTS, ...lengths.map((length) => example.padEnd(length, example.at(-1)).slice(0, length))])];
}

/** Copies of a valid example, each with one part replaced or removed. */
export function* variations(schema: Schema, example: unknown): Generator<Variation> {
  const type = Array.isArray(example) ? 'array' : typeof example === 'number' ? 'integer' : typeof example;
  const own = schema.anyOf?.find((one) => one.type === type) ?? schema;
  for (const part of replacements(own, example)) yield { place: '', part, value: part };
  if (typeof example !== 'object' || example === null) return;
  for (const [key, child] of Object.entries(example)) {
    if (type === 'object') yield { place: `.${key}`, part: undefined, value: { ...example, [key]: undefined } };
    const inner = own.items ?? own.properties?.[key] ?? own.additionalProperties;
    for (const { place, part, value } of variations(typeof inner === 'object' ? inner : {}, child))
      yield { place: `.${key}${place}`, part, value: Object.assign(structuredClone(example), { [key]: value }) };
  }
}
