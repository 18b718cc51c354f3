/** A virtual machine: a real kernel, systemd, two disks and two network cards, emulated by QEMU. Commands reach it by ssh. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { type Finished, mustRun, until, within } from '../../lab/index.ts';
import { DATA_SIZE, type Image } from './image.ts';
import { type LinkName, linkNames, type Network, networks } from './network.ts';
import { type ExecOptions, Shell } from './shell.ts';
import type { Tools } from './tools.ts';

const MEMORY_MIB = 768;
/** An emulated boot takes 15 s on an idle core; two at once on a busy machine take a multiple. */
const BOOT_MS = 180_000;

export interface MachineOptions {
  readonly name: string;
  /** Last part of its addresses. */
  readonly number: number;
  /** A directory of its own, for disks and console. */
  readonly dir: string;
  readonly image: Image;
  readonly tools: Tools;
  readonly network: Network;
  /** Its second disk is empty, not a copy of the image's. */
  readonly emptyDisk?: boolean;
  /** A file that is a disk of other machines too. */
  readonly sharedDisk?: string;
  /**
   * Adds an i6300esb watchdog and a kernel with its driver. It powers off instead of resetting, to show the instant.
   */
  readonly hardwareWatchdog?: boolean;
}

export class Machine {
  readonly name: string;
  readonly number: number;
  /** Everything that kernel and journal wrote, of all boots. */
  readonly consoleFile: string;
  /** The output of the second serial line, see `data-watch.ts`. */
  readonly witnessFile: string;
  readonly #options: MachineOptions;
  readonly #cut = new Set<LinkName>();
  readonly #shells: Readonly<Record<LinkName, Shell>>;
  #qemu: ChildProcess | undefined;

  private constructor(options: MachineOptions) {
    this.#options = options;
    this.name = options.name;
    this.number = options.number;
    this.consoleFile = join(options.dir, 'console.log');
    this.witnessFile = join(options.dir, 'witness.log');
    const { image, tools, network, dir } = options;
    const shell = (link: LinkName) =>
      new Shell({
        argv: network.inside([tools.path('ssh')]),
        env: tools.env,
        key: image.sshKey,
        address: this.address(link),
        socket: join(dir, `ssh-${link}`),
      });
    this.#shells = { lan: shell('lan'), replication: shell('replication') };
  }

  /** Creates the disks and cables of a machine that is off. */
  static async create(options: MachineOptions): Promise<Machine> {
    await mkdir(options.dir, { recursive: true });
    const { image, dir, emptyDisk = false } = options;
    await mustRun(['cp', '--sparse=always', image.rootDisk, join(dir, 'root.ext4')]);
    const dataDisk = join(dir, 'data.ext4');
    if (emptyDisk) await mustRun(['truncate', '-s', DATA_SIZE, dataDisk]);
    else await mustRun(['cp', '--sparse=always', image.dataDisk, dataDisk]);
    await options.network.plug(options.number);
    return new Machine(options);
  }

  get on(): boolean {
    return this.#qemu !== undefined;
  }

  address(link: LinkName): string {
    return `${networks[link].ipv4}${this.number}`;
  }

  /** Its entry in an ssh_config(5). */
  get sshConfig(): string {
    return `Host ${this.name}\nHostName ${this.address('lan')}\nIdentityFile ${this.#options.image.sshKey}\n`;
  }

  /** Powers the machine on, and waits until it accepts commands. */
  async start(): Promise<void> {
    this.switchOn();
    await this.ready();
  }

  /** Powers the machine on without waiting. */
  switchOn(): void {
    if (this.#qemu !== undefined) throw new Error(`${this.name} is on already`);
    const { dir, tools, network } = this.#options;
    const log = openSync(join(dir, 'qemu.log'), 'a');
    try {
      const [program = '', ...args] = network.inside([tools.path('qemu-system-x86_64'), ...this.#arguments()]);
      const qemu = spawn(program, args, { env: tools.qemuEnv, stdio: ['ignore', log, log] });
      qemu.unref();
      qemu.once('exit', () => {
        for (const link of linkNames) this.#shells[link].close();
        if (this.#qemu === qemu) this.#qemu = undefined;
      });
      this.#qemu = qemu;
    } finally {
      closeSync(log);
    }
  }

  #arguments(): string[] {
    const { dir, image, network, name, number, sharedDisk, hardwareWatchdog = false } = this.#options;
    const kernel = image.kernels[hardwareWatchdog ? 'hardware' : 'cloud'];
    // Writes reach the file at once and a flush does nothing: written data survives QEMU's exit, the guest's cache does
    // not. A power cut of the real machine does not matter here.
    const disk = (file: string) => `file=${resolve(dir, file)},format=raw,if=virtio,cache=unsafe`;
    const hex = number.toString(16).padStart(2, '0');
    const cards = linkNames.flatMap((link) => [
      '-netdev',
      `tap,id=${link},ifname=${network.port(link, number)},script=no,downscript=no`,
      '-device',
      `virtio-net-pci,netdev=${link},mac=${networks[link].mac}${hex},romfile=`,
    ]);
    const kernelArgs = ['console=ttyS0', 'quiet', 'panic=-1', 'net.ifnames=0', 'mitigations=off', 'tsc=reliable'];
    kernelArgs.push('no_timer_check', `vm.name=${name}`, `vm.number=${number}`);
    return [
      ...['-nodefaults', '-no-user-config', '-display', 'none', '-machine', 'q35', '-cpu', 'max', '-smp', '1'],
      ...['-accel', 'tcg,thread=multi,tb-size=256', '-m', String(MEMORY_MIB)],
      ...['-kernel', kernel.image, '-initrd', kernel.initramfs, '-append', kernelArgs.join(' ')],
      ...['-chardev', `file,id=console,path=${this.consoleFile},append=on`, '-serial', 'chardev:console'],
      ...['-chardev', `file,id=witness,path=${this.witnessFile},append=on`, '-serial', 'chardev:witness'],
      ...['-drive', disk('root.ext4'), '-drive', disk('data.ext4')],
      // QEMU would lock the file for one machine; both share one page cache
      ...(sharedDisk === undefined ? [] : ['-drive', `${disk(sharedDisk)},file.locking=off`]),
      ...cards,
      ...(hardwareWatchdog ? ['-device', 'i6300esb', '-action', 'watchdog=reset,reboot=shutdown'] : []),
    ];
  }

  /** Cuts the power: no buffered data reaches a disk or the network. */
  async powerCut(): Promise<void> {
    const qemu = this.#qemu;
    if (qemu === undefined) return;
    const gone = once(qemu, 'exit');
    qemu.kill('SIGKILL');
    await within(gone, { deadlineMs: 10_000, what: `${this.name} to lose power` });
  }

  /** Resolves when the machine has powered itself off. */
  async off(deadlineMs: number): Promise<void> {
    await until(() => !this.on, { deadlineMs, everyMs: 5, what: `${this.name} to be off` });
  }

  /** Shuts down cleanly with `systemctl poweroff`. */
  async stop(deadlineMs = BOOT_MS): Promise<void> {
    const qemu = this.#qemu;
    if (qemu === undefined) return;
    const gone = once(qemu, 'exit');
    await this.exec('systemctl poweroff');
    await within(gone, { deadlineMs, what: `${this.name} to switch itself off` });
  }

  /** `systemctl reboot`. Resolves when the machine accepts commands again. */
  async reboot(): Promise<void> {
    const before = await this.bootId();
    await this.exec('systemctl reboot');
    await until(async () => (await this.#bootIdIfThere()) !== before, {
      deadlineMs: BOOT_MS,
      everyMs: 250,
      what: `${this.name} to be back after its reboot`,
    });
  }

  /** Suspends the whole machine, as an overloaded hypervisor may. Its clock keeps running. */
  freeze(): void {
    this.#qemu?.kill('SIGSTOP');
  }

  thaw(): void {
    this.#qemu?.kill('SIGCONT');
  }

  /** Pulls a cable at the bridge. */
  async cut(link: LinkName): Promise<void> {
    this.#cut.add(link);
    await this.#options.network.cut(link, this.number);
  }

  async repair(link: LinkName): Promise<void> {
    this.#cut.delete(link);
    await this.#options.network.repair(link, this.number);
  }

  /** Takes the replicated disk out of the running machine; it is there again when the machine is switched on. */
  async pullDisk(): Promise<void> {
    await this.mustExec('echo 1 > "$(dirname "$(readlink -f /sys/block/vdb/device)")/remove"');
  }

  /** Adds delay and loss to outgoing traffic, in the machine's own kernel (netem). */
  async impair(link: LinkName, { delayMs, lossPercent }: { delayMs: number; lossPercent: number }): Promise<void> {
    const { interface: card } = networks[link];
    await this.mustExec(`tc qdisc replace dev ${card} root netem delay ${delayMs}ms loss ${lossPercent}%`);
  }

  async unimpair(link: LinkName): Promise<void> {
    await this.mustExec(`tc qdisc del dev ${networks[link].interface} root`);
  }

  /** The number of packets dropped since `impair`. */
  async dropped(link: LinkName): Promise<number> {
    const output = await this.mustExec(`tc -s qdisc show dev ${networks[link].interface} root`);
    return Number(/dropped (\d+)/.exec(output)?.[1]);
  }

  async bootId(): Promise<string> {
    return (await this.mustExec('cat /proc/sys/kernel/random/boot_id')).trim();
  }

  async #bootIdIfThere(): Promise<string> {
    const result = await this.exec('cat /proc/sys/kernel/random/boot_id', { deadlineMs: 5_000 });
    if (result.code !== 0) throw new Error(result.stderr.trim());
    return result.stdout.trim();
  }

  /** Resolves when the machine accepts commands. */
  async ready(deadlineMs = BOOT_MS): Promise<void> {
    await until(
      async () => {
        if (!this.on) throw new Error(`QEMU ended: ${await readFile(join(this.#options.dir, 'qemu.log'), 'utf8')}`);
        return await this.#bootIdIfThere();
      },
      { deadlineMs, everyMs: 250, what: `${this.name} to boot (its console: ${this.consoleFile})` },
    );
  }

  /** Runs a command of its shell to the end. Throws when it cannot be reached. */
  async exec(command: string, options: ExecOptions = {}): Promise<Finished> {
    // one of the cables may be cut
    return await this.#shells[this.#cut.has('lan') ? 'replication' : 'lan'].exec(command, options);
  }

  /** Like `exec`, but throws with the command's output unless it exits with 0. @returns its standard output. */
  async mustExec(command: string, options: ExecOptions = {}): Promise<string> {
    const done = await this.exec(command, options);
    if (done.code !== 0)
      throw new Error(
        `on ${this.name}: ${command} failed (${done.signal ?? done.code}): ${(done.stderr || done.stdout).trim()}`,
      );
    return done.stdout;
  }

  /** Copies a local file into the virtual machine. The target directory must exist. */
  async copyIn(file: string, path: string): Promise<void> {
    await this.write(path, await readFile(file));
  }

  async write(path: string, content: string | Buffer): Promise<void> {
    await this.mustExec(`cat > ${path}`, { input: content, deadlineMs: 120_000 });
  }

  /** The console output of all boots. */
  async console(): Promise<string> {
    return await readFile(this.consoleFile, 'utf8').catch(() => '');
  }
}
