import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { Reply } from '../../schemas/wire/reply.ts';
import { Backoff, GRACE_MS, type Rejection, rejectionIn } from './backoff.ts';

const DAY_S = 86_400;

function node() {
  const state = { nowMs: 0, backsLease: false, runsInstance: false, warnings: 0 };
  const backoff = new Backoff({
    nowMs: () => state.nowMs,
    backsLease: () => state.backsLease,
    runsInstance: () => state.runsInstance,
    log: { info: () => undefined, warn: () => state.warnings++ },
  });
  /** Tries once a second. @returns the number of probes. */
  const probes = (seconds: number, rejection?: Rejection) => {
    let sent = 0;
    for (let second = 0; second < seconds; second++, state.nowMs += 1_000) {
      if (backoff.remainingMs > 0) continue;
      sent += 1;
      if (rejection !== undefined) backoff.onRejected(rejection);
    }
    return sent;
  };
  const reply = (fields: object) => backoff.onReply({ leases: [], grants: [], observed: [], ...fields } as Reply);
  return { state, backoff, probes, reply };
}

for (const kind of ['signed', 'unproven'] as const) {
  test(`${kind} rejections: an idle node backs off after the grace period, and logs that once`, () => {
    const { probes, reply, state, backoff } = node();
    reply({ observed: [{ claim: 'never', renewal: 'r1', released: 3 }] });
    equal(probes(GRACE_MS[kind] / 1_000, kind), GRACE_MS[kind] / 1_000);
    ok(probes(DAY_S, kind) < 300);
    equal(state.warnings, 1);
    reply({ problem: { code: 'gathering' } });
    equal(backoff.remainingMs, 0);
  });

  test(`${kind} rejections never delay an owner or its voter`, () => {
    const { probes, state } = node();
    probes(DAY_S, kind);
    state.backsLease = true;
    equal(probes(DAY_S, kind), DAY_S);
  });

  test(`an outage between ${kind} rejections does not use up the grace period`, () => {
    const { probes } = node();
    equal(probes(1, kind) + probes(DAY_S) + probes(5, kind), DAY_S + 6);
  });
}

test('unproven rejections never delay a takeover', () => {
  const candidates: Record<string, (one: ReturnType<typeof node>) => void> = {
    'a former owner': ({ reply }) => reply({ leases: [{}] }),
    'a successor': ({ reply }) => reply({ observed: [{ claim: 'now', renewal: null, released: null }] }),
    'a later successor': ({ reply }) => reply({ observed: [{ claim: 'never', renewal: 'r1', released: null }] }),
    'a replica': ({ state }) => Object.assign(state, { runsInstance: true }),
    'a restarted voter whose owner has died': ({ state, probes }) => {
      state.backsLease = true;
      probes(1, 'unproven');
      state.backsLease = false;
    },
  };
  for (const [name, prepare] of Object.entries(candidates)) {
    const one = node();
    prepare(one);
    equal(one.probes(DAY_S, 'unproven'), DAY_S, name);
  }
});

test('transient failures are no rejections, and an unsigned removal is unproven', () => {
  const of = (status: number, code?: string, authentic = false) =>
    rejectionIn({ status, code, authentic, isDeleted: false, headers: {}, body: '', successor: undefined });
  for (const code of ['standby', 'internal', 'too-many-requests', 'nonce-stale']) equal(of(503, code, true), undefined);
  for (const status of [200, 302, 401, 403, 404, 429, 502]) equal(of(status), undefined);
  equal(of(401, 'unauthorized'), 'unproven');
});
