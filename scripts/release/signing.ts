/** OpenPGP signatures of a release, by gpg. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BuildError, output } from '../packaging/command.ts';

/** Fields of `gpg --with-colons` (doc/DETAILS of GnuPG). */
const FIELD = { type: 0, validity: 1, created: 5, fingerprint: 9, capabilities: 11 } as const;

const records = (listing: string) => listing.split('\n').map((line) => line.split(':'));
const firstFingerprint = (listing: string) =>
  records(listing).find((record) => record[FIELD.type] === 'fpr')?.[FIELD.fingerprint];

export class Signer implements AsyncDisposable {
  readonly fingerprint: string;
  /** Seconds: when the newest part of the key was made. No signature may be older. */
  readonly #created: number;
  /** The GnuPG home of a throw-away key; undefined for the maintainer's keyring. */
  readonly #home: string | undefined;

  private constructor(fingerprint: string, created: number, home: string | undefined) {
    this.fingerprint = fingerprint;
    this.#created = created;
    this.#home = home;
  }

  /** A key in the maintainer's keyring (GNUPGHOME), by fingerprint or address. @throws {BuildError} unless exactly one fits and can sign. */
  static async named(key: string, home?: string): Promise<Signer> {
    await output('gpg', ['--version']);
    const listing = await gpg(home, ['--with-colons', '--list-secret-keys', '--', key]).catch((cause: unknown) => {
      throw new BuildError(`gpg has no secret key ${key}. To list the secret keys: gpg --list-secret-keys`, {
        cause,
      });
    });
    const [primary, ...others] = records(listing).filter((record) => record[FIELD.type] === 'sec');
    if (others.length > 0) throw new BuildError(`${others.length + 1} keys match ${key}: name one by its fingerprint`);
    const fingerprint = firstFingerprint(listing);
    // a capital S: the key, or a subkey, can sign today
    if (fingerprint === undefined || primary?.[FIELD.capabilities]?.includes('S') !== true)
      throw new BuildError(`the key ${key} has expired, is revoked or cannot sign: see gpg --list-secret-keys ${key}`);
    const parts = records(listing).filter((record) => ['sec', 'ssb'].includes(record[FIELD.type] ?? ''));
    return new Signer(fingerprint, Math.max(...parts.map((record) => Number(record[FIELD.created]))), home);
  }

  /** A new key whose secret is deleted when this is disposed of. */
  static async throwaway(): Promise<Signer> {
    await output('gpg', ['--version']);
    const home = await mkdtemp(join(tmpdir(), 'holdfast-key-'));
    const name = 'Holdfast throw-away key, not for publication';
    await gpg(home, ['--passphrase', '', '--quick-generate-key', name, 'ed25519', 'sign', 'never']);
    return await Signer.named(name, home);
  }

  /** @returns the fingerprint of the first key in a file. */
  async fingerprintIn(keyring: string): Promise<string | undefined> {
    return firstFingerprint(await gpg(this.#home, ['--with-colons', '--show-keys', keyring]));
  }

  /** Writes the public key in the binary form that apt and gpgv read. */
  async exportTo(file: string): Promise<void> {
    await gpg(this.#home, ['--export-options', 'export-minimal', '--output', file, '--export', this.fingerprint]);
  }

  /** @param epoch seconds: the date of the signature. With a fixed date, Ed25519 and RSA keys give the same bytes each time. */
  async sign(file: string, signed: string, form: 'clearsign' | 'detach-sign', epoch: number): Promise<void> {
    const date = ['--faked-system-time', `${Math.max(epoch, this.#created)}!`];
    const how = ['--local-user', this.fingerprint, '--digest-algo', 'SHA512', '--armor'];
    await gpg(this.#home, [...date, ...how, '--output', signed, `--${form}`, file]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#home === undefined) return;
    await output('gpgconf', ['--homedir', this.#home, '--kill', 'all']);
    await rm(this.#home, { recursive: true, force: true });
  }
}

function gpg(home: string | undefined, args: readonly string[]): Promise<string> {
  return output('gpg', [...(home === undefined ? [] : ['--homedir', home]), '--batch', '--yes', ...args]);
}
