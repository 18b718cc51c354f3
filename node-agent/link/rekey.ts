/**
 * Rotates this node's key. The new key is stored before it is sent, and replaces the old one afterwards. So one of the
 * two files always has the accepted key, and a rerun completes the change. A running agent tries both (transport.ts).
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject, randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { rawPublicKey, rekeyText, signText } from '../../schemas/wire/session.ts';
import { identityFiles } from '../state/index.ts';
import { syncDirectory, writeFileDurably } from '../system/index.ts';
import { type Identity, loadIdentity, readKey, updateNodeFile } from './identity.ts';
import { fieldIn, nonceRefusal, problemText, SignedHttp, type SignedResponse } from './signed-http.ts';

const TIMEOUT_MS = 10_000;

/** The coordinator refused the new key; the node keeps the old one. */
export class RekeyRefused extends Error {
  override name = 'RekeyRefused';
}

/**
 * @returns the new public key, base64url.
 * @throws {RekeyRefused}; IdentityError; FileWriteError; Error when the coordinator cannot be reached.
 */
export async function rekey(stateDir: string): Promise<string> {
  let identity = await loadIdentity(stateDir);
  const { nextKey } = identityFiles(stateDir);
  // First complete an interrupted rekey, so that its delayed requests have no effect. Then create a new key anyway: the
  // earlier one may have been read from disk meanwhile.
  const begun = await readKey(nextKey);
  if (begun !== undefined) identity = await change(stateDir, identity, begun);
  const pem = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  await writeFileDurably(nextKey, pem, 0o600);
  return rawPublicKey((await change(stateDir, identity, createPrivateKey(pem))).key);
}

/** @param next the new key, already on disk. @returns the identity with that key. */
async function change(stateDir: string, identity: Identity, next: KeyObject): Promise<Identity> {
  const files = identityFiles(stateDir);
  const publicKey = rawPublicKey(next);
  const trust = async (clusterKey: string) => {
    await updateNodeFile(stateDir, { clusterKey });
    return true;
  };
  let answer = await askForKey(identity, next, trust);
  // an earlier try may have succeeded and only its answer got lost
  if (answer.code === 'signature-invalid') answer = await askForKey({ ...identity, key: next }, next, trust);
  if (answer.status !== 200) throw new RekeyRefused(problemText(answer));
  if (!answer.authentic || fieldIn(answer.body, 'publicKey') !== publicKey)
    throw new RekeyRefused(`the server at ${identity.url} does not have the key of this cluster`);
  // written, not renamed: another `rekey` may have put its own key there meanwhile
  await writeFileDurably(files.key, next.export({ type: 'pkcs8', format: 'pem' }), 0o600);
  const left = await readKey(files.nextKey);
  if (left !== undefined && rawPublicKey(left) === publicKey) {
    await rm(files.nextKey, { force: true });
    await syncDirectory(stateDir);
  }
  return { ...identity, key: next };
}

/**
 * Sends the new key in a request that the identity's present key signs.
 * @param trust as for {@link SignedHttp}.
 */
export async function askForKey(
  identity: Identity,
  next: KeyObject,
  trust: (clusterKey: string) => Promise<boolean>,
): Promise<SignedResponse> {
  const { cluster, node } = identity;
  const http = new SignedHttp(identity, `rekey-${randomUUID()}`, trust);
  try {
    const publicKey = rawPublicKey(next);
    const proof = signText(next, rekeyText(cluster, node, publicKey));
    return await http.post('rekey', JSON.stringify({ publicKey, proof }), TIMEOUT_MS).catch(nonceRefusal);
  } finally {
    http.close();
  }
}
