/**
 * The coordinator's own certificate, in its data directory. Clients pin `tls.key`. `tls.crt` is for browsers and curl, and is issued again when the
 * machine has another address. `tls.key.old` is the key before a rotation: clients that still pin it get it.
 */
import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { readIfThere, writeFileDurably } from '../../../node-agent/system/index.ts';
import { pinOfKey } from '../../../schemas/wire/pin.ts';
import { selfSigned } from './self-signed.ts';

/** A certificate or key cannot be used. The message names the file and the remedy. */
export class CertificateError extends Error {}

/** Both in PEM. */
export interface KeyPair {
  readonly key: string;
  readonly cert: string;
}

export interface OwnCertificate extends KeyPair {
  readonly pin: string;
}

export interface Hosts {
  /** The certificate is issued again if it lacks this one. */
  readonly main: string;
  readonly others: readonly string[];
}

const CURVE = 'prime256v1';
const pemOf = (key: KeyObject) => key.export({ type: 'pkcs8', format: 'pem' }).toString();
const own = (key: KeyObject, cert: string) => ({ key: pemOf(key), cert, pin: pinOfKey(createPublicKey(key)) });

/** Creates the key and certificate if needed. The caller holds the directory's lock. @throws {CertificateError} */
export async function ownCertificate(dir: string, hosts: Hosts, log: (text: string) => void): Promise<OwnCertificate> {
  const [keyFile, certFile] = [join(dir, 'tls.key'), join(dir, 'tls.crt')];
  const stored = await readIfThere(certFile);
  let key = await readKey(keyFile);
  if (key === undefined) {
    key = generateKeyPairSync('ec', { namedCurve: CURVE }).privateKey;
    await writeFileDurably(keyFile, pemOf(key), 0o600);
    if (stored !== undefined)
      log(`made a new ${keyFile}: nodes pin the previous key until \`holdfast node set-url\` gives them the new URL`);
  }
  if (stored !== undefined && fits(stored, key, hosts.main)) return own(key, stored);
  const cert = selfSigned(key, [...new Set([hosts.main, ...hosts.others])]);
  await writeFileDurably(certFile, cert, 0o644);
  if (stored !== undefined) log(`issued ${certFile} again, for ${hosts.main}: copy it again to where it is trusted`);
  return own(key, cert);
}

/** @returns a certificate for each key of the directory that clients may pin. @throws {CertificateError} */
export async function pinnableCertificates(dir: string): Promise<OwnCertificate[]> {
  const keys = await Promise.all(['tls.key', 'tls.key.old'].map((name) => readKey(join(dir, name))));
  return keys.flatMap((key) => (key === undefined ? [] : [own(key, selfSigned(key, ['localhost']))]));
}

async function readKey(file: string): Promise<KeyObject | undefined> {
  const pem = await readIfThere(file);
  if (pem === undefined) return undefined;
  if (((await stat(file)).mode & 0o077) !== 0)
    throw new CertificateError(`${file} can be read by others, who could pose as this coordinator: chmod 600 ${file}`);
  try {
    const key = createPrivateKey(pem);
    if (key.asymmetricKeyDetails?.namedCurve === CURVE) return key;
  } catch {
    // the same advice as for a key of another type
  }
  throw new CertificateError(
    `${file} is not a P-256 private key: restore it from a backup; or remove it for a new one, which nodes do not pin yet. A certificate of your own goes into --cert and --key`,
  );
}

function fits(pem: string, key: KeyObject, host: string): boolean {
  try {
    const cert = new X509Certificate(pem);
    return cert.checkPrivateKey(key) && (isIP(host) === 0 ? cert.checkHost(host) : cert.checkIP(host)) !== undefined;
  } catch {
    // a damaged one is issued again
    return false;
  }
}
