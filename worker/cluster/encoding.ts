/** Bytes and text: random identifiers, comparison of hashes, CRC-32. */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { parseJson } from '../../schemas/json.ts';

const encoder = new TextEncoder();

export function randomHex(bytes: number): string {
  return Array.from(randomBytes(bytes), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

export function utf8(text: string): Uint8Array<ArrayBuffer> {
  return new Uint8Array(encoder.encode(text));
}

/** Compares two hashes in hex, in constant time. */
export function isSameHash(one: string, other: string): boolean {
  const [a, b] = [utf8(one), utf8(other)];
  return a.byteLength === b.byteLength && timingSafeEqual(a, b);
}

/** CRC-32 (IEEE 802.3) of ASCII text, seven digits of base 36: catches a token that was cut or mistyped. */
export function checksum(text: string): string {
  let crc = 0xffffffff;
  for (const byte of encoder.encode(text)) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1;
  }
  return ((crc ^ 0xffffffff) >>> 0).toString(36).padStart(7, '0');
}

/** @returns undefined for invalid JSON. */
export const jsonIn = (body: Uint8Array): unknown => parseJson(new TextDecoder().decode(body));

export const operationId = (): string => `op_${randomHex(8)}`;
