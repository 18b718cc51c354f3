/**
 * Writes docs/schema/config.v1.json, which lets editors complete and check a configuration document while it is being written.
 * Generated from the same schema that the product reads documents with; a test fails when the committed file is out of date.
 *
 * @example npm run schema
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import { documentSchema, groupSchema, resourceSchema } from '../schemas/document/config.ts';
import { RESOURCE_KINDS } from '../schemas/resources/index.ts';

export const jsonSchemaPath = resolve(import.meta.dirname, '../docs/schema/config.v1.json');

/** The schema as editors are given it. */
export function configurationJsonSchema() {
  return z.toJSONSchema(documentSchema, {
    target: 'draft-7',
    io: 'input',
    override({ zodSchema, jsonSchema }) {
      // zod drops the defaults of transformed values, such as durations
      const known = z.globalRegistry.get(zodSchema);
      if (known !== undefined && 'default' in known) jsonSchema.default = known.default;
      // zod gives an unbounded integer the range of JavaScript's safe integers, which is not the range of the key
      if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
      if (zodSchema === documentSchema)
        jsonSchema.patternProperties = {
          '^x-': { description: 'Ignored. Use it to define YAML anchors (`x-common: &common`, `<<: *common`).' },
        };
      if (zodSchema === groupSchema)
        Object.assign(jsonSchema, { if: { required: ['onStart'] }, else: { required: ['resources'] } });
      // zod has the resource types as optional keys, but the document check requires exactly one
      if (zodSchema === resourceSchema) jsonSchema.oneOf = RESOURCE_KINDS.map((kind) => ({ required: [kind] }));
    },
  });
}

/** @returns the text of the file, ending with a line break. */
export function jsonSchemaText(): string {
  return `${JSON.stringify({ ...configurationJsonSchema(), title: 'Holdfast cluster configuration, version 1' }, null, 2)}\n`;
}

if (import.meta.main) {
  mkdirSync(dirname(jsonSchemaPath), { recursive: true });
  writeFileSync(jsonSchemaPath, jsonSchemaText());
}
