/** When a node switches to another coordinator. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { KnownCoordinator } from '../../schemas/wire/peer.ts';
import { nextTerm } from '../../schemas/wire/recovery-snapshot.ts';
import type { KeepState } from '../leases/index.ts';
import type { CoordinatorProbe, Identity } from '../link/index.ts';
import { CoordinatorSwitch, type Moves } from './coordinator-switch.ts';

const OLD = { url: 'http://old/', clusterKey: 'old' };
const NEW = { url: 'http://new/', clusterKey: 'new' };
const LATER = nextTerm(7);

/** A node that knows generation 7 of the old coordinator, with a manual clock. */
function node(change: Partial<Moves> = {}) {
  let nowMs = 1_000_000;
  let next: () => void = () => undefined;
  const keep = { lastAnswerMs: nowMs, coordinator: { generation: 7, instance: 'i1' } };
  const asked: KnownCoordinator[] = [];
  const did: string[] = [];
  const lines: string[] = [];
  const logLine = (line: string) => lines.push(line);
  const moves: Moves = {
    find: async (place) => ({ identity: place as Identity, generation: LATER }),
    save: async ({ url }) => void did.push(`save ${url}`),
    mayFollow: async () => true,
    ...change,
  };
  const following = new CoordinatorSwitch({
    moves,
    identity: OLD,
    link: { moveTo: ({ url }) => did.push(`move ${url}`) },
    backoff: { reset: () => did.push('end backoff') },
    lan: { where: (knows) => asked.push(knows) },
    journal: { add: ({ kind }) => did.push(kind) },
    keep: () => keep as unknown as KeepState, // it reads these two fields alone
    clock: {
      bootMs: () => nowMs,
      now: () => nowMs,
      setTimeout: (act: () => void) => {
        next = act;
        return { unref: () => undefined };
      },
      clear: () => undefined,
    } as never,
    log: { info: logLine, warn: logLine },
  });
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  return {
    following,
    keep,
    asked,
    did,
    lines,
    /** @param answered whether the coordinator replies meanwhile. */
    async passes(ms: number, answered: boolean) {
      for (const untilMs = nowMs + ms; nowMs < untilMs;) {
        nowMs += 2_000;
        if (answered) keep.lastAnswerMs = nowMs;
        next();
      }
    },
    async receivesHint(knows: Partial<KnownCoordinator> = {}, from = 'bob') {
      following.onThere(from, { ...NEW, generation: LATER, ...knows });
      await settled();
      await settled();
    },
  };
}

describe('a node', () => {
  test('asks its peers for a newer coordinator after its start, during an outage, and for a while afterwards', async () => {
    const { following, asked, passes } = node();
    following.start();
    equal(asked.length, 1);
    await passes(20_000, true);
    const after = asked.length;
    await passes(20_000, true);
    equal(asked.length, after, 'the coordinator answers');
    await passes(30_000, false);
    const away = asked.length;
    equal(away > after, true);
    await passes(4_000, true);
    equal(asked.length > away, true, 'what answers now may be the one that was replaced');
    deepEqual(asked[0], { ...OLD, generation: 7 });
  });

  test('ends its backoff once for each restore that a peer reports', async () => {
    const { did, receivesHint } = node();
    await receivesHint({ ...OLD, generation: 8 });
    deepEqual(did, []);
    for (const generation of [LATER, LATER, LATER + 1, nextTerm(LATER)]) await receivesHint({ ...OLD, generation });
    deepEqual(did, ['end backoff', 'end backoff']);
  });

  test('stores the destination before it switches, and logs which peer named it', async () => {
    const { did, lines, receivesHint, following } = node();
    await receivesHint();
    deepEqual(did, ['save http://new/', 'agent.coordinator-reachable', 'move http://new/']);
    match(lines.join(), /from http:\/\/old\/ to http:\/\/new\/, as bob says/);
    equal(following.url, 'http://new/');
  });

  for (const [name, found] of [
    ['that is not the cluster’s', { problem: 'it has another history' }],
    ['whose data are no later, whatever the other node says', { identity: {} as Identity, generation: 8 }],
  ] as const satisfies readonly (readonly [string, CoordinatorProbe])[])
    test(`does not switch to a coordinator ${name}, and checks it once a minute`, async () => {
      let checks = 0;
      const find = async () => {
        checks += 1;
        return found;
      };
      const { did, lines, receivesHint, passes, following } = node({ find });
      following.start();
      await receivesHint();
      await receivesHint();
      deepEqual([did, checks, lines.length], [[], 1, 1]);
      await passes(62_000, false);
      await receivesHint();
      equal(checks, 2);
    });

  test('ignores a peer’s reply that was delayed until its coordinator is reachable again', async () => {
    const { did, receivesHint, passes, following } = node();
    following.start();
    await passes(20_000, true);
    await receivesHint();
    deepEqual(did, []);
  });

  test('ignores a coordinator that is not newer than its own', async () => {
    const { did, receivesHint } = node();
    await receivesHint({ generation: 9 });
    deepEqual(did, []);
  });

  test('does not switch if its policy forbids it, except for a local administrator', async () => {
    const { did, receivesHint, following } = node({ mayFollow: async () => false });
    await receivesHint();
    deepEqual(did, []);
    equal(await following.switchTo(NEW, 'as an administrator says'), undefined);
    equal(did.at(-1), 'move http://new/');
  });

  test('does not switch if the destination cannot be saved', async () => {
    const { did, following } = node({ save: () => Promise.reject(new Error('the disk is full')) });
    equal(await following.switchTo(NEW, ''), 'the disk is full');
    deepEqual([did, following.url], [[], 'http://old/']);
  });

  test('names its coordinator only to a peer that has an older one', () => {
    const { following, keep } = node();
    equal(following.onWhere({ ...OLD, generation: 3 }), undefined);
    keep.coordinator.generation = LATER;
    deepEqual(following.onWhere({ ...OLD, generation: 3 }), { ...OLD, generation: LATER });
    equal(following.onWhere({ ...NEW, generation: LATER + 5 }), undefined);
  });
});

describe('a node that is sent to another URL of its coordinator', () => {
  const ORDER = { number: 5, url: 'https://new/' };
  const answers = (instance: string, generation = 7): Partial<Moves> => ({
    find: async ({ url }) => ({ identity: { ...OLD, url } as Identity, generation, instance }),
  });
  const HINT = { ...OLD, url: ORDER.url, generation: 7, urlOrder: 5 };

  test('switches once, reports it, and passes the URL to peers that missed the order', async () => {
    const { following, did } = node(answers('i1'));
    equal(await following.onOrder(ORDER, 'i1'), true);
    equal(await following.onOrder(ORDER, 'i1'), false);
    deepEqual(did, ['save https://new/', 'agent.coordinator-reachable', 'move https://new/']);
    deepEqual(following.orderResult, { done: 5 });
    deepEqual(following.onWhere({ ...OLD, generation: 7 }), HINT);
    equal(following.onWhere(HINT), undefined);
  });

  test('stays if a copy of the coordinator answers there, reports why, and tries again later', async () => {
    let checks = 0;
    const find: Moves['find'] = async () => ({ identity: OLD as Identity, generation: 9, instance: `copy${++checks}` });
    const { following, did, passes } = node({ find });
    following.start();
    await following.onOrder(ORDER, 'i1');
    await following.onOrder(ORDER, 'i1');
    deepEqual([did, checks], [[], 1]);
    deepEqual(following.orderResult, { done: 0, failed: { number: 5, problem: 'another coordinator answers there' } });
    await passes(30_000, true);
    await following.onOrder(ORDER, 'i1');
    equal(checks, 2);
  });

  test('follows a peer only during an outage, and only to data that is not older', async () => {
    for (const [answered, generation, moves] of [
      [true, 8, false],
      [false, 6, false],
      [false, LATER, false],
      [false, 8, true],
    ] as const) {
      const { following, receivesHint, passes } = node(answers('i2', generation));
      following.start();
      await passes(answered ? 2_000 : 12_000, answered);
      await receivesHint(HINT);
      equal(following.url, moves ? ORDER.url : OLD.url);
    }
  });

  test('refuses a peer’s downgrade from TLS', async () => {
    const { following, receivesHint, passes } = node(answers('i1'));
    await following.onOrder(ORDER, 'i1');
    following.start();
    await passes(12_000, false);
    await receivesHint({ ...HINT, url: 'http://new/', urlOrder: 6 });
    equal(following.url, ORDER.url);
  });

  test('refuses an administrator’s switch to a second coordinator while the first one replies', async () => {
    match((await node(answers('copy', 9)).following.setUrl(ORDER.url, 'test')) ?? '', /another coordinator answers/);
  });
});
