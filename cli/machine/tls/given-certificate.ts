/** `--cert` and `--key`: the administrator's certificate. The files are read again and again by their names, so a renewal is noticed however it is done. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { textOf } from '../../../node-agent/system/index.ts';
import { whyUnreadable } from '../../exit.ts';
import { isLoopback } from '../own-addresses.ts';
import { CertificateError, type KeyPair } from './own-certificate.ts';

export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
}

interface Loaded extends KeyPair {
  readonly leaf: X509Certificate;
}

const DAY_MS = 24 * 3_600_000;
/** Expiry is warned of so long before; for a short-lived certificate, in the last quarter of its life. */
const WARN_BEFORE_MS = 14 * DAY_MS;

export class GivenCertificate {
  readonly #files: CertificateFiles;
  readonly #say: (text: string) => void;
  #loaded: Loaded;
  /** Why the files could not be used at the last look, and whether that was said. */
  #trouble: { readonly text: string; readonly isSaid: boolean } | undefined;
  #warned: { readonly text: string; readonly at: number } | undefined;

  private constructor(files: CertificateFiles, loaded: Loaded, say: (text: string) => void) {
    this.#files = files;
    this.#loaded = loaded;
    this.#say = say;
  }

  /** @throws {CertificateError} */
  static async read(files: CertificateFiles, say: (text: string) => void): Promise<GivenCertificate> {
    const given = new GivenCertificate(files, checked(files, await readPair(files)), say);
    given.#warnOfDates(Date.now());
    return given;
  }

  get pair(): KeyPair {
    const { key, cert } = this.#loaded;
    return { key, cert };
  }

  /**
   * @param listen the host of `--listen`.
   * @returns the name in it that clients can use best, as in a URL. A wildcard if it has no better one; `*` if it has none.
   */
  hostFor(listen: string): string {
    const rank = (host: string) => {
      if (isLoopback(host)) return isLoopback(listen) ? 0 : 4;
      if (host.includes('*')) return 3;
      return host.startsWith('[') && host !== listen ? 2 : 1;
    };
    return hostsIn(this.#loaded.leaf).toSorted((a, b) => rank(a) - rank(b))[0] ?? '*';
  }

  /** Reads the files again. If they cannot be used, the pair stays. @returns whether there is another pair now. */
  async look(now: number): Promise<boolean> {
    const before = this.#loaded;
    try {
      await this.#reload(now);
      this.#trouble = undefined;
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      // the first look may fall between the replacement of one file and of the other
      const lasts = this.#trouble?.text === error.message;
      if (lasts && this.#trouble?.isSaid === false)
        this.#say(`warning: ${error.message}; it goes on with the certificate that is valid until ${endOf(before)}`);
      this.#trouble = { text: error.message, isSaid: lasts };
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
    this.#say(`uses the renewed ${this.#files.cert}, valid until ${endOf(next)}`);
  }

  /** Once a day. */
  #warnOfDates(now: number): void {
    const { validFromDate: from, validToDate: to } = this.#loaded.leaf;
    const endsSoon = to.getTime() - now < Math.min(WARN_BEFORE_MS, (to.getTime() - from.getTime()) / 4);
    const text = invalidity(this.#loaded, now) ?? (endsSoon ? `expires at ${endOf(this.#loaded)}` : undefined);
    if (text === undefined || (this.#warned?.text === text && now - this.#warned.at < DAY_MS)) return;
    this.#warned = { text, at: now };
    this.#say(
      `warning: the certificate of ${this.#files.cert} ${text}: renew it; without a valid one nodes cannot connect, and nothing fails over`,
    );
  }
}

/** Clients look at the common name only if there is no other. */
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
  const read = (file: string) =>
    readFile(file, 'utf8').catch((error: unknown) => {
      throw new CertificateError(`cannot read ${file} as the user that serves: ${whyUnreadable(error)}`);
    });
  return { cert: await read(files.cert), key: await read(files.key) };
}

function checked(files: CertificateFiles, pair: KeyPair): Loaded {
  const leaf = parsed(() => new X509Certificate(pair.cert), `${files.cert} is no certificate in PEM`);
  const key = parsed(() => createPrivateKey(pair.key), `${files.key} is no private key in PEM without a passphrase`);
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
