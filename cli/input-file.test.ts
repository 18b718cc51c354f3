/** Gives the wrong file to every option, argument and variable that takes a path. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Command } from 'commander';
import { pack } from './backup/format.ts';
import { placeOf, sourceOf } from './completion/values.ts';
import { EXIT } from './exit.ts';
import { processIo } from './io.ts';
import { GivenCertificate } from './machine/tls/given-certificate.ts';
import { buildProgram } from './program.ts';
import { type Machine, ran, stubCoordinator } from './testing/terminal.ts';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-input-'));
const stub = await stubCoordinator(() => undefined);
after(async () => {
  await stub.close();
  rmSync(folder, { recursive: true });
});

/** Below the limit of backups and audit exports, so that only its first bytes reveal the mistake. */
const image = join(folder, 'disk.img');
writeFileSync(image, '');
truncateSync(image, 350e6);
const WRONG = [image, '/dev/zero', folder, join(image, 'below')];

function* endlessLog() {
  const lines = Buffer.from('{"level":"info"}\n'.repeat(4_000));
  for (;;) yield lines;
}

/** Command lines by the place that takes FILE. */
const LINES: Readonly<Record<string, readonly string[]>> = {
  '--token-file': [
    'whoami --token-file FILE',
    'join URL --cluster shop --name alice --state-dir DIR --token-file FILE',
    'serve --listen 127.0.0.1:0 --data DIR --standby-of URL --token-file FILE',
  ],
  'simulate --document': ['simulate --document FILE'],
  'doctor --document': ['doctor --name alice --state-dir DIR --document FILE'],
  'validate <file>': ['validate FILE', 'validate --policy FILE'],
  'plan <file>': ['plan FILE'],
  'apply <file>': ['apply FILE'],
  'import <file>': ['import FILE'],
  'import --node': ['import --node alice=FILE'],
  'webhook create --key-file': ['webhook create URL --key-file FILE'],
  'cluster backup --key-file': ['cluster backup DIR --key-file FILE'],
  'cluster restore <file>': ['cluster restore FILE'],
  'cluster restore --key-file': ['cluster restore DIR --key-file FILE'],
  'audit verify <file>': ['audit verify FILE'],
};
const TESTED_BELOW = ['serve --cert', 'serve --key', 'cluster backup <file>'];
const NEVER_READ = ['agent --watchdog', 'join --watchdog'];

function filePlaces(command: Command): string[] {
  const own = [...command.options, ...command.registeredArguments].filter(
    (one) => sourceOf(command, one)?.kind === 'files' || /file|path/.test('flags' in one ? one.flags : one.name()),
  );
  const names = own.map((one) => placeOf(command, one, one.name()).replace('holdfast ', ''));
  return [...names, ...command.commands.flatMap(filePlaces)];
}

async function refuses(line: string, file: string, machine: Machine = {}): Promise<void> {
  const args = line
    .split(' ')
    .map((word) => ({ URL: stub.url, DIR: join(folder, 'absent') })[word] ?? word.replace('FILE', file));
  const peakKb = process.resourceUsage().maxRSS;
  const { exit, err } = await ran(args, { stdin: endlessLog, ...machine, env: { ...stub.env, ...machine.env } });
  ok(exit !== EXIT.ok && err.includes(file === '-' ? 'standard input' : file), err);
  match(err, /^Error: .*\nNext: .*\n$/);
  ok(process.resourceUsage().maxRSS - peakKb < 100_000, `${file} was read into memory`);
}

test('every option and argument that takes a file is listed here', () => {
  deepEqual(
    filePlaces(buildProgram(processIo())).sort(),
    [...Object.keys(LINES), ...TESTED_BELOW, ...NEVER_READ].sort(),
  );
});

for (const line of Object.values(LINES).flat())
  test(`a wrong file is refused unread: ${line}`, async () => {
    for (const file of [...WRONG, '-']) await refuses(line, file);
  });

test('a wrong file is refused as HOLDFAST_TOKEN_FILE and as the saved context', async () => {
  for (const file of WRONG) await refuses('whoami', file, { env: { HOLDFAST_TOKEN: '', HOLDFAST_TOKEN_FILE: file } });
  const context = join(folder, 'holdfast/context.json');
  mkdirSync(join(folder, 'holdfast'));
  symlinkSync(image, context);
  await refuses('whoami', context, { env: { XDG_CONFIG_HOME: folder } });
});

test('a wrong file is refused as a certificate and as its key', async () => {
  for (const file of WRONG)
    for (const part of ['cert', 'key'])
      await rejects(
        GivenCertificate.read({ cert: '/dev/null', key: '/dev/null', [part]: file }, () => {}),
        /name a PEM file/,
      );
});

test('a wrong file is refused as the target of a backup, and in place of a directory', async () => {
  for (const line of ['cluster backup FILE', 'status --state-dir FILE', 'coordinator url --data FILE'])
    await refuses(line, image);
});

test('a long backup is read to its end, also with a byte order mark', async () => {
  const head = { cluster: 'shop', takenAt: '2026-11-22T09:00:00Z', writtenBy: '0.2.0' };
  const { text } = pack(head, randomBytes(400_000).toString('hex'), randomBytes(16));
  match((await ran(['cluster', 'restore', '-'], { env: stub.env, stdin: `\ufeff${text}` })).err, /is encrypted/);
});

test('a long audit export is read to its end, also in UTF-16', async () => {
  const unset = {
    prev: null,
    ends: null,
    before: null,
    status: null,
    problem: null,
    reason: null,
    after: null,
    hash: null,
  };
  const line = JSON.stringify({
    seq: 1,
    at: '2026-11-22T09:00:00Z',
    who: 'tom',
    role: 'admin',
    what: 'stop',
    ...unset,
  });
  const stdin = Buffer.from(`\ufeff${`${line}\r\n`.repeat(2_000)}`, 'utf16le');
  equal(JSON.parse((await ran(['audit', 'verify', '-', '--offline', '--json'], { stdin })).out).lines, 2_000);
});
