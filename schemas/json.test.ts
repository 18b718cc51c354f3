import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { parseJson } from './json.ts';

test('valid JSON is parsed, and invalid JSON gives undefined', () => {
  deepEqual(parseJson('{"a": [1, null]}'), { a: [1, null] });
  for (const text of ['', '{', '<html>', '{"a": 1} x']) equal(parseJson(text), undefined, text);
});
