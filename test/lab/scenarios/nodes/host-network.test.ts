/**
 * A host's own addresses, routes and rules are unchanged after it has run any groups.
 * Covers: node-agent/resources/vip node-agent/system/address node-agent/guard packaging/holdfast
 */
import { match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Status } from '../../../../schemas/api/api.ts';
import {
  type KindName,
  kindNames,
  kindOf,
  kindPackages,
  ROUTES_UNIT,
  resourcesOf,
  routesUnit,
  serveAddresses,
  setUp,
  virtualAddresses,
} from '../../hosts/host-kinds.ts';
import { Cluster, type Host, labUnavailable, until } from '../../index.ts';
import { assertAsBefore, type NetworkState, networkState } from '../../observers/network-state.ts';
import {
  agentLog,
  freezeAgent,
  installNode,
  quickPackage,
  removeNode,
  startAgentAgain,
} from '../../product/packaged-node.ts';

/** Takes over from all others. */
const SPARE = 'spare';
const groupsOf = (name: KindName) => [`${name}-one`, `${name}-two`] as const;

/** A service that ignores SIGTERM while a file exists, and logs the signal in that file. */
const STUBBORN = `[Service]
ExecStart=/bin/sh -c 'trap "[ -e /run/stubborn ] || exit 0; echo told >>/run/stubborn" TERM; while :; do sleep 1000 & wait $!; done'
KillMode=mixed
`;

const allow = [
  'vip=192.0.2.0/24',
  'vip=203.0.113.0/24',
  'vip=2001:db8::/32',
  `service=${ROUTES_UNIT}`,
  'service=stubborn@*.service',
  `ocf=heartbeat:IPsrcaddr:ipaddress=${virtualAddresses('fixed', 'one')[0]}`,
  'ocf=heartbeat:IPsrcaddr:cidr_netmask=24',
];

function documentOf(names: readonly KindName[]): string {
  const group = (name: string, on: string, resources: readonly string[]) =>
    `  ${name}:\n    on: [${on}, ${SPARE}]\n    resources:\n${resources.map((one) => `      - ${one}\n`).join('')}`;
  const groups = names.flatMap((name) => {
    const [one, two] = groupsOf(name);
    const stubborn = `{ service: stubborn@${name}, timeouts: { stop: 2s } }`;
    return [group(one, name, [...resourcesOf(name, 'one'), stubborn]), group(two, name, resourcesOf(name, 'two'))];
  });
  return `cluster: lab\nnodes: [${[...names, SPARE].join(', ')}]\ngroups:\n${groups.join('')}`;
}

/** Hosts of every kind in one cluster, each with two groups that one more host takes over. */
class Stage {
  readonly cluster: Cluster;
  readonly #before: Map<string, NetworkState>;
  #cachedStatus: Promise<Status> | undefined;

  private constructor(cluster: Cluster, before: Map<string, NetworkState>) {
    this.cluster = cluster;
    this.#before = before;
  }

  static async start(): Promise<Stage> {
    const spare = [...kindNames, SPARE];
    const cluster = await Cluster.start({ hosts: [], spare, init: 'systemd', packages: kindPackages, document: null });
    try {
      const { lab, product } = cluster;
      await lab.client.mustExec(['ip', 'address', 'add', '203.0.113.100/24', 'dev', 'eth0']);
      await lab.client.mustExec(['ip', 'address', 'add', '2001:db8:30::100/64', 'dev', 'eth0', 'nodad']);
      await serveAddresses(lab, lab.host('dhcp'));
      await Promise.all(kindNames.map((name) => setUp(lab.host(name), name)));
      await setUp(lab.host(SPARE), 'fixed');
      const before = new Map<string, NetworkState>();
      for (const name of spare) before.set(name, await networkState(lab.host(name)));

      const deb = await quickPackage(lab.dir);
      const install = async (host: Host) => {
        await host.writeFile(`/etc/systemd/system/${ROUTES_UNIT}`, routesUnit());
        await host.writeFile('/etc/systemd/system/stubborn@.service', STUBBORN);
        await installNode(host, deb, product, allow);
      };
      await Promise.all(spare.map((name) => install(lab.host(name))));
      await product.apply(documentOf(kindNames));
      return new Stage(cluster, before);
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  host(name: string): Host {
    return this.cluster.host(name);
  }

  /** Briefly cached, because many subtests poll at once and each query starts a process. */
  status(): Promise<Status> {
    this.#cachedStatus ??= this.cluster.status().finally(() => {
      setTimeout(() => {
        this.#cachedStatus = undefined;
      }, 300).unref();
    });
    return this.#cachedStatus;
  }

  async runs(group: string, on: string): Promise<void> {
    let last: Status['groups'][string] | undefined;
    const there = async () => {
      last = (await this.status()).groups[group];
      return last?.state === 'running' && last.owner === on;
    };
    await until(there, { deadlineMs: 40_000, everyMs: 100, what: `${group} to run on ${on}` }).catch(
      async (error: unknown) => {
        throw new Error(`${error}; it is ${JSON.stringify(last)}\n${await agentLog(this.host(on))}`);
      },
    );
  }

  async move(group: string, to: string): Promise<void> {
    const { product } = this.cluster;
    const done = await product.cli(['move', group, '--to', to, '--wait', '30s'], { deadlineMs: 60_000 });
    if (done.code !== 0) throw new Error(`${done.stderr}${(await product.cli(['why', group])).stdout}`);
  }

  /** Moves both of the host's groups to it. */
  async home(name: KindName): Promise<void> {
    for (const group of groupsOf(name)) {
      const at = await until(
        async () => {
          const { state, owner } = (await this.status()).groups[group] ?? {};
          return state === 'running' && owner;
        },
        { deadlineMs: 40_000, everyMs: 100, what: `${group} to run somewhere` },
      );
      if (at !== name) await this.move(group, name);
    }
    await this.answers([...virtualAddresses(name, 'one'), ...virtualAddresses(name, 'two')]);
    await this.nothingMissing(name, 'the start of its groups', kindOf(name).replaced);
  }

  /** Moves one group after the other; the addresses of the second one answer in between. */
  async leave(name: KindName): Promise<void> {
    const [one, two] = groupsOf(name);
    await this.move(one, SPARE);
    await this.answers(virtualAddresses(name, 'two'));
    await this.move(two, SPARE);
  }

  /** Waits until a client reaches each of these addresses. */
  async answers(addresses: readonly string[]): Promise<void> {
    for (const address of addresses)
      await until(async () => (await this.cluster.lab.client.exec(['ping', '-n', '-c1', '-W1', address])).code === 0, {
        deadlineMs: 10_000,
        what: `${address} to answer a client`,
      });
  }

  /** Asserts that none of the host's own entries is missing. The cluster's may be present. */
  async nothingMissing(name: string, after: string, except?: RegExp): Promise<void> {
    const counts = (line: string) => line.startsWith('- ') && except?.test(line) !== true;
    await assertAsBefore(this.host(name), this.#before.get(name) ?? [], { after, counts });
  }

  async asBefore(name: string, after: string): Promise<void> {
    const host = this.host(name);
    const before = this.#before.get(name) ?? [];
    await assertAsBefore(host, before, { after }).catch(async (error: unknown) => {
      // reset the baseline, so that later steps are judged independently
      this.#before.set(name, await networkState(host));
      throw error;
    });
  }
}

/** The events applied to a host that runs both of its groups. Afterwards it runs none. */
const events: Readonly<Record<string, (stage: Stage, name: KindName) => Promise<void>>> = {
  'a move': async (stage, name) => {
    const { later } = kindOf(name);
    if (later === undefined) return await stage.leave(name);
    const own = (what: string) => ['ip', 'address', what, later.address, 'dev', later.interface];
    await stage.host(name).mustExec(own('add'));
    await stage.leave(name);
    // fails if the address is gone
    await stage.host(name).mustExec(own('delete'));
  },

  'the repair of an address that somebody has deleted': async (stage, name) => {
    const host = stage.host(name);
    const running = await networkState(host);
    for (const address of virtualAddresses(name, 'one')) {
      const [, link = '', , full = ''] = (await host.mustExec(['ip', '-o', 'address', 'show', 'to', address])).split(
        /\s+/,
      );
      await host.mustExec(['ip', 'address', 'delete', full, 'dev', link]);
    }
    await stage.answers([...virtualAddresses(name, 'one'), ...virtualAddresses(name, 'two')]);
    const counts = (line: string) => /^[-+] /.test(line); // restored entries are listed last, so the order is ignored
    await assertAsBefore(host, running, { after: 'the repair', counts, deadlineMs: 20_000 });
    await stage.leave(name);
  },

  'a forced stop': async (stage, name) => {
    const host = stage.host(name);
    await host.writeFile('/run/stubborn', '');
    try {
      await stage.leave(name);
      match(await host.readFile('/run/stubborn'), /told/, 'the service received SIGTERM and ignored it');
    } finally {
      await host.mustExec(['rm', '/run/stubborn']);
    }
  },

  'the end of a lease that the node could not renew': async (stage, name) => {
    // the host still receives, so it keeps its carrier and its routes from routers
    await stage.host(name).cut(undefined, 'out');
    try {
      for (const group of groupsOf(name)) await stage.runs(group, SPARE);
      await stage.nothingMissing(name, 'the end of its lease');
    } finally {
      await stage.host(name).mend();
    }
  },

  'the guard had to act alone': async (stage, name) => {
    const host = stage.host(name);
    await freezeAgent(host);
    try {
      for (const group of groupsOf(name)) await stage.runs(group, SPARE);
      await stage.nothingMissing(name, 'the guard had to act alone');
    } finally {
      await startAgentAgain(host);
    }
  },

  'the removal of the package': async (stage, name) => {
    await removeNode(stage.host(name));
    for (const group of groupsOf(name)) await stage.runs(group, SPARE);
  },
};

/** Runs `act` on all hosts concurrently, each as a subtest. */
async function withEach(t: TestContext, what: string, act: (name: KindName) => Promise<void>): Promise<void> {
  await t.test(what, { concurrency: true }, async (inner) => {
    await Promise.all(kindNames.map((name) => inner.test(`${name}: ${kindOf(name).has}`, () => act(name))));
  });
}

test('addresses, routes and rules of a host are as before the cluster', {
  skip: labUnavailable() ?? false,
  timeout: 500_000,
}, async (t) => {
  const stage = await Stage.start();
  t.after(() => stage.cluster.close());
  for (const [after, act] of Object.entries(events)) {
    await withEach(t, `each host runs its groups, before ${after}`, (name) => stage.home(name));
    await t.test(`${SPARE}, which has released all groups`, () => stage.asBefore(SPARE, 'it released all groups'));
    await withEach(t, `after ${after}`, async (name) => {
      await act(stage, name);
      await stage.asBefore(name, after);
    });
  }
});
