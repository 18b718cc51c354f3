/**
 * STATE_DIR/peer.key identifies this node to its peers (X25519, PKCS8 PEM, 0600). It is persistent, so that they still
 * accept an agent that restarts during a coordinator outage.
 */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { join } from 'node:path';
import { readKey } from '../link/index.ts';
import { writeFileDurably } from '../system/index.ts';

const REMEDY =
  'remove it and restart the agent, which generates a new key and announces it to the peers through the coordinator';

/**
 * Reads the key; makes it at the first use.
 * @throws {IdentityError} `too-open` when others may read or write it, `damaged` when it is no X25519 key;
 *   {FileWriteError} when a new one cannot be kept.
 */
export async function loadPeerKey(stateDir: string): Promise<KeyObject> {
  const path = join(stateDir, 'peer.key');
  const key = await readKey(path, 'X25519', REMEDY);
  if (key !== undefined) return key;
  const made = generateKeyPairSync('x25519').privateKey;
  await writeFileDurably(path, made.export({ type: 'pkcs8', format: 'pem' }), 0o600);
  return made;
}
