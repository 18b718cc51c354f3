import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_DETAIL_LENGTH } from '../../schemas/limits.ts';
import { newEvent, paramsOf } from './index.ts';

test('the code gives kind and severity, and the parameters do not repeat the subject', () => {
  const event = newEvent(1, 'node.lost/agent-exited', { node: 'alice', forMs: 5 });
  deepEqual([event.kind, event.severity, event.node], ['node.lost', 'error', 'alice']);
  deepEqual(paramsOf(event, 'node.lost/agent-exited'), { forMs: 5 });
  equal(paramsOf(event, 'node.lost'), undefined);
});

test('parameters are bounded, well-formed and without the output of a resource', () => {
  const { params } = newEvent(1, 'group.failed-on-node', { reason: '😀'.repeat(MAX_DETAIL_LENGTH), output: 'log' });
  deepEqual(Object.keys(params), ['reason']);
  deepEqual([params.reason.length, params.reason.isWellFormed()], [MAX_DETAIL_LENGTH, true]);
});
