/** Test workloads of each type: how an operator defines, starts and removes them on a host, and what they log. */
import { copyFile } from 'node:fs/promises';
import { stringify } from 'yaml';
import type { Host } from '../hosts/host.ts';
import { guestDisk } from '../tools/native.ts';
import { type Engine, IMAGE, LOG_DIR, WEB_DIR } from './runtimes.ts';

export interface Workload {
  /** Also the name (`comm`) of its main process, so at most 15 characters. */
  readonly name: string;
  readonly runtime: Engine | 'libvirt';
  /** The names of all its main processes. */
  readonly processes: readonly string[];
  /** Its key and value in the document. */
  readonly resource: Readonly<Record<string, string>>;
  /** Its rule in a node's policy. */
  readonly rule: string;
  /** The published port of its web server. A guest has none. */
  readonly port?: number;
  define(host: Host): Promise<void>;
  /** Starts it without Holdfast. */
  start(host: Host): Promise<void>;
  remove(host: Host): Promise<void>;
}

const VOLUMES = [`${LOG_DIR}:/log`, `${WEB_DIR}:/www`];

/** @param options more options of `docker create` or `podman create`. */
export function container(engine: Engine, name: string, port: number, options: readonly string[] = []): Workload {
  const create = [engine, 'create', '--name', name, '-p', `${port}:80`, ...VOLUMES.flatMap((volume) => ['-v', volume])];
  return {
    name,
    runtime: engine,
    processes: [name],
    resource: { container: name },
    rule: `container=${name}`,
    port,
    define: async (host) => void (await host.mustExec([...create, ...options, IMAGE, '/bin/serve', name])),
    start: async (host) => void (await host.mustExec([engine, 'start', name])),
    remove: async (host) => void (await host.mustExec([engine, 'rm', '--force', name])),
  };
}

type Mapping = Readonly<Record<string, unknown>>;

export interface ProjectOptions {
  /** More keys of the service `web`, which has the published port. */
  readonly web?: Mapping;
  /** More services. */
  readonly services?: Mapping;
  readonly volumes?: Mapping;
}

/** A Compose service that runs the image's web server under this process name. */
export const composeService = (name: string, volumes: readonly string[] = []): Mapping => ({
  image: IMAGE,
  command: ['/bin/serve', name],
  volumes: [...VOLUMES, ...volumes],
});

/** Runs Compose in a project's directory: the plugin if there is one, else docker-compose 1. */
export async function runCompose(host: Host, name: string, args: readonly string[]): Promise<string> {
  const hasPlugin = (await host.exec(['docker', 'compose', 'version'])).code === 0;
  const program = hasPlugin ? ['docker', 'compose'] : ['docker-compose'];
  return await host.mustExec([...program, ...args], { cwd: `/srv/${name}` });
}

/** A project in /srv/NAME with the services `web` and `db`, whose processes are NAME and NAME-db. */
export function composeProject(name: string, port: number, options: ProjectOptions = {}): Workload {
  const directory = `/srv/${name}`;
  const file = {
    services: {
      db: composeService(`${name}-db`),
      web: { ...composeService(name), ports: [`${port}:80`], depends_on: ['db'], ...options.web },
      ...options.services,
    },
    volumes: options.volumes,
  };
  return {
    name,
    runtime: 'docker',
    processes: [name, `${name}-db`],
    resource: { compose: directory },
    rule: `compose=${directory}`,
    port,
    // Compose 1 reads YAML 1.1, in which a bare `no` is a boolean
    define: (host) => host.writeFile(`${directory}/compose.yaml`, stringify(file, { version: '1.1' })),
    start: async (host) => void (await runCompose(host, name, ['up', '-d'])),
    async remove(host) {
      await runCompose(host, name, ['down', '--volumes']);
      await host.mustExec(['rm', `${directory}/compose.yaml`]);
    },
  };
}

export interface DomainOptions {
  /** Default: `obeyed`. */
  readonly powerButton?: 'obeyed' | 'ignored';
  /** A disk file that the test provides. Default: `define` writes one to /var/lib/libvirt/images. */
  readonly disk?: string;
}

export const defaultDisk = (name: string): string => `/var/lib/libvirt/images/${name}.img`;

/** The firmware writes to this file from its first instructions on. */
export const firmwareLog = (name: string): string => `${LOG_DIR}/${name}.firmware`;

export async function writeGuestDisk(host: Host, path: string, options: DomainOptions = {}): Promise<void> {
  await copyFile(await guestDisk(options.powerButton ?? 'obeyed'), await host.path(path));
  await host.mustExec(['truncate', '--size=1M', path]);
}

/** A libvirt domain under QEMU's emulation, whose guest is `tools/native/lab-guest.S`. */
export function domain(name: string, options: DomainOptions = {}): Workload {
  const disk = options.disk ?? defaultDisk(name);
  // the process name distinguishes the guest from the QEMU that libvirt starts to probe capabilities
  const xml = `<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>${name}</name>
  <memory unit='MiB'>16</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    <disk type='file'><driver name='qemu' type='raw'/><source file='${disk}'/><target dev='hda' bus='ide'/></disk>
    <serial type='file'><source path='${LOG_DIR}/${name}.log' append='on'/><target port='0'/></serial>
    <serial type='file'>
      <source path='${firmwareLog(name)}' append='on'/>
      <target type='isa-debug' port='1'/><address type='isa' iobase='0x402'/>
    </serial>
  </devices>
  <qemu:commandline><qemu:arg value='-name'/><qemu:arg value='process=${name}'/></qemu:commandline>
</domain>
`;
  return {
    name,
    runtime: 'libvirt',
    processes: [name],
    resource: { vm: name },
    rule: `vm=${name}`,
    async define(host) {
      if (options.disk === undefined) await writeGuestDisk(host, disk, options);
      await host.writeFile(`/root/${name}.xml`, xml);
      await host.mustExec(['virsh', 'define', `/root/${name}.xml`]);
    },
    start: async (host) => void (await host.mustExec(['virsh', 'start', name])),
    remove: async (host) => void (await host.mustExec(['virsh', 'undefine', '--managed-save', name])),
  };
}

/** The starts and orderly stops that a workload's process has logged on a host, which may be off. */
export async function historyOf(host: Host, name: string): Promise<('start' | 'stop')[]> {
  const words = (await logOf(host, `${LOG_DIR}/${name}.log`)).match(/^(start|boot|stop|shutdown)$/gm) ?? [];
  return words.map((word) => (word === 'start' || word === 'boot' ? 'start' : 'stop'));
}

/** The content of a log; empty before its first line. */
export async function logOf(host: Host, path: string): Promise<string> {
  return await host.readFile(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
}
