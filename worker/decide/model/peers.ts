/** The endpoints and keys of each node's peers. Removed nodes are not listed. */

import type { Peer } from '../../../schemas/wire/peer.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import { computedOnce } from './memo.ts';
import type { ClusterState, Durable } from './state.ts';

type Peers = NonNullable<Reply['peers']>;

const cacheOf = computedOnce((_nodes: Durable['nodes']) => new Map<string, Peers>());

/** The peers of this node. The version is a hash of the list. */
export function peersOf({ durable: { nodes } }: ClusterState, node: string): Peers {
  const of = cacheOf(nodes);
  const before = of.get(node);
  if (before !== undefined) return before;
  const list: Peer[] = Object.values(nodes).flatMap(({ name, removed, endpoint, copies }) => {
    if (name === node || removed || endpoint === null) return [];
    const host = copies?.[0]?.host;
    return [{ node: name, ...endpoint, ...(host === undefined ? {} : { host }) }];
  });
  // the version must not depend on the order of the records, which a restart changes
  list.sort((a, b) => (a.node < b.node ? -1 : 1));
  const peers = { version: fingerprint(JSON.stringify(list)), list };
  of.set(node, peers);
  return peers;
}

/** A short hash that distinguishes versions of a text. Not cryptographic. */
function fingerprint(text: string): string {
  // FNV-1a, 64 bits
  let hash = 0xcbf29ce484222325n;
  for (let index = 0; index < text.length; index++)
    hash = BigInt.asUintN(64, (hash ^ BigInt(text.charCodeAt(index))) * 0x100000001b3n);
  return hash.toString(16).padStart(16, '0');
}
