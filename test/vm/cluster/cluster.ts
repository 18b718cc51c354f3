/**
 * The classic stack on two machines: one document, a virtual address, a disk replicated by DRBD, a file system, a database and a web
 * server. Everything it makes ends with `close`, or with this process.
 */
import { existsSync } from 'node:fs';
import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LOAD_SOFTDOG } from '../../../node-agent/leases/reset-choice.ts';
import { until } from '../../lab/index.ts';
import type { Machine } from '../machines/machine.ts';
import { linkNames, type Network, networks } from '../machines/network.ts';
import { numberOf, Rack } from '../machines/rack.ts';
import { AddressWatch } from './address-watch.ts';
import { AGENT_START_WAIT, LEASE, type LONG_LEASE } from './lease.ts';
import { Product } from './product.ts';

export const VIP = '192.0.2.10';
export const GROUP = 'db';
const NODES = ['alice', 'bob'] as const;

interface Choice {
  /** Whether the group requires the uplink, so that its owner gives it up without the coordinator. */
  readonly requiresUplink?: boolean;
  readonly lease?: typeof LONG_LEASE;
  /** The group's `fence`. Default: that of its resources. */
  readonly fence?: 'always';
}

/** The resources of the classic stack, a line of the document for each. */
export const STACK = {
  vip: `vip: ${VIP}/24`,
  drbd: 'drbd: r0',
  mount: 'mount: /dev/drbd0 /srv/mysql ext4',
  database: 'service: mariadb',
  web: 'service: nginx',
} as const;

const VOLUMES = 'agent: "heartbeat:LVM-activate", params: { vgname: shop, vg_access_mode: system_id }';

/** The same on a volume group, which is on one disk that both machines reach. */
export const SHARED_STACK = {
  vip: STACK.vip,
  volumes: `ocf: { ${VOLUMES} }`,
  mount: 'mount: { device: /dev/shop/data, directory: /srv/mysql, fstype: ext4, disk: shared }',
  database: STACK.database,
  web: STACK.web,
} as const;

/** `replicated`: each machine has a disk, and DRBD keeps them alike. `shared`: one disk, as of a SAN, and a watchdog in each machine. */
export type Disks = 'replicated' | 'shared';

/** A group in the document: its resources, and its other lines. */
export interface GroupSpec {
  readonly resources: readonly string[];
  /** Default: `on: [alice, bob]`. */
  readonly lines?: readonly string[];
}

const documentOf = (groups: Readonly<Record<string, GroupSpec>>, lease: string = LEASE) =>
  `cluster: shop\nnodes: [alice, bob]\nlease: ${lease}\ngroups:\n${Object.entries(groups)
    .map(([name, { resources, lines = ['on: [alice, bob]'] }]) =>
      [
        `  ${name}:`,
        ...lines.map((line) => `    ${line}`),
        '    resources:',
        ...resources.map((one) => `      - ${one}`),
      ]
        .map((line) => `${line}\n`)
        .join(''),
    )
    .join('')}`;

const ALLOW = ['mount=/srv/*', 'service=mariadb.service', 'service=nginx.service'];

/** `join` allows an agent without its parameters. */
const ALLOW_VOLUMES = 's/LVM-activate": {}/LVM-activate": { vgname: [shop], vg_access_mode: [system_id] }/';

/** `mmp` refuses a second mount, which is wanted for any file system that several machines reach. */
const MAKE_VOLUMES = [
  'vgcreate --setautoactivation n shop /dev/vdc',
  'lvcreate --yes --wipesignatures n --name data --extents 100%FREE shop',
  'dd if=/dev/vdb of=/dev/shop/data bs=1M conv=fsync',
  'e2fsck -fp /dev/shop/data',
  'tune2fs -O mmp /dev/shop/data',
  'vgchange --activate n shop',
].join(' && ');

/** As in docs/recipes.md#drbd-configuration, with a faster resync: by default DRBD yields to the writer and takes a minute. */
const DRBD = `resource r0 {
  device /dev/drbd0;
  meta-disk internal;
  disk { fencing resource-and-stonith; resync-rate 100M; c-plan-ahead 0; }
  net { protocol C; timeout 25; ping-int 3; ping-timeout 5; }
  handlers {
    fence-peer   "/usr/lib/holdfast/holdfast-drbd fence-peer";
    unfence-peer "/usr/lib/holdfast/holdfast-drbd unfence-peer";
  }
${NODES.map((name, index) => `  on ${name} { disk /dev/vdb; address ${networks.replication.ipv4}${numberOf(index)}:7788; }\n`).join('')}}
`;

export class VmCluster {
  readonly product: Product;
  readonly addresses: AddressWatch;
  readonly disks: Disks;
  readonly #rack: Rack;

  private constructor(rack: Rack, product: Product, disks: Disks) {
    this.#rack = rack;
    this.disks = disks;
    this.product = product;
    this.addresses = AddressWatch.start(rack.network, rack.tools, VIP);
  }

  /** Boots both machines, installs, joins, applies. Resolves when the group runs and the other node could take it. */
  static async start(disks: Disks = 'replicated'): Promise<VmCluster> {
    const rack = await Rack.create({ names: NODES, sharedDisk: disks === 'shared' });
    const cluster = new VmCluster(rack, await Product.create(rack.network, rack.dir), disks);
    try {
      await cluster.#setUp();
    } catch (error) {
      throw await cluster.failed('set-up', error);
    }
    return cluster;
  }

  get network(): Network {
    return this.#rack.network;
  }

  get machines(): readonly Machine[] {
    return this.#rack.machines;
  }

  async #setUp(): Promise<void> {
    const [first] = this.machines;
    if (first === undefined) throw new Error('there is no machine');
    await this.product.startCoordinator();
    await this.product.createCluster();
    await Promise.all(
      this.machines.map(async (machine) => {
        await machine.start();
        await machine.mustExec('hostname > /var/www/html/index.html');
        if (this.disks === 'replicated') {
          await machine.write('/etc/drbd.d/r0.res', DRBD);
          await machine.mustExec('drbdadm create-md --force r0 && drbdadm up r0');
        }
        await this.product.install(machine);
      }),
    );
    await (this.disks === 'replicated' ? this.#joinReplicated(first) : this.#joinShared(first));
    await this.configure({});
    // on the node that first reports an up-to-date replica; on a slow host a command may time out, and the group then
    // starts twice
    await this.product.settled(GROUP, 'running', { deadlineMs: 420_000 });
    await this.product.healthy(GROUP);
  }

  async #joinReplicated(first: Machine): Promise<void> {
    // both disks are copies of one: there is nothing to synchronise
    await first.mustExec('drbdadm wait-connect r0 && drbdadm new-current-uuid --clear-bitmap r0/0');
    await first.mustExec('drbdadm primary r0 && drbdadm secondary r0');
    await Promise.all(this.machines.map(async (machine) => await this.product.join(machine, ALLOW)));
  }

  async #joinShared(first: Machine): Promise<void> {
    await first.mustExec(MAKE_VOLUMES);
    const allow = [...ALLOW, 'ocf=heartbeat:LVM-activate'];
    await Promise.all(
      this.machines.map(async (machine) => {
        await machine.mustExec(LOAD_SOFTDOG);
        await this.product.join(machine, allow, ['--reset=watchdog']);
        // sync, so that the setup survives a reset
        await machine.mustExec(`sed -i '${ALLOW_VOLUMES}' /var/lib/holdfast/policy.yaml && sync`);
      }),
    );
  }

  /** Applies the document with these choices; restarts nothing. */
  async configure({ requiresUplink = false, fence, lease }: Choice): Promise<void> {
    const lines = [
      'on: [alice, bob]',
      ...(requiresUplink ? ['requires: uplink'] : []),
      ...(fence === undefined ? [] : [`fence: ${fence}`]),
    ];
    const stack = this.disks === 'replicated' ? STACK : SHARED_STACK;
    await this.apply({ [GROUP]: { resources: Object.values(stack), lines } }, lease);
  }

  /** Applies a document with these groups. */
  async apply(groups: Readonly<Record<string, GroupSpec>>, lease?: Choice['lease']): Promise<void> {
    const file = join(this.#rack.dir, 'shop.yaml');
    await writeFile(file, documentOf(groups, lease));
    await this.product.apply(file);
  }

  /** An ssh command with default timeouts that reaches each machine by its name. */
  async sshCommand(): Promise<string[]> {
    const file = join(this.#rack.dir, 'ssh_config');
    const hosts = this.machines.map(({ sshConfig }) => sshConfig).join('');
    await writeFile(file, `StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n${hosts}`);
    return [this.#rack.tools.path('ssh'), '-F', file];
  }

  machine(name: string): Machine {
    return this.#rack.machine(name);
  }

  /** Where the group runs now. */
  async owner(): Promise<Machine> {
    return this.machine(await this.product.settled(GROUP, 'running'));
  }

  other(machine: Machine): Machine {
    const found = this.machines.find((one) => one !== machine);
    if (found === undefined) throw new Error(`there is only ${machine.name}`);
    return found;
  }

  /** The name of the machine that has this hardware address. */
  nameOf(mac: string): string {
    const number = Number.parseInt(mac.slice(-2), 16);
    return this.machines.find((machine) => machine.number === number)?.name ?? mac;
  }

  /** The role of each running machine in DRBD. Throws if a machine cannot be probed. */
  async roles(): Promise<Record<string, string>> {
    const probes = this.machines
      .filter((machine) => machine.on)
      .map(async (machine) => {
        const roles = await machine.mustExec('roles=$(drbdadm role r0) && echo "$roles" || echo none');
        return [machine.name, roles.trim().split('/')[0] ?? ''] as const;
      });
    return Object.fromEntries(await Promise.all(probes));
  }

  /** The running machines that can write the data: as Primary, or by an active volume group. */
  async writers(): Promise<string[]> {
    if (this.disks === 'replicated') {
      const roles = Object.entries(await this.roles());
      return roles.filter(([, role]) => role === 'Primary').map(([name]) => name);
    }
    const probes = this.machines
      .filter((machine) => machine.on)
      .map(async (machine) => [machine.name, await machine.mustExec('ls -L /dev/mapper/shop-data || true')] as const);
    return (await Promise.all(probes)).filter(([, device]) => device !== '').map(([name]) => name);
  }

  /**
   * Waits until the machine is not Primary. A DRBD 8.4 Primary that is frozen without its peer is demoted by its agent,
   * which the guard has killed and systemd restarts. Until then it acknowledges no writes.
   */
  async demoted(machine: Machine): Promise<void> {
    await until(async () => (await this.roles())[machine.name] !== 'Primary', {
      ...AGENT_START_WAIT,
      what: `${machine.name} to be demoted`,
    });
  }

  /** The running machines that have the virtual address on a card. */
  async holders(): Promise<string[]> {
    const probes = this.machines
      .filter((machine) => machine.on)
      .map(async (machine) => [machine.name, await machine.mustExec(`ip -o addr show to ${VIP}`)] as const);
    return (await Promise.all(probes)).filter(([, output]) => output !== '').map(([name]) => name);
  }

  /** Powers on, reconnects and thaws all machines, and waits until the cluster is healthy. */
  async repair(): Promise<void> {
    await Promise.all(
      this.machines.map(async (machine) => {
        machine.thaw();
        for (const link of linkNames) await machine.repair(link);
        if (!machine.on) await machine.start();
      }),
    );
    await this.product.healthy(GROUP);
  }

  /** Keeps logs and consoles of a failure, and ends the cluster. @returns the error, with the path of what was kept. */
  async failed(what: string, error: unknown): Promise<Error> {
    const place = await this.#rack.keep(what);
    await writeFile(join(place, 'story.txt'), await this.product.diagnostics().catch((cause) => String(cause)));
    if (existsSync(this.product.logFile)) await copyFile(this.product.logFile, join(place, 'coordinator.log'));
    await this.close();
    const message = error instanceof Error ? error.message : String(error);
    return new Error(`${message}\n(consoles, journals and events are in ${place})`, { cause: error });
  }

  /** May be called twice. */
  async close(): Promise<void> {
    this.addresses.stop();
    try {
      await this.product.stopCoordinator();
    } finally {
      await this.#rack.close();
    }
  }
}
