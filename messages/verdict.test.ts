import { deepEqual, doesNotMatch, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Status } from '../schemas/api/api.ts';
import type { Reason } from '../schemas/api/decisions.ts';
import { alone, clusterWith, db, type Group, healthy, outage, troubled } from '../schemas/testing/status.ts';
import { adviceOf } from './note.ts';
import { type Level, verdictOf } from './verdict.ts';

interface Expected {
  readonly level?: Level;
  readonly text?: string | RegExp;
  /** All notes; or patterns that must each match one of them, `TEXT -> ADVICE`. */
  readonly notes?: readonly string[] | readonly RegExp[];
}

const paused = { since: healthy.at, until: '2026-11-22T10:00:00.000Z', reason: 'new disk' };
const withOutage = (differs: Partial<typeof outage>) => clusterWith({ outage: { ...outage, ...differs } });
const stopped = { ...db, state: 'stopped', owner: null } as const;
const unsafe = { survives: false, reason: 'bob does not listen for peers' };
const orphanOf = (resource: string) => ({
  leftovers: [{ group: 'db', resource, reason: 'its stop has not ended yet' }],
});
const twice = {
  name: 'may-run-twice',
  resources: [{ id: 'ip', type: 'ocf', why: 'the address stays', instead: 'vip' }],
};

/** One candidate with a reason against it. */
const against = (name: string, reason: Reason, differs: Partial<Group> = {}) =>
  clusterWith({
    candidates: db.candidates.map((one) =>
      one.node === name
        ? { ...one, eligible: false, reasons: [reason, { rule: 'preference', position: 2, weight: 15 }] }
        : one,
    ),
    ...differs,
  });
const noWatchdog = (name: string) => against(name, { rule: 'no-watchdog', has: 'guard' }, { fence: 'watchdog' });

const CASES: Readonly<Record<string, readonly [Status, Expected]>> = {
  'one lost node is no more than a warning while every group is served': [
    { ...troubled, groups: healthy.groups },
    { level: 'DEGRADED', text: '1 of 3 nodes lost (bob), 1 of 3 nodes not joined (carol), every group is served' },
  ],
  'a group that runs and does not answer its check is not OK, also before that counts as a failure': [
    clusterWith({ resources: [{ id: 'nginx', state: 'running', check: 'failing', reason: 'no answer within 2s' }] }),
    {
      level: 'DEGRADED',
      text: '1 of 1 group with a check that fails (db)',
      notes: ['db runs, but the check of nginx fails: no answer within 2s -> holdfast status db'],
    },
  ],
  'nor is one that is still warming up': [
    clusterWith({ resources: [{ id: 'nginx', state: 'running', check: 'warming', reason: 'answers 503' }] }),
    { level: 'DEGRADED', notes: ['db runs, but nginx is not ready yet: answers 503 -> holdfast status db'] },
  ],
  'a stop that takes long says what it waits for': [
    clusterWith({
      state: 'stopping',
      reason: 'no answer within 2s, 3 times',
      resources: [{ id: 'nginx', state: 'stopping', reason: 'it is still stopping' }],
    }),
    {
      level: 'DEGRADED',
      notes: ['db is stopping: no answer within 2s, 3 times; nginx: it is still stopping -> holdfast status db'],
    },
  ],
  'nor is one that runs everywhere, while a check fails on one node': [
    clusterWith({
      owner: null,
      everywhere: {
        nodes: {
          alice: { served: true, state: 'running', resources: [{ id: 'proxy', state: 'running', check: 'well' }] },
          bob: {
            served: true,
            state: 'running',
            resources: [{ id: 'proxy', state: 'running', check: 'failing', reason: 'no answer within 2s' }],
          },
        },
      },
    }),
    {
      level: 'DEGRADED',
      notes: ['db runs, but on bob the check of proxy fails: no answer within 2s -> holdfast status db'],
    },
  ],
  'a group that an operator stopped is no warning': [
    clusterWith(stopped),
    { level: 'OK', text: '0 groups run, 1 group stopped on purpose' },
  ],
  'a cluster without a configuration is no warning': [
    { ...healthy, revision: 0, groups: {}, nodes: {} },
    { level: 'OK', text: 'nothing is configured yet', notes: [] },
  ],
  'a stopped group is not called served': [
    { ...troubled, groups: { db: stopped } },
    { text: /not joined \(carol\), 1 group stopped on purpose$/ },
  ],
  'the groups beside a stopped one are': [
    { ...troubled, groups: { db: stopped, web: db } },
    { text: /every other group is served, 1 group stopped on purpose$/ },
  ],
  'a group that follows another one lacks no successor': [
    against('bob', { rule: 'not-with', group: 'web', owner: 'alice' }),
    { level: 'OK' },
  ],
  'nor does a group that is moved by hand': [against('bob', { rule: 'manual-failover' }), { level: 'OK' }],
  'nor does one that follows a leader': [
    against('bob', {
      rule: 'refuses',
      needs: 'unmet',
      leader: true,
      resource: 'http://127.0.0.1/primary',
      detail: '503',
    }),
    { level: 'OK' },
  ],
  'a group that is kept apart does': [against('bob', { rule: 'not-apart', group: 'web' }), { level: 'DEGRADED' }],
  'a group with one node in its document is no warning': [
    clusterWith({ candidates: db.candidates.slice(0, 1) }),
    { level: 'OK' },
  ],
  'a new coordinator waits for nodes': [
    { ...healthy, restored: { since: healthy.at, waitingFor: ['bob'], gathers: {} } },
    {
      level: 'DEGRADED',
      text: 'a new coordinator waits for nodes, every group is served',
      notes: [/waiting for bob\. Only for nodes that are off: -> holdfast cluster confirm-history$/],
    },
  ],
  'a newer recovery snapshot is to be adopted before any confirmation': [
    { ...healthy, restored: { since: healthy.at, waitingFor: ['carol'], gathers: { later: 'bob' } } },
    { notes: [/would discard it: -> holdfast coordinator adopt URL --token-file FILE, on bob; .* node remove bob$/] },
  ],
  'a new coordinator knows of a node only that it is a member': [
    {
      ...healthy,
      nodes: { ...healthy.nodes, bob: { ...healthy.nodes.bob, state: 'lost', lastSeenMs: null, agentVersion: null } },
      restored: { since: healthy.at, waitingFor: ['bob'], gathers: {} },
    },
    { text: 'a new coordinator waits for nodes, every group is served' },
  ],
  'a restored coordinator grants nothing': [
    { ...healthy, restored: { since: healthy.at, waitingFor: ['bob'] } },
    {
      level: 'DEGRADED',
      notes: [/waiting for bob\. Only for nodes that are off: -> holdfast cluster confirm-history$/],
    },
  ],
  'a restored coordinator waits only for the newest document': [
    { ...healthy, restored: { since: healthy.at, waitingFor: [], revision: 3 } },
    { notes: [/holdfast apply`\)\. To use the restored document instead: -> holdfast cluster confirm-history$/] },
  ],
  'an outage of the coordinator would stop a group': [
    withOutage(unsafe),
    {
      level: 'DEGRADED',
      text: '1 of 1 group not safe from an outage of the coordinator (db), every group is served',
      notes: ['an outage of the coordinator would stop db: bob does not listen for peers -> holdfast status db'],
    },
  ],
  'which is no warning where the document says so': [withOutage({ ...unsafe, requires: 'uplink' }), { level: 'OK' }],
  'nor while it is not known yet': [withOutage({ ...unsafe, settling: true }), { level: 'OK' }],
  'nor of a stopped group': [clusterWith({ ...stopped, outage: { ...outage, ...unsafe, voters: [] } }), { notes: [] }],
  'an owner that is the only voter has no automatic takeover': [
    withOutage(alone),
    {
      level: 'DEGRADED',
      text: '1 of 1 group without a second node (db), every group is served',
      notes: [`no automatic takeover of db: ${alone.reason} -> holdfast why db`],
    },
  ],
  'also while the other node is about to vote': [withOutage({ ...alone, settling: true }), { level: 'DEGRADED' }],
  'nor of a group with one node': [
    clusterWith({ candidates: db.candidates.slice(0, 1), outage: { ...outage, ...alone } }),
    { level: 'OK' },
  ],
  'but is one of a group that is moved by hand': [
    against('bob', { rule: 'manual-failover' }, { outage: { ...outage, ...alone } }),
    { level: 'DEGRADED' },
  ],
  'a group that could run twice is named with its fixes': [
    clusterWith({ risk: twice }),
    {
      level: 'DEGRADED',
      text: /^1 of 1 group that may run twice/,
      notes: [
        'db may run twice: when its node falls silent another one starts it, and the guard there cannot take away ip (the address stays) -> write `vip` for ip; or set `fence: watchdog` for the group and give its nodes a watchdog; or accept it by `acceptRisk: may-run-twice` inside `ocf`',
      ],
    },
  ],
  'one that is moved by hand is named before the move': [
    clusterWith({ risk: { ...twice, manual: true } }),
    { notes: [/^db may run twice if it is moved now: .* -> see to it that the silent node is off/] },
  ],
  'a node lacks the watchdog that a group demands': [
    noWatchdog('bob'),
    {
      level: 'DEGRADED',
      text: /1 of 1 group with nodes that lack its watchdog/,
      notes: [/^bob has no watchdog, which db demands: it does not start there -> holdfast doctor, on bob$/],
    },
  ],
  'the owner lacks it': [noWatchdog('alice'), { notes: [/^db runs on alice WITHOUT the watchdog that it demands/] }],
  'nodes do not know `fence: always`': [
    clusterWith({
      fence: 'watchdog',
      resetAlways: true,
      candidates: db.candidates.map((one) => ({
        ...one,
        reasons: [{ rule: 'refuses', resource: 'fence', detail: 'its agent does not support `fence: always`' }],
      })),
    }),
    {
      notes: [
        /^db runs on alice WITHOUT the reset that it demands -> its agent does not support/,
        /^db does not start on bob, which lacks the reset/,
      ],
    },
  ],
  'a node cannot use its watchdog': [
    clusterWith({}, { bob: { fuse: { kind: 'watchdog', timeoutMs: 2_000, problem: 'watchdog 2000 + reset 200' } } }),
    {
      text: /1 of 2 nodes without a watchdog that works/,
      notes: [/^bob cannot use its configured watchdog, and starts nothing: watchdog 2000 \+ reset 200 ->/],
    },
  ],
  'an agent that makes no checks runs what has one, which is a warning': [
    clusterWith({}, { bob: { unchecked: true } }),
    {
      level: 'DEGRADED',
      text: /1 of 2 nodes with an agent that makes no checks \(bob\), every group is served/,
      notes: ['bob does not run health checks: its agent is of an older version -> upgrade the agent of bob'],
    },
  ],
  'a guard is of another version than its agent': [
    clusterWith({}, { bob: { oldGuard: true } }),
    {
      level: 'DEGRADED',
      text: /1 of 2 nodes with a guard of another version \(bob\), every group is served/,
      notes: [/^the guard of bob is of another version .*systemctl restart holdfast, on bob/],
    },
  ],
  'a mistake in the policy of a node keeps no group away': [
    clusterWith(
      {},
      { bob: { refusals: [{ group: 'policy.yaml', resource: 'line-4', reason: 'unknown key servise' }] } },
    ),
    { level: 'DEGRADED', text: /^1 of 2 nodes with a policy that has a mistake \(bob\), every group is served/ },
  ],
  'a node does not meet the needs of a group, which runs elsewhere': [
    against('bob', {
      rule: 'refuses',
      needs: 'unmet',
      resource: 'service haproxy',
      detail: 'haproxy.service is inactive',
      since: healthy.at,
    }),
    {
      level: 'DEGRADED',
      text: /1 of 1 group without a second node \(db\)/,
      notes: [
        /^no other node could take db over from alice: bob does not meet `service haproxy` since .*inactive -> holdfast why db$/,
      ],
    },
  ],
  'an orphan runs beside the owner’s resource': [
    clusterWith({}, { bob: orphanOf('pool') }),
    {
      level: 'DEGRADED',
      notes: [/^bob still has pool of db without a lease, alice RUNS IT AS WELL: .*confirm-dead bob$/],
    },
  ],
  'an orphan on the owner itself, whose lease is expiring': [
    clusterWith({}, { alice: orphanOf('pool') }),
    { level: 'DEGRADED', notes: [/^alice still has pool .*which blocks the group on every node/] },
  ],
  'an orphan while the owner is still starting': [
    clusterWith({ state: 'starting' }, { bob: orphanOf('nginx') }),
    { notes: [/^bob still has nginx of db without a lease, alice may run it as well/] },
  ],
  'a paused group that is no longer configured stops when the pause ends': [
    clusterWith({ paused, candidates: [] }),
    { notes: [/^db is paused .*new disk.*no longer configured, and stops when that ends/] },
  ],
  'a lost owner may still run a group that is to stop': [
    { ...troubled, groups: { db: { ...db, state: 'stopping', owner: 'bob', reason: 'alice may still run it' } } },
    { notes: [/^db may still run: alice may still run it -> holdfast why db$/] },
  ],
};

for (const [name, [status, expected]] of Object.entries(CASES))
  test(name, () => {
    const { level, text, notes } = verdictOf(status);
    const lines = notes.map((note) => `${note.text} -> ${adviceOf(note)}`);
    if (expected.level !== undefined) equal(level, expected.level);
    if (typeof expected.text === 'string') equal(text, expected.text);
    else if (expected.text !== undefined) match(text, expected.text);
    const patterns = (expected.notes ?? []).filter((note) => note instanceof RegExp);
    for (const pattern of patterns) equal(lines.filter((line) => pattern.test(line)).length, 1, lines.join('\n'));
    if (expected.notes !== undefined && patterns.length === 0) deepEqual(lines, expected.notes);
  });

test('a lost node is not blamed for its watchdog as well', () => {
  const status = noWatchdog('bob');
  const { bob } = status.nodes;
  if (bob !== undefined) bob.state = 'lost';
  deepEqual(
    verdictOf(status).notes.map(({ code }) => code),
    ['lost', 'no-takeover'],
  );
  doesNotMatch(verdictOf(status).notes[1]?.text ?? '', /watchdog/);
});

test('a note has its command apart from the text', () => {
  partialDeepStrictEqual(verdictOf(withOutage(alone)).notes[0], {
    code: 'no-takeover',
    subject: 'db',
    text: `no automatic takeover of db: ${alone.reason}`,
    command: 'holdfast why db',
  });
});
