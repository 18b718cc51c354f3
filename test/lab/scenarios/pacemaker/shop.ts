/** The cluster of docs/pacemaker.md before the page begins, its clients, and a person who follows the page. */
import { deepEqual, equal } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Status, Why } from '../../../../schemas/api/api.ts';
import { packagesUnavailable } from '../../hosts/packages.ts';
import { systemdPackages } from '../../hosts/systemd.ts';
import {
  Client,
  disksUnavailable,
  type Host,
  installMariadb,
  installNginx,
  Lab,
  labUnavailable,
  mariadb,
  monotonicMs,
  mustRun,
  nginx,
  type Observer,
  Product,
  repoRoot,
  SharedDisk,
  until,
  VIP,
} from '../../index.ts';
import { Writer } from '../../observers/writer.ts';
import { agentLog, offerPackages } from '../../product/packaged-node.ts';
import {
  allOnline,
  attributes,
  configure,
  pacemakerPackages,
  startedOn,
  startPacemaker,
} from '../../services/pacemaker.ts';
import { fakeWatchdogLibrary } from '../../tools/native.ts';
import { pidsOf } from '../steps.ts';
import { type Step, stepsOf } from '../walk.ts';

const PAGE = 'docs/pacemaker.md';
const CLUSTER = 'shop';
const DATA = '/srv/mysql';
const WATCHDOG = '/dev/watchdog';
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
export class Shop {
  readonly lab: Lab;
  readonly alice: Host;
  readonly bob: Host;
  readonly product: Product;
  readonly observer: Observer;
  readonly #t: TestContext;
  readonly #disk: SharedDisk;
  readonly #clients: { readonly web: Client; readonly writer: Writer };
  /** What a process needs to see the watchdog of its host. */
  readonly #watchdog: Readonly<Record<string, string>>;

  private constructor(parts: {
    readonly t: TestContext;
    readonly disk: SharedDisk;
    readonly lab: Lab;
    readonly product: Product;
    readonly observer: Observer;
    readonly clients: { readonly web: Client; readonly writer: Writer };
    readonly watchdog: Readonly<Record<string, string>>;
  }) {
    this.lab = parts.lab;
    this.alice = parts.lab.host('alice');
    this.bob = parts.lab.host('bob');
    this.product = parts.product;
    this.observer = parts.observer;
    this.#t = parts.t;
    this.#disk = parts.disk;
    this.#clients = parts.clients;
    this.#watchdog = parts.watchdog;
  }

  static async start(t: TestContext, lab: Lab, web: Web): Promise<Shop> {
    const [alice, bob] = [lab.host('alice'), lab.host('bob')];
    const disk = await SharedDisk.create(lab);
    const watchdog = { LD_PRELOAD: await fakeWatchdogLibrary(), FAKE_WATCHDOG: WATCHDOG };
    for (const host of [alice, bob]) {
      await installNginx(host);
      await installMariadb(host);
      await installHoldfast(host, lab, watchdog);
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
    const shop = new Shop({ t, disk, lab, product, observer, clients, watchdog });
    await shop.createCluster();
    return shop;
  }

  /** Makes the cluster on the coordinator, and gives each node its token. */
  async createCluster(): Promise<void> {
    await this.product.createCluster();
    for (const host of [this.alice, this.bob]) {
      const token = await this.product.mustCli(['node', 'token', 'create', '--node', host.name]);
      await host.writeFile('/root/token', token, 0o600);
    }
  }

  /** Does what these sections of the page say. */
  async follow(...headings: readonly string[]): Promise<void> {
    for (const step of headings.flatMap(stepsUnder)) await this.do(step);
  }

  async do(step: Step): Promise<void> {
    if (step.kind === 'commands') for (const name of step.hosts) await this.#type(name, step.script);
    else if (step.kind === 'action' && step.words[0] === 'online') await allOnline([this.alice, this.bob]);
    else if (step.kind === 'action' && step.words[0] === 'lost') await this.#allLost();
    else if (step.kind === 'action' && step.words[0] === 'copy')
      for (const to of [this.bob, this.lab.arbiter])
        await mustRun(['cp', '-r', await this.alice.path(`/root/${step.words[1]}`), await to.path('/root')]);
    else throw new Error(`the laboratory cannot do this: ${JSON.stringify(step)}`);
  }

  async #allLost(): Promise<void> {
    const lost = async () => Object.values((await this.status()).nodes).every(({ state }) => state === 'lost');
    await until(lost, { deadlineMs: 30_000, everyMs: 500, what: 'every node to be lost' });
  }

  async #type(name: string, script: string): Promise<void> {
    const { product } = this;
    const [host, env] =
      name === 'coordinator'
        ? [
            this.lab.arbiter,
            {
              PATH: `${join(repoRoot, 'dist')}:/usr/bin`,
              HOLDFAST_URL: product.url,
              HOLDFAST_CLUSTER: CLUSTER,
              HOLDFAST_TOKEN_FILE: `${product.dataDir}/admin.token`,
            },
          ]
        : [this.lab.host(name), script.includes('holdfast join') ? this.#watchdog : {}];
    await host.mustExec(['bash', '-eo', 'pipefail', '-c', script], { cwd: '/root', env, deadlineMs: 180_000 });
  }

  async status(): Promise<Status> {
    return JSON.parse(await this.product.mustCli(['status', '--json'])) as Status;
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

  /** Reports what the clients notice until they are served again, and asserts that no row is lost. @returns when it began. */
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

/** The package, and a watchdog for its guard that resets nothing: the hosts share the machine's kernel. */
async function installHoldfast(host: Host, lab: Lab, watchdog: Readonly<Record<string, string>>): Promise<void> {
  await offerPackages(host, lab.dir, ['holdfast']);
  await host.mustExec(['apt-get', 'install', '/root/holdfast_quick.deb']);
  const environment = Object.entries(watchdog).map(([name, value]) => `Environment=${name}=${value}\n`);
  const device = `ln -sf null ${WATCHDOG}; mkdir -p ${WATCHDOG}.sys; echo 0 >${WATCHDOG}.sys/nowayout`;
  await host.mustExec(['sh', '-ec', device]);
  const units = '/etc/systemd/system';
  await host.writeFile(
    `${units}/holdfast-guard.service.d/lab.conf`,
    `[Service]\nExecStartPre=+/bin/sh -ec '${device}'\n${environment.join('')}`,
  );
  await host.writeFile(
    `${units}/holdfast.service.d/lab.conf`,
    '[Service]\nStandardError=append:/var/log/holdfast.log\n',
  );
  await host.mustExec(['systemctl', 'daemon-reload']);
}

/** What the watchdog of a host has seen since its boot, each kind once: `open`, `pet`, `magic`; `left` would be a reset. */
export async function watchdogSaw(host: Host): Promise<Set<string>> {
  return new Set((await host.readFile(`${WATCHDOG}.log`)).match(/^\w+/gm));
}

/** @param host whom to ask. */
export async function pacemakerRunsOn(host: Host, node: string): Promise<void> {
  const there = async () => {
    const started = await startedOn(host);
    return RESOURCES.every((id) => started[id] === node);
  };
  await until(there, { deadlineMs: 120_000, everyMs: 500, what: `Pacemaker to run the group on ${node}` });
}

/** The steps from a heading to the next one. */
export function stepsUnder(heading: string): Step[] {
  const sections = readFileSync(join(repoRoot, PAGE), 'utf8').split(/^#+ (?:\d\. )?/m);
  const steps = stepsOf(sections.find((section) => section.startsWith(`${heading}\n`)) ?? '');
  if (steps.length === 0) throw new Error(`${PAGE} has no steps under “${heading}”`);
  return steps;
}

export function shopTest(name: string, web: Web, play: (shop: Shop, t: TestContext) => Promise<void>): void {
  test(name, { skip: labUnavailable() ?? false, timeout: 570_000 }, async (t) => {
    const missing =
      (await disksUnavailable()) ?? (await packagesUnavailable([...pacemakerPackages, ...systemdPackages]));
    if (missing !== undefined) return t.skip(missing);
    await using lab = await Lab.create({ hosts: ['alice', 'bob'], init: 'systemd', packages: pacemakerPackages });
    let shop: Shop | undefined;
    try {
      shop = await Shop.start(t, lab, web);
      await play(shop, t);
      await shop.assertNeverTwice();
    } catch (error) {
      const said = [error instanceof Error ? error.message : String(error)];
      for (const command of ['status', 'events']) said.push((await shop?.product.cli([command]))?.stdout ?? '');
      for (const host of lab.hosts.values()) {
        const asked =
          'crm_mon -1rf; systemctl --failed; grep -E "error|warning" /var/log/pacemaker/pacemaker.log | tail';
        const state = host.state.is === 'on' ? (await host.exec(['sh', '-c', asked])).stdout : 'is off';
        said.push(`=== ${host.name}`, state, await agentLog(host));
      }
      throw new Error(said.join('\n'), { cause: error });
    }
  });
}
