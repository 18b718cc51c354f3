/** Writes a self-signed X.509 certificate (RFC 5280). Node reads certificates, and has nothing that makes one. */
import { createPublicKey, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto';
import ipaddr from 'ipaddr.js';

const TAG = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
} as const;

/** Object identifiers, encoded. */
const OID = {
  ecdsaWithSha256: '2a8648ce3d040302',
  commonName: '550403',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
} as const;

export interface Validity {
  readonly from: Date;
  readonly to: Date;
}

/** Valid by every clock. The end is RFC 5280's for "no expiration". */
const ALWAYS: Validity = { from: new Date(0), to: new Date('9999-12-31T23:59:59Z') };

/**
 * @param key a private key on P-256.
 * @param hosts names, and addresses without brackets.
 * @returns the certificate in PEM. It is not a CA, so trusting it trusts only this server.
 */
export function selfSigned(key: KeyObject, hosts: readonly string[], { from, to }: Validity = ALWAYS): string {
  // Browsers refuse two certificates with the same issuer and serial number. The first byte keeps the number positive.
  const serial = Buffer.concat([Buffer.of(1), randomBytes(15)]);
  const commonName = Buffer.from(`Holdfast coordinator ${serial.toString('hex', 1, 5)}`);
  const name = sequence(der(TAG.set, sequence(oid('commonName'), der(TAG.utf8String, commonName))));
  const algorithm = sequence(oid('ecdsaWithSha256'));
  const signed = sequence(
    der(TAG.version, der(TAG.integer, Buffer.of(2))),
    der(TAG.integer, serial),
    algorithm,
    name,
    sequence(time(from), time(to)),
    name,
    createPublicKey(key).export({ type: 'spki', format: 'der' }),
    der(
      TAG.extensions,
      sequence(
        extension('basicConstraints', sequence()),
        extension('extendedKeyUsage', sequence(oid('serverAuth'))),
        extension('subjectAltName', sequence(...hosts.map(alternativeName))),
      ),
    ),
  );
  const signature = der(TAG.bitString, Buffer.of(0), sign('sha256', signed, key));
  return new X509Certificate(sequence(signed, algorithm, signature)).toString();
}

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const contents = Buffer.concat(parts);
  const size = contents.length;
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Buffer.of(tag, ...length), contents]);
}

const sequence = (...parts: readonly Buffer[]) => der(TAG.sequence, ...parts);
const oid = (name: keyof typeof OID) => der(TAG.objectId, Buffer.from(OID[name], 'hex'));
const extension = (name: keyof typeof OID, value: Buffer) => sequence(oid(name), der(TAG.octetString, value));

function alternativeName(host: string): Buffer {
  if (!ipaddr.isValid(host)) return der(TAG.dnsName, Buffer.from(host));
  return der(TAG.ipAddress, Buffer.from(ipaddr.parse(host).toByteArray()));
}

function time(date: Date): Buffer {
  const text = date.toISOString().replace(/[-:T]|\.\d+/g, '');
  return date.getUTCFullYear() < 2050
    ? der(TAG.utcTime, Buffer.from(text.slice(2)))
    : der(TAG.generalizedTime, Buffer.from(text));
}
