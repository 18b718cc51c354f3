/** Looks up the document schema by path. */
import { parse } from 'yaml';
import * as z from 'zod';
import { suggestDuration } from '../duration.ts';
import { documentSchema } from './config.ts';
import type { Path } from './source.ts';

type Schema = z.core.$ZodType | undefined;

/** The keys that the schema knows for the mapping at `path`. */
export function knownKeys(path: Path): string[] {
  const schema = objectSchema(schemaAt(path));
  return schema === undefined ? [] : Object.keys(schema.shape);
}

export function isDuration(path: Path): boolean {
  return schemaAt(path) instanceof z.ZodPipe;
}

export function schemaAt(path: Path): Schema {
  let schema: Schema = documentSchema;
  for (const step of path) {
    const bare = unwrapped(schema);
    const options = bare instanceof z.ZodUnion ? bare.options : [bare];
    schema = options.map((option) => partOf(unwrapped(option), step)).find((part) => part !== undefined);
  }
  return unwrapped(schema);
}

function partOf(schema: Schema, step: PropertyKey): Schema {
  if (schema instanceof z.ZodArray) return typeof step === 'number' ? schema.element : undefined;
  if (schema instanceof z.ZodRecord) return schema.valueType;
  return objectSchema(schema)?.shape[String(step)];
}

function unwrapped(schema: Schema): Schema {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault) return unwrapped(schema.unwrap());
  return schema;
}

function objectSchema(schema: Schema): z.ZodObject | undefined {
  if (schema instanceof z.ZodObject) return schema;
  if (schema instanceof z.ZodUnion) return schema.options.map(objectSchema).find((option) => option !== undefined);
  return undefined;
}

/** @returns the first spelling that is valid at `path`. */
export function firstAccepted(path: Path, spellings: readonly (string | undefined)[]): string | undefined {
  return firstFitting(schemaAt(path), spellings);
}

/** @returns the first spelling that is a valid key of the record at `path`. */
export function firstAcceptedKey(path: Path, spellings: readonly (string | undefined)[]): string | undefined {
  const schema = schemaAt(path);
  const options = schema instanceof z.ZodUnion ? schema.options : [schema];
  return firstFitting(options.find((one) => one instanceof z.ZodRecord)?.keyType, spellings);
}

function firstFitting(schema: Schema, spellings: readonly (string | undefined)[]): string | undefined {
  if (schema === undefined) return undefined;
  return spellings.find((text) => text !== undefined && !text.includes('\n') && accepts(schema, text));
}

function accepts(schema: z.core.$ZodType, text: string): boolean {
  try {
    return z.safeParse(schema, parse(text, { stringKeys: true, logLevel: 'silent' })).success;
  } catch {
    return false;
  }
}

/** Candidate corrections for an invalid word. */
export function spellingsOf(word: string): readonly (string | undefined)[] {
  const lower = word.replace(/^[^=]*/, (name) => name.toLowerCase());
  return [
    lower,
    suggestDuration(word),
    `heartbeat:${word}`,
    lower.replaceAll(/ +/g, '-'),
    lower.replace(/[.,;]+$/, ''),
  ];
}
