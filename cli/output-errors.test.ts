/** The CLI as a process whose standard output cannot be written. */
import { deepEqual, match } from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type Stub, stubCoordinator } from './testing/terminal.ts';

const at = '2026-11-22T09:00:00.000Z';
const token = { id: '0123456789ab', name: 'ci', role: 'viewer', groups: null, createdAt: at, expiresAt: at };
const event = { kind: 'group.running', severity: 'info', at, group: 'web', node: 'alice', epoch: 1, detail: '' };

let stub: Stub;
let seq = 0;
before(async () => {
  const base = '/v1/clusters/shop';
  stub = await stubCoordinator((question) => {
    if (question === `POST ${base}/tokens`)
      return { status: 201, body: { schema: 'holdfast/access-token-created/v1', token, secret: 'hfa1_x' } };
    if (question === `GET ${base}/config`) return { body: { revision: 1, at, document: 'cluster: shop\n' } };
    if (question.startsWith(`GET ${base}/events`))
      return { body: { schema: 'holdfast/events/v1', events: [{ seq: ++seq, ...event }], next: seq } };
    return undefined;
  });
});
after(() => stub.close());

function holdfast(line: string, stdout: 'pipe' | number): ChildProcess {
  const args = [join(import.meta.dirname, './main.ts'), ...line.split(' ')];
  return spawn(process.execPath, args, { env: { ...process.env, ...stub.env }, stdio: ['ignore', stdout, 'pipe'] });
}

async function ended(child: ChildProcess): Promise<{ code: unknown; err: string }> {
  let err = '';
  child.stderr?.setEncoding('utf8').on('data', (text) => {
    err += text;
  });
  const [code] = await once(child, 'close');
  return { code, err };
}

const full = () => {
  const disk = openSync('/dev/full', 'w');
  return { disk, end: () => closeSync(disk) };
};

describe('a full disk', () => {
  const lines: Readonly<Record<string, RegExp>> = {
    'token create ci':
      /^Error: the output could not be written: no space left on device.*\nNext: the token is lost: holdfast token revoke 0123456789ab, and create another\n$/,
    'token create ci --json': /\nNext: the token is lost/,
    'config get': /^Error: the output could not be written: no space left on device.*\n$/,
    '--version': /no space left on device/,
  };
  for (const [line, expected] of Object.entries(lines))
    test(`is reported by ${line}`, async () => {
      const { disk, end } = full();
      const { code, err } = await ended(holdfast(line, disk));
      end();
      match(err, expected);
      deepEqual(code, 74);
    });
});

test('a pipe without a reader is reported if a token is lost', async () => {
  const child = holdfast('token create ci', 'pipe');
  child.stdout?.destroy();
  const { code, err } = await ended(child);
  match(err, /could not be written: broken pipe.*\nNext: the token is lost/);
  deepEqual(code, 74);
});

test('a reader that closes the pipe causes no error', async () => {
  const child = holdfast('events --follow', 'pipe');
  child.stdout?.once('data', () => child.stdout?.destroy());
  deepEqual(await ended(child), { code: 0, err: '' });
});
