import { equal, ok, rejects } from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { customTiming } from '../../schemas/lease-timing.ts';
import { rawPublicKey } from '../../schemas/wire/session.ts';
import { joinCluster } from '../link/identity.ts';
import { joinRequest } from '../link/testing/join.ts';
import { bootMs } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { runAgent } from './index.ts';
import { CONFIG, setUpAgent } from './testing/loop.ts';

test('an agent whose guard does not start exits and closes its socket', async (t) => {
  const stateDir = await mkdtemp(join(tmpdir(), 'hf-start-'));
  t.after(() => rm(stateDir, { recursive: true }));
  await joinCluster(joinRequest(stateDir, { reset: { text: '', chosen: false } }));
  await rejects(runAgent({ stateDir, guardPath: '/bin/false', reset: { kind: 'none' } }), /cannot start the guard/);
  equal(existsSync(join(stateDir, 'agent.sock')), false);
});

test('a stopping agent first renews its leases, so that the next one has time to start', async (t) => {
  const { guard, coordinator, start } = await setUpAgent(t);
  const loop = await start();
  await until('the group runs', () => coordinator.last?.leases[0]?.voters === 1);
  // no renewal is due during this test
  coordinator.changes = () => ({ renewInMs: 60_000 });
  const isQuiet = () => bootMs() >= (coordinator.last?.sentMs ?? Number.POSITIVE_INFINITY) + 100;
  await until('the agent has stopped renewing', isQuiet);
  const stoppedMs = bootMs();
  await loop.leaveRenewed();
  const [, , , deadlineMs] = guard.asked('pet').at(-1)?.split(' ') ?? [];
  ok(Number(deadlineMs) >= stoppedMs + CONFIG.timing.leaseMs - 20, `${deadlineMs} is ${stoppedMs} and a lease`);
});

test('an agent that starts with a lease asks the voters before any answer of the coordinator', async (t) => {
  const { dir, guard, coordinator, start } = await setUpAgent(t);
  coordinator.end();
  const voter = createSocket('udp4').bind(0, '127.0.0.1');
  t.after(() => voter.close());
  await once(voter, 'listening');
  let isAsked = false;
  voter.on('message', () => {
    isAsked = true;
  });
  const key = rawPublicKey(generateKeyPairSync('x25519').privateKey);
  const list = [{ node: 'bob', addresses: ['127.0.0.1'], port: voter.address().port, key }];
  writeFileSync(join(dir, 'peers.json'), JSON.stringify({ version: 'v1', list }));
  // so that nothing else is due for longer than this test waits
  const timing = customTiming(120_000, 30_000);
  writeFileSync(join(dir, 'config.json'), JSON.stringify({ ...CONFIG, timing }));
  const deadline = bootMs() + timing.leaseMs;
  guard.state = ['incarnation alice-7', `group db 4 ${deadline} ${deadline - timing.stopMs} armed 2:alice,bob`];
  await start();
  await until('bob is asked', () => isAsked, 10_000);
});
