/** `serve --tls`: chooses the certificate, opens the port, and takes up renewals. */
import { hostname } from 'node:os';
import { textOf } from '../../../node-agent/system/index.ts';
import { bare, hostsOf } from '../own-addresses.ts';
import { Front, type FrontOptions } from './front.ts';
import type { GivenCertificate } from './given-certificate.ts';
import { ownCertificate, pinnableCertificates } from './own-certificate.ts';

export { type CertificateFiles, GivenCertificate } from './given-certificate.ts';
export { CertificateError } from './own-certificate.ts';

const LOOK_EVERY_MS = 2_000;

interface TlsOptions extends Pick<FrontOptions, 'behind' | 'say'> {
  /** The data directory, locked. */
  readonly dir: string;
  /** As in `--listen`. */
  readonly host: string;
  /** Undefined: the coordinator's own. */
  readonly given: GivenCertificate | undefined;
  /** Closes the port. */
  readonly signal: AbortSignal;
}

/** @returns the front, which does not listen yet, and the pin if the certificate is the coordinator's own. @throws {CertificateError} */
export async function prepareTls(options: TlsOptions): Promise<{ front: Front; pin: string | undefined }> {
  const { dir, host, given, behind, say, signal } = options;
  const [main = 'localhost', ...more] = hostsOf(host).map(bare);
  const others = [...more, hostname(), 'localhost', '127.0.0.1', '::1'];
  const { pin, ...pair } =
    given === undefined ? await ownCertificate(dir, { main, others }, say) : { ...given.pair, pin: undefined };
  const pinnable = (await pinnableCertificates(dir)).filter((one) => one.pin !== pin);
  const front = new Front({ pair, pinnable, behind, say });
  signal.addEventListener('abort', () => front.close());
  if (given !== undefined) watch(given, front, say);
  return { front, pin };
}

function watch(given: GivenCertificate, front: Front, say: (text: string) => void): void {
  const look = async () => {
    try {
      if (await given.look(Date.now())) front.use(given.pair);
    } catch (error) {
      say(`warning: the renewed certificate is not in use: ${textOf(error)}`);
    }
    watch(given, front, say);
  };
  setTimeout(() => void look(), LOOK_EVERY_MS).unref();
}
