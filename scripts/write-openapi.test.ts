import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Validator } from '@seriousme/openapi-schema-validator';
import { documentedRoutes } from '../schemas/api/routes.ts';
import { openapi, openapiText } from './write-openapi.ts';

test('the generated document is valid OpenAPI 3.1', async () => {
  const { valid, errors } = await new Validator().validate(JSON.parse(openapiText()));
  ok(valid, JSON.stringify(errors));
});

test('every operation has a name of its own and a summary', () => {
  const described = documentedRoutes().map(([id, { summary }]) => ({ id, summary }));
  equal(new Set(described.map(({ id }) => id)).size, described.length);
  deepEqual(
    described.filter(({ summary }) => summary === ''),
    [],
  );
});

test('every reference resolves', () => {
  const { components } = openapi();
  const names = new Set([...openapiText().matchAll(/"#\/components\/schemas\/(\w+)"/g)].map(([, name]) => name));
  deepEqual(
    [...names].filter((name) => name === undefined || !(name in components.schemas)),
    [],
  );
});
