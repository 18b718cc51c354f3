/** Two nodes with real runtimes and the packaged units, and the steps that the workload scenarios share. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Status } from '../../../../schemas/api/api.ts';
import { Cluster, type Host, monotonicMs, until } from '../../index.ts';
import { agentLog, installNodeOnImage, quickPackage } from '../../product/packaged-node.ts';
import {
  composeProject,
  container,
  type Debian,
  domain,
  historyOf,
  prepareRuntimes,
  type Workload,
  workloadImage,
  workloadsUnavailable,
} from '../../workloads/index.ts';
import { pidsOf, step } from '../steps.ts';

export const DEBIANS: readonly Debian[] = [12, 13];

export const shop = container('docker', 'shop', 8081);
export const wiki = container('podman', 'wiki', 8082);
export const blog = composeProject('blog', 8083);
export const billing = domain('billing');
/** One workload of each type and engine. Each has a group of its own, so that one fault tests all of them. */
export const EACH_TYPE: readonly Workload[] = [shop, wiki, blog, billing];

const HOSTS = ['alice', 'bob'];
const DEADLINE_MS = 90_000;
const unavailable = await workloadsUnavailable();

type Mapping = Readonly<Record<string, unknown>>;

export interface Layout {
  /** More keys of a workload's resource. */
  readonly keys?: (workload: Workload) => Mapping;
  /** The resources that start before a workload. */
  readonly below?: (workload: Workload) => readonly Mapping[];
  /** Follows the workload's name in the name of its group. */
  readonly suffix?: string;
  /** Default: 8s, which outlasts the stalls of a busy machine. */
  readonly ttl?: string;
  /** Replaces `ttl`. */
  readonly lease?: 'auto';
}

const addressOf = (port: number) => `192.0.2.${port - 8060}`;

export class Stage {
  readonly cluster: Cluster;
  readonly hosts: readonly Host[];
  /** The node that `runOn` last found the groups on. */
  owner: Host;
  /** The workloads of the current document. */
  workloads: readonly Workload[] = [];
  #suffix = '';

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.hosts = HOSTS.map((name) => cluster.host(name));
    this.owner = cluster.host('alice');
  }

  get standby(): Host {
    return this.cluster.host(this.owner.name === 'alice' ? 'bob' : 'alice');
  }

  groupOf(workload: Workload): string {
    return `${workload.name}${this.#suffix}`;
  }

  /** Defines the workloads on both nodes. */
  async define(workloads: readonly Workload[]): Promise<void> {
    for (const workload of workloads) for (const host of this.hosts) await workload.define(host);
  }

  /** Applies a document with one group for each workload, which prefers the current owner. */
  async apply(workloads: readonly Workload[], layout: Layout = {}): Promise<void> {
    this.workloads = workloads;
    this.#suffix = layout.suffix ?? '';
    const groups = workloads.map((workload) => {
      const address = workload.port === undefined ? [] : [{ vip: `${addressOf(workload.port)}/24` }];
      const own = { ...workload.resource, ...layout.keys?.(workload) };
      const resources = [...(layout.below?.(workload) ?? []), own, ...address];
      return [this.groupOf(workload), { on: [this.owner.name, this.standby.name], resources }];
    });
    const lease = layout.lease ?? { ttl: layout.ttl ?? '8s', renew: '1s' };
    const document = { cluster: 'lab', nodes: HOSTS, lease, groups: Object.fromEntries(groups) };
    await this.cluster.product.apply(JSON.stringify(document));
  }

  /** `define`, `apply`, and a wait until the groups run on the owner and could fail over. */
  async deploy(workloads: readonly Workload[], layout: Layout = {}): Promise<void> {
    await this.define(workloads);
    await this.apply(workloads, layout);
    await this.runOn(this.owner);
    await this.healthy();
  }

  async until<T>(what: string, condition: () => T | Promise<T>, deadlineMs = DEADLINE_MS) {
    return await until(condition, { deadlineMs, everyMs: 300, what });
  }

  /** As `Cluster.status`, by curl: polling with the command line would take a core from the runtimes. */
  async status(): Promise<Status> {
    const { lab, product } = this.cluster;
    const token = (await lab.arbiter.readFile(`${product.dataDir}/admin.token`)).trim();
    const url = `${product.url}/v1/clusters/${product.cluster}/status`;
    return JSON.parse(await lab.arbiter.mustExec(['curl', '-sSf', '--oauth2-bearer', token, url])) as Status;
  }

  /** Waits until `condition` is true for the status of each workload's group. */
  async untilGroups(
    what: string,
    condition: (group: Status['groups'][string], workload: Workload) => boolean,
    workloads = this.workloads,
  ): Promise<void> {
    await this.until(what, async () => {
      const { groups } = await this.status();
      return workloads.every((workload) => {
        const group = groups[this.groupOf(workload)];
        return group !== undefined && condition(group, workload);
      });
    });
  }

  /** Waits until the status, the observer and a client agree that the workloads run on this host only. */
  async runOn(host: Host, workloads = this.workloads): Promise<void> {
    const isRunning = ({ state, owner }: Status['groups'][string]) => state === 'running' && owner === host.name;
    await this.untilGroups(`the groups to run on ${host.name}`, isRunning, workloads);
    for (const workload of workloads) {
      for (const name of workload.processes)
        await this.until(`${name} to run on ${host.name} only`, () => this.runners(name).join() === host.name);
      await this.until(`${workload.name} to serve on ${host.name}`, () => this.#serves(workload, host));
    }
    this.owner = host;
  }

  async #serves({ name, port }: Workload, host: Host): Promise<boolean> {
    if (port !== undefined) {
      const url = `http://${addressOf(port)}:${port}/`;
      return (await this.cluster.lab.client.exec(['curl', '-s', '--max-time', '1', url])).stdout.trim() === host.name;
    }
    // a guest has no network, but writes to its serial port while it runs
    const ticks = async () => (await host.readFile(`/srv/log/${name}.log`)).length;
    const before = await ticks();
    return await until(async () => (await ticks()) > before, { deadlineMs: 2_000, everyMs: 50, what: 'a tick' });
  }

  runners(name: string): string[] {
    return this.cluster.observer.runners(name);
  }

  /** Waits until no process of the workloads is left on this host. */
  async goneFrom(host: Host, workloads = this.workloads): Promise<void> {
    for (const name of workloads.flatMap(({ processes }) => processes))
      await this.until(`${name} to be gone from ${host.name}`, () => !this.runners(name).includes(host.name));
  }

  /** Waits until both nodes are eligible for every group, and asserts that none may run twice. */
  async healthy(): Promise<void> {
    await this.untilGroups(
      'both nodes to be eligible',
      ({ state, candidates, outage }) =>
        state === 'running' &&
        candidates.filter(({ eligible }) => eligible).length === 2 &&
        outage?.voters.length === 2 &&
        outage.settling !== true,
    );
    for (const [name, { risk }] of Object.entries((await this.status()).groups))
      equal(risk, undefined, `${name} has a risk: ${JSON.stringify(risk)}`);
  }

  /** Runs `holdfast group VERB` for each group. */
  async command(verb: 'cleanup' | 'stop' | 'start', workloads = this.workloads): Promise<void> {
    await Promise.all(workloads.map((one) => this.cluster.product.mustCli(['group', verb, this.groupOf(one)])));
  }

  /** Requests the moves without waiting for them. */
  async requestMove(host: Host, workloads = this.workloads): Promise<void> {
    const { product } = this.cluster;
    await Promise.all(
      workloads.map((one) => product.mustCli(['move', this.groupOf(one), '--to', host.name, '--wait', '0s'])),
    );
  }

  async move(host: Host): Promise<void> {
    await this.requestMove(host);
    await this.runOn(host);
    await this.healthy();
  }

  /** The PID of each main process, and its logged history. Equal before and after: no restart. */
  async instances(workloads = this.workloads, host = this.owner): Promise<Mapping> {
    const found: Record<string, unknown> = {};
    for (const name of workloads.flatMap(({ processes }) => processes))
      found[name] = { pid: pidsOf(host, name)[0], history: await historyOf(host, name) };
    return found;
  }

  /** The logged history of each main process on a host. */
  async histories(host: Host, workloads = this.workloads): Promise<Record<string, string[]>> {
    const names = workloads.flatMap(({ processes }) => processes);
    return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await historyOf(host, name)])));
  }

  /** The reason for which a node refuses a workload's group, if it does. */
  async refusal(host: Host, workload: Workload): Promise<string | undefined> {
    const refusals = (await this.status()).nodes[host.name]?.refusals;
    return refusals?.find(({ group }) => group === this.groupOf(workload))?.reason;
  }

  /**
   * A subtest that fails if the observer saw a process or an address on both nodes meanwhile. The first failure ends
   * the whole test, because later steps would start from an unexpected state.
   * @param exempt workloads whose process the step expects on both nodes.
   */
  async step(t: TestContext, name: string, body: () => Promise<void>, exempt: readonly Workload[] = []): Promise<void> {
    const { observer } = this.cluster;
    await step(t, name, async () => {
      const sinceMs = monotonicMs();
      await body();
      for (const comm of this.workloads.filter((one) => !exempt.includes(one)).flatMap(({ processes }) => processes))
        deepEqual(await observer.processOverlaps(comm, sinceMs), [], `${comm} ran on both nodes`);
      const addresses = await observer.overlaps({ sinceMs });
      // each node has the same private addresses on the engines' bridges
      deepEqual(
        addresses.filter(({ subject }) => subject.startsWith('192.0.2.')),
        [],
      );
    });
  }
}

export interface StageOptions {
  readonly debian: Debian;
  /** Every workload that the test uses: the policies allow them, and the observer watches their processes. */
  readonly workloads: readonly Workload[];
  /** More policy rules. */
  readonly allow?: readonly string[];
  readonly prepare?: (host: Host) => Promise<void>;
  /** The skip reason. */
  readonly skip?: string | undefined;
}

/** A test with a stage of its own. When it fails, the status, the events and the agents' logs are in its message. */
export function workloadTest(
  name: string,
  options: StageOptions,
  body: (stage: Stage, t: TestContext) => Promise<void>,
): void {
  const skip = unavailable ?? options.skip ?? false;
  test(`${name} (Debian ${options.debian})`, { skip, timeout: 1_800_000 }, async (t) => {
    await using cluster = await Cluster.start({
      hosts: [],
      spare: HOSTS,
      init: 'systemd',
      image: await workloadImage(options.debian),
      document: null,
      observe: { processes: [...new Set(options.workloads.flatMap(({ processes }) => processes))], everyMs: 20 },
      pollMs: 300,
    });
    const stage = new Stage(cluster);
    const deb = await quickPackage(cluster.lab.dir);
    const allow = ['vip=192.0.2.0/24', ...options.workloads.map(({ rule }) => rule), ...(options.allow ?? [])];
    for (const host of stage.hosts) {
      await prepareRuntimes(host);
      await options.prepare?.(host);
      await installNodeOnImage(host, deb, cluster.product, [...new Set(allow)]);
    }
    try {
      await body(stage, t);
    } catch (error) {
      const parts = [error instanceof Error ? error.message : String(error)];
      for (const command of ['status', 'events']) parts.push((await cluster.product.cli([command])).stdout);
      for (const host of stage.hosts) parts.push(`=== ${host.name}\n${await agentLog(host, 6_000)}`);
      throw new Error(parts.join('\n'), { cause: error });
    }
  });
}
