import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Decision } from '../../schemas/api/decisions.ts';
import type { ClusterEvent, EventKind } from '../../schemas/events.ts';
import { incidentOf, type Span, timelineOf } from './incidents.ts';

const time = (seconds: number) => new Date(Date.UTC(2026, 0, 1) + seconds * 1_000).toISOString();
const event = (seq: number, kind: EventKind, more: Partial<ClusterEvent> = {}): ClusterEvent => ({
  seq,
  at: time(seq),
  kind,
  severity: 'info',
  group: 'web',
  detail: kind,
  ...more,
});
const grant: Decision = {
  seq: 1,
  group: 'web',
  kind: 'grant',
  node: 'bob',
  epoch: 2,
  cause: 'lease-expired',
  from: 'alice',
  at: time(5),
  reasons: [],
  candidates: [],
  lastRenewalAt: time(0.5),
  runningAt: time(9),
};

const expired = event(4, 'group.lease-expired', { node: 'alice' });
const spanOf = (opening: ClusterEvent, closing: ClusterEvent | null, signAt: string | null = null): Span => ({
  group: 'web',
  signAt,
  opening,
  closing,
});

test('an open incident has no length yet', () => {
  const incident = incidentOf(spanOf(event(1, 'group.failed'), null), []);
  deepEqual([incident.state, incident.closedAt, incident.outageMs], ['open', null, null]);
});

test('the outage counts from the last renewal of the owner before', () => {
  const span = spanOf(expired, event(9, 'group.running'));
  const incident = incidentOf(span, [grant]);
  deepEqual([incident.from, incident.to, incident.cause, incident.outageMs], ['alice', 'bob', 'lease-expired', 8_500]);
  match(incident.trigger, /^group\.lease-expired on alice: /);
});

test('an outage ends when the owner ran the group, not when the coordinator received the report', () => {
  const closing = event(9, 'group.running', { epoch: 2 });
  const span = spanOf(expired, closing);
  equal(incidentOf(span, [{ ...grant, runningAt: time(8.75) }]).outageMs, 8_250);
  equal(incidentOf(span, [{ ...grant, epoch: 3, runningAt: time(8.75) }]).outageMs, 8_500, 'of another grant');
});

test('without a new grant, the same owner runs the group again', () => {
  const span = spanOf(event(6, 'group.held', { node: 'bob' }), event(9, 'group.running'));
  const incident = incidentOf(span, []);
  deepEqual([incident.from, incident.to, incident.cause, incident.outageMs], ['bob', null, null, 3_000]);
});

test('if a second node failed to start the group, the outage counts from the first owner', () => {
  const span = spanOf(expired, event(9, 'group.running', { node: 'carol' }));
  const second: Decision = { ...grant, seq: 2, node: 'carol', from: 'bob', cause: 'released', lastRenewalAt: time(6) };
  const incident = incidentOf(span, [grant, second]);
  deepEqual([incident.from, incident.to, incident.outageMs], ['alice', 'carol', 8_500]);
});

test('an outage begins with the first failed resource', () => {
  const span = spanOf(event(6, 'group.failed-on-node'), event(9, 'group.running'), time(2));
  equal(incidentOf(span, []).outageMs, 7_000);
});

test('the timeline has the events of the group and of its nodes', () => {
  const span = spanOf(expired, event(9, 'group.running'));
  const { group: _, ...nodeLost } = event(3, 'node.lost', { node: 'alice' });
  const { group: __, ...other } = event(3, 'node.lost', { node: 'carol' });
  const events = [
    event(0, 'group.running'),
    nodeLost,
    other,
    event(4, 'resource.failed', { group: 'db', node: 'alice' }),
  ];
  const incident = incidentOf(span, [grant]);
  deepEqual(timelineOf(incident, [grant], events), [nodeLost]);
});

test('the timeline has no kind that released clients reject', () => {
  const opening = event(4, 'group.failed');
  for (const kind of ['invariant.broken', 'slot.overdue', 'resource.warning-cleared'] as const)
    deepEqual(timelineOf(incidentOf(spanOf(opening, null), []), [], [opening, event(5, kind)]), [opening]);
});

test('the timeline follows a group whose name changes meanwhile', () => {
  const renamed = (seq: number, group: string, from: string) =>
    event(seq, 'config.applied', { at: time(5), group, code: 'config.applied/renamed', params: { from } });
  const opening = event(4, 'group.failed', { group: 'old' });
  const [own, other] = [renamed(5, 'web', 'old'), renamed(6, 'old', 'web')];
  const before = event(4.5, 'resource.failed', { group: 'web' });
  const [after, others] = [event(7, 'group.running'), event(8, 'group.running', { group: 'old' })];
  const incident = incidentOf(spanOf(opening, null), []);
  deepEqual(timelineOf(incident, [], [opening, before, own, other, after, others], 'old'), [opening, own, after]);
});
