/** A join request whose coordinator accepts the node. */

import type { JoinRequest } from '../identity.ts';
import { testCluster } from './cluster.ts';

/** alice joins the cluster shop, and is accepted. */
export const joinRequest = (stateDir: string, changes: Partial<JoinRequest> = {}): JoinRequest => ({
  stateDir,
  url: 'https://ha.example.org/',
  cluster: 'shop',
  node: 'alice',
  token: testCluster.token,
  policy: 'allow: {}\n',
  reset: { text: 'none\n', chosen: false },
  membership: async () => ({ is: 'member' }),
  enrol: async (body) => testCluster.enrolled(body),
  ...changes,
});
