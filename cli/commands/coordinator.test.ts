/** `coordinator adopt` on a node without an agent, against a real coordinator. */
import { equal, match } from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { joinCluster, readNodeFile, updateNodeFile } from '../../node-agent/link/identity.ts';
import { joinRequest } from '../../node-agent/link/testing/join.ts';
import { identityFiles, StateFile } from '../../node-agent/state/index.ts';
import type { RecoverySnapshot } from '../../schemas/wire/recovery-snapshot.ts';
import { rawPublicKey } from '../../schemas/wire/session.ts';
import { ADMIN_TOKEN, type Coordinator, documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import { TestNode } from '../../test/coordinator/node.ts';
import { ran } from '../testing/terminal.ts';

/** Nothing listens there. */
const LOST = 'http://127.0.0.1:1/';
let coordinator: Coordinator;
let stateDir: string;
let tokenFile: string;
before(async () => {
  coordinator = await startCoordinator();
  stateDir = await mkdtemp(join(tmpdir(), 'holdfast-adopt-'));
  tokenFile = join(stateDir, 'admin.token');
  await writeFile(tokenFile, ADMIN_TOKEN, { mode: 0o600 });
});
after(async () => {
  await coordinator.close();
  await rm(stateDir, { recursive: true });
});

const adopt = (url: string, ...more: string[]) =>
  ran(['coordinator', 'adopt', url, '--state-dir', stateDir, '--token-file', tokenFile, '--wait', '0s', ...more], {});

test('a machine without a recovery snapshot gets advice', async () => {
  const none = await adopt(coordinator.origin);
  equal(none.exit, 78);
  match(none.err, /not a node of a cluster/);
  await joinCluster(joinRequest(stateDir, { url: LOST }));
  const nothing = await adopt(coordinator.origin);
  equal(nothing.exit, 1);
  match(nothing.err, /no recovery snapshot/);
});

test('a node uploads its recovery snapshot and switches to the new coordinator', async () => {
  const publicKey = rawPublicKey(createPrivateKey(await readFile(identityFiles(stateDir).key)));
  const bob = await TestNode.make(coordinator.origin, 'shop', 'bob');
  const snapshot: RecoverySnapshot = {
    version: '1.1.0123456789abcdef',
    cluster: 'shop',
    history: 'h1',
    revision: 3,
    tokens: [],
    webhooks: true,
    document: documentOf('shop', ['alice', 'bob']),
    nodes: [
      { name: 'alice', publicKey, mode: 'ready' },
      { name: 'bob', publicKey: bob.publicKey, mode: 'ready' },
    ],
    groups: [{ name: 'web', desired: 'started' }],
  };
  await new StateFile(stateDir).saveSnapshot(snapshot);
  const { exit, out, err } = await adopt(coordinator.origin);
  equal(exit, 75, err);
  equal(out, '');
  match(err, /has cluster shop now: revision 3, 1 group, 2 nodes, 0 tokens/);
  match(err, /WEBHOOKS ARE GONE/);
  match(err, /alice, bob do not follow yet/);
  equal((await readNodeFile(stateDir))?.url, `${coordinator.origin}/`, 'for the agent that starts next');
  const again = await adopt(`${coordinator.origin}/shop`, '--json');
  equal(again.exit, 75);
  equal(JSON.parse(again.out).missing.length, 2);

  bob.clusterKey = (await readNodeFile(stateDir))?.clusterKey;
  await bob.signedPost('report', bob.report({ history: 'h1', spare: '1.9000.fedcba9876543210' }));
  const newer = await adopt(coordinator.origin);
  equal(newer.exit, 75);
  match(newer.err, /bob has a newer recovery snapshot.*run the same command on bob/s);
});

test('adopt is refused for another cluster, while the old coordinator is reachable, and for a loopback address', async () => {
  const another = await adopt('http://127.0.0.1:2', '--cluster', 'depot');
  equal(another.exit, 64);
  match(another.err, /a node of shop, not of depot/);
  const reachable = await adopt('http://127.0.0.1:2');
  equal(reachable.exit, 1);
  match(reachable.err, /still answers this node[\s\S]*first disable the old coordinator/);
  await updateNodeFile(stateDir, { url: 'http://192.0.2.1:8443/' });
  const local = await adopt('http://localhost:8443');
  equal(local.exit, 64);
  match(local.err, /would look for the coordinator at localhost too/);
});
