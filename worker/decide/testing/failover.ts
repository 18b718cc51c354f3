/** Shared helpers of the database failover tests. */
import { equal, match } from 'node:assert/strict';
import type { ClusterWithDatabase } from './database.ts';

export const STANDBYS = ['bob', 'carol'];
/** Longer than any failover takes. */
export const FAILOVER_SECONDS = 15;

/** Asserts that nobody is promoted, and that status has the command by which an operator promotes this node. */
export function assertNeedsOperator(cluster: ClusterWithDatabase, node: string): void {
  cluster.runSeconds(FAILOVER_SECONDS);
  equal(cluster.primary, '');
  match(cluster.summary(), new RegExp(`^failed: .*\`holdfast move db --to ${node} --accept-risk=lose-newer-writes\``));
}
