import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, it } from 'node:test';
import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import { DEFAULT_POLICY, type FailurePolicy, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import type { EverywhereOrder, NodeGroup } from '../../../schemas/wire/reply.ts';
import { Policy } from '../../policy/index.ts';
import type { Outcome, Probe, Resource } from '../../resources/index.ts';
import type { KeptGroup } from '../../state/index.ts';
import { silent } from '../../system/index.ts';
import { FakeClock } from '../../system/testing/clock.ts';
import { IdleProbes } from '../idle-probe.ts';
import { type GroupPlan, planGroup } from '../plan.ts';
import type { ResourceEvent } from '../runner/runner.ts';
import { run } from '../runner/runner.ts';
import { Everywhere } from './everywhere.ts';

const NAMES = ['haproxy', 'nginx', 'exporter'];

function policyOf(allowed: readonly string[]): Policy {
  const service = allowed.map((name) => ({ value: `${name}.service`, line: 1 }));
  const scripts = new Map(['announce', 'withdraw'].map((name) => [name, { value: 'true', line: 1 }]));
  return new Policy({ hasAllowKey: true, lists: { service }, agents: new Map(), scripts }, {});
}

/** A machine whose services outlive its agents. */
class Node {
  readonly clock = new FakeClock();
  readonly running = new Set<string>();
  readonly broken = new Set<string>();
  /** The actions, in order. */
  done: string[] = [];
  events: ResourceEvent[] = [];
  kept: readonly KeptGroup[] = [];
  lease: 'nothing' | 'down' | 'something' = 'nothing';
  /** Services that the policy forbids. */
  readonly forbidden = new Set<string>();
  readonly unfit = new Set<string>();
  gone = 0;
  everywhere = this.#agent();
  #asked = 0;

  #agent(): Everywhere {
    return new Everywhere({
      clock: this.clock,
      log: silent,
      run,
      idleProbes: new IdleProbes(this.clock),
      plan: async (groups) =>
        new Map(await Promise.all(groups.map(async (one) => [one.name, await this.#plan(one)] as const))),
      underLease: () => this.lease,
      ownership: () => ({}),
      onEvent: (_group, event) => this.events.push(event),
      onChange: () => undefined,
      onGone: () => {
        this.gone += 1;
      },
      save: async (kept) => {
        this.kept = structuredClone(kept);
      },
      onStateNotWritable: () => undefined,
    });
  }

  /** Restarts the agent from the state on disk. */
  async restart(config?: readonly NodeGroup[], revision = 1): Promise<void> {
    this.everywhere.dispose();
    this.done = [];
    this.everywhere = this.#agent();
    await this.everywhere.restore(this.kept);
    if (config !== undefined) await this.apply(config, revision);
    await this.begin();
  }

  async begin(): Promise<void> {
    this.everywhere.begin();
    await this.clock.pass(10);
  }

  async apply(groups: readonly NodeGroup[], revision: number): Promise<string[]> {
    const plans = new Map<string, GroupPlan>();
    for (const group of groups) plans.set(group.name, await this.#plan(group));
    const leased = await this.everywhere.follow({ groups: [...groups] }, plans, revision);
    await this.clock.pass(10);
    return [...leased.keys()];
  }

  async order(order: Partial<EverywhereOrder> = {}): Promise<void> {
    const given = { group: 'web', order: 'run', turn: false, cleanups: 0, ...order } as const;
    this.everywhere.onOrders([given], { number: ++this.#asked, sentMs: this.clock.bootMs() });
    await this.clock.pass(10);
  }

  report() {
    const [report] = this.everywhere.reports(this.#asked + 1);
    if (report === undefined) return 'none';
    const { state, revision, waits = false, restarts } = report;
    equal(report.epoch, 0);
    return `${state} by ${revision}${waits ? ', waits' : ''}${restarts === undefined ? '' : `, restarted ${restarts}`}`;
  }

  #plan(group: NodeGroup): Promise<GroupPlan> {
    const create = async (one: ResourceDeclaration) =>
      this.unfit.has(one.id) ? { problem: `${one.id} is masked`, resource: this.#resource(one) } : this.#resource(one);
    const policy = policyOf(NAMES.filter((name) => !this.forbidden.has(name)));
    return planGroup(group, policy, undefined, { create, cgroups: undefined });
  }

  #resource({ id, ...declared }: ResourceDeclaration): Resource {
    const name = declared.type === 'service' ? declared.unit.replace('.service', '') : id;
    const ok: Outcome = { ok: true };
    const act = (what: string, change: () => void) => async (): Promise<Outcome> => {
      this.done.push(`${what} ${name}`);
      change();
      return ok;
    };
    return {
      id,
      type: 'service',
      times: OPERATION_TIMES.service,
      holdings: async () => [],
      probe: async (): Promise<Probe> => (this.running.has(name) ? { state: 'running' } : { state: 'stopped' }),
      start: async () => {
        this.done.push(`start ${name}`);
        if (this.broken.has(name)) return { ok: false, severity: 'soft', reason: `${name} is broken` };
        this.running.add(name);
        return ok;
      },
      stop: act('stop', () => this.running.delete(name)),
      forceStop: act('kill', () => this.running.delete(name)),
      watch: () => () => undefined,
    };
  }
}

function service(name: string, policy: Partial<FailurePolicy> = {}): ResourceDeclaration {
  return { type: 'service', id: name, unit: `${name}.service`, times: {}, policy: { ...DEFAULT_POLICY, ...policy } };
}

function web(...resources: ResourceDeclaration[]): NodeGroup {
  return { name: 'web', on: ['alice', 'bob'], requiresUplink: false, fence: 'guard', everywhere: true, resources };
}

async function running(...resources: ResourceDeclaration[]): Promise<Node> {
  const node = new Node();
  await node.apply([web(...resources)], 1);
  await node.begin();
  await node.order();
  equal(node.report(), 'running by 1');
  node.done = [];
  return node;
}

describe('a starting agent', () => {
  it('adopts running resources and starts the others', async () => {
    const node = new Node();
    node.running.add('haproxy');
    await node.apply([web(service('haproxy'), service('exporter'))], 1);
    deepEqual(node.done, [], 'nothing before it may act');
    await node.begin();
    deepEqual(node.done, ['start exporter']);
    equal(node.report(), 'running by 1');
  });

  it('touches nothing after a restart, and starts everything after a reboot without a coordinator', async () => {
    const node = await running(service('haproxy'));
    await node.restart();
    deepEqual([node.done, node.report()], [[], 'running by 1']);
    node.running.clear();
    await node.restart();
    deepEqual([node.done, node.report()], [['start haproxy'], 'running by 1']);
  });

  it('keeps a stopped group stopped, even if systemd started it at boot', async () => {
    const node = await running(service('haproxy'));
    await node.order({ order: 'stop' });
    deepEqual([node.done, node.report()], [['stop haproxy'], 'stopped by 1']);
    node.running.add('haproxy');
    await node.restart();
    deepEqual([node.done, node.report()], [['stop haproxy'], 'stopped by 1']);
    await node.order();
    deepEqual([node.done.at(-1), node.report()], ['start haproxy', 'running by 1']);
  });

  it('stops and reports a resource that is started externally while its group is to be down', async () => {
    const node = await running(service('haproxy'));
    await node.order({ order: 'stop' });
    node.running.add('haproxy');
    await node.clock.pass(600_000);
    deepEqual([node.done, node.report()], [['stop haproxy', 'stop haproxy'], 'stopped by 1']);
    equal(node.events.at(-1)?.kind, 'resource.stopped-without-lease');
    match(node.events.at(-1)?.detail ?? '', /^runs here although the group should be down, started by something other/);
  });

  it('remembers that the group runs under an earlier document', async () => {
    const node = await running(service('haproxy'));
    await node.apply([web(service('nginx'))], 2);
    await node.restart([web(service('nginx'))], 2);
    deepEqual([node.done, node.report()], [[], 'running by 1, waits']);
    await node.order({ turn: true });
    deepEqual([node.done, node.report()], [['stop haproxy', 'start nginx'], 'running by 2']);
  });
});

describe('a new document', () => {
  it('waits for the rollout slot if it would stop a resource', async () => {
    const node = await running(service('haproxy'));
    await node.apply([web(service('nginx'))], 2);
    deepEqual([node.done, node.report()], [[], 'running by 1, waits']);
    await node.order({ turn: true });
    deepEqual([node.done, node.report()], [['stop haproxy', 'start nginx'], 'running by 2']);
  });

  it('applies at once if it adds a resource or changes a policy', async () => {
    const node = await running(service('haproxy'));
    await node.apply([web(service('haproxy', { failureCount: 9 }))], 2);
    deepEqual([node.done, node.report()], [[], 'running by 2']);
    await node.apply([web(service('haproxy'), service('exporter'))], 3);
    deepEqual([node.done, node.report()], [['start exporter'], 'running by 3']);
  });

  it('applies at once if the group is down, and may fix it', async () => {
    const node = await running(service('haproxy', { onFail: 'move' }));
    node.broken.add('haproxy');
    node.running.clear();
    await node.clock.pass(20_000);
    equal(node.report(), 'failed by 1');
    await node.apply([web(service('nginx'))], 2);
    equal(node.report(), 'running by 2');
  });

  it('that this node cannot run leaves the earlier one running; a policy that forbids that too stops it', async () => {
    const node = await running(service('haproxy'));
    node.forbidden.add('nginx');
    await node.apply([web(service('nginx'))], 2);
    await node.order({ turn: true });
    deepEqual([node.done, node.report()], [[], 'running by 1']);
    node.forbidden.add('haproxy');
    await node.apply([web(service('nginx'))], 3);
    deepEqual(node.done, ['stop haproxy']);
  });
});

describe('a resource that can no longer start, such as a masked or removed unit', () => {
  const both = [service('haproxy'), service('exporter')];

  it('stops no running resource, whichever document follows', async () => {
    const node = await running(...both);
    node.unfit.add('exporter');
    await node.apply([web(...both)], 2);
    await node.apply([web(...both, service('nginx'))], 3);
    await node.order({ turn: true });
    deepEqual([node.done, node.report()], [[], 'running by 1']);
    node.running.delete('haproxy');
    await node.clock.pass(30_000);
    deepEqual(
      node.done,
      ['stop exporter', 'stop haproxy', 'start haproxy', 'start exporter'],
      'the group is still managed',
    );
  });

  it('makes a starting agent leave the group alone until it is fixed', async () => {
    const node = await running(...both);
    node.unfit.add('exporter');
    await node.restart([web(...both)]);
    await node.clock.pass(60_000);
    deepEqual(node.done, []);
    node.running.clear();
    await node.clock.pass(60_000);
    deepEqual(node.done, [], 'it could not start the whole');
    node.unfit.clear();
    await node.apply([web(...both)], 1);
    await node.clock.pass(60_000);
    deepEqual([node.done.slice(-2), node.report()], [['start haproxy', 'start exporter'], 'running by 1']);
  });
});

describe('an ordered restart', () => {
  it('waits for the rollout slot, and is reported when done', async () => {
    const node = await running(service('haproxy'));
    await node.order({ restart: { count: 1 } });
    deepEqual([node.done, node.report()], [[], 'running by 1, waits']);
    await node.order({ restart: { count: 1 }, turn: true });
    deepEqual([node.done, node.report()], [['stop haproxy', 'start haproxy'], 'running by 1, restarted 1']);
    await node.restart();
    await node.order({ restart: { count: 1 }, turn: true });
    deepEqual([node.done, node.report()], [[], 'running by 1, restarted 1']);
  });

  it('is ignored if it predates the group’s arrival on this node', async () => {
    const node = new Node();
    await node.apply([web(service('haproxy'))], 1);
    await node.begin();
    await node.order({ restart: { count: 3 }, turn: true });
    deepEqual([node.done, node.report()], [['start haproxy'], 'running by 1, restarted 3']);
  });
});

describe('a group that has failed here', () => {
  it('is retried with backoff, since no other node takes it over', async () => {
    const node = await running(service('haproxy', { onFail: 'move' }));
    node.broken.add('haproxy');
    node.running.clear();
    await node.clock.pass(20_000);
    deepEqual(node.done, ['stop haproxy']);
    match(node.events.at(-1)?.detail ?? '', /started there again in 30s/);
    await node.clock.pass(30_000);
    deepEqual(node.done, ['stop haproxy', 'start haproxy', 'stop haproxy']);
    match(node.events.at(-1)?.detail ?? '', /again in 1m/);
    node.broken.clear();
    await node.clock.pass(60_000);
    equal(node.report(), 'running by 1');
  });

  it('with `onFail: stop` waits for a cleanup', async () => {
    const node = await running(service('haproxy', { onFail: 'stop' }));
    node.running.clear();
    await node.clock.pass(24 * 3_600_000);
    deepEqual([node.done, node.report()], [['stop haproxy'], 'failed by 1']);
    match(node.events.at(-1)?.detail ?? '', /holdfast group cleanup web/);
    deepEqual(node.everywhere.get('web')?.waiting, [], 'whatever files are changed meanwhile');
    const eventCount = node.events.length;
    await node.restart();
    await node.clock.pass(60_000);
    deepEqual(
      [node.done, node.report(), node.events.length],
      [[], 'failed by 1', eventCount],
      'nor does the next agent start it',
    );
    await node.order();
    await node.order({ cleanups: 1 });
    equal(node.report(), 'running by 1');
  });

  for (const onFail of ['move', 'stop'] as const)
    it(`counts as stopped during a stop order, so that a drain completes (onFail: ${onFail})`, async () => {
      const node = await running(service('haproxy', { onFail }));
      node.running.clear();
      await node.clock.pass(20_000);
      equal(node.report(), 'failed by 1');
      await node.order({ order: 'stop' });
      await node.clock.pass(600_000);
      deepEqual([node.done, node.report()], [['stop haproxy'], 'stopped by 1']);
      await node.order();
      equal(node.report(), onFail === 'stop' ? 'failed by 1' : 'running by 1');
    });

  it('is reported as failed again after a drain during which its agent restarted', async () => {
    const node = await running(service('haproxy', { onFail: 'stop' }));
    node.running.clear();
    await node.clock.pass(20_000);
    await node.order({ order: 'stop' });
    await node.restart();
    await node.order({ order: 'stop' });
    equal(node.report(), 'stopped by 1');
    node.events = [];
    await node.order();
    await node.clock.pass(600_000);
    deepEqual([node.done, node.report(), node.events], [[], 'failed by 1', []]);
    await node.order({ cleanups: 1 });
    equal(node.report(), 'running by 1');
  });

  it('is adopted if it is started externally', async () => {
    const node = await running(service('haproxy', { onFail: 'stop' }));
    node.running.clear();
    await node.clock.pass(20_000);
    equal(node.report(), 'failed by 1');
    node.running.add('haproxy');
    await node.clock.pass(600_000);
    deepEqual([node.done, node.report()], [['stop haproxy'], 'running by 1']);
    node.events = [];
    node.running.clear();
    await node.clock.pass(20_000);
    deepEqual(
      [node.report(), node.events.at(-1)?.kind],
      ['failed by 1', 'resource.held'],
      'the new failure is reported',
    );
  });
});

describe('a pause', () => {
  it('touches no resource and defers a new document', async () => {
    const node = await running(service('haproxy'));
    await node.order({ order: 'pause' });
    node.running.clear();
    await node.apply([web(service('nginx'))], 2);
    await node.clock.pass(60_000);
    deepEqual([node.done, node.report()], [[], 'degraded by 1']);
    await node.order();
    deepEqual([node.done.at(-1), node.report()], ['start nginx', 'running by 2']);
  });
});

describe('the host goes down, or Holdfast is removed', () => {
  const scripts: ResourceDeclaration = {
    type: 'script',
    id: 'scripts',
    onStart: 'announce',
    onStop: 'withdraw',
    times: {},
    policy: DEFAULT_POLICY,
  };

  it('leaves units to systemd, and restarts none', async () => {
    const node = await running(service('haproxy'));
    node.everywhere.end();
    node.everywhere.stopOwn();
    await node.order({ order: 'stop' });
    deepEqual([node.done, node.everywhere.isOwnDown], [[], true]);
  });

  it('stops a group with scripts in order, despite new documents, and the next agent starts it again', async () => {
    const node = await running(service('haproxy'), scripts);
    node.everywhere.end();
    deepEqual([node.done, node.everywhere.isOwnDown], [[], false]);
    node.everywhere.stopOwn();
    await node.clock.pass(10);
    await node.apply([web(service('haproxy'), service('exporter'), scripts)], 2);
    node.everywhere.stopOwn();
    await node.clock.pass(600_000);
    deepEqual([node.done, node.everywhere.isOwnDown], [['stop scripts', 'stop haproxy'], true]);
    await node.restart();
    deepEqual([node.done, node.report()], [['start haproxy', 'start exporter', 'start scripts'], 'running by 2']);
  });

  it('also stops a paused group that has just been adopted', async () => {
    const node = await running(service('haproxy'), scripts);
    await node.order({ order: 'pause' });
    await node.restart();
    node.everywhere.end();
    node.everywhere.stopOwn();
    await node.clock.pass(1_000);
    deepEqual([node.done, node.everywhere.isOwnDown], [['stop scripts', 'stop haproxy'], true]);
  });
});

describe('a group that no longer runs everywhere', () => {
  const leased = (...resources: ResourceDeclaration[]): NodeGroup => ({ ...web(...resources), everywhere: false });

  it('is stopped before the node may claim it, and reported as stopped until the coordinator knows', async () => {
    const node = await running(service('haproxy'));
    deepEqual(await node.apply([leased(service('haproxy'))], 2), [], 'it cannot be claimed yet');
    deepEqual([node.done, node.gone, node.report()], [['stop haproxy'], 1, 'stopped by 2']);
    deepEqual(await node.apply([leased(service('haproxy'))], 2), ['web']);
    await node.order({ order: 'stop' });
    equal(node.report(), 'stopped by 2');
    node.everywhere.onOrders([], { number: 99, sentMs: 0 });
    equal(node.report(), 'none');
  });

  it('is reported stopped by a node that has forgotten it, once nothing of it is here', async () => {
    const node = new Node();
    await node.apply([leased(service('haproxy'))], 2);
    await node.begin();
    node.lease = 'something';
    await node.order({ order: 'stop' });
    equal(node.report(), 'none');
    node.lease = 'down';
    equal(node.report(), 'stopped by 2');
  });

  it('is not run without a lease while its lease is being released', async () => {
    const node = new Node();
    node.lease = 'something';
    await node.apply([web(service('haproxy'))], 1);
    await node.begin();
    deepEqual([node.done, node.report()], [[], 'none']);
    node.lease = 'nothing';
    await node.apply([web(service('haproxy'))], 1);
    deepEqual([node.done, node.report()], [['start haproxy'], 'running by 1']);
  });
});
