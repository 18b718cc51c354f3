/**
 * Guards of the coordinator's shell, without workerd: what may leave only behind its write, and who may speak as a node. `npm run mutants` takes
 * each of them out.
 */
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { describe, test } from 'node:test';
import { NO_RULES } from '../../schemas/document/config.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { DEFAULT_POLICY } from '../../schemas/resources/index.ts';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../schemas/wire/capabilities.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { rawPublicKey, requestText, sha256Hex, signText } from '../../schemas/wire/session.ts';
import { emptyState } from '../decide/index.ts';
import { Authentication, type SignedRequest } from './authentication.ts';
import type { Time } from './clock.ts';
import { ClusterKeys } from './cluster-keys.ts';
import { Engine, type EngineDeps } from './engine.ts';
import { Nonces } from './nonces.ts';
import { readReport } from './reports.ts';
import { newDatabase, store } from './testing/storage.ts';

/** A clock that the test advances. */
class TestTime implements Time {
  #now = 1_700_000_000_000;
  #timers: { readonly at: number; readonly act: () => void }[] = [];

  now(): number {
    return this.#now;
  }

  elapsed(): number {
    return this.#now;
  }

  after(ms: number, act: () => void): () => void {
    const timer = { at: this.#now + ms, act };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  passes(ms: number): void {
    const until = this.#now + ms;
    for (;;) {
      const [next] = this.#timers.filter(({ at }) => at <= until).toSorted((a, b) => a.at - b.at);
      if (next === undefined) break;
      this.#timers = this.#timers.filter((timer) => timer !== next);
      this.#now = next.at;
      next.act();
    }
    this.#now = until;
  }

  /** Nothing runs meanwhile. */
  stands(ms: number): void {
    this.#now += ms;
  }
}

const address = { type: 'vip', id: 'ip', address: '192.0.2.10/24', times: {}, policy: DEFAULT_POLICY } as const;

/** A cluster of these nodes with the group `web`, and what its engine does, in order. */
function desk(publicKey = 'key of alice', nodes: readonly string[] = ['alice']) {
  const log: string[] = [];
  const accepted: string[] = [];
  const disk = { full: false, writeMs: 0 };
  const time = new TestTime();
  const state = emptyState('shop', 'h1', 'i1', time.now());
  const deps: EngineDeps = {
    time,
    storage: {
      transaction: (write) => {
        if (disk.full) throw new Error('disk full');
        return write();
      },
      save: ({ tick, effects }) => {
        time.stands(disk.writeMs);
        log.push(tick ? 'written, a tick' : 'written');
        log.push(...effects.flatMap((effect) => (effect.kind === 'event' ? [effect.event.kind] : [])));
      },
    },
    wake: () => undefined,
    notify: () => undefined,
    lost: () => undefined,
    accepted: (_, incarnation) => accepted.push(incarnation),
    stored: () => undefined,
    setAlarm: () => undefined,
    abandon: () => log.push('abandoned'),
  };
  const engine = Engine.create(deps, state);
  const groups = { web: { name: 'web', on: nodes, resources: [address], ...NO_RULES } };
  const config = { cluster: 'shop', nodes, labels: {}, timing: LEASE_PROFILES.default, groups };
  for (const node of nodes) engine.perform({ type: 'enrol', node, publicKey });
  engine.perform({ type: 'apply', config });
  let reports = 0;
  const answers: Reply[] = [];
  const receive = (changes: Partial<Report>) => {
    const { report } = reportOf(`r${++reports}`, changes);
    engine.report(report, (reply) => {
      log.push('answered');
      answers.push(reply);
    });
  };
  log.length = 0;
  return { engine, deps, config, time, log, disk, receive, answers, accepted };
}

function reportOf(id: string, changes: Partial<Report> = {}): { readonly report: Report } {
  return {
    report: {
      type: 'report',
      version: [1, 0],
      id,
      node: 'alice',
      incarnation: 'alice-1',
      agentVersion: '0.1.0',
      history: 'h1',
      revision: 1,
      quarantineMs: 0,
      leaseMs: LEASE_PROFILES.default.leaseMs,
      leases: [],
      claims: [],
      releases: [],
      epochs: {},
      ...changes,
    },
  };
}

const claim = { claims: [{ group: 'web', renewal: null, seenForMs: 0 }] };
const renewal = { leases: [{ group: 'web', epoch: 1, voters: 1 }] };
/** Longer than a renewal waits for its batch. */
const GATHERED_MS = 100;

describe('an accepted incarnation', () => {
  test('is passed to the transport once, and a refused one never', () => {
    const { receive, accepted } = desk();
    for (const incarnation of ['alice-1', 'alice-1', 'a-clone']) receive({ incarnation });
    deepEqual(accepted, ['alice-1']);
  });

  test('is passed on while a new coordinator still waits for its nodes', () => {
    const { deps, config, time, accepted } = desk('key', ['alice', 'bob']);
    const engine = Engine.create(deps, emptyState('shop', 'h2', 'i2', time.now()));
    const nodes = config.nodes.map((name) => ({ name, publicKey: `key of ${name}`, mode: 'ready' }));
    const spare = {
      version: '7.1700000000000.0123456789abcdef',
      cluster: 'shop',
      history: 'h1',
      revision: 1,
      document: '',
      tokens: [],
      webhooks: false,
      nodes,
      groups: [],
    };
    engine.perform({
      type: 'adopt',
      config,
      adoption: { spare, epochs: {}, coordinator: { generation: 9, instance: 'lost' } },
    });
    const problems = [];
    engine.report(reportOf('r1', { abilities: [KEEPS_RECOVERY_SNAPSHOT] }).report, (reply) =>
      problems.push(reply.problem?.code),
    );
    deepEqual([problems, accepted], [['gathering'], ['alice-1']]);
  });
});

describe('a reply', () => {
  test('that grants leaves after the write that it depends on', () => {
    const { log, receive, answers } = desk();
    receive(claim);
    equal(answers[0]?.grants[0]?.epoch, 1);
    ok(log.indexOf('answered') > log.findIndex((line) => line.startsWith('written')), log.join());
  });

  test('does not leave when the write fails, and the instance ends', () => {
    const { log, disk, receive } = desk();
    disk.full = true;
    throws(() => receive(claim), /disk full/);
    deepEqual(log, ['abandoned']);
  });

  test('to a renewal that changes nothing durable depends on a write too', () => {
    const { time, log, receive } = desk();
    receive(claim);
    receive(renewal);
    time.passes(GATHERED_MS);
    log.length = 0;
    receive(renewal);
    time.passes(GATHERED_MS);
    deepEqual(log, ['written, a tick', 'answered']);
  });
});

test('reports that come together are answered after one write', () => {
  const { time, log, receive } = desk(undefined, ['alice', 'bob']);
  const together = () => {
    log.length = 0;
    receive({});
    receive({ node: 'bob', incarnation: 'bob-1' });
    time.passes(GATHERED_MS);
  };
  together();
  together();
  deepEqual(log, ['written, a tick', 'answered', 'answered']);
});

test('a late tick is decided before any other event', () => {
  const { time, log, receive } = desk();
  receive(claim);
  log.length = 0;
  time.stands(60_000);
  receive(renewal);
  ok(log.includes('coordinator.clock-stepped'), log.join());
});

describe('a nonce', () => {
  const nonces = new Nonces('i1');
  const [first, second] = [nonces.issue(), nonces.issue()];

  test('is accepted once, also after a later one', () => {
    equal(nonces.use('alice', second), true);
    equal(nonces.use('alice', second), false);
    equal(nonces.use('alice', first), true);
    equal(nonces.use('alice', first), false);
    equal(nonces.use('bob', first), true, 'for another node it is as it was');
  });

  test('is stale if it is older than those that are remembered', () => {
    const many = new Nonces('i3');
    const [late = '', ...others] = Array.from({ length: 40 }, () => many.issue());
    for (const nonce of others) equal(many.use('alice', nonce), true);
    equal(many.use('alice', late), false);
    for (const nonce of others) equal(many.use('alice', nonce), false);
  });

  test('is accepted only by the instance that gave it out', () => {
    equal(new Nonces('i2').isFresh('alice', first), false);
    equal(nonces.isFresh('carol', 'i1.9'), false);
    const other = new Nonces('i2');
    other.issue();
    equal(other.isFresh('alice', first), false);
  });
});

describe('a request of an agent', () => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const { engine } = desk(rawPublicKey(privateKey));
  const database = newDatabase();
  store(engine.state.durable, 0, database);
  const keys = new ClusterKeys(database.sql);
  keys.open('shop', 0);
  const authentication = new Authentication('i1', () => engine.state, keys);
  const request = (changes: Partial<SignedRequest> = {}): SignedRequest => {
    const { clusterKey = keys.fingerprint } = changes;
    const signed = { method: 'POST', path: '/v1/report', node: 'alice', incarnation: 'alice-1', clusterKey };
    const nonce = authentication.nextNonce();
    const signature = signText(privateKey, requestText({ ...signed, nonce, bodySha256: sha256Hex('') }));
    return { ...signed, nonce, member: '', sessionKey: '', request: '', body: new Uint8Array(), signature, ...changes };
  };
  const problemOf = (asked: SignedRequest) => {
    const verified = authentication.verify(asked);
    return verified.ok ? 'accepted' : verified.problem.code;
  };

  test('is accepted with its signature, and refused if any part was changed', () => {
    equal(problemOf(request()), 'accepted');
    for (const changes of [
      { path: '/v1/wait' },
      { incarnation: 'alice-2' },
      { clusterKey: 'k2' },
      { body: new Uint8Array(2) },
      { nonce: authentication.nextNonce() },
    ])
      equal(problemOf({ ...request(), ...changes }), 'signature-invalid');
  });

  test('is refused when it is repeated', () => {
    const once = request();
    deepEqual(
      [1, 2].map(() => problemOf(once)),
      ['accepted', 'nonce-stale'],
    );
  });

  test('is refused when the node trusts a key that the cluster does not have', () => {
    equal(problemOf(request({ clusterKey: 'k2' })), 'key-unknown');
  });

  test('may report only for the node and the incarnation that signed it', () => {
    const text = JSON.stringify(reportOf('r1').report);
    equal(readReport(text, { node: 'alice', incarnation: 'alice-1' }).kind, 'report');
    equal(readReport(text, { node: 'bob', incarnation: 'alice-1' }).kind, 'malformed');
    equal(readReport(text, { node: 'alice', incarnation: 'alice-2' }).kind, 'malformed');
  });
});

const BEFORE_THE_TIMER: Readonly<Record<string, (at: ReturnType<typeof desk>) => void>> = {
  'a routine report': ({ time, receive }) => {
    time.stands(200);
    receive({});
  },
  'a refused command': ({ time, engine }) => {
    time.stands(200);
    ok(engine.perform({ type: 'confirm-dead', node: 'alice' }).refused);
  },
  'a commit that lasts beyond the deadline': ({ disk, engine }) => {
    disk.writeMs = 200;
    engine.perform({ type: 'enrol', node: 'bob', publicKey: 'key of bob' });
    disk.writeMs = 0;
  },
};

for (const [what, happen] of Object.entries(BEFORE_THE_TIMER))
  test(`${what} does not cancel the tick that ends a trial`, () => {
    const at = desk();
    const { engine, time, receive } = at;
    receive({});
    time.passes(100);
    const config = { ...engine.state.durable.config, labels: { alice: { fast: 'yes' } } };
    engine.perform({ type: 'apply', config, trial: { forMs: 10_000, operation: 'op' } });
    for (let step = 0; step < 10; step++) {
      receive({});
      time.passes(990);
    }
    happen(at);
    time.passes(100);
    deepEqual(engine.state.durable.config?.labels, {});
  });
