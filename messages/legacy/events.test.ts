import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { withCode } from './events.ts';

const finished = (type, state, scheduled) => ['operation.finished', { type, state, scheduled }];

for (const [kind, detail, expected, parameters] of [
  ['node.lost', 'no report for 4001 ms', 'node.lost'],
  ['node.refuses', 'could start nothing: the disk is full', 'node.refuses/all'],
  ['node.refuses', 'nginx.service is not installed', 'node.refuses'],
  ['config.applied', 'revision 2: renamed from web-1', 'config.applied/renamed', { from: 'web-1' }],
  ['operation.finished', 'move succeeded: runs on bob (op_1)', ...finished('move', 'succeeded', false)],
  ['operation.finished', 'scheduled drill failed: bob is lost (op_1)', ...finished('drill', 'failed', true)],
  ['operation.finished', 'trial failed: not confirmed (op_1)', ...finished('trial', 'failed', false)],
  ['operation.finished', 'scheduled operation failed: drill will not happen (op_1)', 'operation.finished/lost'],
])
  test(`a stored text gets its code: ${detail}`, () => {
    const { code, params } = withCode({ kind, detail });
    deepEqual([code, params], [expected, parameters]);
  });

test('the text of an event with a code is not read', () => {
  const event = { kind: 'node.refuses', code: 'node.refuses', detail: 'could start nothing: output of a script' };
  equal(withCode(event), event);
});
