/**
 * A host whose PID 1 is the machine's own systemd, booted as in a container: it manages the units that a test installs and starts
 * nothing of its own accord. What it could do to the machine (sysctls, /sys) is read-only.
 */
import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Finished } from '../tools/command.ts';
import { until } from '../tools/until.ts';

const systemdProgram = '/usr/lib/systemd/systemd';

/** Packages that the machine lacks, which are unpacked for the hosts like any other. */
export const systemdPackages: readonly string[] = [
  ...(existsSync(systemdProgram) ? [] : ['systemd']),
  ...(existsSync('/usr/bin/dbus-daemon') ? [] : ['dbus']),
];

/** systemd's log is discarded. To debug a boot, set the log target to `console` and read `systemd.log`. */
export const systemdInit: readonly string[] = [systemdProgram, '--system', '--unit=lab.target', '--log-target=null'];
export const systemdEnv = { container: 'holdfast-lab', PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin' };

const unitDirs = ['/etc/systemd/system', '/usr/lib/systemd/system'];
const bootTarget = `[Unit]
Description=The units that the laboratory enables
DefaultDependencies=no
AllowIsolate=yes
`;

/** Holds the links that enable user-installed services. */
const ENABLED = '/etc/systemd/system/multi-user.target.wants';

/** The machine's enablement links, which hosts do not inherit: a service under test, such as nginx, may have one. */
export function enabledHere(): string[] {
  return readDir(ENABLED)
    .filter((unit) => !/\.(target|slice)$/.test(unit))
    .map((unit) => join(ENABLED, unit));
}

/**
 * Files of the host: path → content; `null` is a link to /dev/null. Everything else that the machine or the packages would start at boot
 * or with any unit (journal, udev, time synchronisation) is masked; targets and slices are kept, for they only order.
 */
export function systemdFiles(roots: readonly string[]): Map<string, string | null> {
  const files = new Map<string, string | null>([['/etc/systemd/system/lab.target', bootTarget]]);
  for (const root of roots) {
    for (const dir of unitDirs) {
      for (const wants of readDir(join(root, dir)).filter((name) => /\.(wants|requires)$/.test(name))) {
        if (join(root, dir, wants) === ENABLED) continue;
        for (const unit of readDir(join(root, dir, wants))) {
          if (!/\.(target|slice)$/.test(unit) && !unit.includes('@')) files.set(`/etc/systemd/system/${unit}`, null);
        }
      }
    }
  }
  return files;
}

const UNMASKED_IN_IMAGES = /^(systemd-journald\.|dbus\.|containerd\.|docker\.|podman|libvirt|virt)/;

/** As `systemdFiles`, for a host with a root of its own: it has a journal, and starts at boot what was enabled on it. */
export function imageFiles(image: string): Map<string, string | null> {
  const files = systemdFiles([image]);
  for (const path of files.keys()) if (UNMASKED_IN_IMAGES.test(basename(path))) files.delete(path);
  return files.set('/etc/systemd/system/lab.target', `${bootTarget}Wants=multi-user.target\n`);
}

function readDir(path: string): string[] {
  return existsSync(path) ? readdirSync(path) : [];
}

/** The kernel's settings belong to the machine; only those of the network are the host's own. */
export function systemdPlan(root: string): string[][] {
  const net = join(root, 'run/.proc-sys-net');
  return [
    ['dir', net],
    ['bind', join(root, 'proc/sys/net'), net, 'rw'],
    ['bind', join(root, 'proc/sys'), join(root, 'proc/sys'), 'ro'],
    ['bind', net, join(root, 'proc/sys/net'), 'rw'],
    // units that bind-mount /dev/log fail to start without it
    ['link', 'null', join(root, 'dev/log')],
  ];
}

/** Resolves when systemd has finished booting. */
export async function systemdBooted(host: {
  readonly name: string;
  exec(argv: readonly string[]): Promise<Finished>;
}): Promise<void> {
  let last = '';
  await until(
    async () => {
      const result = await host.exec(['systemctl', 'is-system-running']);
      last = `${result.stdout} ${result.stderr}`.trim();
      return /^(running|degraded)/.test(last);
    },
    { deadlineMs: 90_000, everyMs: 20, what: `systemd of ${host.name} to be up (it says: ${last})` },
  );
}
