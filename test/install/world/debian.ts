/** Bare Debian by debootstrap, and the part of Debian's archive that the documents install. The hosts themselves reach no mirror. */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import manifest from '../../../package.json' with { type: 'json' };
import { debianMirror, mustRun } from '../../lab/index.ts';
import { cached } from './cached.ts';
import { npmTarball } from './npm.ts';

export const DEBIANS = [
  { number: 12, suite: 'bookworm' },
  { number: 13, suite: 'trixie' },
] as const;
export type Suite = (typeof DEBIANS)[number]['suite'];

/** The packages that docs/get-started.md installs, and those that Holdfast's depend on or recommend. */
const WANTED = 'ca-certificates curl e2fsprogs gcc git gpgv iproute2 iputils-ping libatomic1 libc6-dev nginx'.split(
  ' ',
);

const env = { ...process.env, LC_ALL: 'C', DEBIAN_FRONTEND: 'noninteractive' };

/** The smallest Debian that boots: no D-Bus, no iproute2, no certificates, no compiler. */
export function bareImage(suite: Suite): Promise<string> {
  return cached(`${suite}-bare`, async (root) => {
    await mustRun(['debootstrap', '--variant=minbase', '--include=systemd-sysv', suite, root, await debianMirror()], {
      env,
    });
  });
}

/** The npm that comes with Node 26, and the latest. */
const NPM: Readonly<Record<Suite, string>> = { bookworm: '11.21.3', trixie: '12.2.3' };

/** The bare image plus nodejs.org's Node, in the version that the build uses, and npm. */
export async function nodeImage(suite: Suite): Promise<string> {
  const bare = await bareImage(suite);
  const version = manifest.devDependencies.node;
  return await cached(`${suite}-node-${version}-npm-${NPM[suite]}`, async (root) => {
    await mustRun(['cp', '-a', `${bare}/.`, root]);
    await installInto(root, 'libatomic1');
    const unpack = async (tarball: string, into: string, ...members: string[]) => {
      await mkdir(join(root, into), { recursive: true });
      await mustRun([
        'tar',
        '-xf',
        tarball,
        '--no-same-owner',
        '--strip-components=1',
        '-C',
        join(root, into),
        ...members,
      ]);
    };
    await unpack(await npmTarball(`node-linux-${process.arch}`, version), 'usr/local', 'package/bin/node');
    await unpack(await npmTarball('npm', NPM[suite]), 'usr/local/lib/node_modules/npm');
    for (const name of ['npm', 'npx']) {
      await mustRun(['ln', '-s', `../lib/node_modules/npm/bin/${name}-cli.js`, join(root, 'usr/local/bin', name)]);
      await mustRun(['chmod', '755', join(root, 'usr/local/bin', name)]);
    }
  });
}

/** The bare image plus dnf, zypper and Ansible, and the programs that the RPMs depend on. */
export async function rpmImage(suite: Suite): Promise<string> {
  const bare = await bareImage(suite);
  return await cached(`${suite}-rpm`, async (root) => {
    await mustRun(['cp', '-a', `${bare}/.`, root]);
    await installInto(root, 'ansible-core ca-certificates curl dnf gpg iproute2 libatomic1 rpm zypper');
  });
}

async function installInto(root: string, packages: string): Promise<void> {
  const install = `apt-get install -y -o Dpkg::Options::=--force-unsafe-io --no-install-recommends ${packages}`;
  await mustRun(['chroot', root, 'sh', '-c', `apt-get update && ${install} && apt-get clean`], { env });
}

/** A flat repository with the wanted packages and all that the bare image lacks for them. */
export async function archive(suite: Suite): Promise<string> {
  const bare = await bareImage(suite);
  return await cached(`${suite}-archive`, async (directory) => {
    const lists = join(directory, 'lists');
    for (const one of [directory, lists]) await mkdir(join(one, 'partial'), { recursive: true });
    const settings = {
      'Dir::State::status': join(bare, 'var/lib/dpkg/status'),
      'Dir::State::extended_states': join(lists, 'extended_states'),
      'Dir::State::lists': lists,
      'Dir::Cache::archives': directory,
      'Dir::Cache::pkgcache': '',
      'Dir::Cache::srcpkgcache': '',
      'Dir::Etc::sourcelist': join(bare, 'etc/apt/sources.list'),
      'Dir::Etc::sourceparts': '-',
      'APT::Install-Recommends': 'false',
    };
    const apt = ['apt-get', '-qq', ...Object.entries(settings).flatMap(([name, value]) => ['-o', `${name}=${value}`])];
    await mustRun([...apt, '--error-on=any', 'update'], { env });
    await mustRun([...apt, '--download-only', 'install', ...WANTED], { env });
    await rm(lists, { recursive: true });
    await writeFile(join(directory, 'Packages'), await mustRun(['dpkg-scanpackages', '.'], { cwd: directory }));
  });
}
