import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Why } from '../../schemas/api/api.ts';
import { whyText } from './why.ts';

const plain = { paint: (_: unknown, text: string) => text };

const failedOver: Why = {
  schema: 'holdfast/why/v1',
  group: 'db',
  state: 'running',
  owner: 'bob',
  epoch: 41,
  candidates: [
    {
      node: 'alice',
      eligible: false,
      chosen: false,
      reasons: [{ rule: 'lost', lastSeen: '2026-11-22T09:00:00.100Z' }],
    },
    { node: 'bob', eligible: true, chosen: true, reasons: [{ rule: 'owner' }] },
  ],
  lastGrant: {
    seq: 9,
    at: '2026-11-22T09:00:04.260Z',
    group: 'db',
    kind: 'grant',
    node: 'bob',
    epoch: 41,
    cause: 'lease-expired',
    from: 'alice',
    reasons: [],
    candidates: [
      { node: 'bob', eligible: true, chosen: true, reasons: [{ rule: 'preference', position: 2 }] },
      {
        node: 'carol',
        eligible: false,
        chosen: false,
        reasons: [{ rule: 'refuses', resource: 'nginx', detail: 'not in policy.yaml' }],
      },
    ],
    lastRenewalAt: '2026-11-22T09:00:00.100Z',
    runningAt: '2026-11-22T09:00:04.700Z',
  },
  refusals: [
    {
      seq: 10,
      at: '2026-11-22T09:01:00.000Z',
      group: 'db',
      kind: 'refusal',
      node: 'carol',
      epoch: 41,
      reasons: [{ rule: 'better-candidate', node: 'bob' }],
      candidates: [],
      lastRenewalAt: null,
      runningAt: null,
    },
  ],
};

it('why shows how long each resource took to stop on the node before, and to start on this one', () => {
  const [lastGrant, ms] = [failedOver.lastGrant, { ip: 20, nginx: 1_200 }];
  assert.ok(lastGrant);
  const moved = {
    ...lastGrant,
    cause: 'released' as const,
    stops: [
      { resource: 'nginx', ms: ms.nginx },
      { resource: 'ip', ms: ms.ip },
    ],
    starts: [{ resource: 'ip', ms: ms.ip }],
  };
  assert.deepEqual(
    whyText({ ...failedOver, lastGrant: moved }, undefined, plain)
      .split('\n')
      .slice(8, 13),
    [
      '  last renewal  2026-11-22T09:00:00.100Z',
      '  stops         nginx 1.20 s, ip 0.02 s',
      '  granted       2026-11-22T09:00:04.260Z  +4.16 s',
      '  starts        ip 0.02 s',
      '  running       2026-11-22T09:00:04.700Z  +4.60 s',
    ],
  );
});

it('why shows placement, the last failover with its measured outage, and refusals', () => {
  assert.equal(
    whyText(failedOver, undefined, plain),
    `db is running on bob, epoch 41

NODE   ELIGIBLE  WHY
alice  NO        is lost, last seen 2026-11-22T09:00:00.100Z
bob    runs it   has it, or had it last (stay put)

Last change: the lease of alice expired: it stopped renewing
  alice -> bob, epoch 41, decision 9
  last renewal  2026-11-22T09:00:00.100Z
  granted       2026-11-22T09:00:04.260Z  +4.16 s
  running       2026-11-22T09:00:04.700Z  +4.60 s
  outage        4.60 s at most (last renewal to running)
  passed over then:
    carol: refuses nginx: not in policy.yaml

Refused since then:
  2026-11-22T09:01:00.000Z  carol: bob ranks higher`,
  );
});

it('why --on shows only that node', () => {
  assert.equal(
    whyText(failedOver, 'alice', plain),
    `db is running on bob, epoch 41

NODE   ELIGIBLE  WHY
alice  NO        is lost, last seen 2026-11-22T09:00:00.100Z

For alice to be chosen:
  its agent has to run there and reach the coordinator`,
  );
});

const scored: Why = {
  ...failedOver,
  candidates: [
    {
      node: 'bob',
      eligible: true,
      chosen: true,
      score: 1_016,
      reasons: [
        { rule: 'owner', weight: 1_000 },
        { rule: 'preference', position: 1, weight: 16 },
      ],
    },
    {
      node: 'carol',
      eligible: true,
      chosen: false,
      score: 215,
      reasons: [
        { rule: 'prefer', entry: 'disk=ssd', weight: 200 },
        { rule: 'preference', position: 2, weight: 15 },
      ],
    },
    {
      node: 'alice',
      eligible: false,
      chosen: false,
      score: 14,
      reasons: [
        { rule: 'not-with', group: 'cache', owner: 'bob' },
        { rule: 'not-apart', group: 'batch' },
        { rule: 'preference', position: 3, weight: 14 },
      ],
    },
  ],
};

it('why shows the score of each node and its terms', () => {
  assert.match(
    whyText(scored, undefined, plain),
    /NODE {3}ELIGIBLE {2}SCORE {2}WHY\nbob {4}runs it {3}1016 {3}has it, or had it last \(stay put\) \+1000; number 1 of the `on` list \+16\ncarol {2}yes {7}215 {4}preferred \(disk=ssd\) \+200; number 2 of the `on` list \+15\n/,
  );
});

it('why --on shows what would have to change for the node to be chosen', () => {
  assert.match(
    whyText(scored, 'carol', plain),
    /For carol to be chosen:\n {2}bob ranks higher, 1016 to 215; `holdfast move db --to carol` moves it here\n/,
  );
  assert.match(
    whyText(scored, 'alice', plain),
    /For alice to be chosen:\n {2}cache has to come here.*`holdfast move cache --to alice`\n {2}batch has to leave: `holdfast move batch`/,
  );
  assert.doesNotMatch(whyText(scored, 'bob', plain), /to be chosen/);
});

it('why does not measure an outage that has not ended, nor one at the first start', () => {
  const grant = failedOver.lastGrant;
  assert.ok(grant);
  const open = whyText({ ...failedOver, lastGrant: { ...grant, runningAt: null } }, undefined, plain);
  assert.match(open, /running {7}not yet/);
  assert.doesNotMatch(open, /outage/);
  const { from: _, ...first } = grant;
  const start = whyText(
    { ...failedOver, lastGrant: { ...first, cause: 'first-start', lastRenewalAt: null } },
    undefined,
    plain,
  );
  assert.match(start, /Last change: first start\n {2}bob, epoch 41/);
  assert.doesNotMatch(start, /outage/);
});

it('why --on shows the remedy for a node that is bound by a promise', () => {
  const promising: Why = {
    ...failedOver,
    state: 'degraded',
    owner: 'alice',
    reason: 'alice does not reach the coordinator and keeps running it on the promise of bob',
    candidates: [
      { node: 'bob', eligible: true, chosen: true, reasons: [{ rule: 'promised', owner: 'alice', epoch: 41 }] },
      { node: 'alice', eligible: false, chosen: false, reasons: [{ rule: 'lost', lastSeen: null }] },
    ],
  };
  const text = whyText(promising, 'bob', plain);
  assert.match(text, /^db is degraded on alice, epoch 41\n {2}because alice does not reach the coordinator/);
  assert.match(text, /bob {3}yes, next {2}has promised alice not to take over epoch 41/);
  assert.match(text, /For bob to be chosen:\n {2}alice has to stop asking for its promise/);
});

it('why has a line for each unmet need, and only their names in the headline', () => {
  const since = '2026-11-22T09:00:04.000Z';
  const unmet = (resource: string, detail: string) =>
    ({ rule: 'refuses', needs: 'unmet', resource, detail, since }) as const;
  const reasons = [
    unmet('service haproxy', 'haproxy.service is inactive'),
    unmet('ping 192.0.2.1', 'no answer from 192.0.2.1 within 1 s'),
    { rule: 'preference', position: 1, weight: 16 } as const,
  ];
  const alice = { node: 'alice', eligible: true, chosen: true, score: 16, reasons };
  const reason = `since ${since} alice does not meet \`service haproxy\`: haproxy.service is inactive; \`ping 192.0.2.1\`: no answer from 192.0.2.1 within 1 s; it stays there until another node can take it`;
  assert.equal(
    whyText(
      { ...failedOver, owner: 'alice', state: 'degraded', reason, candidates: [alice], lastGrant: null, refusals: [] },
      undefined,
      plain,
    ),
    `db is degraded on alice, epoch 41
  because alice does not meet \`service haproxy\`; \`ping 192.0.2.1\`; it stays there until another node can take it

NODE   ELIGIBLE  SCORE  WHY
alice  runs it   16     does not meet \`service haproxy\` since ${since}: haproxy.service is inactive
                        does not meet \`ping 192.0.2.1\` since ${since}: no answer from 192.0.2.1 within 1 s
                        number 1 of the \`on\` list +16`,
  );
});

it('why shows the output of a failed service once, beside its node', () => {
  const detail = 'start: unknown directive "sever" in /etc/nginx/nginx.conf:1';
  const failed = { rule: 'failed-here', resource: 'nginx', detail, since: '2026-11-22T09:00:04.000Z' } as const;
  const alice = { node: 'alice', eligible: false, chosen: false, reasons: [failed] };
  const { lastGrant } = failedOver;
  const text = whyText(
    {
      ...failedOver,
      reason: `alice failed to run nginx at ${failed.since}: ${detail}`,
      candidates: [alice],
      lastGrant: lastGrant === null ? null : { ...lastGrant, candidates: [alice] },
    },
    undefined,
    plain,
  );
  assert.equal(text.split(detail).length, 2, text);
});
