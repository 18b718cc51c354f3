/** The link to the coordinator: this node's identity, its signed requests, and its queue of unreported events. */

export { Backoff } from './backoff.ts';
export {
  type Identity,
  IdentityError,
  joinCluster,
  loadIdentity,
  type Membership,
  type NodeFile,
  nodeKeys,
  readKey,
  readNodeFile,
  updateNodeFile,
} from './identity.ts';
export { Journal, type JournalEntry } from './journal.ts';
export { joinedSince, membership, removedText } from './membership.ts';
export { Reader } from './reader.ts';
export {
  type CoordinatorLocation,
  type CoordinatorProbe,
  type Link,
  MovableLink,
  probeCoordinator,
} from './relocation.ts';
export { reportOnce } from './report-once.ts';
export {
  clientHeaders,
  readServiceTokens,
  type ServiceTokens,
  saveServiceTokens,
  serviceTokenSchema,
} from './service-tokens.ts';
export { Transport, type TransportOptions } from './transport.ts';
