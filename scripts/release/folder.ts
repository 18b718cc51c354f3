/** The folder of releases: it keeps earlier versions, and a file that was released never changes. */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, globSync } from 'node:fs';
import { chmod, cp, mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { BuildError } from '../packaging/command.ts';
import { KEYRING, sourcesFile, writeIndex } from './apt.ts';
import type { Signer } from './signing.ts';

const VERSIONED = ['*.deb', '*.cdx.json', 'npm/*.tgz'];
const SOURCES = 'holdfast.sources';
const SUMS = 'SHA256SUMS';
const EXAMPLE_URL = 'https://example.org/holdfast';

export async function sha256Of(path: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}

/** @throws {BuildError} if the folder holds something else, or releases that another key has signed. */
export async function checkFolder(folder: string, signer: Signer): Promise<void> {
  const keyring = join(folder, KEYRING);
  if (existsSync(keyring)) {
    const earlier = await signer.fingerprintIn(keyring);
    if (earlier === signer.fingerprint) return;
    throw new BuildError(
      `${folder} is signed by the key ${earlier}, and apt on its users' machines trusts no other. Use that key or another --out. To change the key, delete ${keyring}`,
    );
  }
  if (existsSync(folder) && !existsSync(join(folder, SUMS)) && (await readdir(folder)).length > 0)
    throw new BuildError(`${folder} is not empty and holds no release: name another --out`);
}

export interface Addition {
  /** A directory with the packages, SBOMs and npm/ of one version. */
  readonly from: string;
  readonly signer: Signer;
  /** Where the folder will be served. Defaults to the previous URL, or to an example. */
  readonly url: string | undefined;
  /** Seconds: the date of the release. */
  readonly epoch: number;
}

/** Adds a version, then indexes and signs the folder. @throws {BuildError} before any change, if a file is there with other bytes. */
export async function addRelease(folder: string, { from, signer, url, epoch }: Addition): Promise<void> {
  await checkFolder(folder, signer);
  const files = globSync(VERSIONED, { cwd: from }).toSorted();
  for (const file of files)
    if (existsSync(join(folder, file)) && (await sha256Of(join(folder, file))) !== (await sha256Of(join(from, file))))
      throw new BuildError(
        `${join(folder, file)} is there with other contents. Raise the version in package.json; if it was never published, delete the files of that version`,
      );
  // detect a wrong passphrase or a missing smartcard before the folder is changed
  await writeFile(join(from, 'trial'), '');
  await signer.sign(join(from, 'trial'), join(from, 'trial.asc'), 'detach-sign', epoch);

  await mkdir(folder, { recursive: true });
  await signer.exportTo(join(folder, KEYRING));
  for (const file of files) {
    const unfinished = join(folder, dirname(file), '.unfinished');
    await cp(join(from, file), unfinished);
    await rename(unfinished, join(folder, file));
  }
  const sources = join(folder, SOURCES);
  const before = existsSync(sources) ? /^URIs: (.+)$/m.exec(await readFile(sources, 'utf8'))?.[1] : undefined;
  await writeFile(sources, sourcesFile(url ?? before ?? EXAMPLE_URL));
  await writeIndex(folder, signer, epoch);
  await writeSums(folder, signer, epoch);
  await openToAll(folder);
}

async function writeSums(folder: string, signer: Signer, epoch: number): Promise<void> {
  const lines: string[] = [];
  for (const file of globSync([...VERSIONED, KEYRING, SOURCES], { cwd: folder }).toSorted())
    lines.push(`${await sha256Of(join(folder, file))}  ${file}\n`);
  await writeFile(join(folder, SUMS), lines.join(''));
  await signer.sign(join(folder, SUMS), join(folder, `${SUMS}.asc`), 'detach-sign', epoch);
}

/** A web server reads the folder as another user, whatever the maintainer's umask was. */
async function openToAll(folder: string): Promise<void> {
  const own = ['npm', 'dists', 'dists/**', ...VERSIONED, KEYRING, SOURCES, `${SUMS}*`];
  for (const entry of globSync(own, { cwd: folder, withFileTypes: true }))
    await chmod(join(entry.parentPath, entry.name), entry.isDirectory() ? 0o755 : 0o644);
  await chmod(folder, 0o755);
}
