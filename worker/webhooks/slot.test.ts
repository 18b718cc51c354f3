import { deepEqual, equal, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { Status } from '../../schemas/api/api.ts';
import type { Notice } from '../../schemas/api/webhook.ts';
import { clusterWith, db } from '../../schemas/testing/status.ts';
import { attentionAfterMs, judge } from './attention.ts';
import { endsAlarm, subjectOf } from './formats/alarm.ts';

const at = '2026-11-22T09:00:00.000Z';
const notice = (fields: Partial<Notice>) =>
  ({ cluster: 'shop', seq: 1, at, severity: 'error', detail: '', ...fields }) as Notice;

test('an overdue slot alerts at once, and only its release resolves the alarm', () => {
  const [overdue, released, returned] = ['slot.overdue', 'slot.released', 'node.returned'].map((kind) =>
    notice({ kind, node: 'bob' }),
  );
  equal(attentionAfterMs(overdue), 0);
  ok(endsAlarm(released.kind));
  equal(subjectOf(released), subjectOf(overdue));
  notEqual(subjectOf(returned), subjectOf(overdue));
});

test('an instance that starts slowly under the maintenance slot alerts only when the slot is overdue', () => {
  const verdict = (node: string, overdue: boolean) => {
    const nodes = { alice: { state: 'running' }, bob: { state: 'starting' } };
    const status = {
      ...clusterWith({ ...db, state: 'degraded', owner: null, everywhere: { nodes } }),
      slot: { node, overdue },
    } as Status;
    return judge(notice({ kind: 'group.degraded', group: 'db' }), status, Date.parse(at) + 600_000).kind;
  };
  deepEqual([verdict('bob', false), verdict('bob', true), verdict('alice', false)], ['wait', 'alert', 'alert']);
});
