import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { Notice, WebhookFormat } from '../../../schemas/api/webhook.ts';
import { eventKinds } from '../../../schemas/events.ts';
import { resolutionsFor, subjectOf } from './alarm.ts';
import { authorization, FORMATS } from './index.ts';

const failedOver: Notice = {
  schema: 'holdfast/notice/v1',
  cluster: 'shop',
  seq: 42,
  kind: 'group.granted',
  severity: 'warning',
  summary: 'shop: group.granted web on bob (from alice): the lease of alice ran out',
  detail: 'the lease of alice ran out',
  at: '2026-01-01T00:00:00.000Z',
  group: 'web',
  node: 'bob',
  epoch: 2,
  cause: 'lease-expired',
  from: 'alice',
  to: 'bob',
  outageMs: null,
  links: { events: 'https://ha.example.org/v1/clusters/shop/events?after=41' },
};
const running: Notice = { ...failedOver, kind: 'group.running', severity: 'info', outageMs: 8_900 };

const now = Date.parse('2026-01-01T00:00:10.000Z');
const page = 'https://ha.example.org/#/shop/groups/web';
const withPage = (notice: Notice): Notice => ({ ...notice, links: { ...notice.links, page } });

function bodyOf(format: WebhookFormat, notice: Notice, key: string | null = null, url = 'https://hooks.example.org/') {
  return FORMATS[format].body(notice, { url, key }, now);
}

test('standard: the notice is the data, its kind the type, without hyphens', () => {
  deepEqual(bodyOf('standard', { ...failedOver, kind: 'group.lease-expired' }), {
    type: 'group.lease_expired',
    timestamp: failedOver.at,
    data: { ...failedOver, kind: 'group.lease-expired' },
  });
  ok(FORMATS.standard.signed);
});

test('slack: a summary line with the facts below, and control characters escaped', () => {
  const sly = { ...running, summary: '<!channel> a & b' };
  const body = bodyOf('slack', sly) as { text: string; blocks: { elements?: { text: string }[] }[] };
  equal(body.text, '✅ &lt;!channel&gt; a &amp; b');
  match(
    body.blocks[1]?.elements?.[0]?.text ?? '',
    /cause lease-expired · from alice · to bob · epoch 2 · outage 8\.9 s/,
  );
});

test('pagerduty: a failure triggers an alarm for the group, and recovery resolves it', () => {
  const opened = bodyOf('pagerduty', failedOver, 'k'.repeat(32)) as Record<string, unknown>;
  const closed = bodyOf('pagerduty', running, 'k'.repeat(32)) as Record<string, unknown>;
  equal(opened.event_action, 'trigger');
  equal(closed.event_action, 'resolve');
  equal(opened.dedup_key, 'holdfast/shop/group/web');
  equal(closed.dedup_key, opened.dedup_key);
  equal(opened.routing_key, 'k'.repeat(32));
  const { custom_details, ...payload } = opened.payload as Record<string, unknown>;
  deepEqual(custom_details, failedOver);
  const renamed = bodyOf('pagerduty', { ...running, group: 'site', lease: 'web' }) as { dedup_key: string };
  equal(renamed.dedup_key, opened.dedup_key, 'also when the group is called otherwise by then');
  deepEqual(payload, {
    summary: failedOver.summary,
    source: 'bob',
    severity: 'warning',
    timestamp: failedOver.at,
    component: 'web',
    group: 'shop',
    class: 'group.granted',
  });
});

test('pagerduty: a node that refuses a group opens an alarm of its own, which ends when it refuses nothing', () => {
  const { group: _, ...node } = failedOver;
  const [refuses, accepts] = [
    { ...failedOver, kind: 'node.refuses' as const },
    { ...node, kind: 'node.accepts' as const, severity: 'info' as const },
  ].map((notice) => bodyOf('pagerduty', notice) as Record<string, unknown>);
  deepEqual([refuses?.event_action, accepts?.event_action], ['trigger', 'resolve']);
  equal(refuses?.dedup_key, 'holdfast/shop/refuses/bob');
  equal(accepts?.dedup_key, refuses?.dedup_key);
});

test('pagerduty: a group that runs closes no alarm about its data', () => {
  const key = (notice: Notice) => (bodyOf('pagerduty', notice) as { dedup_key: string }).dedup_key;
  const data = { ...failedOver, resource: 'drbd-r0' };
  const keys = ['copy.split-brain', 'copy.behind', 'group.running'].map((kind) => key({ ...data, kind }));
  equal(new Set(keys).size, 3);
  equal(key({ ...data, kind: 'copy.behind' }), key({ ...data, kind: 'copy.current' }));
});

const failover: Notice = {
  ...withPage({ ...failedOver, kind: 'failover', outageMs: 8_900 }),
  summary: 'shop: failover of db, web from alice to bob: alice stopped answering; outage 8.9 s at most',
  detail: 'alice stopped answering',
  incident: 'inc_40',
  groups: ['db', 'web'],
};

test('pagerduty: a finished failover is a change event, which pages nobody and leaves no alarm open', () => {
  const url = 'https://events.pagerduty.com/v2/enqueue';
  const { endpoint } = FORMATS.pagerduty;
  equal(endpoint?.(new URL(url), 'failover'), 'https://events.pagerduty.com/v2/change/enqueue');
  equal(endpoint?.(new URL(url), 'group.waiting'), url);
  const { payload, links, ...rest } = bodyOf('pagerduty', failover, 'k', url) as Record<string, unknown>;
  deepEqual(rest, { routing_key: 'k' });
  const { summary, source, timestamp } = payload as Record<string, unknown>;
  deepEqual([summary, source, timestamp], [failover.summary, 'shop', failover.at]);
  deepEqual((links as object[])[0], { text: 'Open in Holdfast', href: page });
});

test('a failover reads well in the formats for people', () => {
  const card = JSON.stringify(bodyOf('teams', failover));
  match(card, /"shop: db, web failed over to bob"/);
  match(card, /"alice stopped answering; outage 8\.9 s at most"/);
  match(card, /"title":"Groups","value":"db, web"/);
  const { title, message, priority } = bodyOf('ntfy', failover, null, 'https://ntfy.sh/ops') as Record<string, unknown>;
  deepEqual(
    [title, message, priority],
    ['shop: db, web failed over to bob', 'alice stopped answering; outage 8.9 s at most', 4],
  );
  match((bodyOf('slack', failover) as { text: string }).text, /^⚠️ shop: failover of db, web from alice to bob/);
});

test('pagerduty: an info event that resolves nothing is not sent', () => {
  const { takes } = FORMATS.pagerduty;
  equal(takes({ kind: 'config.applied', severity: 'info' }), false);
  equal(takes({ kind: 'group.running', severity: 'info' }), true);
  equal(takes({ kind: 'node.lost', severity: 'error' }), true);
});

test('every format for people links to the dashboard', () => {
  const notice = withPage(running);
  match(
    JSON.stringify(bodyOf('slack', notice)),
    /<https:\/\/ha\.example\.org\/#\/shop\/groups\/web\|Open in Holdfast>/,
  );
  const pagerduty = bodyOf('pagerduty', notice) as { client_url: string; links: { href: string }[] };
  deepEqual([pagerduty.client_url, pagerduty.links[0]?.href], [page, page]);
  const teams = bodyOf('teams', notice) as { attachments: { content: { actions: { url: string }[] } }[] };
  equal(teams.attachments[0]?.content.actions[0]?.url, page);
  equal((bodyOf('ntfy', notice, null, 'https://ntfy.sh/ops') as { click: string }).click, page);
  for (const alert of bodyOf('alertmanager', notice) as { generatorURL: string }[]) equal(alert.generatorURL, page);
});

test('teams: an Adaptive Card whose text is not parsed as Markdown', () => {
  const body = bodyOf('teams', { ...running, detail: '**up** [here](http://x)' }) as {
    type: string;
    attachments: { contentType: string; contentUrl: null; content: Record<string, unknown> }[];
  };
  equal(body.type, 'message');
  const [card] = body.attachments;
  deepEqual([card?.contentType, card?.contentUrl], ['application/vnd.microsoft.card.adaptive', null]);
  deepEqual([card?.content.type, card?.content.version], ['AdaptiveCard', '1.4']);
  const blocks = card?.content.body as { type: string; inlines?: { text: string }[] }[];
  deepEqual(
    blocks.map(({ type }) => type),
    ['RichTextBlock', 'RichTextBlock', 'FactSet'],
  );
  equal(blocks[1]?.inlines?.[0]?.text, '**up** [here](http://x); outage 8.9 s at most');
});

test('ntfy: the topic is in the URL, and the message is published at the server', () => {
  const url = 'https://ntfy.example.org/ops?auth=QmVhcmVy';
  const { topic, title, priority, tags } = bodyOf('ntfy', running, null, url) as Record<string, unknown>;
  deepEqual([topic, title, priority, tags], ['ops', 'shop: web runs on bob', 3, ['white_check_mark']]);
  const { endpoint } = FORMATS.ntfy;
  equal(endpoint?.(new URL(url)), 'https://ntfy.example.org/?auth=QmVhcmVy');
  for (const wrong of ['https://ntfy.sh/', 'https://ntfy.sh/a/b', 'https://ntfy.sh/ops.json'])
    equal(endpoint?.(new URL(wrong)), null, wrong);
  const long = bodyOf('ntfy', { ...failedOver, detail: 'é'.repeat(4_000) }, null, url) as { message: string };
  equal(Buffer.byteLength(long.message), 999, 'whole letters, below the limit');
});

test('alertmanager: an alert is resolved by its labels, which do not depend on the owner', () => {
  type Alert = { labels: Record<string, string>; startsAt?: string; endsAt: string };
  const alertsOf = (notice: Notice) => bodyOf('alertmanager', notice) as Alert[];
  const firing = (notice: Notice) => alertsOf(notice).filter(({ endsAt }) => Date.parse(endsAt) > now);
  const [opened, ...more] = firing({ ...failedOver, kind: 'group.lease-expired', severity: 'error', node: 'alice' });
  deepEqual(more, []);
  deepEqual(opened?.labels, { alertname: 'HoldfastGroup', cluster: 'shop', group: 'web', severity: 'critical' });
  ok(Date.parse(opened?.endsAt ?? '') > now + 30 * 86_400_000, 'not before an event ends it');
  deepEqual(firing(running), []);
  const ended = alertsOf({ ...running, group: 'site', lease: 'web' }).map(({ labels }) => JSON.stringify(labels));
  ok(ended.includes(JSON.stringify(opened?.labels)), 'also when the group is called otherwise by then');
  const degraded = alertsOf({ ...failedOver, kind: 'group.degraded' });
  deepEqual(
    degraded.map(({ labels, endsAt }) => [labels.severity, Date.parse(endsAt) > now]),
    [
      ['critical', false],
      ['warning', true],
    ],
    'it is served again, if not wholly',
  );
});

test('alertmanager: notices have the same labels exactly if they have the same subject', () => {
  const places = [
    { node: 'alice' },
    { node: 'bob' },
    { node: 'bob', group: 'web', resource: 'ip' },
    { node: 'bob', group: 'web', resource: 'disk' },
    { node: 'bob', group: 'db', resource: 'ip' },
  ];
  const pairs = eventKinds
    .flatMap((kind) => places.map((place) => ({ ...failedOver, group: undefined, kind, ...place })))
    .filter((notice) => subjectOf(notice).includes('/'))
    .map((notice) => [
      subjectOf(notice),
      JSON.stringify({ ...bodyOf('alertmanager', notice)[0].labels, severity: undefined }),
    ]);
  const [labelsOf, subjectWith] = [new Map(pairs), new Map(pairs.map(([subject, labels]) => [labels, subject]))];
  for (const [subject, labels] of pairs) deepEqual([subjectWith.get(labels), labelsOf.get(subject)], [subject, labels]);
});

test('the removal of a node resolves the alarm of its overdue slot', () => {
  const of = (kind: string) => ({ ...failedOver, group: undefined, kind });
  deepEqual(resolutionsFor(of('node.removed'), [of('slot.overdue')]).map(subjectOf), ['slot/bob']);
});

test('only a token or a user with a password is sent as authorization', () => {
  equal(authorization('tk_abc'), 'Bearer tk_abc');
  equal(authorization('ops:pass:word'), `Basic ${btoa('ops:pass:word')}`);
});
