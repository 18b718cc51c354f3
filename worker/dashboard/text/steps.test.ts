import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { stepsOf } from './incidents.ts';

test('a failed resource is named with its group if the incident has several', () => {
  const at = '2026-11-22T09:00:00.000Z';
  const failed = { at, kind: 'resource.failed', severity: 'error', node: 'bob', resource: 'ip', detail: 'x' } as const;
  const texts = (...groups: string[]) =>
    stepsOf(groups.map((group, index) => ({ ...failed, group, seq: index + 1 }))).map(({ text }) => text);
  deepEqual(texts('db'), ['ip fails on bob: x']);
  deepEqual(texts('db', 'web'), ['ip of db fails on bob: x', 'ip of web fails on bob: x']);
});
