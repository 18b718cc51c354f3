/** Runs the Pacemaker procedures of docs/migrate.md on two hosts with systemd. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Status } from '../../../../schemas/api/api.ts';
import { packagesUnavailable } from '../../hosts/packages.ts';
import { systemdPackages } from '../../hosts/systemd.ts';
import {
  disksUnavailable,
  type Host,
  Lab,
  labUnavailable,
  mustRun,
  type Product,
  repoRoot,
  until,
} from '../../index.ts';
import { agentLog, offerPackages } from '../../product/packaged-node.ts';
import { installWatchdog, WATCHDOG_LOG, watchdogEnvironment } from '../../product/watchdog.ts';
import { allOnline, pacemakerPackages } from '../../services/pacemaker.ts';
import { type Step, stepsOf } from '../walk.ts';

const PAGE = 'docs/migrate.md';
export const CLUSTER = 'shop';

export class Changeover {
  readonly lab: Lab;
  readonly alice: Host;
  readonly bob: Host;
  readonly product: Product;

  constructor(lab: Lab, product: Product) {
    this.lab = lab;
    this.alice = lab.host('alice');
    this.bob = lab.host('bob');
    this.product = product;
  }

  /** Makes the cluster on the coordinator, and gives each node its token. */
  async createCluster(): Promise<void> {
    await this.product.createCluster();
    for (const host of [this.alice, this.bob]) {
      const token = await this.product.mustCli(['node', 'token', 'create', '--node', host.name]);
      await host.writeFile('/root/token', token, 0o600);
    }
  }

  /** Runs the steps in these sections of the page. */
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
        : [this.lab.host(name), script.includes('holdfast join') ? await watchdogEnvironment() : {}];
    await host.mustExec(['bash', '-eo', 'pipefail', '-c', script], { cwd: '/root', env, deadlineMs: 180_000 });
  }

  async status(): Promise<Status> {
    return JSON.parse(await this.product.mustCli(['status', '--json'])) as Status;
  }
}

/** The package, and a watchdog for its guard that resets nothing: the hosts share the machine's kernel. */
export async function installHoldfast(host: Host, lab: Lab): Promise<void> {
  await offerPackages(host, lab.dir, ['holdfast']);
  await host.mustExec(['apt-get', 'install', '/root/holdfast_quick.deb']);
  await installWatchdog(host);
  await host.writeFile(
    '/etc/systemd/system/holdfast.service.d/lab.conf',
    '[Service]\nStandardError=append:/var/log/holdfast.log\n',
  );
  await host.mustExec(['systemctl', 'daemon-reload']);
}

/** The distinct actions on a host's watchdog since boot: `open`, `pet`, `magic`; `left` would be a reset. */
export async function watchdogActions(host: Host): Promise<Set<string>> {
  return new Set((await host.readFile(WATCHDOG_LOG)).match(/^\w+/gm));
}

/** The steps from a heading to the next one. */
export function stepsUnder(heading: string): Step[] {
  const sections = readFileSync(join(repoRoot, PAGE), 'utf8').split(/^#+ (?:\d\. )?/m);
  const steps = stepsOf(sections.find((section) => section.startsWith(`${heading}\n`)) ?? '');
  if (steps.length === 0) throw new Error(`${PAGE} has no steps under “${heading}”`);
  return steps;
}

/** @param more packages beside Pacemaker's. */
export function changeoverTest<T extends Changeover>(
  name: string,
  more: readonly string[],
  start: (t: TestContext, lab: Lab) => Promise<T>,
  play: (started: T, t: TestContext) => Promise<void>,
): void {
  const packages = [...pacemakerPackages, ...more];
  test(name, { skip: labUnavailable() ?? false, timeout: 570_000 }, async (t) => {
    const missing = (await disksUnavailable()) ?? (await packagesUnavailable([...packages, ...systemdPackages]));
    if (missing !== undefined) return t.skip(missing);
    await using lab = await Lab.create({ hosts: ['alice', 'bob'], init: 'systemd', packages });
    let started: T | undefined;
    try {
      started = await start(t, lab);
      await play(started, t);
    } catch (error) {
      const details = [error instanceof Error ? error.message : String(error)];
      for (const command of ['status', 'events']) details.push((await started?.product.cli([command]))?.stdout ?? '');
      for (const host of lab.hosts.values()) {
        const script =
          'crm_mon -1rfA; systemctl --failed; grep -E "error|warning" /var/log/pacemaker/pacemaker.log | tail';
        const state = host.state.is === 'on' ? (await host.exec(['sh', '-c', script])).stdout : 'is off';
        details.push(`=== ${host.name}`, state, await agentLog(host));
      }
      throw new Error(details.join('\n'), { cause: error });
    }
  });
}
