/** The cluster of docs/migrate.md#from-pacemaker before the changeover, and its clients. */
import { deepEqual, equal } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Why } from '../../../../schemas/api/api.ts';
import {
  Client,
  type Host,
  installMariadb,
  installNginx,
  type Lab,
  mariadb,
  monotonicMs,
  nginx,
  type Observer,
  Product,
  SharedDisk,
  until,
  VIP,
} from '../../index.ts';
import { Writer } from '../../observers/writer.ts';
import { attributes, configure, startedOn, startPacemaker } from '../../services/pacemaker.ts';
import { pidsOf } from '../steps.ts';
import { Changeover, CLUSTER, changeoverTest, installHoldfast } from './changeover.ts';

const DATA = '/srv/mysql';
export const GROUP = 'shop';
export const RESOURCES = ['data', 'db', 'web', 'ip'] as const;

/** How Pacemaker runs the web server. */
type Web = 'unit' | 'agent';

function groupXml(device: string, web: Web): string {
  const primitive = (id: string, kind: string, params: Readonly<Record<string, string>>) =>
    `<primitive id="${id}" ${kind}>${attributes(id, params)}<operations>
      <op id="${id}-monitor" name="monitor" interval="10s" timeout="60s"/>
      <op id="${id}-start" name="start" interval="0" timeout="120s"/>
      <op id="${id}-stop" name="stop" interval="0" timeout="120s"/>
    </operations></primitive>`;
  const agent = (type: string) => `class="ocf" provider="heartbeat" type="${type}"`;
  return `<group id="${GROUP}">
    ${attributes(GROUP, { 'resource-stickiness': '100' }, 'meta_attributes')}
    ${primitive('data', agent('Filesystem'), { device, directory: DATA, fstype: 'ext4' })}
    ${primitive('db', agent('mysql'), mariadb.params)}
    ${web === 'unit' ? primitive('web', 'class="systemd" type="nginx"', {}) : primitive('web', agent('nginx'), nginx.params)}
    ${primitive('ip', agent('IPaddr2'), { ip: VIP, cidr_netmask: '24' })}
  </group>`;
}

/** Pacemaker runs the group on bob, although it prefers alice. Holdfast is installed, and no node has joined. */
export class Shop extends Changeover {
  readonly observer: Observer;
  readonly #t: TestContext;
  readonly #disk: SharedDisk;
  readonly #clients: { readonly web: Client; readonly writer: Writer };

  private constructor(parts: {
    readonly t: TestContext;
    readonly disk: SharedDisk;
    readonly lab: Lab;
    readonly product: Product;
    readonly observer: Observer;
    readonly clients: { readonly web: Client; readonly writer: Writer };
  }) {
    super(parts.lab, parts.product);
    this.observer = parts.observer;
    this.#t = parts.t;
    this.#disk = parts.disk;
    this.#clients = parts.clients;
  }

  static async start(t: TestContext, lab: Lab, web: Web): Promise<Shop> {
    const [alice, bob] = [lab.host('alice'), lab.host('bob')];
    const disk = await SharedDisk.create(lab);
    for (const host of [alice, bob]) {
      await installNginx(host);
      await installMariadb(host);
      await installHoldfast(host, lab);
    }
    await disk.fill(alice, '/mnt', async () => void (await alice.mustExec(['cp', '-a', `${DATA}/.`, '/mnt'])));
    for (const host of [alice, bob]) await host.mustExec(['find', DATA, '-mindepth', '1', '-delete']);
    const observer = await lab.observe({ processes: ['mariadbd'], mounts: DATA, everyMs: 25 });
    await startPacemaker(CLUSTER, [alice, bob]);
    await alice.mustExec(['crm_attribute', '--node', 'alice', '--name', 'standby', '--update', 'on']);
    await configure(alice, 'resources', groupXml(disk.device, web));
    await configure(alice, 'constraints', `<rsc_location id="prefer" rsc="${GROUP}" node="alice" score="50"/>`);
    await pacemakerRunsOn(alice, 'bob');
    await alice.mustExec(['crm_attribute', '--node', 'alice', '--name', 'standby', '--delete']);
    const product = await Product.create(lab, { cluster: CLUSTER });
    await product.startCoordinator();
    const clients = {
      web: await Client.start(lab.client, { kind: 'http', address: VIP, everyMs: 50, timeoutMs: 900 }),
      writer: await Writer.start(lab.client, VIP),
    };
    const shop = new Shop({ t, disk, lab, product, observer, clients });
    await shop.createCluster();
    return shop;
  }

  /** Waits until Holdfast runs the group there. */
  async runsOn(node: string): Promise<void> {
    const there = async () => {
      const group = (await this.status()).groups[GROUP];
      return group?.state === 'running' && group.owner === node && group.outage?.settling !== true;
    };
    await until(there, { deadlineMs: 90_000, everyMs: 500, what: `Holdfast to run the group on ${node}` });
  }

  async ableToTakeOver(node: string): Promise<void> {
    const able = async () => {
      const { candidates } = JSON.parse(await this.product.mustCli(['why', GROUP, '--json'])) as Why;
      const isEligible = candidates.some((one) => one.node === node && one.eligible);
      return isEligible && (await this.status()).groups[GROUP]?.outage?.settling !== true;
    };
    await until(able, { deadlineMs: 90_000, everyMs: 500, what: `${node} to be able to take the group` });
  }

  /** Asserts that no client misses an answer, and that the same processes serve from the same mount afterwards. */
  async unnoticed(what: string, work: () => Promise<void>): Promise<void> {
    const { web, writer } = this.#clients;
    const serving = () =>
      Promise.all(
        [this.alice, this.bob].map(async (host) => ({
          processes: [pidsOf(host, 'mariadbd'), pidsOf(host, 'nginx')],
          mount: host.state.is === 'on' ? (await host.exec(['findmnt', '-no', 'ID', DATA])).stdout : '',
        })),
      );
    const before = await serving();
    const sinceMs = await this.measured(what, work);
    deepEqual(await serving(), before, `${what}: nothing was restarted`);
    equal(web.missed(sinceMs).unanswered, 0, `${what}: every request was answered`);
    equal(writer.failedAtMs.filter((atMs) => atMs > sinceMs).length, 0, `${what}: every row was written`);
  }

  /** Reports the clients' downtime during `work`, and asserts that no row is lost. @returns the start time. */
  async measured(what: string, work: () => Promise<void>): Promise<number> {
    const { web, writer } = this.#clients;
    await writer.nextRow(60_000);
    const sinceMs = (await web.nextAnswer(60_000)).sentMs;
    await work();
    await writer.nextRow(60_000);
    await web.nextAnswer(60_000);
    const { unanswered, downtimeMs } = web.missed(sinceMs);
    const rows = writer.acknowledged.filter(({ atMs }) => atMs > sinceMs).length;
    const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
    this.#t.diagnostic(
      `${what}: took ${seconds(monotonicMs() - sinceMs)}; ${unanswered} requests unanswered, outage ${seconds(downtimeMs)}; ${rows} rows written, at most ${seconds(writer.longestGap(sinceMs))} apart`,
    );
    // the observer does not see a mount that only another namespace of a host still has
    equal(this.#disk.users().length, 1, `${what}: one kernel has the file system in use`);
    deepEqual(await writer.lost(), [], `${what}: no acknowledged row is lost`);
    return sinceMs;
  }

  async assertNeverTwice(): Promise<void> {
    deepEqual(await this.observer.overlaps({ sinceMs: 0 }), [], 'never two holders of an address');
    deepEqual(await this.observer.mountOverlaps(DATA), [], 'never two mounts');
    deepEqual(await this.observer.processOverlaps('mariadbd'), [], 'never two databases');
  }
}

/** @param host the host to query. */
export async function pacemakerRunsOn(host: Host, node: string): Promise<void> {
  const there = async () => {
    const started = await startedOn(host);
    return RESOURCES.every((id) => started[id] === node);
  };
  await until(there, { deadlineMs: 120_000, everyMs: 500, what: `Pacemaker to run the group on ${node}` });
}

export function shopTest(name: string, web: Web, play: (shop: Shop, t: TestContext) => Promise<void>): void {
  const playAndCheck = async (shop: Shop, t: TestContext) => {
    await play(shop, t);
    await shop.assertNeverTwice();
  };
  changeoverTest(name, [], (t, lab) => Shop.start(t, lab, web), playAndCheck);
}
