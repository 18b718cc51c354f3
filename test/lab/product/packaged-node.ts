/** Nodes by the Debian package, with its units and maintainer scripts: installed on a host by dpkg, and removed by it. */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { currentRelease } from '../../../scripts/package.ts';
import { coordinatorPackage, nodePackage } from '../../../scripts/packaging/contents.ts';
import { writeDeb } from '../../../scripts/packaging/deb.ts';
import type { Host } from '../hosts/host.ts';
import { installNginx, installTestAgents } from '../services/services.ts';
import { repoRoot } from '../tools/paths.ts';
import { until } from '../tools/until.ts';
import type { EnrolOptions, Product } from './product.ts';

const LIB = '/usr/lib/holdfast';
/** dpkg knows nothing of the packages that the laboratory has unpacked; their triggers are of no use here. */
const DPKG_OPTIONS = ['force-depends', 'force-unsafe-io', 'no-triggers'];
const LOG = '/var/log/holdfast.log';
const FAULT_DROP_IN = '/run/systemd/system/holdfast.service.d/fault.conf';
const EXITS = '/run/holdfast-exits';

/** Each package's builder, and its large program, which takes longer to compress and unpack than the test runs. */
const PACKAGES = {
  holdfast: { make: nodePackage, large: 'holdfast' },
  'holdfast-coordinator': { make: coordinatorPackage, large: 'coordinator/workerd' },
} as const;

type PackageName = keyof typeof PACKAGES;

/**
 * A package of this build. Its large program is replaced by a line that runs the one of the repository, which every host sees.
 * @param dir where the package is written.
 */
export async function quickPackage(dir: string, name: PackageName = 'holdfast'): Promise<string> {
  const release = await currentRelease();
  const dist = join(repoRoot, 'dist');
  const { make, large } = PACKAGES[name];
  const spec = await make(dist, release);
  const content = `#!/bin/sh\nexec ${join(dist, large)} "$@"\n`;
  const entries = spec.entries.map((entry) =>
    entry.path === `${LIB}/${large}` ? { path: entry.path, content, mode: 0o755 } : entry,
  );
  const file = join(dir, `${name}_quick.deb`);
  await writeDeb({ ...spec, entries }, file, release.epoch);
  return file;
}

/**
 * Makes `apt-get install ./FILE.deb` install quick packages on a host, which finds them in /root. Their large programs are there as well:
 * `holdfast join` starts the units only where it is one of the package, and the coordinator's unit does not see the repository.
 */
export async function offerPackages(host: Host, dir: string, names: readonly PackageName[]): Promise<void> {
  const programs = names.map((name) => PACKAGES[name].large);
  for (const name of names) await copyFile(await quickPackage(dir, name), await host.path(`/root/${name}_quick.deb`));
  await host.mustExec(['mkdir', '-p', `${LIB}/coordinator`]);
  for (const program of programs) await host.mustExec(['cp', join(repoRoot, 'dist', program), `${LIB}/${program}`]);
  const options = [...DPKG_OPTIONS, ...programs.map((program) => `path-exclude=${LIB}/${program}`), ''];
  await host.writeFile('/etc/dpkg/dpkg.cfg.d/lab', options.join('\n'));
  const install = '#!/bin/sh\nprintf "%s " "$@" | grep -o "[^ ]*[.]deb" | xargs -r dpkg --install\n';
  await host.writeFile('/usr/local/bin/apt-get', install, 0o755);
  // this machine's policy-rc.d may forbid starting installed services
  await host.writeFile('/usr/sbin/policy-rc.d', '#!/bin/sh\nexit 0\n', 0o755);
}

/** Installs the package on a host with systemd, and makes it a node whose agent is the package's unit. */
export async function installNode(
  host: Host,
  deb: string,
  product: Product,
  allow: readonly string[],
  options: EnrolOptions = {},
): Promise<void> {
  await copyFile(deb, await host.path('/var/tmp/holdfast.deb'));
  await host.mustExec(['dpkg', ...DPKG_OPTIONS.map((option) => `--${option}`), '--install', '/var/tmp/holdfast.deb']);
  // the laboratory's hosts have no journal
  await host.writeFile('/etc/systemd/system/holdfast.service.d/log.conf', `[Service]\nStandardError=append:${LOG}\n`);
  await host.mustExec(['systemctl', 'daemon-reload']);
  await product.enrol(host, { ...options, allow });
  await host.mustExec(['systemctl', 'enable', '--quiet', '--now', 'holdfast.service']);
}

/** `installNode` for a host with an image, which does not see the repository and so gets a copy of the executable. */
export async function installNodeOnImage(
  host: Host,
  deb: string,
  product: Product,
  allow: readonly string[],
): Promise<void> {
  const binary = `${LIB}/holdfast`;
  await host.writeFile('/etc/dpkg/dpkg.cfg.d/lab', `path-exclude=${binary}\n`);
  await host.mustExec(['mkdir', '-p', LIB]);
  await copyFile(product.binary, await host.path(binary));
  await installNode(host, deb, product, allow, { binary });
}

/** The policy that a node needs to run addresses and the service `server`. */
export const SERVER_POLICY = ['vip=192.0.2.0/24', 'ocf=holdfast-test:server'];

/** `installNode` on each host, with the service `server`. @param dir where the package is written. */
export async function installServerNodes(
  hosts: readonly Host[],
  dir: string,
  product: Product,
  options: EnrolOptions = {},
): Promise<void> {
  const deb = await quickPackage(dir);
  for (const host of hosts) {
    await installNginx(host);
    await installTestAgents(host);
    await installNode(host, deb, product, SERVER_POLICY, options);
  }
}

export async function removeNode(host: Host): Promise<void> {
  await host.mustExec(['dpkg', '--remove', 'holdfast'], { deadlineMs: 120_000 });
}

/** The tail of the agent's log. */
export async function agentLog(host: Host, length = 2_000): Promise<string> {
  return (await host.readFile(LOG).catch(() => '')).slice(-length);
}

/** Freezes or kills the agent, and keeps systemd from restarting it after it is killed. */
export async function freezeAgent(host: Host, signal: 'SIGSTOP' | 'SIGKILL' = 'SIGSTOP'): Promise<void> {
  await host.writeFile(FAULT_DROP_IN, '[Service]\nRestart=no\n');
  await host.mustExec(['systemctl', 'daemon-reload']);
  await host.mustExec(['systemctl', 'kill', '--kill-whom=main', `--signal=${signal}`, 'holdfast.service']);
}

/**
 * Undoes `freezeAgent` and starts the agent, as systemd would have. If a lease expires during the start, the guard kills
 * the agent, and systemd restarts it. Any other exit is an error.
 */
export async function startAgentAgain(host: Host): Promise<void> {
  await host.writeFile(EXITS, '');
  await host.writeFile(FAULT_DROP_IN, `[Service]\nExecStopPost=+/bin/sh -c 'echo $$EXIT_STATUS >>${EXITS}'\n`);
  await host.mustExec(['systemctl', 'daemon-reload']);
  await host.mustExec(['systemctl', 'start', '--no-block', 'holdfast.service']);
  await until(async () => (await host.exec(['systemctl', 'is-active', '--quiet', 'holdfast.service'])).code === 0, {
    deadlineMs: 60_000,
    everyMs: 100,
    what: `the agent on ${host.name} to start`,
  });
  const crashes = (await host.readFile(EXITS)).split('\n').filter((status) => status !== '' && status !== 'KILL');
  if (crashes.length > 0)
    throw new Error(`the agent on ${host.name} exited with ${crashes.join(', ')}:\n${await agentLog(host)}`);
}
