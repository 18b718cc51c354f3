/**
 * A day on Cloudflare in simulated time: the product's agents, engine, tables, meter and ledger, with nodes at
 * different distances. The day begins at 00:00 UTC, and its usage is measured.
 */
import type { Usage } from '../../schemas/api/usage.ts';
import { type Amounts, amountsOf, DAY_MS, NOTHING } from '../../schemas/cloudflare.ts';
import { type Config, NO_RULES } from '../../schemas/document/config.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { DEFAULT_POLICY } from '../../schemas/resources/index.ts';
import type { DownMessage } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import type { Time } from '../../worker/cluster/clock.ts';
import { accountOf, type Entry, entered, withCostOfEntering } from '../../worker/cluster/usage/ledger.ts';
import { Reporter } from '../../worker/cluster/usage/reporter.ts';
import { Coordinator } from './coordinator.ts';
import { Host } from './host.ts';
import { outsideOfMicrotasks } from './microtasks.ts';
import { World } from './world.ts';

export interface DayOptions {
  readonly seed: number;
  readonly timing: LeaseTiming;
  /** Each node's round trip to the coordinator. Each direction varies by a fifth. */
  readonly tripsMs: readonly number[];
  /** Default: true. False: the engine keeps its timer, as when self-hosted. */
  readonly sleeps?: boolean;
  /** Default: 1. */
  readonly groups?: number;
}

export class Day {
  readonly world: World;
  readonly coordinator: Coordinator;
  readonly hosts: readonly Host[];
  /** What `status` would have shown after each report to the ledger, with the time since the day began. */
  readonly shown: { readonly atMs: number; readonly usage: Usage }[] = [];
  readonly #tripsMs: readonly number[];
  #reporter: Reporter | undefined;
  #entry: Entry | undefined;
  /** The sum of all ledger entries, across days. */
  #total = NOTHING;

  constructor({ seed, timing, tripsMs, sleeps = true, groups = 1 }: DayOptions) {
    this.world = new World({ seed });
    this.#tripsMs = tripsMs;
    const nodes = tripsMs.map((_, index) => `n${index}`);
    const named = (name: string) => this.hosts.find((host) => host.name === name);
    const send = (node: string, message: DownMessage) => this.#down(named(node), message);
    const reporter = (time: Time) => this.#newReporter(time);
    this.coordinator = new Coordinator(this.world, configOf(nodes, timing, groups), send, {
      sleeps,
      reporter,
      beginsAt: Date.UTC(2026, 11, 1),
    });
    this.hosts = nodes.map(
      (node) =>
        new Host(this.world, node, 'new', {
          report: (from, report) => this.#up(from, report),
          lan: (_, address, message) =>
            this.world.after(1, () => this.hosts.find((one) => one.address === address)?.receiveFromPeer(message)),
        }),
    );
    for (const host of this.hosts) host.powerOn();
  }

  #newReporter(time: Time): Reporter {
    this.#reporter = new Reporter({
      time,
      plan: 'free',
      enter: (counted, countedMs) => {
        const amounts = withCostOfEntering(counted, 1);
        this.#total = amountsOf((measure) => this.#total[measure] + amounts[measure]);
        this.#entry = entered(this.#entry, amounts, countedMs, time.now());
        return Promise.resolve(accountOf([this.#entry], time.now()));
      },
      onUsage: (usage) => this.shown.push({ atMs: this.world.now, usage }),
    });
    return this.#reporter;
  }

  #oneWayMs(host: Host): number {
    return ((this.#tripsMs[this.hosts.indexOf(host)] ?? 0) / 2) * this.world.random.between(0.8, 1.2);
  }

  #up(from: Host, report: Report): void {
    const reply = (message: DownMessage) => this.#down(from, message);
    this.world.after(this.#oneWayMs(from), () => this.coordinator.receive(report, reply, false));
  }

  #down(host: Host | undefined, message: DownMessage): void {
    if (host !== undefined) this.world.after(this.#oneWayMs(host), () => host.receive(message));
  }

  /** Everything that was counted so far. */
  get used(): Amounts {
    const unreported = this.#reporter?.meter.peek() ?? NOTHING;
    return amountsOf((measure) => this.#total[measure] + unreported[measure]);
  }

  /** Advances time. @returns the usage of a whole day at that rate. @throws Violation. */
  async pass(ms: number): Promise<Amounts> {
    const before = this.used;
    await outsideOfMicrotasks(() => this.world.run(this.world.now + ms));
    const after = this.used;
    return amountsOf((measure) => ((after[measure] - before[measure]) * DAY_MS) / ms);
  }

  /** Advances time until the condition holds. @returns the elapsed time, in ms. */
  until(condition: () => boolean, withinMs: number): Promise<number> {
    const { world } = this;
    const began = world.now;
    return outsideOfMicrotasks(() => {
      while (!condition()) {
        if (world.now - began > withinMs) throw new Error(`not within ${withinMs} ms: ${condition}`);
        world.run(world.now + 10);
      }
      return world.now - began;
    });
  }

  /** The host on which the first group is up. */
  get owner(): Host | undefined {
    return this.hosts.find((host) => host.powered && host.holdsAny('g0'));
  }
}

function configOf(nodes: readonly string[], timing: LeaseTiming, groups: number): Config {
  const group = (index: number) => {
    const vip = {
      type: 'vip',
      id: 'ip',
      address: `192.0.2.${10 + index}/24`,
      times: {},
      policy: DEFAULT_POLICY,
    } as const;
    return [`g${index}`, { name: `g${index}`, on: nodes, resources: [vip], ...NO_RULES }] as const;
  };
  const named = Array.from({ length: groups }, (_, index) => group(index));
  return { cluster: 'day', nodes, labels: {}, timing, groups: Object.fromEntries(named) };
}
