/** Size and time of backup and restore for a cluster whose event log and audit are full: `node bench/backup.ts`. */
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ran } from '../cli/testing/terminal.ts';
import { MAX_STORED_AUDIT } from '../schemas/api/access.ts';
import { MAX_STORED_EVENTS } from '../schemas/limits.ts';
import { ADMIN_TOKEN, documentOf, startCoordinator } from '../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
const directory = await mkdtemp(join(tmpdir(), 'holdfast-bench-'));
const file = join(directory, 'shop.backup');
const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: ADMIN_TOKEN, HOLDFAST_CLUSTER: 'shop' };

async function timed(what: string, line: string): Promise<void> {
  const startMs = performance.now();
  const { exit, err } = await ran(line.split(' '), { env });
  if (exit !== 0) throw new Error(`${line}: ${err}`);
  process.stdout.write(`${what}: ${((performance.now() - startMs) / 1_000).toFixed(1)} s\n`);
}

const numbers = (count: number) => `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

try {
  await coordinator.createCluster('shop', documentOf('shop', ['alice', 'bob']));
  await coordinator.sql(
    'shop',
    `${numbers(MAX_STORED_EVENTS)} INSERT INTO event (at, kind, severity, node, detail)
     SELECT i, 'node.returned', 'info', 'alice', hex(randomblob(50)) FROM n`,
  );
  await coordinator.sql(
    'shop',
    `${numbers(MAX_STORED_AUDIT)} INSERT INTO audit (at, who, who_id, role, what, prev, hash)
     SELECT i, 'ci', 'ci', 'operator', 'POST /v1/clusters/shop/groups/web/move', hex(randomblob(32)), hex(randomblob(32)) FROM n`,
  );
  await timed('backup', `cluster backup ${file}`);
  process.stdout.write(`file: ${((await stat(file)).size / 1e6).toFixed(1)} MB\n`);
  await timed('restore over the cluster', `cluster restore ${file} --confirm shop --wait 0s`);
  await timed('delete', 'cluster delete shop --confirm shop --accept-risk not-really-off');
  await timed('restore onto the empty coordinator', `cluster restore ${file} --wait 0s`);
} finally {
  await Promise.all([coordinator.close(), rm(directory, { recursive: true })]);
}
