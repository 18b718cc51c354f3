/** Prepares Docker, Podman and libvirt on a host that runs a `workloadImage`. They keep their defaults, except as noted here. */
import { existsSync } from 'node:fs';
import { copyFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { labUnavailable } from '../hosts/available.ts';
import type { Host } from '../hosts/host.ts';
import { mustRun, run } from '../tools/command.ts';
import { withLock } from '../tools/lock.ts';
import { cacheDir } from '../tools/paths.ts';

export type Engine = 'docker' | 'podman';

export const IMAGE = 'localhost/lab:1';
/** Each workload appends its starts and stops to NAME.log here. Containers see the directory as /log. */
export const LOG_DIR = '/srv/log';
/** Its index.html names the host. Containers see the directory as /www. */
export const WEB_DIR = '/srv/www';

/** The image's program: a web server whose main process takes the workload's name, so that the observer can find it. */
const SERVE = `#!/bin/sh
printf %s "$1" >/proc/$$/comm
echo start >>/log/$1.log
trap 'echo stop >>/log/$1.log; exit 0' TERM
httpd -f -h /www &
wait $!
`;

/**
 * systemd makes the mounts of a real machine shared, but not those of a container, which a host is. A dockerd that has
 * to enable forwarding also drops forwarded packets by default, including those for Podman's published ports.
 * systemd-tmpfiles-setup.service, which hosts mask, would remove Podman's address reservations of the last boot.
 */
const BOOT_UNIT = `[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/mount --make-rshared /
ExecStart=/sbin/sysctl --write net.ipv4.ip_forward=1
ExecStart=/sbin/iptables --policy FORWARD ACCEPT
ExecStart=/bin/systemd-tmpfiles --boot --remove podman.conf
[Install]
WantedBy=sysinit.target
`;

/**
 * Podman's default limits need the pids controller, which hosts lack, and CAP_SYS_RESOURCE, which the machine may lack.
 */
const CONTAINERS_CONF = `[containers]
pids_limit = 0
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
`;

/** crun 1.8 always raises RLIMIT_MEMLOCK, which also needs CAP_SYS_RESOURCE. */
const RUNC_INSTEAD_OF_CRUN = '[engine]\nruntime = "runc"\n';

/**
 * Hosts have no cgroup controllers. If cgroup.controllers is empty, libvirt ignores cgroups and systemd-machined, and
 * leaves QEMU in libvirtd.service. A blank line in place of the file is enough.
 */
export const LIBVIRT_CGROUPS = '/etc/systemd/system/libvirtd.service.d/cgroups.conf';
const LIBVIRT_CGROUPS_TEXT = '[Service]\nBindReadOnlyPaths=/etc/libvirt/blank:/sys/fs/cgroup/cgroup.controllers\n';

/** virtlogd writes the guests' serial logs. At a shutdown, libvirt 11 lets it stop before the guests do. */
const VIRTLOGD_ORDER = '[Unit]\nBefore=libvirtd.service\n';

/** The skip reason if this machine cannot run the workloads, else undefined. */
export async function workloadsUnavailable(): Promise<string | undefined> {
  if (process.arch !== 'x64') return 'the test guest needs an x86-64 machine';
  if (!(await isInstalled('debootstrap'))) return 'workload hosts need debootstrap (apt-get install debootstrap)';
  return labUnavailable();
}

const isInstalled = async (program: string) => (await run(['sh', '-c', `command -v ${program}`])).code === 0;

/** Applies the laboratory's settings, and imports the image into the engines. */
export async function prepareRuntimes(host: Host, engines: readonly Engine[] = ['docker', 'podman']): Promise<void> {
  await host.writeFile('/etc/systemd/system/lab-runtimes.service', BOOT_UNIT);
  await host.mustExec(['systemctl', 'enable', '--quiet', '--now', 'lab-runtimes.service']);
  await host.writeFile('/etc/libvirt/blank', '\n');
  await host.writeFile(LIBVIRT_CGROUPS, LIBVIRT_CGROUPS_TEXT);
  await host.writeFile('/etc/systemd/system/virtlogd.service.d/order.conf', VIRTLOGD_ORDER);
  await host.mustExec(['sh', '-ec', 'systemctl daemon-reload; systemctl restart libvirtd.service']);
  const hasOldCrun = /^crun version 1\.8\b/.test(await host.mustExec(['crun', '--version']));
  await host.writeFile('/etc/containers/containers.conf', CONTAINERS_CONF + (hasOldCrun ? RUNC_INSTEAD_OF_CRUN : ''));
  await host.writeFile(`${WEB_DIR}/index.html`, `${host.name}\n`);
  await host.mustExec(['mkdir', '-p', LOG_DIR]);
  await host.writeFile('/root/image/bin/serve', SERVE, 0o755);
  const pack = `cd /root/image; cp /bin/busybox bin
for applet in sh httpd sleep test true false; do ln -s busybox bin/$applet; done
tar -cf ../image.tar .`;
  await host.mustExec(['sh', '-ec', pack]);
  for (const engine of engines) await importImage(host, engine);
}

export async function importImage(host: Host, engine: Engine, name = IMAGE): Promise<void> {
  await host.mustExec([engine, 'import', '/root/image.tar', name]);
}

/** The skip reason if conda-forge's Compose 5 cannot be installed, else undefined. */
export async function compose5Unavailable(): Promise<string | undefined> {
  return (await isInstalled('micromamba')) ? undefined : 'Compose 5 comes from conda-forge, and needs micromamba';
}

/** Installs Compose 5 as a plugin that takes precedence over Debian's. */
export async function installCompose5(host: Host): Promise<void> {
  const program = join(cacheDir, 'docker-compose-5');
  await withLock('compose-5', async () => {
    if (existsSync(program)) return;
    const prefix = `${program}.building`;
    await rm(prefix, { recursive: true, force: true });
    await mustRun(['micromamba', 'create', '-y', '-p', prefix, '-c', 'conda-forge', '--no-deps', 'docker-compose=5']);
    const [found = ''] = (await mustRun(['find', prefix, '-type', 'f', '-name', 'docker-compose'])).split('\n');
    await rename(found, program);
    await rm(prefix, { recursive: true });
  });
  await host.mustExec(['mkdir', '-p', '/usr/local/lib/docker/cli-plugins']);
  await copyFile(program, await host.path('/usr/local/lib/docker/cli-plugins/docker-compose'));
}
