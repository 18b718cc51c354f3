/** The instance on alice with a scripted OCF agent, files in memory and a fake clock: restarts of the node's agent, held starts, and Galera's promotion. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { REPLICATION_PROBE_MS } from '../../../../schemas/limits.ts';
import type { ReplicationView } from '../../../../schemas/wire/replication.ts';
import type { Role } from '../../../../schemas/wire/roles.ts';
import { aborted, Cgroup, silent } from '../../../system/index.ts';
import { FakeClock } from '../../../system/testing/clock.ts';
import { fail, type Outcome } from '../../resource.ts';
import type { Action } from '../action.ts';
import type { Agent } from './agent.ts';
import { Instance } from './instance.ts';
import type { InstanceFiles } from './machine.ts';
import type { Driver } from './replication/driver.ts';

const OK = { ok: true } as const;
const { signal } = new AbortController();
const TIMEOUT_MS = 60_000;
const MONITOR_CODES = { stopped: 7, unpromoted: 0, promoted: 8 } as const;
const ROLE_AFTER = { start: 'unpromoted', stop: 'stopped', promote: 'promoted', demote: 'unpromoted' } as const;

/** Outlasts a restart of the agent. */
interface Server {
  role: keyof typeof MONITOR_CODES;
  /** This action has no effect, and ends only when it is aborted. */
  hangsIn?: Action['action'] | undefined;
  /** This action succeeds, and the server ends just after it. */
  crashesIn?: Action['action'];
  probeError?: string;
  persistence?: 'none' | 'stop';
}

/** Has the server's process while that runs. */
class FakeCgroup extends Cgroup {
  readonly #server: Server;

  constructor(path: string, server: Server) {
    super(path);
    this.#server = server;
  }

  override create(): void {}

  override moveTo(): void {}

  override populated(): boolean {
    return this.#server.role !== 'stopped';
  }

  override async kill(): Promise<boolean> {
    this.#server.role = 'stopped';
    return true;
  }
}

type AgentType = 'redis' | 'galera' | 'unprobed';

function agentFor(server: Server, type: AgentType): Agent {
  const cgroup = new FakeCgroup('db', server);
  async function run(action: Action['action'], abort: AbortSignal): Promise<Outcome> {
    if (server.hangsIn === action) return aborted(abort).then(() => fail('aborted'));
    if (action !== 'monitor' && action !== 'notify')
      server.role = server.crashesIn === action ? 'stopped' : ROLE_AFTER[action];
    return OK;
  }
  const ocf: Agent['ocf'] = {
    times: { startMs: TIMEOUT_MS, stopMs: TIMEOUT_MS, monitorMs: TIMEOUT_MS, monitorIntervalMs: 2_000 },
    start: (abort) => run('start', abort),
    stop: (abort) => run('stop', abort),
    forceStop: (abort) => run('stop', abort),
    async act({ action, signal: abort }) {
      const outcome = await run(action, abort);
      return outcome.ok ? { code: action === 'monitor' ? MONITOR_CODES[server.role] : 0, reason: action } : outcome;
    },
    holdings: async () => [],
    obstacle: async () => undefined,
  };
  const driver: Driver = {
    startsAsStandby: type === 'galera',
    ...(type === 'redis' && { detach: async () => undefined }),
    async probe() {
      if (server.probeError !== undefined) throw new Error(server.probeError);
      return {
        ...(server.role !== 'promoted' && { follows: null }),
        sample: { link: 'up', timeline: 't', position: 7, persistence: server.persistence ?? 'stop' },
      };
    },
  };
  return {
    ...{ id: 'db', ocf, cgroup, all: type === 'galera', group: { operate: (work) => work(cgroup) } },
    driver: type === 'unprobed' ? undefined : driver,
    ...{ promoteMs: TIMEOUT_MS, demoteMs: TIMEOUT_MS, notifyMs: undefined },
    ...{ pidFile: undefined, isHarmless: true, withPlannedDemote: {} },
  };
}

class Alice {
  readonly server: Server = { role: 'stopped' };
  clock = new FakeClock();
  instance: Instance;
  /** `isHeld` of the report at the last `onChange`. */
  isReportedHeld = false;
  /** Answers a call of one of Pacemaker's tools. */
  answer: Parameters<InstanceFiles['listen']>[0] | undefined;
  readonly #agent: Agent;
  readonly #texts = { runtime: '', durable: '' };
  #version = 0;

  constructor(type: AgentType = 'redis') {
    this.#agent = agentFor(this.server, type);
    this.instance = this.#newInstance();
  }

  /** The timers of the old agent never fire. */
  restartAgent(): void {
    this.instance.end();
    this.server.hangsIn = undefined;
    this.clock = new FakeClock();
    this.instance = this.#newInstance();
  }

  reboot(): void {
    this.server.role = 'stopped';
    this.#texts.runtime = '';
    this.restartAgent();
  }

  /** Delivers a view in which all of alice's writes are stored, and lets the instance react. */
  async view(alice: Role, bob: Role, replication: Partial<ReplicationView> = {}): Promise<void> {
    this.#version += 1;
    const { session, writes } = this.instance.report();
    this.instance.receive({
      ...{ group: 'db', life: 'life', version: this.#version, session, refused: 0 },
      stored: writes.at(-1)?.number ?? 0,
      instances: Object.entries({ alice, bob }).map(([node, role]) => ({ node, role, since: 1, prepared: 1 })),
      attributes: writes.map(({ node, name, value, forever }) => ({ node, name, value: value ?? '', forever })),
      replication: { poll: 0, ...replication },
    });
    await this.clock.pass(0);
  }

  async start(bob: Role = 'unpromoted'): Promise<void> {
    await this.view('stopped', bob);
    deepEqual(await this.instance.start(signal), OK);
    await this.view('unpromoted', bob);
  }

  async becomePrimary(): Promise<void> {
    await this.start();
    const promoted = this.instance.promote(signal, new FakeCgroup('lease', this.server));
    await this.clock.pass(0);
    await this.view('promoting', 'unpromoted');
    await this.view('promoted', 'unpromoted');
    deepEqual(await promoted, OK);
  }

  #newInstance(): Instance {
    const texts = this.#texts;
    const files: InstanceFiles = {
      ...{ tools: '', calls: '' },
      runtime: { read: () => texts.runtime, write: (runtime) => void Object.assign(texts, { runtime }) },
      durable: { read: () => texts.durable, write: async (durable) => void Object.assign(texts, { durable }) },
      listen: async (answer) => {
        this.answer = answer;
        return () => undefined;
      },
    };
    const cgroupAt = (path: string) => new FakeCgroup(path, this.server);
    return new Instance({
      ...{ group: 'db', node: 'alice', log: silent, agent: () => this.#agent },
      machine: { clock: this.clock, newId: () => 'session', cgroupAt, filesOf: () => files },
      onChange: () => {
        this.isReportedHeld = this.instance.report().isHeld === true;
      },
    });
  }
}

test('a server that is found promoted after an interrupted start is not adopted as the primary', async () => {
  const alice = new Alice();
  alice.server.hangsIn = 'start';
  void alice.instance.start(signal);
  await alice.view('stopped', 'unpromoted');
  // heartbeat:redis starts its server as a primary
  alice.server.role = 'promoted';
  alice.restartAgent();
  const found = await alice.instance.probe(signal);
  ok(found.state === 'failed');
  match(found.reason, /start was interrupted/);
  equal(alice.instance.report().role, 'stopped');

  deepEqual(await alice.instance.stop(signal, false), OK);
  alice.server.role = 'promoted';
  await alice.instance.probe(signal);
  equal(alice.instance.report().role, 'promoted', 'after a stop, a primary that was started by hand is adopted');
});

test('an interrupted start that has left a standby does not prevent its promotion', async () => {
  const alice = new Alice();
  alice.server.hangsIn = 'start';
  void alice.instance.start(signal);
  await alice.view('stopped', 'unpromoted');
  alice.server.role = 'unpromoted';
  alice.restartAgent();
  deepEqual(await alice.instance.probe(signal), { state: 'running' });
  await alice.becomePrimary();
});

const RELEASES: Readonly<Record<string, (alice: Alice) => Promise<void>>> = {
  'its node has released the group': (alice) => alice.view('stopped', 'unpromoted', { followers: ['bob'] }),
  'another instance is promoted': (alice) => alice.view('stopped', 'promoted'),
};

for (const [event, release] of Object.entries(RELEASES))
  test(`a Redis primary that was demoted and stopped in order is held until ${event}`, async () => {
    const alice = new Alice();
    await alice.becomePrimary();
    await alice.view('promoted', 'unpromoted', { catchUp: 'done' });
    deepEqual(await alice.instance.stop(signal, true), OK);
    // a view has no `followers` while the node has the lease
    await alice.view('stopped', 'unpromoted');
    const started = alice.instance.start(signal);
    await alice.clock.pass(10 * TIMEOUT_MS);
    deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', true]);
    await release(alice);
    deepEqual([alice.server.role, alice.isReportedHeld], ['unpromoted', false]);
    deepEqual(await started, OK);
  });

test('a Redis primary that crashes just after its demote is a suspect, and its start is held', async () => {
  const alice = new Alice();
  await alice.becomePrimary();
  await alice.view('promoted', 'unpromoted', { catchUp: 'done' });
  alice.server.crashesIn = 'demote';
  ok((await alice.instance.demote(signal, true)).ok);
  equal(alice.instance.report().demotion?.isClean, false);
  void alice.instance.start(signal);
  await alice.view('stopped', 'unpromoted', { followers: ['bob'] });
  deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', true]);
});

for (const isHeldFirst of [true, false])
  test(`a promotion fails when the start ${isHeldFirst ? 'is held' : 'before it comes to be held'}, so that the lease ends`, async () => {
    const alice = new Alice();
    await alice.view('stopped', 'stopped', { followers: ['bob'] });
    void alice.instance.start(signal);
    if (isHeldFirst) await alice.clock.pass(0);
    const outcome = await alice.instance.promote(signal, new FakeCgroup('lease', alice.server));
    deepEqual(outcome, fail('its instance does not run here', 'hard'));
    await alice.view('stopped', 'unpromoted', { followers: [] });
    equal(alice.instance.report().role, 'unpromoted');
  });

for (const isHeldFirst of [true, false])
  test(`the demote of a crashed primary ends when the start ${isHeldFirst ? 'is held' : 'before it comes to be held'}`, async () => {
    const alice = new Alice();
    await alice.becomePrimary();
    alice.server.role = 'stopped';
    await alice.instance.probe(signal);
    void alice.instance.start(signal);
    if (isHeldFirst) await alice.clock.pass(0);
    deepEqual(await alice.instance.demote(signal, false), OK);
    deepEqual([alice.instance.isUnderLease, alice.isReportedHeld], [false, true]);
  });

test('without a primary, a Redis standby is held while a node may still follow it', async () => {
  const alice = new Alice();
  await alice.view('stopped', 'stopped', { followers: ['bob'] });
  void alice.instance.start(signal);
  await alice.clock.pass(TIMEOUT_MS);
  equal(alice.server.role, 'stopped');
  // a lost primary is shown so after a restart of the coordinator
  await alice.view('stopped', 'promoted', { followers: ['carol'] });
  equal(alice.server.role, 'stopped');
  await alice.view('stopped', 'unpromoted', { followers: [] });
  equal(alice.server.role, 'unpromoted');
});

for (const followedBy of [undefined, ['carol']])
  test(`a Redis standby that boots without a coordinator ${followedBy ? 'is held for a follower' : 'starts'}`, async () => {
    const alice = new Alice();
    await alice.start('promoted');
    await alice.view('unpromoted', 'promoted', followedBy && { followedBy });
    for (const boot of ['first boot', 'second boot']) {
      alice.reboot();
      void alice.instance.start(signal);
      await alice.clock.pass(2 * TIMEOUT_MS);
      equal(alice.server.role, followedBy ? 'stopped' : 'unpromoted', boot);
    }
    await alice.view('stopped', 'promoted');
    equal(alice.server.role, 'unpromoted');
  });

async function stateAfterTimeout(alice: Alice) {
  const probed = alice.instance.probe(alice.clock.limit(TIMEOUT_MS));
  await alice.clock.pass(2 * TIMEOUT_MS);
  return (await probed).state;
}

for (const [persistence, probeError, state] of [
  ['none', undefined, 'running'],
  ['none', 'refused', 'failed'],
  ['stop', undefined, 'failed'],
])
  test(`a standby whose monitor times out is ${state} with persistence ${persistence} and ${probeError ? 'no' : 'an'} answer to its probe`, async () => {
    const alice = new Alice();
    await alice.start();
    Object.assign(alice.server, { persistence, probeError, hangsIn: 'monitor' });
    equal(await stateAfterTimeout(alice), state);
  });

test('a standby with data in memory fails when three monitors in a row time out', async () => {
  const alice = new Alice();
  await alice.start();
  alice.server.persistence = 'none';
  const states = [];
  for (const hangs of [true, true, false, true, true, true]) {
    alice.server.hangsIn = hangs ? 'monitor' : undefined;
    states.push(await stateAfterTimeout(alice));
  }
  deepEqual(states, ['running', 'running', 'running', 'running', 'running', 'failed']);
  alice.server.hangsIn = undefined;
  deepEqual(await alice.instance.stop(signal, false), OK);
  await alice.start();
  alice.server.hangsIn = 'monitor';
  equal(await stateAfterTimeout(alice), 'running');
});

test('a standby whose promote was never confirmed keeps its data in memory when a monitor times out', async () => {
  const alice = new Alice();
  await alice.start();
  Object.assign(alice.server, { persistence: 'none', hangsIn: 'monitor' });
  const promoted = alice.instance.promote(alice.clock.limit(TIMEOUT_MS), new FakeCgroup('lease', alice.server));
  await alice.clock.pass(2 * TIMEOUT_MS);
  equal((await promoted).ok, false);
  const demoted = alice.instance.demote(alice.clock.limit(TIMEOUT_MS), false);
  await alice.clock.pass(2 * TIMEOUT_MS);
  deepEqual([await demoted, alice.server.role], [OK, 'unpromoted']);
});

test('a server that was promoted by hand fails when its monitor times out', async () => {
  const alice = new Alice();
  await alice.start();
  Object.assign(alice.server, { role: 'promoted', persistence: 'none', hangsIn: 'monitor' });
  equal(await stateAfterTimeout(alice), 'failed');
});

for (const role of ['promoted', 'unpromoted'])
  test(`a server that is ${role} after a promote is killed if no monitor shows its role`, async () => {
    const alice = new Alice();
    await alice.start();
    Object.assign(alice.server, { persistence: 'none', hangsIn: 'monitor' });
    const promoted = alice.instance.promote(alice.clock.limit(TIMEOUT_MS), new FakeCgroup('lease', alice.server));
    await alice.clock.pass(0);
    await alice.view('promoting', 'unpromoted');
    await alice.clock.pass(2 * TIMEOUT_MS);
    equal((await promoted).ok, false);
    Object.assign(alice.server, { role });
    const demoted = alice.instance.demote(alice.clock.limit(TIMEOUT_MS), false);
    await alice.clock.pass(2 * TIMEOUT_MS);
    deepEqual([await demoted, alice.server.role], [OK, 'stopped']);
  });

test('a standby without a probe is not held for a lost node', async () => {
  const alice = new Alice('unprobed');
  await alice.view('stopped', 'stopped', { followers: ['bob'] });
  void alice.instance.start(signal);
  await alice.clock.pass(TIMEOUT_MS);
  equal(alice.server.role, 'unpromoted');
});

test('a Redis standby that was stopped in order is not held', async () => {
  const alice = new Alice();
  await alice.start();
  deepEqual(await alice.instance.stop(signal, true), OK);
  await alice.view('stopped', 'unpromoted');
  void alice.instance.start(signal);
  await alice.clock.pass(0);
  equal(alice.server.role, 'unpromoted');
});

function roleAndDemotion({ instance }: Alice) {
  const { role, demotion } = instance.report();
  return [role, demotion];
}

test('a planned demotion stays in the report when the agent restarts while the standbys catch up', async () => {
  const alice = new Alice();
  const demotion = { isPlanned: true, isClean: true, position: 7 };
  await alice.becomePrimary();
  void alice.instance.demote(signal, true);
  await alice.view('promoted', 'unpromoted', { catchUp: 'wait' });
  deepEqual(roleAndDemotion(alice), ['promoted', demotion]);
  alice.restartAgent();
  deepEqual(roleAndDemotion(alice), ['unpromoted', demotion]);
  await alice.instance.probe(signal);
  deepEqual(roleAndDemotion(alice), ['unpromoted', demotion]);
});

for (const [role, demotion] of [
  ['unpromoted', { isPlanned: true, isClean: false }],
  ['promoted', undefined],
] as const)
  test(`a monitor decides whether an interrupted demote is reported: the server is ${role}`, async () => {
    const alice = new Alice();
    await alice.becomePrimary();
    alice.server.hangsIn = 'demote';
    void alice.instance.demote(signal, true);
    await alice.clock.pass(0);
    deepEqual(roleAndDemotion(alice), ['promoted', undefined]);
    alice.server.role = role;
    alice.restartAgent();
    await alice.clock.pass(0);
    deepEqual(roleAndDemotion(alice), ['promoted', undefined]);
    equal(alice.instance.report().replication?.sample, undefined, 'it may be the sample of a standby');
    await alice.instance.probe(signal);
    deepEqual(roleAndDemotion(alice), [role, demotion]);
    alice.server.role = 'stopped';
    await alice.instance.probe(signal);
    deepEqual(roleAndDemotion(alice), ['stopped', demotion], 'a later crash is no planned demotion');
  });

test('while the replication probe fails, only a monitor that finds the primary promoted shows it to be healthy', async () => {
  const alice = new Alice();
  await alice.becomePrimary();
  alice.server.probeError = 'too many clients';
  const ageAfterMonitor = async () => {
    await alice.clock.pass(REPLICATION_PROBE_MS);
    await alice.instance.probe(signal);
    return alice.instance.report().replication?.health?.agoMs;
  };
  equal(await ageAfterMonitor(), 0);
  alice.server.role = 'unpromoted';
  equal(await ageAfterMonitor(), REPLICATION_PROBE_MS);
});

test('a Galera join is ended when no other instance is promoted any more', async () => {
  const alice = new Alice('galera');
  await alice.start('promoted');
  alice.server.hangsIn = 'promote';
  const joined = alice.instance.promote(signal);
  await alice.clock.pass(0);
  await alice.view('unpromoted', 'promoted');
  equal(alice.server.role, 'unpromoted');
  await alice.view('unpromoted', 'stopped');
  equal(alice.server.role, 'stopped');
  deepEqual(await joined, fail('the instances that it was joining have stopped or lost their quorum', 'soft'));
});

test('a Galera instance that boots without a coordinator waits for it, however long', async () => {
  const alice = new Alice('galera');
  await alice.start('promoted');
  alice.reboot();
  void alice.instance.start(signal);
  await alice.clock.pass(10 * TIMEOUT_MS);
  deepEqual([alice.server.role, alice.isReportedHeld], ['stopped', false]);
  await alice.view('stopped', 'promoted');
  equal(alice.server.role, 'unpromoted');
});

test('a Galera bootstrap goes on although no other instance is promoted', async () => {
  const alice = new Alice('galera');
  await alice.start();
  alice.server.hangsIn = 'promote';
  void alice.instance.promote(signal);
  await alice.clock.pass(0);
  await alice.view('unpromoted', 'stopped');
  equal(alice.server.role, 'unpromoted');
});

for (const [title, bob, isAllowedAtOnce] of [
  ['a score to bootstrap a Galera cluster counts only when the coordinator has stored it', 'unpromoted', false],
  ['a score to join a Galera cluster counts at once', 'promoted', true],
] as const)
  test(title, async () => {
    const alice = new Alice('galera');
    const mayBePromoted = async () => {
      const isAllowed = alice.instance.mayBePromoted(signal, TIMEOUT_MS);
      await alice.clock.pass(TIMEOUT_MS);
      return isAllowed;
    };
    await alice.start(bob);
    equal(await mayBePromoted(), false);
    await alice.answer?.({ tool: 'crm_master', args: ['-l', 'reboot', '-v', '100'], seen: '' });
    equal(await mayBePromoted(), isAllowedAtOnce);
    await alice.view('unpromoted', bob);
    equal(await mayBePromoted(), true);
  });

test('a Galera server that is being shut down is not probed', async () => {
  const alice = new Alice('galera');
  await alice.start('promoted');
  await alice.instance.promote(signal);
  Object.assign(alice.server, { hangsIn: 'demote', probeError: 'server has gone away' });
  void alice.instance.stop(signal, true);
  await alice.clock.pass(2 * REPLICATION_PROBE_MS);
  const { role, replication } = alice.instance.report();
  deepEqual([role, replication?.error], ['promoted', undefined]);
});
