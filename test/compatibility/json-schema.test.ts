import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import * as z from 'zod';
import { dereferenced, fieldsOf, rejections, type Schema } from './json-schema.ts';

const json = (schema: z.ZodType) => z.toJSONSchema(schema, { io: 'input' }) as Schema;
const narrow = json(z.strictObject({ kind: z.enum(['a']), list: z.array(z.string().max(3)) }));
const wide = json(
  z.object({ kind: z.enum(['a', 'b']), list: z.array(z.string().nullable()).optional(), more: z.number().optional() }),
);

test('a wider schema rejects nothing, and a narrower one names each restriction', () => {
  deepEqual(rejections(narrow, wide, 'forbidden'), []);
  deepEqual(rejections(wide, narrow, 'dropped'), [
    '.list: required',
    '.kind: value b',
    '.list[]: maxLength',
    '.list[]: type null',
    '.more: unknown',
  ]);
});

test('an object that is not strict may drop unknown fields', () => {
  const [writer, reader] = [json(z.object({ more: z.number() })), json(z.object({}))];
  deepEqual(rejections(writer, reader, 'dropped'), []);
  deepEqual(rejections(writer, reader, 'forbidden'), ['.more: unknown']);
});

test('fields are listed through references', () => {
  const schema = {
    type: 'object',
    required: ['id'],
    properties: { id: { $ref: '#/$defs/id' } },
    $defs: { id: { type: 'string' } },
  };
  deepEqual(fieldsOf(dereferenced(schema)), [': object', '.id: required', '.id: string']);
});
