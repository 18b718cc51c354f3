/** The series that Prometheus would scrape from a simulated cluster with the real agents and engine. */
import { statusOf } from '../../worker/decide/index.ts';
import { metricsText } from '../../worker/routes/metrics-text.ts';
import { Cluster } from './cluster.ts';
import { outsideOfMicrotasks } from './microtasks.ts';

/** Two nodes, default leases, no constraints between the groups. */
const SEED = 25;
const EVERY_MS = 15_000;
const TARGET = 'job="holdfast",instance="192.0.2.1:8443"';

/** In the form of `promtool test rules`. */
export interface Series {
  readonly series: string;
  readonly values: string;
}

export class Scraped {
  readonly cluster = new Cluster({ seed: SEED, sleeps: false, plain: true });
  readonly #samples = new Map<string, string[]>();
  #scrapes = 0;

  /** Lets time pass. */
  minutes(count: number): void {
    const { world } = this.cluster;
    const end = world.now + count * 60_000;
    while (world.now < end) {
      world.run(world.now + EVERY_MS);
      this.#scrape();
    }
  }

  #scrape(): void {
    const { coordinator } = this.cluster;
    const { state } = coordinator;
    const text =
      state === undefined
        ? ''
        : metricsText({
            status: statusOf(state, coordinator.wall()),
            newestEvent: 0,
            past: [],
            webhooks: [],
            caller: undefined,
          });
    const found = new Map(
      [...text.matchAll(/^(\w+\{.*)\} (\S+)$/gm)].map(([, name, value]) => [`${name},${TARGET}}`, value]),
    );
    found.set(`up{${TARGET}}`, state === undefined ? '0' : '1');
    for (const series of found.keys())
      if (!this.#samples.has(series)) this.#samples.set(series, new Array(this.#scrapes).fill('_'));
    for (const [series, values] of this.#samples) values.push(found.get(series) ?? 'stale');
    this.#scrapes += 1;
  }

  get series(): readonly Series[] {
    return [...this.#samples].map(([series, values]) => ({ series, values: values.join(' ') }));
  }

  get seconds(): number {
    return (this.#scrapes * EVERY_MS) / 1_000;
  }
}

/** @param scenario drives the cluster, whose agents have not started yet. */
export async function scraped(scenario: (watched: Scraped) => void): Promise<Scraped> {
  return await outsideOfMicrotasks(() => {
    const watched = new Scraped();
    scenario(watched);
    return watched;
  });
}
