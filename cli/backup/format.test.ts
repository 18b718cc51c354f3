import { deepEqual, equal, ok } from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import type { Backup } from '../../schemas/api/backup.ts';
import { pack, unpack } from './format.ts';

const page = { schema: 'holdfast/copy/v1', version: 8, anew: true, whole: true, next: 'a 0' } as const;
const changes = [{ table: 'event', columns: ['seq', 'detail'], rows: [[1, 'the coordinator’s secret']], gone: [] }];
const backup: Backup = {
  schema: 'holdfast/backup/v1',
  cluster: [{ ...page, changes }],
  webhooks: [{ ...page, version: 0, changes: [] }],
};
const head = { cluster: 'shop', takenAt: '2026-12-01T04:00:00.000Z', writtenBy: '0.1.0' };
const key = Buffer.from('a key of sixteen bytes');
const plain = pack(head, JSON.stringify(backup)).text;
const encrypted = pack(head, JSON.stringify(backup), key).text;

function faultOf(text: string, secret?: Uint8Array) {
  const read = unpack(Buffer.from(text, 'latin1'), secret);
  if (read.ok) deepEqual(read.backup, backup);
  return read.ok ? undefined : read.fault;
}

/** Recomputes the checksum, as deliberate tampering would. */
function withNewChecksum(text: string): string {
  const covered = text.slice(0, text.lastIndexOf('sha256 '));
  return `${covered}sha256 ${createHash('sha256').update(covered).digest('hex')}\n`;
}

test('pack and unpack round-trip, also with CRLF line ends', () => {
  equal(faultOf(plain), undefined);
  equal(faultOf(plain.replaceAll('\n', '\r\n')), undefined);
  equal(faultOf(encrypted, key), undefined);
});

test('a file without a key can be read with base64 and gunzip', () => {
  const body = plain.split('\n').slice(2, -2).join('');
  deepEqual(JSON.parse(gunzipSync(Buffer.from(body, 'base64')).toString()), backup);
});

test('a file cut at any byte is reported as truncated', () => {
  for (let length = 0; length < encrypted.length - 1; length++)
    equal(faultOf(encrypted.slice(0, length), key), 'truncated', `${length} bytes`);
});

test('a change of any byte is refused, and is never blamed on the key', () => {
  for (let at = 0; at < encrypted.length; at++) {
    const fault = faultOf(
      `${encrypted.slice(0, at)}${encrypted[at] === 'A' ? 'B' : 'A'}${encrypted.slice(at + 1)}`,
      key,
    );
    ok(fault === 'altered' || fault === 'foreign' || fault === 'truncated', `byte ${at}: ${fault}`);
  }
  equal(faultOf(`${plain}more\n`), 'altered');
});

test('a key is demanded, checked, and protects the head of the file too', () => {
  equal(faultOf(encrypted), 'key-needed');
  equal(faultOf(encrypted, Buffer.from('another key of sixteen bytes')), 'key-wrong');
  equal(faultOf(withNewChecksum(encrypted.replace('2026-12-01', '2026-12-24')), key), 'key-wrong');
  equal(faultOf(plain, key), 'not-encrypted');
});

test('a newer format, another file and half a copy are refused', () => {
  equal(faultOf(plain.replace('backup 1', 'backup 2')), 'newer');
  equal(faultOf('cluster: shop\n'), 'foreign');
  const half = { ...backup, cluster: [{ ...page, whole: false, changes }] };
  equal(faultOf(pack(head, JSON.stringify(half)).text), 'altered');
});
