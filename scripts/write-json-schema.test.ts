import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { MAX_PREFERENCES, MAX_RELATED_GROUPS } from '../schemas/limits.ts';
import { RESOURCE_KINDS } from '../schemas/resources/index.ts';
import { jsonSchemaPath, jsonSchemaText } from './write-json-schema.ts';

it('the committed JSON Schema is up to date; `npm run schema` regenerates it', () => {
  assert.equal(readFileSync(jsonSchemaPath, 'utf8'), jsonSchemaText());
});

it('the JSON Schema requires exactly one type per resource, and rejects unknown keys', () => {
  const schema = JSON.parse(jsonSchemaText());
  const resource = schema.properties.groups.additionalProperties.properties.resources.items;
  assert.deepEqual(
    resource.oneOf,
    RESOURCE_KINDS.map((kind) => ({ required: [kind] })),
  );
  assert.equal(resource.additionalProperties, false);
  assert.equal(schema.additionalProperties, false);
  assert.deepEqual(schema.required, ['cluster', 'nodes']);
});

it('the JSON Schema publishes the limits that a document must meet', () => {
  const text = jsonSchemaText();
  assert.ok(!text.includes(String(Number.MAX_SAFE_INTEGER)));
  const group = JSON.parse(text).properties.groups.additionalProperties.properties;
  for (const rule of ['after', 'with', 'apart', 'near'])
    assert.equal(group[rule].anyOf[1].maxItems, MAX_RELATED_GROUPS);
  assert.equal(group.prefer.anyOf[1].maxItems, MAX_PREFERENCES);
});
