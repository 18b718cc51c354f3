import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Decision } from '../../schemas/api/decisions.ts';
import { noticeSchema } from '../../schemas/api/webhook.ts';
import type { ClusterEvent } from '../../schemas/events.ts';
import { noticeOf, wants } from './notice.ts';

const event: ClusterEvent = {
  seq: 7,
  at: '2026-01-01T00:00:08.900Z',
  kind: 'group.running',
  severity: 'info',
  node: 'bob',
  group: 'web',
  epoch: 2,
  detail: 'every resource is up',
};
const grant: Decision = {
  seq: 3,
  group: 'web',
  kind: 'grant',
  node: 'bob',
  epoch: 2,
  cause: 'lease-expired',
  from: 'alice',
  at: '2026-01-01T00:00:04.200Z',
  reasons: [],
  candidates: [],
  lastRenewalAt: '2026-01-01T00:00:00.000Z',
  runningAt: '2026-01-01T00:00:08.900Z',
};
const origin = 'https://ha.example.org';

test('the notice of a finished failover has its cause, both nodes and the outage', () => {
  const notice = noticeSchema.parse(noticeOf('shop', { event, grant }, origin));
  const { cause, from, to, outageMs, links, summary } = notice;
  deepEqual({ cause, from, to, outageMs }, { cause: 'lease-expired', from: 'alice', to: 'bob', outageMs: 8_900 });
  equal(links.why, 'https://ha.example.org/v1/clusters/shop/groups/web/why');
  equal(links.events, 'https://ha.example.org/v1/clusters/shop/events?after=6');
  equal(summary, 'shop: group.running web on bob (from alice): every resource is up; outage 8.9 s at most');
});

test('`from` is the node that served the group, even if another one failed to start it since', () => {
  const again = {
    ...grant,
    from: 'carol',
    cause: 'released',
    lastServedBy: 'alice',
    lastServedAt: '2026-01-01T00:00:00.000Z',
  } as const;
  const { from, outageMs } = noticeOf('shop', { event, grant: again }, origin);
  deepEqual([from, outageMs], ['alice', 8_900]);
});

test('an event that belongs to no grant has no cause and no outage', () => {
  const lost = noticeOf('shop', { event: { ...event, kind: 'resource.failed', resource: 'nginx' }, grant }, origin);
  equal(lost.cause, undefined);
  equal(lost.outageMs, undefined);
  match(lost.summary, /resource\.failed web\/nginx on bob: every resource/);
});

test('an event may concern a node alone, or nothing in particular', () => {
  const { group: _, epoch: __, ...rest } = event;
  equal(
    noticeOf('shop', { event: { ...rest, kind: 'node.lost' }, grant: null }, origin).summary,
    'shop: node.lost bob: every resource is up',
  );
  const { node: ___, ...bare } = rest;
  equal(
    noticeOf('shop', { event: { ...bare, kind: 'config.applied' }, grant: null }, origin).summary,
    'shop: config.applied: every resource is up',
  );
});

test('a filter names kinds, groups of kinds or everything', () => {
  equal(wants(['*'], 'node.lost'), true);
  equal(wants(['node.*'], 'node.lost'), true);
  equal(wants(['node.*'], 'group.running'), false);
  equal(wants(['node.returned', 'group.running'], 'group.running'), true);
  equal(wants(['node.lost'], 'node.returned'), false);
});
