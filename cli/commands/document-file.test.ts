import { deepEqual, rejects } from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { MAX_BODY_BYTES } from '../../schemas/limits.ts';
import { EXIT } from '../exit.ts';
import { processIo } from '../io.ts';
import { readDocument } from './document-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-document-'));
after(() => rmSync(folder, { recursive: true }));
const file = join(folder, 'shop.yaml');
const io = processIo();
const TEXT = 'cluster: shop\n# Müller\nnodes: [alice]\n';

const read = (name: string, stdin: Uint8Array = new Uint8Array()) =>
  readDocument({ io: { ...io, stdinBytes: () => ReadableStream.from([stdin]) } }, name);
const refused = (name: string, message: RegExp) => rejects(read(name), { exit: EXIT.badConfiguration, message });

for (const [what, bytes] of Object.entries({
  'UTF-8': Buffer.from(`\ufeff${TEXT}`),
  'UTF-16, with the line ends of Windows': Buffer.from(`\ufeff${TEXT.replaceAll('\n', '\r\n')}`, 'utf16le'),
}))
  test(`read in ${what}: a file, standard input, a pipe`, async () => {
    writeFileSync(file, bytes);
    deepEqual(await read(file), { name: file, text: TEXT });
    deepEqual(await read('-', bytes), { name: 'standard input', text: TEXT });
    const pipe = join(folder, 'pipe');
    rmSync(pipe, { force: true });
    execFileSync('mkfifo', [pipe]);
    spawn('cp', [file, pipe]);
    deepEqual(await read(pipe), { name: pipe, text: TEXT });
  });

test('the document is unwrapped from a response of GET config', async () => {
  writeFileSync(file, JSON.stringify({ revision: 3, at: '2026-11-22T09:00:00Z', document: TEXT }));
  deepEqual(await read(file), { name: file, text: TEXT });
});

test('Latin-1 is refused with its line, and never sent with other letters', async () => {
  writeFileSync(file, Buffer.from(TEXT, 'latin1'));
  await refused(
    file,
    /shop\.yaml is not UTF-8 \(line 2\); save it as UTF-8; the configuration in force stays as it is/,
  );
});

test('an oversized file is refused before it is read, a pipe as soon as it exceeds the limit', async () => {
  writeFileSync(file, '');
  truncateSync(file, 1e12);
  await refused(file, /too large \(at most 262144 bytes, not 1000000000000\)/);
  writeFileSync(file, `#${'x'.repeat(MAX_BODY_BYTES)}`);
  await refused(file, /too large \(at most 262144 bytes\)/);
  await refused('/dev/zero', /too large/);
});

test('a missing file is a usage error', () =>
  rejects(read(join(folder, 'shap.yaml')), { exit: EXIT.usage, message: /there is no such file/ }));
