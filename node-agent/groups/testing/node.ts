/** The groups of one node on a fake machine with a few units. Checks every action and configuration write. */
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { silent } from '../../system/index.ts';
import { FakeClock } from '../../system/testing/clock.ts';
import { Groups } from '../groups.ts';
import { run } from '../runner/runner.ts';

/** The group of this name runs everywhere. */
export const EVERYWHERE = 'all';

const nothing = () => undefined;

/** The id `x2` is the unit `x` under another key. */
const unitOf = (id) => id[0];

export class TestNode {
  readonly clock = new FakeClock();
  /** Units that are up. */
  readonly up = new Set();
  /** By group with a lease: whether it is paused. */
  readonly leases = new Map();
  /** Starts and stops, as `db stop x`. */
  readonly actions = [];
  readonly violations = [];
  /** How long starts, stops, probes and replies of the guard take. */
  delayMs = () => 1;
  /** Why a group leaves orphans alone. */
  tolerance = nothing;
  /** Notifies the agent that its policy has changed. */
  changePolicy;
  groups;
  #disk = { config: undefined, everywhere: [] };
  #config;
  #requests = 0;

  constructor() {
    this.groups = this.#agent();
    this.groups.begin();
  }

  /** @param ids by group. */
  configure(ids) {
    const groups = Object.entries(ids).map(([name, own]) => ({
      name,
      on: ['alice'],
      ...(name === EVERYWHERE ? { everywhere: true } : {}),
      resources: own.map((id) => declare({ type: 'service', id, unit: unitOf(id) })),
    }));
    this.#config = { revision: (this.#config?.revision ?? 0) + 1, timing: LEASE_PROFILES.default, groups };
    this.groups.configure(this.#config);
  }

  grant(name) {
    if (this.leases.has(name) || !this.groups.claimable({ isEnoughFor: () => true }).has(name)) return;
    this.leases.set(name, false);
    this.groups.get(name).up(1, false);
  }

  pause(name, isPaused) {
    if (!this.leases.has(name)) return;
    this.leases.set(name, isPaused);
    this.groups.pause(name, isPaused);
  }

  stop(name, how) {
    if (this.leases.has(name)) this.groups.stop(name, how);
  }

  /** The coordinator's order for the group that runs everywhere. */
  order(order, turn) {
    const request = { number: ++this.#requests, sentMs: this.clock.bootMs() };
    this.groups.everywhere.onOrders([{ group: EVERYWHERE, order, turn, cleanups: 0 }], request);
  }

  /** Kills the agent. The next agent adopts its leases, and receives the newest configuration. */
  async crash() {
    this.groups.dispose();
    this.groups = this.#agent();
    const { config, everywhere } = this.#disk;
    if (config !== undefined) {
      const restored = this.groups.restore(config, everywhere);
      await this.clock.pass(0);
      await restored;
    }
    for (const name of [...this.leases.keys()]) {
      if (this.groups.get(name) === undefined) this.leases.delete(name);
      else this.groups.get(name).up(1, true);
    }
    this.groups.begin();
    this.groups.configure(this.#config);
    for (const [name, isPaused] of this.leases) this.groups.pause(name, isPaused);
  }

  /** By group: its resources and their states, as `x running`. */
  get reports() {
    const all = [...this.groups.all(), ...this.groups.everywhere.all().map(({ group }) => group)];
    return Object.fromEntries(
      all.map((group) => [group.name, group.report().resources.map(({ id, state }) => `${id} ${state}`)]),
    );
  }

  #agent() {
    const isAlive = () => this.groups === groups;
    // a killed agent's pending calls never return
    const delay = () => this.clock.sleep(this.delayMs()).then(() => isAlive() || new Promise(nothing));
    const save = (file) => async (content) => {
      await delay();
      this.#disk = { ...this.#disk, [file]: content };
      this.#judgeDisk();
    };
    const policy = { checkWhole: () => ({ allowed: true }) };
    const groups = new Groups({
      node: 'alice',
      log: silent,
      canHandOver: true,
      needs: { follow: nothing },
      guard: { hold: delay, unhold: delay },
      machine: {
        run,
        clock: this.clock,
        totalCpuMs: () => 0,
        probes: {},
        nodeBlocker: async () => undefined,
        releaseUnits: async () => true,
        watchPolicy: (onChange) => {
          this.changePolicy = onChange;
          return nothing;
        },
        watchHost: () => nothing,
        files: { saveConfig: save('config'), saveEverywhere: save('everywhere') },
        policy: () => ({ load: async () => ({ policy }), notice: nothing, script: nothing }),
        create: async ({ id }, { group }) => this.#resource(group, id, delay),
      },
      epochOf: (name) => (this.leases.has(name) ? 1 : undefined),

      tolerance: (name) => this.tolerance(name),
      observes: () => true,
      isOwnedElsewhere: () => false,
      lifetimeSeconds: () => 10,
      onEvent: nothing,
      onStuck: nothing,
      onOnlyStops: nothing,
      onChange: nothing,
      onReconsider: nothing,
      onStorageChange: nothing,
      onStateNotWritable: nothing,
      onDown: (name) => {
        this.leases.delete(name);
        queueMicrotask(() => groups.settled(name));
      },
      onBroken: ({ invariant }) => this.violations.push(invariant),
    });
    return groups;
  }

  #resource(group, id, delay) {
    const unit = unitOf(id);
    const act = (action) => async () => {
      this.#judgeAction(group, action, unit);
      if (action === 'start') this.up.add(unit);
      await delay();
      if (action !== 'start') this.up.delete(unit);
      return { ok: true };
    };
    return {
      id,
      type: 'service',
      times: OPERATION_TIMES.service,
      watch: () => nothing,
      start: act('start'),
      stop: act('stop'),
      forceStop: act('force'),
      holdings: async () => [{ kind: 'cgroup', path: unit }],
      probe: async () => {
        const state = this.up.has(unit) ? 'running' : 'stopped';
        await delay();
        return { state };
      },
    };
  }

  #judgeAction(group, action, unit) {
    const done = `${group} ${action} ${unit}`;
    this.actions.push(done);
    const isActive = (report) => unitOf(report) === unit && report.endsWith(' running');
    for (const [other, reports] of Object.entries(this.reports))
      if (other !== group && this.up.has(unit) && reports.some(isActive))
        this.violations.push(`${done}, which ${other} runs`);
    if (action === 'start' && this.up.has(unit)) this.violations.push(`${done}, which is up`);
  }

  #judgeDisk() {
    const { config, everywhere } = this.#disk;
    const unitsOf = (groups) => groups.flatMap(({ resources }) => resources.map(({ unit }) => unit));
    const named = unitsOf(config?.groups ?? []);
    if (new Set(named).size < named.length) this.violations.push(`the disk names a unit twice: ${named}`);
    const known = [...named, ...unitsOf(everywhere.map(({ group }) => group))];
    for (const unit of this.up) if (!known.includes(unit)) this.violations.push(`${unit} is up, and not on disk`);
  }
}
