/** `serve --tls`: chooses the certificate, opens the port, and applies renewals. */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '../../../node-agent/system/index.ts';
import { bare, hostsOf } from '../own-addresses.ts';
import { Front, type FrontOptions } from './front.ts';
import type { GivenCertificate } from './given-certificate.ts';
import { ownCertificate, pinnableCertificates } from './own-certificate.ts';

export { GivenCertificate } from './given-certificate.ts';
export { CertificateError } from './own-certificate.ts';

const POLL_INTERVAL_MS = 2_000;

interface TlsOptions extends Pick<FrontOptions, 'behind' | 'log'> {
  /** The data directory, locked. */
  readonly dir: string;
  /** As in `--listen`. */
  readonly host: string;
  /** Undefined for the self-signed certificate. */
  readonly given: GivenCertificate | undefined;
  /** Closes the port. */
  readonly signal: AbortSignal;
}

/** @returns the front, which does not listen yet, and the pin if the certificate is the coordinator's own. @throws {CertificateError} */
export async function prepareTls(options: TlsOptions): Promise<{ front: Front; pin: string | undefined }> {
  const { dir, host, given, behind, log, signal } = options;
  const [main = 'localhost', ...more] = hostsOf(host).map(bare);
  const others = [...more, hostname(), 'localhost', '127.0.0.1', '::1'];
  const { pin, ...pair } =
    given === undefined ? await ownCertificate(dir, { main, others }, log) : { ...given.pair, pin: undefined };
  const pinnable = (await pinnableCertificates(dir)).filter((one) => one.pin !== pin);
  const front = new Front({ pair, pinnable, behind, log });
  signal.addEventListener('abort', () => front.close());
  if (given !== undefined) void applyRenewals(given, front, log);
  return { front, pin };
}

async function applyRenewals(given: GivenCertificate, front: Front, log: (text: string) => void): Promise<never> {
  for (;;) {
    await sleep(POLL_INTERVAL_MS, undefined, { ref: false });
    try {
      if (await given.poll(Date.now())) front.use(given.pair);
    } catch (error) {
      log(`warning: the renewed certificate is not in use: ${textOf(error)}`);
    }
  }
}
