/** Rotation of a node's key, against a real coordinator. */
import { deepEqual, equal, match, notEqual, rejects } from 'node:assert/strict';
import { chmod, copyFile, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { rawPublicKey } from '../../schemas/wire/session.ts';
import { type Coordinator, startCoordinator } from '../../test/coordinator/harness.ts';
import { identityFiles } from '../state/paths.ts';
import { type Identity, joinCluster, loadIdentity, nodeKeys, saveNodeFile, updateNodeFile } from './identity.ts';
import { membership } from './membership.ts';
import { rekey } from './rekey.ts';
import { SignedHttp } from './signed-http.ts';
import { joinRequest } from './testing/join.ts';

let coordinator: Coordinator;
let directory: string;
let stateDir: string;
let node = 'n0';
before(async () => {
  coordinator = await startCoordinator();
  await coordinator.createCluster('shop');
  directory = await mkdtemp(join(tmpdir(), 'holdfast-rekey-'));
});
after(async () => {
  await coordinator.close();
  await rm(directory, { recursive: true });
});

/** A node that has joined. */
beforeEach(async () => {
  node = `n${Number(node.slice(1)) + 1}`;
  stateDir = join(directory, node);
  const { body } = await coordinator.admin('POST', `/v1/clusters/shop/nodes/${node}/token`);
  const url = `${coordinator.origin}/`;
  const enrol = async (enrolment: object) => {
    const response = await fetch(`${url}v1/clusters/shop/agent/enrol`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(enrolment),
    });
    return (await response.json()) as { history: string; clusterKey: string; signature: string };
  };
  await joinCluster(joinRequest(stateDir, { url, node, token: body.token, enrol }));
});

/** The coordinator's response to a request signed by this identity. */
async function responseTo(identity: Identity): Promise<string> {
  const http = new SignedHttp(identity, 'i1', async () => false);
  const { status, code, authentic } = await http.post('report', '{}', 60_000);
  http.close();
  equal(authentic, true);
  // the body is not a report, which is only noticed if the signature is valid
  return code ?? String(status);
}

const key = async () => rawPublicKey((await loadIdentity(stateDir)).key);

test('the new key replaces the old one on both sides', async () => {
  const before_ = await loadIdentity(stateDir);
  equal(await responseTo(before_), 'malformed-body');
  const publicKey = await rekey(stateDir);
  equal(await key(), publicKey);
  notEqual(publicKey, rawPublicKey(before_.key));
  equal(await responseTo(await loadIdentity(stateDir)), 'malformed-body');
  equal(await responseTo(before_), 'signature-invalid');
  const files = await readdir(stateDir);
  equal(files.includes('node.key.next'), false, files.join(' '));
  notEqual(await rekey(stateDir), publicKey, 'and again');
});

test('a rekey interrupted after the coordinator accepted the key leaves both keys, and a retry completes it', async () => {
  const files = identityFiles(stateDir);
  const old = await readFile(files.key, 'utf8');
  await rekey(stateDir);
  // as if it had ended before the last step
  await copyFile(files.key, files.nextKey);
  await chmod(files.nextKey, 0o600);
  const { writeFileDurably } = await import('../system/index.ts');
  await writeFileDurably(files.key, old, 0o600);
  equal(await responseTo(await loadIdentity(stateDir)), 'signature-invalid');
  const known = await nodeKeys(stateDir);
  deepEqual(await Promise.all(known.map(async (one) => responseTo({ ...(await loadIdentity(stateDir)), key: one }))), [
    'signature-invalid',
    'malformed-body',
  ]);
  const publicKey = await rekey(stateDir);
  equal(known.map(rawPublicKey).includes(publicKey), false, 'whoever has read the disk meanwhile has those two');
  equal((await readdir(stateDir)).includes('node.key.next'), false);
  equal(await responseTo(await loadIdentity(stateDir)), 'malformed-body');
});

test('concurrent rekeys leave only the key that the coordinator has', async () => {
  const done = await Promise.allSettled([1, 2, 3].map(() => rekey(stateDir)));
  equal(
    done.some(({ status }) => status === 'fulfilled'),
    true,
  );
  await rekey(stateDir);
  equal(await responseTo(await loadIdentity(stateDir)), 'malformed-body');
});

test('a node that was off during two rotations of the cluster key catches up by itself', async () => {
  const before_ = (await loadIdentity(stateDir)).clusterKey;
  for (let i = 0; i < 2; i++) await coordinator.admin('POST', '/v1/clusters/shop/keys/rotate');
  await rekey(stateDir);
  const { keys } = (await coordinator.admin('GET', '/v1/clusters/shop/keys')).body;
  const { clusterKey } = await loadIdentity(stateDir);
  equal(clusterKey, keys[0].publicKey);
  notEqual(clusterKey, before_);
  equal(await responseTo(await loadIdentity(stateDir)), 'malformed-body');
});

test('the old key stays if the coordinator is unreachable or the node was removed', async () => {
  const before_ = await key();
  await coordinator.admin('DELETE', `/v1/clusters/shop/nodes/${node}?force=1`);
  await rejects(rekey(stateDir), (error: Error) => {
    match(error.message, /is not a member of this cluster/);
    return true;
  });
  equal(await key(), before_);
});

test('a node can check its membership without side effects', async () => {
  const before_ = await key();
  deepEqual(await membership(stateDir), { is: 'member' });
  await coordinator.admin('POST', '/v1/clusters/shop/keys/rotate');
  const file = await readFile(identityFiles(stateDir).node, 'utf8');
  deepEqual(await membership(stateDir), { is: 'member' });
  equal(await readFile(identityFiles(stateDir).node, 'utf8'), file);
  equal(await key(), before_);
  const old = await readFile(identityFiles(stateDir).key);
  await rekey(stateDir);
  const { writeFileDurably } = await import('../system/index.ts');
  await writeFileDurably(identityFiles(stateDir).key, old.toString(), 0o600);
  deepEqual(await membership(stateDir), { is: 'replaced' });
  await coordinator.admin('DELETE', `/v1/clusters/shop/nodes/${node}?force=1`);
  deepEqual(await membership(stateDir), { is: 'removed' });
  await updateNodeFile(stateDir, { clusterKey: before_ });
  deepEqual(await membership(stateDir), { is: 'stranger' });
  await saveNodeFile(stateDir, { ...(await loadIdentity(stateDir)), cluster: 'gone' });
  equal((await membership(stateDir)).is, 'unknown');
});
