/** Messages between the nodes of a cluster, on their LAN. */
export { loadPeerKey } from './key.ts';
export { Lan, type PeerSocket, udpSocket } from './lan.ts';
export type { PeersOptions } from './socket.ts';
