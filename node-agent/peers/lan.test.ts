import { deepEqual, equal, match } from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { StateFile } from '../state/state-file.ts';
import { FakeClock } from '../system/testing/clock.ts';
import { until } from '../system/testing/system.ts';
import { loadPeerKey } from './key.ts';
import { Lan } from './lan.ts';

test('a busy port is retried and logged once; until it is free the node has no endpoint', async (t) => {
  const stateDir = mkdtempSync(join(tmpdir(), 'hf-lan-'));
  t.after(() => rmSync(stateDir, { recursive: true, force: true }));
  const taker = createSocket('udp4').bind(0, '127.0.0.1');
  await once(taker, 'listening');
  const { port } = taker.address();
  const lines: string[] = [];
  const log = { info: (line: string) => lines.push(line), warn: (line: string) => lines.push(line) };
  const lan = new Lan({
    node: 'alice',
    cluster: 'lab',
    incarnation: 'alice-1',
    key: await loadPeerKey(stateDir),
    listen: { address: '127.0.0.1', port },
    files: new StateFile(stateDir),
    log,
    virtualAddresses: () => new Set(),
    onAsk: () => undefined,
    onAnswer: () => undefined,
    onWhere: () => undefined,
    onThere: () => undefined,
    listenAgainMs: 20,
  });
  t.after(() => lan.close());
  await lan.start();
  equal(lan.endpoint(), null);
  match(lines.join(), /no promises: .*another process has it.*retrying/);
  await new Promise((resolve) => setTimeout(resolve, 100)); // five tries: what must not happen has no condition to wait for
  equal(lines.length, 1, 'the same line is not logged again');
  taker.close();
  const endpoint = await until('it listens', () => lan.endpoint() ?? undefined);
  equal(endpoint.port, port);
  match(lines.at(-1) ?? '', /listens for the other nodes now/);
});

test('a list of peers counts once it is on disk, and a failing disk is reported once', async () => {
  const warnings = [];
  const used = [];
  let isFull = true;
  const lan = new Lan({
    files: { savePeers: () => (isFull ? Promise.reject(new Error('no space')) : Promise.resolve()) },
    log: { warn: (line) => warnings.push(line) },
    socket: () => ({ setPeers: (list) => used.push(list) }),
  });
  const peers = { version: 'v2', list: [{ node: 'bob' }] };
  await lan.learn(peers);
  await lan.learn(peers);
  deepEqual([lan.version, used, warnings], [null, [], ['the list of peers was not saved: no space']]);
  isFull = false;
  await lan.learn(peers);
  deepEqual([lan.version, used], ['v2', [peers.list]]);
});

test('contact is assumed until the agent has listened long enough', async () => {
  const clock = new FakeClock();
  const lastContact = new Map<string, number>();
  const socket = () => ({ start: () => undefined, lastContactAt: (node) => lastContact.get(node) });
  const lan = new Lan({ clock, files: { peers: () => undefined }, socket });
  await clock.pass(5_000);
  await lan.start();
  lastContact.set('bob', clock.bootMs() + 500);
  for (const expected of [['bob', 'carol'], ['bob'], []]) {
    await clock.pass(600);
    deepEqual(
      ['bob', 'carol'].filter((node) => lan.hasContact(node, 1_000)),
      expected,
    );
  }
});
