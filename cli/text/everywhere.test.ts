import { equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { healthy } from '../../schemas/testing/status.ts';
import { everywhereText, groupText, statusText } from './status.ts';
import { whyText } from './why.ts';

const plain = { paint: (_: unknown, text: string) => text };
const heldUp = 'the change waits on bob for alice';
const { db } = healthy.groups;
const proxy = {
  ...({ state: 'degraded', owner: null, epoch: 0, since: db?.since ?? '', resources: [], candidates: [] } as const),
  reason: 'nginx failed on alice: exit code 1',
  everywhere: {
    heldUp,
    turn: { node: 'alice', since: db?.since ?? '' },
    nodes: {
      alice: { served: false, state: 'failed', reason: 'has failed (nginx: exit code 1)', revision: 17, resources: [] },
      bob: { served: true, state: 'running', revision: 16, waits: true, resources: [] },
    },
  },
} as const;
const status = { ...healthy, groups: { ...healthy.groups, proxy: structuredClone(proxy) } };

test('a group that runs everywhere is one line, and is listed at each node that serves it', () => {
  const text = statusText(status, plain);
  match(text, /^proxy +degraded +runs on 1 of 2 nodes +2h 05m +- +-$/m);
  match(text, /^bob .*0\.1\.0 +proxy$/m);
  match(text, /^! proxy runs degraded: nginx failed on alice: exit code 1/m);
});

test('its details and `why` show each node, and the node that blocks a rollout', () => {
  const table = `NODE   STATE    REVISION   WHY
alice  failed   17         has failed (nginx: exit code 1)
bob    running  16, waits  -

! ${heldUp}`;
  equal(groupText('proxy', status.groups.proxy, healthy.at, plain).endsWith(table), true);
  const why = {
    schema: 'holdfast/why/v1',
    group: 'proxy',
    lastGrant: null,
    refusals: [],
    ...structuredClone(proxy),
  } as const;
  equal(
    whyText(structuredClone(why), undefined, plain),
    `proxy is degraded: it runs on 1 of 2 nodes

${table}`,
  );
});

test('the replication state of probed instances follows the table of roles', () => {
  const running = { served: true, state: 'running', revision: 17, resources: [], role: 'unpromoted' } as const;
  const nodes = {
    alice: { ...running, role: 'promoted', score: '1000', replication: { state: 'primary', position: 5_000 } },
    bob: {
      ...running,
      score: '100',
      replication: { state: 'replicating', synchronous: true, position: 5_000, lag: 0 },
    },
    carol: { ...running, replication: { state: 'suspect', condition: 'crashed', error: 'psql:\nno server' } },
    dave: running,
  } as const;
  equal(
    everywhereText({ nodes }, plain),
    `NODE   STATE    ROLE        SCORE  REVISION  WHY
alice  running  promoted    1000   17        -
bob    running  unpromoted  100    17        -
carol  running  unpromoted  -      17        -
dave   running  unpromoted  -      17        -

NODE   REPLICATION               POSITION  LAG
alice  primary                   5000      -
bob    replicating, synchronous  5000      0
carol  suspect, crashed          -         -
! the replication probe failed on carol: psql: no server`,
  );
});
