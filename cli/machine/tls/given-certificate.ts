/** The certificate of `--cert` and `--key`. The files are polled by path, so any kind of renewal is noticed. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { textOf } from '../../../node-agent/system/index.ts';
import { EXIT } from '../../exit.ts';
import { MAX_SMALL_FILE_BYTES, readInput } from '../../input-file.ts';
import type { TlsChoice } from '../environment.ts';
import { isLoopback } from '../own-addresses.ts';
import { CertificateError, type KeyPair } from './own-certificate.ts';

type CertificateFiles = NonNullable<TlsChoice['files']>;

interface Loaded extends KeyPair {
  readonly leaf: X509Certificate;
}

const DAY_MS = 24 * 3_600_000;
/** How long before expiry the warning begins; for a short-lived certificate, the last quarter of its life. */
const WARN_BEFORE_MS = 14 * DAY_MS;

export class GivenCertificate {
  readonly #files: CertificateFiles;
  readonly #log: (text: string) => void;
  #loaded: Loaded;
  /** The error of the last poll, and whether it was logged. */
  #failure: { readonly text: string; readonly isLogged: boolean } | undefined;
  #warned: { readonly text: string; readonly at: number } | undefined;

  private constructor(files: CertificateFiles, loaded: Loaded, log: (text: string) => void) {
    this.#files = files;
    this.#loaded = loaded;
    this.#log = log;
  }

  /** @throws {CertificateError} */
  static async read(files: CertificateFiles, log: (text: string) => void): Promise<GivenCertificate> {
    const given = new GivenCertificate(files, checked(files, await readPair(files)), log);
    given.#warnOfDates(Date.now());
    return given;
  }

  get pair(): KeyPair {
    const { key, cert } = this.#loaded;
    return { key, cert };
  }

  /**
   * @param listen the host of `--listen`.
   * @returns the certificate's most usable name, as in a URL; a wildcard if it has no better one, `*` if it has none.
   */
  hostFor(listen: string): string {
    const rank = (host: string) => {
      if (isLoopback(host)) return isLoopback(listen) ? 0 : 4;
      if (host.includes('*')) return 3;
      return host.startsWith('[') && host !== listen ? 2 : 1;
    };
    return hostsIn(this.#loaded.leaf).toSorted((a, b) => rank(a) - rank(b))[0] ?? '*';
  }

  /** Rereads the files, keeping the current pair if they are unusable. @returns whether the pair changed. */
  async poll(now: number): Promise<boolean> {
    const before = this.#loaded;
    try {
      await this.#reload(now);
      this.#failure = undefined;
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      // warn only at the second failure: one poll may fall between the replacements of the two files
      const lasts = this.#failure?.text === error.message;
      if (lasts && this.#failure?.isLogged === false)
        this.#log(`warning: ${error.message}; still using the certificate that is valid until ${endOf(before)}`);
      this.#failure = { text: error.message, isLogged: lasts };
    }
    this.#warnOfDates(now);
    return this.#loaded !== before;
  }

  async #reload(now: number): Promise<void> {
    const pair = await readPair(this.#files);
    if (pair.cert === this.#loaded.cert && pair.key === this.#loaded.key) return;
    const next = checked(this.#files, pair);
    const invalid = invalidity(next, now);
    if (invalid !== undefined && invalidity(this.#loaded, now) === undefined)
      throw new CertificateError(`${this.#files.cert} ${invalid}`);
    this.#loaded = next;
    this.#log(`uses the renewed ${this.#files.cert}, valid until ${endOf(next)}`);
  }

  /** Warns at most once a day. */
  #warnOfDates(now: number): void {
    const { validFromDate: from, validToDate: to } = this.#loaded.leaf;
    const endsSoon = to.getTime() - now < Math.min(WARN_BEFORE_MS, (to.getTime() - from.getTime()) / 4);
    const text = invalidity(this.#loaded, now) ?? (endsSoon ? `expires at ${endOf(this.#loaded)}` : undefined);
    if (text === undefined || (this.#warned?.text === text && now - this.#warned.at < DAY_MS)) return;
    this.#warned = { text, at: now };
    this.#log(
      `warning: the certificate of ${this.#files.cert} ${text}: renew it; without a valid one nodes cannot connect, and nothing fails over`,
    );
  }
}

/** Clients use the common name only if there is no alternative name. */
function hostsIn({ subjectAltName = '', subject = '' }: X509Certificate): string[] {
  const named = [...subjectAltName.matchAll(/(?:^|, )(?:DNS|IP Address):([\w.:*-]+)(?=,|$)/g)];
  const found = named.length > 0 ? named : [...subject.matchAll(/^CN=([\w.*-]+)$/gm)];
  return found.flatMap(
    ([, host = '']) => URL.parse(`https://${host.includes(':') ? `[${host}]` : host}`)?.hostname ?? [],
  );
}

const endOf = ({ leaf }: Loaded) => leaf.validToDate.toISOString();

function invalidity(loaded: Loaded, now: number): string | undefined {
  const { validFromDate: from, validToDate: to } = loaded.leaf;
  if (now < from.getTime()) return `is not valid before ${from.toISOString()}`;
  return now > to.getTime() ? `has expired at ${endOf(loaded)}` : undefined;
}

async function readPair(files: CertificateFiles): Promise<KeyPair> {
  const next = 'name a PEM file that the coordinator’s user can read';
  const read = (file: string) =>
    readInput(file, { maxBytes: MAX_SMALL_FILE_BYTES, exit: EXIT.notSetUp, next }).then(String, (error: unknown) => {
      throw new CertificateError(`${textOf(error)}; ${next}`);
    });
  return { cert: await read(files.cert), key: await read(files.key) };
}

function checked(files: CertificateFiles, pair: KeyPair): Loaded {
  const leaf = parsed(() => new X509Certificate(pair.cert), `${files.cert} is not a PEM certificate`);
  const key = parsed(() => createPrivateKey(pair.key), `${files.key} is not a PEM private key without a passphrase`);
  if (!leaf.checkPrivateKey(key))
    throw new CertificateError(`${files.key} is not the key of the first certificate in ${files.cert}`);
  parsed(() => createSecureContext(pair), `${files.cert} cannot be used for TLS`);
  return { ...pair, leaf };
}

function parsed<T>(parse: () => T, otherwise: string): T {
  try {
    return parse();
  } catch (error) {
    throw new CertificateError(`${otherwise} (${textOf(error)})`);
  }
}
