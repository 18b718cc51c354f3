/**
 * The file of a backup. It is text, so that it survives every pipe and store:
 *
 *     holdfast-backup 1
 *     {"cluster":"shop","takenAt":"…","writtenBy":"0.1.0","encryption":{"salt":"…","iv":"…"}}
 *     the gzipped JSON of schemas/api/backup.ts, in lines of base64
 *     sha256 HEX
 *
 * The checksum covers the preceding lines and needs no key, which distinguishes damage from a wrong key. `encryption`
 * means AES-256-GCM with a key from scrypt. The tag follows the ciphertext, and also authenticates the first two lines.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes, scryptSync } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import * as z from 'zod';
import { parseJson } from '../../node-agent/system/index.ts';
import { type Backup, backupSchema } from '../../schemas/api/backup.ts';
import { nameSchema } from '../../schemas/names.ts';

export const MAGIC = 'holdfast-backup ';
const FORMAT = 1;
/** Changing these values requires a new FORMAT. */
const CIPHER = 'aes-256-gcm';
const SCRYPT = { N: 2 ** 16, r: 8, p: 1, maxmem: 128 * 1024 * 1024 };
const BYTES = { key: 32, salt: 16, iv: 12, tag: 16 };
/** More than a cluster can store; it bounds the memory that a file can claim. */
export const MAX_UNPACKED_BYTES = 400_000_000;

const headSchema = z.object({
  cluster: nameSchema,
  takenAt: z.iso.datetime(),
  /** The version of the command. */
  writtenBy: z.string(),
  encryption: z.object({ salt: z.hex().length(2 * BYTES.salt), iv: z.hex().length(2 * BYTES.iv) }).optional(),
});
export type Head = z.infer<typeof headSchema>;

export type Fault = 'foreign' | 'newer' | 'truncated' | 'altered' | 'key-needed' | 'key-wrong' | 'not-encrypted';

export type Unpacked =
  | { readonly ok: true; readonly head: Head; readonly backup: Backup; readonly sha256: string }
  | { readonly ok: false; readonly fault: Fault };

const sha256Of = (text: string) => createHash('sha256').update(text, 'latin1').digest('hex');
const keyOf = (secret: Uint8Array, salt: Uint8Array) => scryptSync(secret, salt, BYTES.key, SCRYPT);

/** Encodes a backup's JSON as a file, encrypted if `secret` is given. The text ends with a line break. */
export function pack(head: Omit<Head, 'encryption'>, json: string, secret?: Uint8Array) {
  const [salt, iv] = [randomBytes(BYTES.salt), randomBytes(BYTES.iv)];
  const encryption = secret === undefined ? undefined : { salt: salt.toString('hex'), iv: iv.toString('hex') };
  const top = `${MAGIC}${FORMAT}\n${JSON.stringify({ ...head, encryption })}\n`;
  let body: Buffer = gzipSync(json);
  if (secret !== undefined) {
    const cipher = createCipheriv(CIPHER, keyOf(secret, salt), iv).setAAD(Buffer.from(top));
    body = Buffer.concat([cipher.update(body), cipher.final(), cipher.getAuthTag()]);
  }
  const covered = top + body.toString('base64').replaceAll(/.{1,76}/g, '$&\n');
  const sha256 = sha256Of(covered);
  return { text: `${covered}sha256 ${sha256}\n`, sha256 };
}

/** A transfer as text may have changed the ends of lines, and put a byte order mark first. */
const textOf = (file: Buffer) =>
  file
    .toString('latin1')
    .replace(/^\xef\xbb\xbf/, '')
    .replaceAll('\r\n', '\n');

export const beginsAsBackup = (head: Buffer): boolean => textOf(head).startsWith(MAGIC);

export function unpack(file: Buffer, secret?: Uint8Array): Unpacked {
  const refused = (fault: Fault) => ({ ok: false, fault }) as const;
  const text = textOf(file);
  if (!text.startsWith(MAGIC)) return refused(MAGIC.startsWith(text) ? 'truncated' : 'foreign');
  if (Number.parseInt(text.slice(MAGIC.length, MAGIC.length + 9), 10) > FORMAT) return refused('newer');
  const end = text.lastIndexOf('\nsha256 ') + 1;
  const sha256 = text.slice(end + 'sha256 '.length).trimEnd();
  if (end === 0 || sha256.length < 64) return refused('truncated');
  if (sha256 !== sha256Of(text.slice(0, end))) return refused('altered');
  const [first = '', second = ''] = text.split('\n', 2);
  const top = `${first}\n${second}\n`;
  const head = headSchema.safeParse(parseJson(second)).data;
  if (head === undefined) return refused('altered');
  let body: Buffer | undefined = Buffer.from(text.slice(top.length, end), 'base64');
  // a caller with a key expects authentication, and anybody can forge an unencrypted file
  if (head.encryption === undefined && secret !== undefined) return refused('not-encrypted');
  if (head.encryption !== undefined) {
    if (secret === undefined) return refused('key-needed');
    body = decrypted(body, top, secret, head.encryption);
    if (body === undefined) return refused('key-wrong');
  }
  const backup = backupSchema.safeParse(contentsOf(body)).data;
  return backup === undefined ? refused('altered') : { ok: true, head, backup, sha256 };
}

/** @returns undefined if authentication fails. */
function decrypted(body: Buffer, top: string, secret: Uint8Array, { salt, iv }: NonNullable<Head['encryption']>) {
  const key = keyOf(secret, Buffer.from(salt, 'hex'));
  const decipher = createDecipheriv(CIPHER, key, Buffer.from(iv, 'hex'), { authTagLength: BYTES.tag });
  try {
    decipher.setAAD(Buffer.from(top, 'latin1')).setAuthTag(body.subarray(-BYTES.tag));
    return Buffer.concat([decipher.update(body.subarray(0, -BYTES.tag)), decipher.final()]);
  } catch {
    return undefined;
  }
}

/** @returns undefined unless the body is gzipped JSON. */
function contentsOf(body: Buffer): unknown {
  try {
    return parseJson(gunzipSync(body, { maxOutputLength: MAX_UNPACKED_BYTES }).toString());
  } catch {
    return undefined;
  }
}
