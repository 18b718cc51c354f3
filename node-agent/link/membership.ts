/** Checks whether the coordinator still accepts this node's identity. For `join` and `doctor`; needs no agent. */

import { cloudflareErrorIn } from '../../schemas/cloudflare-errors.ts';
import { textOf, unreachableBecause } from '../system/index.ts';
import { type Identity, loadIdentity, type Membership, nodeKeys, readNodeFile } from './identity.ts';
import { askForKey } from './rekey.ts';
import { problemText } from './signed-http.ts';

/** Probes with a rekey to the node's current key, which changes nothing. */
export async function membership(stateDir: string): Promise<Membership> {
  let identity: Identity;
  try {
    identity = await loadIdentity(stateDir);
  } catch (error) {
    return { is: 'unknown', why: textOf(error) };
  }
  // there are two keys during a rekey
  for (const key of await nodeKeys(stateDir)) {
    try {
      const answer = await askForKey({ ...identity, key }, key, async () => true);
      if (answer.code === 'cluster-unknown') return { is: 'unknown', why: problemText(answer), lacksCluster: true };
      if (!answer.authentic)
        return answer.status === 200 || (answer.status === 401 && cloudflareErrorIn(answer) === undefined)
          ? { is: 'stranger' }
          : { is: 'unknown', why: `status ${answer.status}: ${problemText(answer)}` };
      if (answer.status === 200) return { is: 'member' };
      if (answer.code === 'unauthorized') return { is: 'removed' };
      if (answer.code !== 'signature-invalid') return { is: 'unknown', why: problemText(answer) };
    } catch (error) {
      return { is: 'unknown', why: unreachableBecause(error, new URL(identity.url)) };
    }
  }
  return { is: 'replaced' };
}

/** The message for a removed node, with the command to rejoin. */
export const removedText = (node: string, cluster: string): string =>
  `this machine was removed from cluster ${cluster}, and runs nothing for it any more; to join it again: holdfast node token create --node ${node}`;

/** @returns a description of the new identity, if this machine has rejoined since the given one was read. */
export async function joinedSince(stateDir: string, { joinId }: Identity): Promise<string | undefined> {
  const now = await readNodeFile(stateDir).catch(() => undefined);
  if (now === undefined || now.joinId === joinId) return undefined;
  return `this machine has joined again, as node ${now.node} of cluster ${now.cluster}`;
}
