/**
 * The OCF agents and fence agents of Debian 13, for hosts that otherwise have the packages of this machine's Debian. The agents and their libraries are scripts, so they
 * run there unchanged. apt works on lists of its own: the machine's sources, lists and package database stay as they are.
 */
import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { mustRun } from '../tools/command.ts';
import { withLock } from '../tools/lock.ts';
import { cacheDir } from '../tools/paths.ts';
import { labUnavailable } from './available.ts';
import type { Host } from './host.ts';

/** The directory with the unpacked packages, or the reason for a skipped test. */
export type OcfAgents =
  { readonly root: string; readonly unavailable?: never } | { readonly root?: never; readonly unavailable: string };

const SUITE = 'trixie';
const PACKAGES = {
  ocf: ['resource-agents', 'resource-agents-paf'],
  fence: ['fence-agents-common', 'fence-agents-ipmilan', 'fence-agents-redfish'],
};

/** The agents and their libraries. The packages' compiled programs outside of these need a newer C library. */
const DIRECTORIES = ['/usr/lib/ocf/resource.d/heartbeat', '/usr/lib/ocf/lib/heartbeat'];

const env = { ...process.env, LC_ALL: 'C' };

/** True if `HOLDFAST_LAB_AGENTS` selects the agents of Debian 13 for every scenario. */
export function debian13Selected(): boolean {
  const name = process.env.HOLDFAST_LAB_AGENTS ?? '';
  if (name !== '' && name !== 'debian-13')
    throw new Error(`HOLDFAST_LAB_AGENTS is ${name}; its only value is debian-13`);
  return name !== '';
}

/** Downloads the packages once. Remove their directory from the cache to get a newer version. */
export async function debian13Agents(kind: keyof typeof PACKAGES = 'ocf'): Promise<OcfAgents> {
  const unavailable = labUnavailable();
  if (unavailable !== undefined) return { unavailable };
  const packages = PACKAGES[kind];
  const root = join(cacheDir, `${kind}-agents-${SUITE}`);
  try {
    if (!existsSync(root))
      await withLock('ocf-agents', async () => existsSync(root) || (await download(packages, root)));
    return { root };
  } catch (error) {
    const [reason] = (error instanceof Error ? error.message : String(error)).split('\n');
    return { unavailable: `it needs Debian 13's ${packages.join(', ')}: ${reason}` };
  }
}

/** Replaces the agents of the provider `heartbeat` in the host's own layer, where they survive a reboot. */
export async function installAgents(host: Host, root: string): Promise<void> {
  await host.mustExec(['rm', '-rf', ...DIRECTORIES]);
  for (const directory of DIRECTORIES) await mustRun(['cp', '-aT', join(root, directory), await host.path(directory)]);
}

/** The mirror that this machine's apt uses. */
export async function debianMirror(): Promise<string> {
  const found = await mustRun(['apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian']);
  const [first = ''] = found.split('\n');
  if (first === '') throw new Error("this machine's apt knows no mirror of Debian: run apt-get update");
  return first;
}

async function download(packages: readonly string[], root: string): Promise<void> {
  process.stderr.write(`lab: downloading ${packages.join(', ')} of ${SUITE}\n`);
  const work = `${root}.building`;
  await rm(work, { recursive: true, force: true });
  await mkdir(join(work, 'lists/partial'), { recursive: true });
  try {
    const settings = {
      'Dir::State::status': '/dev/null',
      'Dir::State::lists': join(work, 'lists'),
      'Dir::Cache::pkgcache': '',
      'Dir::Cache::srcpkgcache': '',
      'Dir::Etc::sourcelist': join(work, 'sources.list'),
      'Dir::Etc::sourceparts': '-',
      'Acquire::Languages': 'none',
      'APT::Sandbox::User': 'root',
    };
    await writeFile(join(work, 'sources.list'), `deb ${await debianMirror()} ${SUITE} main\n`);
    const lines = Object.entries(settings).map(([name, value]) => `${name} "${value}";\n`);
    await writeFile(join(work, 'apt.conf'), lines.join(''));
    for (const command of [
      ['--error-on=any', 'update'],
      ['download', ...packages],
    ])
      await mustRun(['apt-get', '-qq', '-c', 'apt.conf', ...command], { env, cwd: work });
    for (const archive of (await readdir(work)).filter((name) => name.endsWith('.deb')))
      await mustRun(['dpkg', '-x', archive, 'root'], { cwd: work });
    await rename(join(work, 'root'), root);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}
