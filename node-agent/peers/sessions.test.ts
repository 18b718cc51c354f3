import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { REPLAY_WINDOW } from './replay-window.ts';
import {
  type AskBody,
  MAX_INCARNATIONS,
  MAX_OUTSTANDING,
  RequestFilter,
  SESSION_MS,
  SentAsks,
  SILENT_MS,
} from './sessions.ts';

const START = 1_000_000;

describe('an incoming request', () => {
  let filter: RequestFilter;
  let now: number;
  beforeEach(() => {
    let drawn = 0;
    filter = new RequestFilter(() => `s${++drawn}`, START);
    now = START;
  });
  const receive = (sequence: number, changes: { session?: string | null; from?: string; incarnation?: string } = {}) =>
    filter.receive({ from: 'alice', incarnation: 'alice-1', session: filter.session(now), ...changes, sequence }, now);

  it('is fresh once; afterwards it and much older requests are rejected', () => {
    assert.equal(receive(5), 'fresh');
    assert.equal(receive(5), 'replayed');
    assert.equal(receive(6 + REPLAY_WINDOW), 'fresh');
    assert.equal(receive(5), 'replayed');
    assert.equal(receive(6), 'replayed');
  });

  it('is fresh once even if a simultaneous request has overtaken it', () => {
    assert.deepEqual(
      [7, 5, 6, 5, 6, 7].map((sequence) => receive(sequence)),
      ['fresh', 'fresh', 'fresh', 'replayed', 'replayed', 'replayed'],
    );
  });

  it('is tracked separately for each peer and incarnation', () => {
    assert.equal(receive(5), 'fresh');
    assert.equal(receive(1, { incarnation: 'alice-2' }), 'fresh');
    assert.equal(receive(1, { from: 'carol' }), 'fresh');
    assert.equal(receive(5), 'replayed');
  });

  it('with a missing or wrong session is rejected and not recorded', () => {
    assert.equal(receive(9, { session: null }), 'unheard');
    assert.equal(receive(9, { session: 'other' }), 'unheard');
    assert.equal(receive(1), 'fresh');
  });

  it('with an old sequence number gets no answer in any session', () => {
    assert.equal(receive(5), 'fresh');
    assert.equal(receive(5, { session: null }), 'replayed');
  });

  it('from one incarnation too many invalidates all earlier requests', () => {
    const before = filter.session(now);
    for (let n = 1; n <= MAX_INCARNATIONS; n++) assert.equal(receive(n, { incarnation: `alice-${n}` }), 'fresh');
    assert.equal(receive(99, { incarnation: 'alice-17' }), 'unheard');
    assert.notEqual(filter.session(now), before);
    assert.equal(receive(1, { incarnation: 'alice-1', session: before }), 'unheard');
    assert.equal(receive(99, { incarnation: 'alice-17' }), 'fresh');
  });

  it('from one incarnation too many also closes the previous session for requests in flight', () => {
    const before = filter.session(now);
    now += SESSION_MS;
    filter.session(now);
    for (let n = 1; n <= MAX_INCARNATIONS; n++) assert.equal(receive(n, { incarnation: `alice-${n}` }), 'fresh');
    receive(99, { incarnation: 'alice-17' });
    assert.equal(receive(100, { incarnation: 'alice-17', session: before }), 'unheard');
  });

  it('from recordings of any number of incarnations does not end the session', () => {
    const session = filter.session(now);
    for (let n = 0; n < 100; n++) receive(n, { incarnation: `old-${n}`, session: 'before' });
    assert.equal(filter.session(now), session);
  });

  it('of a peer that was removed and came back has to name another session', () => {
    const before = filter.session(now);
    assert.equal(receive(5), 'fresh');
    filter.forget('alice', now);
    assert.equal(receive(5, { session: before }), 'unheard');
    const session = filter.session(now);
    filter.forget('carol', now);
    assert.equal(filter.session(now), session, 'nothing was known of carol');
  });

  it('that was delayed is invalid after two session periods', () => {
    const session = filter.session(now);
    now = START + SESSION_MS;
    assert.notEqual(filter.session(now), session, 'the session has changed');
    assert.equal(receive(1, { session }), 'fresh', 'a question may have been on its way');
    now = START + 2 * SESSION_MS - 1;
    assert.equal(receive(2, { session }), 'fresh');
    now += 1;
    assert.equal(receive(3, { session }), 'unheard');
  });

  it('that was delayed is invalid even if no other request arrived meanwhile', () => {
    const session = filter.session(now);
    now = START + 2 * SESSION_MS;
    assert.equal(receive(1, { session }), 'unheard');
  });

  it('is a replay also in a later session', () => {
    assert.equal(receive(5), 'fresh');
    now += SESSION_MS;
    assert.equal(receive(5), 'replayed');
  });
});

describe('an outgoing request', () => {
  let sent: SentAsks;
  let now: number;
  beforeEach(() => {
    sent = new SentAsks();
    now = START;
  });
  const body = (id: string): AskBody => ({ id, leaseMs: 4_000, leases: [{ group: 'db', epoch: 1 }] });
  const answered = (id: string, changes: { from?: string; session?: string; unheard?: boolean } = {}) =>
    sent.onAnswer({ id, from: 'bob', session: 's1', unheard: false, ...changes }, now).is;

  it('is answered once', () => {
    sent.sent('bob', body('i1'), now);
    assert.equal(answered('i1'), 'answer');
    assert.equal(answered('i1'), 'duplicate');
  });

  it('is not answered by another peer than the one asked', () => {
    sent.sent('bob', body('i1'), now);
    sent.sent('carol', body('i2'), now);
    assert.equal(answered('i1', { from: 'carol' }), 'unasked');
    assert.equal(answered('i1'), 'answer');
  });

  it('is answered no later than its lease ends', () => {
    sent.sent('bob', body('i1'), now);
    now += 3_999;
    assert.equal(answered('i1'), 'answer');
    sent.sent('bob', body('i2'), now);
    now += 4_000;
    assert.equal(answered('i2'), 'unasked');
  });

  it('with a rejected session is repeated once, in the session that the reply names', () => {
    sent.sent('bob', body('i1'), now);
    assert.equal(sent.stamp('bob', now).session, null);
    assert.deepEqual(sent.onAnswer({ id: 'i1', from: 'bob', session: 's1', unheard: true }, now), {
      is: 'again',
      body: body('i1'),
    });
    assert.equal(sent.stamp('bob', now).session, 's1');
    assert.equal(answered('i1', { unheard: true, session: 's2' }), 'duplicate');
    assert.equal(sent.stamp('bob', now).session, 's2');
    assert.equal(answered('i1'), 'answer');
  });

  it('takes no session from an unsolicited answer', () => {
    sent.sent('bob', body('i1'), now);
    answered('i1');
    answered('i1', { session: 'old' });
    answered('i0', { session: 'old', unheard: true });
    assert.equal(sent.stamp('bob', now).session, 's1');
  });

  it('has a higher sequence than every one before, also after the agent has started again', () => {
    const first = sent.stamp('bob', now).sequence;
    const second = sent.stamp('carol', now).sequence;
    assert.ok(second > first);
    assert.ok(new SentAsks().stamp('bob', now + 10).sequence > second);
    assert.ok(sent.stamp('bob', now - 10_000).sequence > second, 'and when the clock shows less');
  });

  it('is dropped when too many are pending, the oldest first', () => {
    for (let n = 0; n <= MAX_OUTSTANDING; n++) sent.sent('bob', body(`i${n}`), now);
    assert.equal(answered('i0'), 'unasked');
    assert.equal(answered('i1'), 'answer');
    assert.equal(answered(`i${MAX_OUTSTANDING}`), 'answer');
  });

  it('that is overdue marks its peer as silent until the peer answers', () => {
    assert.equal(sent.isSilent('bob', now), false);
    sent.sent('bob', body('i1'), now);
    sent.sent('bob', body('i2'), now);
    assert.equal(sent.isSilent('bob', now), false, 'it has had no time to answer');
    now += SILENT_MS;
    assert.equal(sent.isSilent('bob', now), true);
    sent.sent('bob', body('i3'), now);
    assert.equal(sent.isSilent('bob', now), true);
    answered('i3');
    assert.equal(sent.isSilent('bob', now), false);
  });

  it('is void when its peer is removed', () => {
    sent.sent('bob', body('i1'), now);
    answered('i1');
    sent.sent('bob', body('i2'), now);
    sent.forget('bob');
    assert.equal(answered('i2'), 'unasked');
    assert.equal(sent.stamp('bob', now).session, null);
  });
});
