import { deepEqual, equal, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EXIT } from '../exit.ts';
import { ran } from '../testing/terminal.ts';
import { queryAgent } from './owns.ts';

const YES = { owns: true, reason: 'running', epoch: 3, expiresInMs: 600_000 };
const NO = { owns: false, reason: 'no-lease' };
const RESPONSE_DELAY_MS = 30;
const NO_NODE = ['--state-dir', '/nonexistent/owns'];

/** An agent that gives these answers in turn, and then hangs. @returns its socket. */
async function agent(t: TestContext, ...answers: (object | 'reset')[]): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'owns-'));
  const path = join(directory, 'owns.sock');
  const server = createServer((_, response) => {
    const answer = answers.shift();
    if (answer === 'reset') response.destroy();
    if (typeof answer !== 'object') return;
    const body = JSON.stringify({ schema: 'holdfast/owns/v1', node: 'alice', group: 'db', ...answer });
    setTimeout(() => response.end(body), RESPONSE_DELAY_MS);
  });
  t.after(() => {
    server.close().closeAllConnections();
    rmSync(directory, { recursive: true });
  });
  await once(server.listen(path), 'listening');
  return path;
}

test('owns waits for an agent that restarts and probes', async (t) => {
  equal((await queryAgent(await agent(t, 'reset', { owns: null, reason: 'probing' }, YES), 'db', 30_000)).owns, true);
});

test('owns discards a yes that has expired in transit', async (t) => {
  equal((await queryAgent(await agent(t, { ...YES, expiresInMs: 1 }, NO), 'db', 30_000)).owns, false);
});

test('a frozen agent and a malformed response are errors, not answers', async (t) => {
  for (const answers of [[], [{ owns: true }], [{ owns: false }]])
    await rejects(queryAgent(await agent(t, ...answers), 'db', 200), { exit: EXIT.unreachable });
});

test('no error of owns exits with 0 or 1', async () => {
  for (const args of [
    [],
    [''],
    ['../db'],
    ['db', 'web'],
    ['db', '--timeout=0s'],
    ['db', '--timeout=soon'],
    ['db', '--cluster=shop'],
    ['db', '--context=shop'],
  ])
    equal((await ran(['owns', ...args, ...NO_NODE])).exit, EXIT.usage, args.join(' '));
  const { exit, out } = await ran(['owns', 'db', '--timeout=200ms', ...NO_NODE]);
  deepEqual([exit, out], [EXIT.unreachable, '']);
});

test('--owns-listen takes an IP address and a port', async () => {
  const exitOf = async (address: string) => (await ran(['agent', '--owns-listen', address, ...NO_NODE])).exit;
  for (const address of ['', '8008', 'localhost:8008', '::1:8008', '127.0.0.1:0', '127.0.0.1:65536'])
    equal(await exitOf(address), EXIT.usage, address);
  for (const address of ['127.0.0.1:8008', '[::1]:8008']) equal(await exitOf(address), EXIT.notSetUp, address);
});
