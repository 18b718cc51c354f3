/** The instance of a promotable agent on alice, with a scripted OCF agent, files in memory and a fake clock. */
import { deepEqual } from 'node:assert/strict';
import type { ReplicationView } from '../../../schemas/wire/replication.ts';
import type { Role } from '../../../schemas/wire/roles.ts';
import { aborted, Cgroup, silent } from '../../system/index.ts';
import { FakeClock } from '../../system/testing/clock.ts';
import type { Action } from '../ocf/action.ts';
import type { Agent } from '../ocf/promotable/agent.ts';
import { Instance } from '../ocf/promotable/instance.ts';
import type { InstanceFiles } from '../ocf/promotable/machine.ts';
import type { Driver } from '../ocf/promotable/replication/driver.ts';
import { fail, type Outcome } from '../resource.ts';

export const OK = { ok: true } as const;
export const { signal } = new AbortController();
export const TIMEOUT_MS = 60_000;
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
export class FakeCgroup extends Cgroup {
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

type AgentType = 'redis' | 'galera' | 'script' | 'unprobed';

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
    blocker: async () => undefined,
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
    id: 'db',
    ocf,
    cgroup,
    all: type === 'galera',
    group: { operate: (work) => work(cgroup) },
    driver: type === 'unprobed' ? undefined : driver,
    promoteMs: TIMEOUT_MS,
    demoteMs: TIMEOUT_MS,
    notifyMs: undefined,
    pidFile: undefined,
    isHarmless: true,
    withPlannedDemote: {},
  };
}

export class Alice {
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
      group: 'db',
      life: 'life',
      version: this.#version,
      session,
      refused: 0,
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
      tools: '',
      calls: '',
      runtime: { read: () => texts.runtime, write: (runtime) => void Object.assign(texts, { runtime }) },
      durable: {
        read: () => texts.durable,
        write: async (durable) => void Object.assign(texts, { durable }),
        remove: async () => void Object.assign(texts, { durable: '' }),
      },
      listen: async (answer) => {
        this.answer = answer;
        return () => undefined;
      },
    };
    const cgroupAt = (path: string) => new FakeCgroup(path, this.server);
    return new Instance({
      group: 'db',
      node: 'alice',
      log: silent,
      agent: () => this.#agent,
      machine: { clock: this.clock, newId: () => 'session', cgroupAt, filesOf: () => files },
      onChange: () => {
        this.isReportedHeld = this.instance.report().isHeld === true;
      },
    });
  }
}
