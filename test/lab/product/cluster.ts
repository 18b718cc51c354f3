/** A whole test cluster in one call: laboratory, coordinator, joined nodes with running agents, and a document. */
import type { Status, Why } from '../../../schemas/api/api.ts';
import type { ClusterEvent } from '../../../schemas/events.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Host } from '../hosts/host.ts';
import { Lab, type LabOptions } from '../hosts/lab.ts';
import { slowDisk } from '../hosts/slow-disk.ts';
import type { Observer, ObserverOptions } from '../observers/observer.ts';
import { installMariadb, installNginx, installTestAgents, mariadb, nginx } from '../services/services.ts';
import { monotonicMs, until } from '../tools/until.ts';
import { type Front, Product } from './product.ts';

/** A voter that lost the claim refuses promises (P1), so a new lease can be `settling` for two lease lengths. */
const SETTLING_MS = 2 * LEASE_PROFILES.wan.leaseMs;

export const VIP = '192.0.2.10';

export interface ClusterOptions {
  /** Names of the nodes. Default: alice, bob and carol. */
  hosts?: readonly string[];
  /** Additional hosts, which have no services installed and have not joined. */
  spare?: readonly string[];
  /**
   * The services installed and allowed on every node. Default: nginx. `server` is nginx under a fast OCF agent, for
   * tests that start and stop it often and do not test heartbeat:nginx.
   */
  services?: readonly ('nginx' | 'server' | 'mariadb' | 'test-agents')[];
  /** The document to apply, or `null` for none. Default: one group `web` with the address and nginx. */
  document?: string | null;
  /** Additional rules for `holdfast join --allow`. */
  allow?: readonly string[];
  /** PID 1 of the nodes. */
  init?: LabOptions['init'];
  /** The root file system of the nodes and the spare hosts. */
  image?: string;
  /** Additional Debian packages for the hosts. */
  packages?: readonly string[];
  observe?: ObserverOptions;
  /** The `holdfast` executable. Default: this repository's build. */
  binary?: string;
  /** Whether the coordinator opens its test hooks. */
  testHooks?: boolean;
  /** Sets up a proxy in front of the coordinator. */
  front?: (lab: Lab) => Promise<Front>;
  /** Runs for each host, spare ones included, before any of them joins. */
  prepare?: (host: Host) => Promise<void>;
  /** Whether fsync is slow on all hosts. */
  slowDisks?: boolean;
  /** Pause between two runs of the command line during a wait. The default, 10 ms, keeps one core busy. */
  pollMs?: number;
}

const parameters = (params: Readonly<Record<string, string>>) => JSON.stringify(params);

/** The lines of a document for the resources that the services above can run. */
export const resources = {
  vip: `      - vip: ${VIP}/24`,
  mariadb: `      - ocf: { agent: "${mariadb.agent}", params: ${parameters(mariadb.params)} }`,
  nginx: `      - ocf: { agent: "${nginx.agent}", params: ${parameters(nginx.params)} }`,
  server: '      - ocf: { agent: "holdfast-test:server" }',
} as const;

/** @param lines the resources of the one group, in order. */
export function documentOf(
  hosts: readonly string[],
  lines: readonly string[],
  options: { lease?: string; abstainAfter?: string; group?: string; requires?: 'uplink' } = {},
): string {
  const lease = options.lease === undefined ? '' : `lease: ${options.lease}\n`;
  const outage = options.abstainAfter === undefined ? '' : `outage: { abstainAfter: ${options.abstainAfter} }\n`;
  const requires = options.requires === undefined ? '' : `    requires: ${options.requires}\n`;
  return `cluster: lab\nnodes: [${hosts.join(', ')}]\n${lease}${outage}groups:\n  ${options.group ?? 'web'}:\n    on: [${hosts.join(', ')}]\n${requires}    resources:\n${lines.join('\n')}\n`;
}

export class Cluster {
  readonly lab: Lab;
  readonly product: Product;
  readonly observer: Observer;
  readonly names: readonly string[];
  readonly #pollMs: number;

  private constructor(lab: Lab, product: Product, observer: Observer, names: readonly string[], pollMs: number) {
    this.lab = lab;
    this.product = product;
    this.observer = observer;
    this.names = names;
    this.#pollMs = pollMs;
  }

  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const names = options.hosts ?? ['alice', 'bob', 'carol'];
    const services = options.services ?? ['nginx'];
    const lab = await Lab.create({
      hosts: [...names, ...(options.spare ?? [])],
      ...(options.init === undefined ? {} : { init: options.init }),
      ...(options.image === undefined ? {} : { image: options.image }),
      ...(options.packages === undefined ? {} : { packages: options.packages }),
    });
    try {
      const observer = await lab.observe(options.observe ?? { processes: ['nginx', 'mariadbd'] });
      for (const host of lab.hosts.values()) await options.prepare?.(host);
      const front = await options.front?.(lab);
      if (options.slowDisks === true)
        for (const machine of [lab.arbiter, ...lab.hosts.values()]) await slowDisk(machine);
      const product = await Product.create(lab, {
        testHooks: options.testHooks ?? false,
        ...(options.binary === undefined ? {} : { binary: options.binary }),
        ...(front === undefined ? {} : { front }),
      });
      await product.startCoordinator();
      await product.createCluster();
      const cluster = new Cluster(lab, product, observer, names, options.pollMs ?? 10);
      for (const name of names) await cluster.#provision(lab.host(name), services, options.allow ?? []);
      const document =
        options.document === undefined ? documentOf(names, [resources.vip, resources.nginx]) : options.document;
      if (document !== null) await product.apply(document);
      return cluster;
    } catch (error) {
      const logs = await lab.logs();
      await lab.close();
      throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : String(error)}\n${logs}`, {
        cause: error,
      });
    }
  }

  async #provision(
    host: Host,
    services: NonNullable<ClusterOptions['services']>,
    more: readonly string[],
  ): Promise<void> {
    const allow = ['vip=192.0.2.0/24', 'vip=2001:db8:10::/64', ...more];
    if (services.includes('nginx')) {
      await installNginx(host);
      allow.push(...allowed(nginx));
    }
    if (services.includes('server')) {
      await installNginx(host);
      allow.push('ocf=holdfast-test:server');
    }
    if (services.includes('mariadb')) {
      await installMariadb(host);
      allow.push(...allowed(mariadb));
    }
    if (services.includes('test-agents') || services.includes('server')) await installTestAgents(host);
    await this.product.enrol(host, { allow });
    await this.product.startAgent(host);
  }

  host(name: string): Host {
    return this.lab.host(name);
  }

  async status(): Promise<Status> {
    return JSON.parse(await this.product.mustCli(['status', '--json'])) as Status;
  }

  async why(group = 'web'): Promise<Why> {
    return JSON.parse(await this.product.mustCli(['why', group, '--json'])) as Why;
  }

  async events(): Promise<ClusterEvent[]> {
    // without a time only the newest are shown
    const all = ['events', '--since', '1970-01-01T00:00:00Z', '--json'];
    const lines = (await this.product.mustCli(all)).split('\n').filter((line) => line !== '');
    return lines.map((line) => JSON.parse(line) as ClusterEvent);
  }

  /** Waits until the group is in this state; @returns its owner ('' for none). */
  async settled(
    state: Status['groups'][string]['state'] = 'running',
    options: { group?: string; deadlineMs?: number; on?: string } = {},
  ): Promise<string> {
    const group = options.group ?? 'web';
    let last: Status | undefined;
    try {
      await until(
        async () => {
          const result = await this.product.cli(['status', '--json']);
          if (result.code !== 0) return false;
          last = JSON.parse(result.stdout) as Status;
          const found = last.groups[group];
          return found?.state === state && (options.on === undefined || found.owner === options.on);
        },
        {
          deadlineMs: options.deadlineMs ?? 20_000,
          everyMs: this.#pollMs,
          what: `group ${group} to be ${state}${options.on === undefined ? '' : ` on ${options.on}`}`,
        },
      );
    } catch (error) {
      throw new Error(
        `${error instanceof Error ? error.message : String(error)}; last status: ${JSON.stringify(last?.groups[group])}\n${await this.lab.logs()}`,
        { cause: error },
      );
    }
    return last?.groups[group]?.owner ?? '';
  }

  /** Waits until `count` nodes are eligible for the group, so that a fault hits a healthy cluster. The voters then get `SETTLING_MS` more. */
  async healthy(group = 'web', deadlineMs = 20_000, count = this.names.length): Promise<void> {
    let last: Why | undefined;
    const allEligible = async () => {
      const result = await this.product.cli(['why', group, '--json']);
      if (result.code !== 0) return false;
      last = JSON.parse(result.stdout) as Why;
      const eligible = last.candidates.filter((candidate) => candidate.eligible).length;
      return last.state === 'running' && last.candidates.length === count && eligible === count;
    };
    // a newly eligible node may take over only once the owner knows that it is a voter
    const isSettled = async () =>
      (await allEligible()) && (await this.status()).groups[group]?.outage?.settling !== true;
    const everyMs = this.#pollMs;
    try {
      await until(allEligible, { deadlineMs, everyMs, what: `every node to be able to take ${group}` });
      await until(isSettled, {
        deadlineMs: deadlineMs + SETTLING_MS,
        everyMs,
        what: `the voters of ${group} to settle`,
      });
    } catch (error) {
      const ineligible = last?.candidates.filter(({ eligible }) => !eligible) ?? [];
      throw new Error(
        `${error instanceof Error ? error.message : String(error)}; it is ${last?.state}, ineligible nodes: ${JSON.stringify(ineligible)}`,
        { cause: error },
      );
    }
  }

  /** Waits until the coordinator has received a report from the node after `sinceMs` (`monotonicMs`). */
  async heard(node: string, sinceMs: number, deadlineMs = 20_000): Promise<void> {
    const reported = async () => {
      const polledMs = monotonicMs();
      const { nodes } = await this.status();
      return polledMs - (nodes[node]?.lastSeenMs ?? Number.POSITIVE_INFINITY) > sinceMs;
    };
    await until(reported, { deadlineMs, everyMs: this.#pollMs, what: `${node} to have reported` });
  }

  /** Waits for an event of this kind; @returns it. */
  async event(
    kind: ClusterEvent['kind'],
    match: Partial<ClusterEvent> = {},
    deadlineMs = 15_000,
  ): Promise<ClusterEvent> {
    let found: ClusterEvent | undefined;
    await until(
      async () => {
        const result = await this.product.cli(['events', '--json']);
        if (result.code !== 0) return false;
        const events = result.stdout
          .split('\n')
          .filter((line) => line !== '')
          .map((line) => JSON.parse(line) as ClusterEvent);
        found = events.findLast(
          (event) =>
            event.kind === kind &&
            Object.entries(match).every(([key, value]) => event[key as keyof ClusterEvent] === value),
        );
        return found !== undefined;
      },
      { deadlineMs, everyMs: this.#pollMs, what: `an event ${kind} ${JSON.stringify(match)}` },
    );
    if (found === undefined) throw new Error('unreachable');
    return found;
  }

  async close(): Promise<void> {
    await this.lab.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function allowed({ agent, params }: { agent: string; params: Readonly<Record<string, string>> }): string[] {
  return Object.entries(params).map(([name, value]) => `ocf=${agent}:${name}=${value}`);
}
