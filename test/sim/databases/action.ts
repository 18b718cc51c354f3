/** One action of a simulated OCF agent: a process that takes time, calls Pacemaker's tools, and may be killed between any two steps. */
import type { Action, ActionResult } from '../../../node-agent/resources/ocf/action.ts';
import type { ToolResult } from '../../../node-agent/resources/ocf/promotable/calls.ts';
import type { Driver } from '../../../node-agent/resources/ocf/promotable/replication/driver.ts';
import type { Agent } from '../agent.ts';
import { Violation } from '../referee.ts';
import { comesUp } from '../resource.ts';
import type { Member } from './cgroups.ts';
import type { Server } from './server.ts';

/** How an OCF agent behaves, and how its database is probed. */
export interface Behaviour {
  /** Each returns its exit code. */
  readonly actions: Readonly<Record<Action['action'], (script: Script) => Promise<number>>>;
  driver(server: Server, answer: <T>(ask: () => T) => Promise<T>): Driver;
}

export const CODES = { ok: 0, error: 1, notRunning: 7, promoted: 8 } as const;

export class Script implements Member {
  readonly server: Server;
  cgroup: string;
  readonly #agent: Agent;
  readonly #action: Action;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #ended = Promise.withResolvers<ActionResult>();
  #isOver = false;

  constructor(agent: Agent, server: Server, action: Action, environment: Readonly<Record<string, string>>) {
    this.server = server;
    this.cgroup = action.cgroup.path;
    this.#agent = agent;
    this.#action = action;
    this.#environment = { ...environment, ...action.environment };
  }

  /** As `runAction`: the time-out and the signal kill the whole cgroup. */
  run(behaviour: Behaviour): Promise<ActionResult> {
    const { host, process } = this.#agent;
    const { action, signal, timeoutMs, cgroup } = this.#action;
    if (signal.aborted) return Promise.resolve({ reason: `${action} was called off` });
    const killAll = () => {
      if (!this.#isOver) for (const member of host.processes.below(cgroup.path)) member.kill();
    };
    const timer = process.clock.setTimeout(killAll, timeoutMs);
    signal.addEventListener('abort', killAll);
    host.processes.add(this);
    void this.sleep(host.world.random.between(10, 60))
      .then(() => behaviour.actions[action](this))
      .then((code) => this.#end({ code, action, reason: `${action}: exit code ${code}` }));
    return this.#ended.promise.finally(() => {
      process.clock.clear(timer);
      signal.removeEventListener('abort', killAll);
    });
  }

  kill(): void {
    this.#end({ reason: `${this.#action.action} was killed` });
  }

  #end(answer: ActionResult): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { host, process } = this.#agent;
    const { action } = this.#action;
    if (action === 'promote' && !this.server.isPrimary) this.server.stepDown();
    if (action !== 'monitor') host.world.note(host.name, () => `${this.notification ?? ''} ${answer.reason}`.trim());
    host.processes.remove(this);
    process.later(1, () => this.#ended.resolve(answer));
  }

  get isProbe(): boolean {
    return this.#action.action === 'monitor' && this.#action.intervalMs === 0;
  }

  /** Such as `post-promote`. */
  get notification(): string | undefined {
    const type = this.variable('type');
    return type && `${type}-${this.variable('operation')}`;
  }

  variable(name: string): string | undefined {
    return this.#environment[`OCF_RESKEY_CRM_meta_notify_${name}`];
  }

  /** In simulated time. Never settles in a process that is killed. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#agent.host.afterHostMs(ms, () => this.#isOver || resolve()));
  }

  /** From now on the server may take writes at any moment. */
  beginPromotion(): void {
    const lease = this.cgroup.split('/')[1] ?? '';
    this.server.promotedIn = lease;
    try {
      comesUp(this.#agent, lease, 'primary');
    } catch (error) {
      // the world has recorded the violation
      if (!(error instanceof Violation)) throw error;
    }
  }

  /** A call that a dead agent has not answered is repeated with the next one, as the real agents do. */
  async call(tool: string, ...args: string[]): Promise<ToolResult> {
    const { host } = this.#agent;
    for (;;) {
      const { agent } = host;
      const answer = agent?.answerCall;
      let reply: ToolResult | undefined;
      const call = { tool, args, seen: this.#environment.HOLDFAST_SEEN ?? '' };
      if (answer !== undefined) agent?.process.act(() => void answer(call).then((one) => (reply = one)));
      for (let ms = 2; ; ms = Math.min(250, 4 * ms)) {
        await this.sleep(ms);
        if (reply !== undefined) return reply;
        if (ms === 250 && (answer === undefined || host.agent !== agent)) break;
      }
    }
  }

  /** @param where the options that name the node and the lifetime. */
  async read(name: string, ...where: string[]): Promise<string | undefined> {
    const { code, output } = await this.call('crm_attribute', ...where, '-n', name, '-G', '-q');
    return code === 0 ? output : undefined;
  }

  /** Retries until the write succeeds. */
  async write(name: string, value: string | null, ...where: string[]): Promise<void> {
    const change = value === null ? ['-D'] : ['-v', value];
    while ((await this.call('crm_attribute', ...where, '-n', name, ...change)).code !== 0) await this.sleep(1_000);
  }

  async isAnyPromoted(): Promise<boolean> {
    return (await this.call('crm_mon', '-1', '--output-as=xml')).output?.includes('role="Promoted"') === true;
  }
}
