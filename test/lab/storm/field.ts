/** The cluster of a storm. Its last node runs the Debian package under systemd, which `leave` and the watchdog need. */
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Host } from '../hosts/host.ts';
import { Cluster, resources, VIP } from '../product/cluster.ts';
import { freezeAgent, installServerNodes, SERVER_POLICY, startAgentAgain } from '../product/packaged-node.ts';
import { installWatchdog, watchdogEnvironment } from '../product/watchdog.ts';
import { lanInterface } from '../scenarios/steps.ts';
import { until } from '../tools/until.ts';
import { WatchdogTimer } from './watchdog.ts';

export type Lease = 'auto' | 'lan' | 'fast' | 'default';

/** Faults make `auto` as long as `default`. */
export const takeoverMsOf = (lease: Lease) => LEASE_PROFILES[lease === 'auto' ? 'default' : lease].takeoverMs;

/** The group that has `needs`, and the address of the client's machine that its nodes must reach. */
export const NEED = { group: 'g1', address: '192.0.2.101' } as const;

export const isOn = (host: Host): boolean => host.state.is === 'on';

/** The web server, and groups of one address each that begin on every node in turn; the last one requires its uplink. */
function documentOf(hosts: readonly string[], lease: Lease): { document: string; addresses: Map<string, string> } {
  const addresses = new Map([['web', VIP]]);
  const failurePolicy = '        failures: { count: 20, window: 1m }';
  // outages last up to five takeovers, so faults come both before and after the abstentions
  const outage = `outage: { abstainAfter: ${takeoverMsOf(lease)}ms }`;
  const lines = [
    `cluster: lab\nnodes: [${hosts.join(', ')}]\nlease: ${lease}\n${outage}\ngroups:`,
    `  web:\n    resources:\n${resources.vip}\n${failurePolicy}\n${resources.server}\n${failurePolicy}`,
  ];
  for (let index = 0; index < 4; index++) {
    const [name, address] = [`g${index}`, `192.0.2.${20 + index}`];
    addresses.set(name, address);
    const on = [...hosts.slice(index % hosts.length), ...hosts.slice(0, index % hosts.length)].join(', ');
    const requires = index === 3 ? '    requires: uplink\n' : '';
    const probe = `{ ping: ${NEED.address}, every: 500ms, timeout: 500ms, fall: 2 }`;
    const needs = name === NEED.group ? `    needs: [${probe}]\n` : '';
    lines.push(
      `  ${name}:\n    on: [${on}]\n${requires}${needs}    resources:\n      - vip: ${address}/24\n${failurePolicy}`,
    );
  }
  return { document: `${lines.join('\n')}\n`, addresses };
}

export class Field {
  readonly cluster: Cluster;
  readonly names: readonly string[];
  readonly document: string;
  /** Group → its address. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The node under systemd. */
  readonly packaged: Host;
  /** The packaged node's watchdog. Only the lease `default` leaves room for a watchdog. */
  readonly watchdog: WatchdogTimer | undefined;
  /** How often the coordinator's data was replaced, and with it the numbering of events. */
  replacements = 0;

  private constructor(cluster: Cluster, names: readonly string[], lease: Lease) {
    const { document, addresses } = documentOf(names, lease);
    this.cluster = cluster;
    this.names = names;
    this.document = document;
    this.addresses = addresses;
    this.packaged = cluster.host(names.at(-1) ?? '');
    this.watchdog = lease === 'default' ? new WatchdogTimer(this.packaged) : undefined;
  }

  /** Resolves when the document is applied. */
  static async start(names: readonly string[], lease: Lease): Promise<Field> {
    const [hosts, spare] = [names.slice(0, -1), names.slice(-1)];
    const cluster = await Cluster.start({
      hosts,
      spare,
      init: { systemd: spare },
      services: ['server'],
      document: null,
    });
    const field = new Field(cluster, names, lease);
    try {
      await field.#equip();
      return field;
    } catch (error) {
      await field[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #equip(): Promise<void> {
    const { lab, product } = this.cluster;
    await lab.client.mustExec(['ip', 'address', 'add', `${NEED.address}/24`, 'dev', lanInterface]);
    await installServerNodes([this.packaged], lab.dir, product, await this.#joinOptions(this.packaged));
    // the laboratory's systemd starts nothing at boot
    await this.packaged.onBoot(async (host) => {
      await host.mustExec(['systemctl', 'start', '--no-block', 'holdfast.service']);
    });
    await product.apply(this.document);
  }

  /** Also makes the device, which `join` checks. */
  async #joinOptions(host: Host) {
    if (this.watchdog?.host !== host) return {};
    await installWatchdog(host);
    return { args: ['--reset=watchdog'], env: await watchdogEnvironment() };
  }

  /** Boots the host, unless it is on. */
  async switchOn(host: Host): Promise<void> {
    await this.watchdog?.idle();
    if (!isOn(host)) await host.boot();
  }

  /** Shuts the host down cleanly, and cuts its power if that takes too long. */
  async shutDown(host: Host): Promise<void> {
    if (host !== this.packaged) return await host.shutdown(4_000);
    await host.exec(['systemctl', 'poweroff', '--no-block']);
    await until(() => !isOn(host), { deadlineMs: 10_000, what: 'the shutdown' }).catch(() => host.powerCut());
  }

  /** Its unit starts the agent again if the signal ends it. */
  async signalAgent(host: Host, signal: NodeJS.Signals): Promise<void> {
    if (host !== this.packaged) this.cluster.product.agent(host).kill(signal);
    else await host.exec(['systemctl', 'kill', '--kill-whom=main', `--signal=${signal}`, 'holdfast.service']);
  }

  /** Kills the agent, and keeps its unit from restarting it. @returns a function that starts it again. */
  async holdAgent(host: Host): Promise<() => Promise<void>> {
    if (host === this.packaged) {
      await freezeAgent(host, 'SIGKILL');
      return () => startAgentAgain(host);
    }
    const agent = this.cluster.product.agent(host);
    await agent.stop('SIGKILL');
    return () => agent.start();
  }

  /** Joins a machine that was removed or has left, as soon as other faults allow it. */
  async join(host: Host): Promise<void> {
    const joined = async () => {
      await this.switchOn(host);
      await this.cluster.product.enrol(host, { allow: SERVER_POLICY, ...(await this.#joinOptions(host)) });
      if (host === this.packaged) await host.mustExec(['systemctl', 'enable', '--quiet', '--now', 'holdfast.service']);
      // without the coordinator, a join keeps the old identity
      return (await this.cluster.status()).nodes[host.name]?.state !== 'removed';
    };
    await until(joined, { deadlineMs: 90_000, everyMs: 500, what: `${host.name} to join` });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.watchdog?.stop();
    await this.cluster.close();
  }
}
