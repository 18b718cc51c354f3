/**
 * Root file systems with Docker, Compose, Podman and libvirt, installed by dpkg with their maintainer scripts. The hosts
 * reach no mirror. Remove an image from the cache to get newer packages.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { debianMirror } from '../hosts/ocf-agents.ts';
import { mustRun } from '../tools/command.ts';
import { withLock } from '../tools/lock.ts';
import { cacheDir } from '../tools/paths.ts';

export type Debian = 12 | 13;

const COMMON = [
  ...['systemd-sysv', 'dbus', 'iproute2', 'libatomic1', 'iptables', 'procps', 'busybox-static', 'e2fsprogs'],
  ...['docker.io', 'docker-compose', 'podman', 'crun'],
  ...['libvirt-daemon-system', 'libvirt-clients', 'qemu-system-x86', 'qemu-utils', 'systemd-container'],
];

const RELEASES = {
  12: { suite: 'bookworm', packages: COMMON },
  13: { suite: 'trixie', packages: [...COMMON, 'docker-cli', 'nftables'] },
} as const;

const env = { ...process.env, LC_ALL: 'C', DEBIAN_FRONTEND: 'noninteractive' };

/** Returns the cached image, and builds it first if it is missing. @param extra more Debian packages. */
export async function workloadImage(debian: Debian, extra: readonly string[] = []): Promise<string> {
  const { suite, packages } = RELEASES[debian];
  const base = await cachedImage(suite, packages, async (root) => {
    await mustRun(['debootstrap', '--variant=minbase', suite, root, await debianMirror()], { env });
    await install(root, packages);
  });
  if (extra.length === 0) return base;
  return await cachedImage(suite, [...packages, ...extra], async (root) => {
    await mustRun(['cp', '-a', base, root]);
    await install(root, extra);
  });
}

async function cachedImage(
  suite: string,
  packages: readonly string[],
  build: (root: string) => Promise<void>,
): Promise<string> {
  const name = `workloads-${suite}-${createHash('sha256').update(packages.join(' ')).digest('hex').slice(0, 12)}`;
  const root = join(cacheDir, name);
  await withLock(name, async () => {
    if (existsSync(root)) return;
    process.stderr.write(`lab: building ${root}\n`);
    await rm(`${root}.building`, { recursive: true, force: true });
    await build(`${root}.building`);
    await rename(`${root}.building`, root);
  });
  return root;
}

/** Maintainer scripts run in namespaces of their own, without network, /proc or /sys, and start no service. */
async function install(root: string, packages: readonly string[]): Promise<void> {
  const policy = join(root, 'usr/sbin/policy-rc.d');
  await writeFile(policy, '#!/bin/sh\nexit 101\n', { mode: 0o755 });
  const apt = ['chroot', root, 'apt-get', '-qq', '-o', 'Dpkg::Options::=--force-unsafe-io', '--no-install-recommends'];
  await mustRun([...apt, 'update'], { env });
  await mustRun([...apt, '--download-only', 'install', ...packages], { env });
  await mustRun(['unshare', '--net', '--pid', '--mount', '--fork', ...apt, 'install', ...packages], { env });
  await mustRun([...apt, 'clean'], { env });
  await rm(policy);
}
