import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Status } from '../../schemas/api/api.ts';
import type { Reason } from '../../schemas/api/decisions.ts';
import { alone, clusterWith, db, healthy, outage, troubled } from '../../schemas/testing/status.ts';
import { checkText, groupText, statusText } from './status.ts';

const plain = { paint: (_: unknown, text: string) => text };

describe('status', () => {
  it('of a healthy cluster is a verdict and two tables', () => {
    assert.equal(
      statusText(healthy, plain),
      `shop  OK: 1 group runs  (revision 17)

GROUP  STATE    NODE   FOR     EPOCH  TAKES OVER
db     running  alice  2h 05m  4      bob

NODE   STATE  SEEN      AGENT  RUNS
alice  ready  0.8s ago  0.1.0  db
bob    ready  0.1s ago  0.1.0  -`,
    );
  });

  it('shows that a webhook is disabled', () => {
    const disabledWebhooks = [{ id: 'wh_1', host: 'ntfy.sh', reason: '5 attempts in vain, the last: answered 403' }];
    const text = statusText({ ...healthy, disabledWebhooks }, plain);
    assert.match(text, /^shop {2}DEGRADED: a webhook is disabled, every group is served/);
    assert.match(
      text,
      /! the webhook to ntfy\.sh is disabled, and SENDS NOTHING any more: .*answered 403 -> .*holdfast webhook enable wh_1$/,
    );
  });

  it('shows a standby coordinator’s lag, and warns of a silent one', () => {
    const text = (behindMs: number) => statusText({ ...healthy, standbys: [{ host: 'spare', behindMs }] }, plain);
    assert.match(text(2_000), /^shop {2}OK: (.|\n)*\n\nstandby coordinator: spare, copy 2\.0s old$/);
    assert.match(text(300_000), /^shop {2}DEGRADED: a standby coordinator is silent/);
    assert.match(text(300_000), /! the standby coordinator at spare has copied nothing for 5m 00s, .* -> .*journalctl/);
  });

  it('names a few of many groups on a node, and how many more there are', () => {
    const many = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, index) => [`g${index}`, db]));
    const runs = (count: number) =>
      /^alice .*0\.1\.0 {2}(.*)$/m.exec(statusText({ ...healthy, groups: many(count) }, plain))?.[1];
    assert.equal(runs(200), 'g0 g1 g2 g3 g4 g5 g6 g7 and 192 more');
    assert.equal(runs(9), 'g0 g1 g2 g3 g4 g5 g6 g7 g8');
  });

  it('puts findings before the tables if the end may be cut off', () => {
    const lines = statusText(troubled, plain, 'notes-first').split('\n');
    const first = lines.findIndex((line) => line.startsWith('! '));
    assert.ok(first > 0 && first < lines.findIndex((line) => line.startsWith('GROUP')), lines.join('\n'));
  });

  it('merges identical findings of several groups', () => {
    const { db, web, ...others } = troubled.groups;
    const text = statusText({ ...troubled, groups: { ...others, db, mail: db, web } as Status['groups'] }, plain);
    assert.deepEqual(text.match(/^! no other node .*$/gm), [
      '! no other node could take db, mail over from alice -> holdfast why db',
    ]);
  });

  it('of an unhealthy cluster lists findings, worst first, each with the next command', () => {
    assert.equal(
      statusText(troubled, plain),
      `shop  DOWN: 1 of 2 groups not served (web), 1 of 3 nodes lost (bob), 1 of 3 nodes not joined (carol), 1 of 2 groups without a second node (db)  (revision 17)

GROUP  STATE    NODE   FOR     EPOCH  TAKES OVER
db     running  alice  2h 05m  4      nobody
web    waiting  -      2h 05m  4      -

NODE   STATE       SEEN      AGENT  RUNS
alice  ready       0.8s ago  0.1.0  db
bob    LOST        47s ago   0.1.0  -
carol  not joined  -         -      -

! web is waiting: bob is lost; when its lease has expired, nobody takes over -> holdfast why web
! bob has not reported for 47s -> see whether it has power and a network; then holdfast status, on bob
! carol is configured but has not joined -> holdfast node token create --node carol
! alice refuses web/nginx: policy.yaml:9 does not list it -> holdfast doctor, on alice
! no other node could take db over from alice -> holdfast why db`,
    );
  });

  it('of one group shows its resources and every candidate with its reasons', () => {
    assert.equal(
      groupText('db', db, healthy.at, plain),
      `db  running on alice for 2h 05m, epoch 4

RESOURCE        STATE    NOTE
vip-192.0.2.10  running
nginx           running  restarted once

NODE   ELIGIBLE  WHY
alice  runs it   has it, or had it last (stay put); number 1 of the \`on\` list
bob    yes       number 2 of the \`on\` list`,
    );
  });

  it('of one group shows how long its resources took to start and to stop, as far as that was measured', () => {
    const shown = (times: readonly Partial<Status['groups'][string]['resources'][number]>[]) =>
      groupText(
        'db',
        { ...db, resources: db.resources.map((one, at) => ({ ...one, ...times[at] })) },
        healthy.at,
        plain,
      )
        .split('\n\n')[1]
        ?.split('\n');
    assert.deepEqual(shown([{ startMs: 20, stopMs: 4 }, { startMs: 440 }]), [
      'RESOURCE        STATE    STARTED IN  STOPPED IN  NOTE',
      'vip-192.0.2.10  running  20ms        4ms',
      'nginx           running  0.4s        -           restarted once',
    ]);
    assert.equal(shown([{ startMs: 20 }])?.[0], 'RESOURCE        STATE    STARTED IN  NOTE');
  });

  it('shows the successor, or the rule that excludes one', () => {
    const besides = (reason: Reason): Status => ({
      ...healthy,
      groups: {
        db: {
          ...db,
          candidates: [
            ...db.candidates.slice(0, 1),
            {
              node: 'bob',
              eligible: false,
              chosen: false,
              reasons: [reason, { rule: 'preference', position: 2, weight: 15 }],
            },
          ],
        },
      },
    });
    const takesOver = (reason: Reason) => /^db .* {2}(\S.*)$/m.exec(statusText(besides(reason), plain))?.[1];
    assert.equal(takesOver({ rule: 'not-with', group: 'web', owner: 'alice' }), 'with web');
    assert.equal(takesOver({ rule: 'manual-failover' }), 'by hand');
    assert.equal(takesOver({ rule: 'not-apart', group: 'web' }), 'nobody');
  });

  it('shows why a node does not report, and what to do there', () => {
    const lost = { state: 'lost', joined: true, refusals: [] } as const;
    const nodes: Status['nodes'] = {
      alice: { ...lost, refusals: [], lastSeenMs: 61_000, agentVersion: '0.1.0', note: 'declared dead' },
      bob: { ...lost, refusals: [], lastSeenMs: 2_000, agentVersion: '0.1.0', note: 'agent ended' },
      carol: { ...lost, refusals: [], lastSeenMs: null, agentVersion: null, note: 'joined, agent not started' },
    };
    assert.equal(
      statusText({ ...healthy, groups: {}, nodes }, plain),
      `shop  DEGRADED: 2 of 3 nodes lost (alice, bob), 1 of 3 nodes not started (carol)  (revision 17)

NODE   STATE                      SEEN        AGENT  RUNS
alice  LOST (declared dead)       1m 01s ago  0.1.0  -
bob    LOST (agent ended)         2.0s ago    0.1.0  -
carol  joined, agent not started  -           -      -

! alice was declared dead and has not started again -> systemctl enable --now holdfast, on alice, brings it back
! the agent of bob ended and has not started again for 2.0s -> systemctl enable --now holdfast, on bob
! carol has joined, but its agent has not started -> systemctl enable --now holdfast, on carol`,
    );
  });

  it('does not warn while a newly started coordinator awaits the second node’s report', () => {
    const candidates: typeof db.candidates = db.candidates.map((one) =>
      one.node === 'bob' ? { ...one, eligible: false, reasons: [{ rule: 'unheard' }] } : one,
    );
    const status = { ...healthy, groups: { db: { ...db, candidates } } };
    assert.equal(checkText(status).exit, 0);
    assert.match(statusText(status, plain), /4 {6}\?\n/);
  });
});

const withOutage = (differs: Partial<typeof outage>) => clusterWith({ outage: { ...outage, ...differs } });

describe('the effect of a coordinator outage', () => {
  const takesOver = (status: Status) => /^db .* {2}(\S.*)$/m.exec(statusText(status, plain))?.[1];

  it('is not shown while nothing is missing', () => {
    assert.equal(statusText(withOutage({}), plain), statusText(healthy, plain));
  });

  it('shows the successor in the table', () => {
    const candidates = [
      ...db.candidates.slice(0, 1),
      { node: 'bob', eligible: false, chosen: false, reasons: [{ rule: 'manual-failover' as const }] },
    ];
    for (const [status, shown] of [
      [withOutage(alone), 'nobody'],
      [withOutage({ ...alone, settling: true }), '?'],
      [clusterWith({ candidates, outage }), 'by hand'],
      [clusterWith({ candidates, outage: { ...outage, ...alone } }), 'nobody'],
    ] as const)
      assert.equal(takesOver(status), shown);
    assert.equal(checkText(withOutage({ survives: false })).exit, 1);
  });

  it('is shown in full in the status of one group', () => {
    const text = (differs: Partial<typeof outage>) =>
      groupText('db', { ...db, outage: { ...outage, ...differs } }, healthy.at, plain);
    assert.match(
      text({}),
      /\n\nvoters {4}alice, bob\noutage {4}if the coordinator fails now, it keeps running: by the promises of bob\n\n/,
    );
    assert.match(
      text({ survives: false, reason: 'bob does not listen for peers' }),
      /\noutage {4}if the coordinator fails now, it stops: bob does not listen for peers\n/,
    );
    assert.match(text(alone), /no promises\ntakeover {2}no automatic takeover: alice is its only voter.*bob is lost/);
    assert.match(text({ ...alone, settling: true }), /\n\(not settled yet/);
  });
});

describe('status --check', () => {
  it('is one line with performance data and the exit code of a Nagios plug-in', () => {
    assert.deepEqual(checkText(healthy), {
      exit: 0,
      line: 'HOLDFAST OK - shop: 1 group runs | groups=1 groups_running=1 nodes=2 nodes_ready=2',
    });
    const bad = checkText(troubled);
    assert.equal(bad.exit, 2);
    assert.match(
      bad.line,
      /^HOLDFAST CRITICAL - shop: 1 of 2 groups not served.*nobody takes over \| groups=2 groups_running=1/,
    );
    assert.equal(checkText({ ...troubled, groups: healthy.groups }).exit, 1);
  });
});

it('the status of a single group also warns that it could run twice', () => {
  const resources = [{ id: 'ip', type: 'ocf', why: 'the address stays', instead: 'vip' }];
  const text = groupText('db', { ...db, risk: { name: 'may-run-twice', resources } }, healthy.at, plain);
  assert.match(text, /\n\n! db may run twice: .* -> write `vip` for ip; or /);
});

describe('a group whose owner is silent', () => {
  it('is a warning, with the consequence if the silence lasts', () => {
    const status = clusterWith({ unheardMs: 2_100 }, { alice: { lastSeenMs: 2_100, silent: true } });
    const { exit, line } = checkText(status);
    assert.equal(exit, 1);
    assert.match(
      line,
      /alice has not answered for 2\.1s, 1 of 1 group without contact \(db\); nobody knows whether db still runs/,
    );
    assert.match(line, /if that lasts, bob takes it over .*groups_running=0 nodes=2 nodes_ready=1$/);
    assert.match(statusText(status, plain), /^db +unheard +alice .*\n\n.*\nalice +silent/m);
  });

  it('is down if its missing resources will not be started', () => {
    const pause = { since: healthy.at, until: '2026-11-22T10:00:00.000Z', reason: 'a new disk' };
    const { exit, line } = checkText(clusterWith({ state: 'degraded', down: ['nginx'], paused: pause }));
    assert.equal(exit, 2);
    assert.match(
      line,
      /1 of 1 group not served \(db\), .*db is not served: nginx does not run on alice, and is not restarted/,
    );
  });
});
