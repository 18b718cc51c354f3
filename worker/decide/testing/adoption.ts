/** Recovery snapshots, adoptions and reports for tests of a replacement coordinator. */

import { equal } from 'node:assert/strict';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../../schemas/wire/capabilities.ts';
import type { Adoption, RecoverySnapshot } from '../../../schemas/wire/recovery-snapshot.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { emptyState } from '../decide.ts';
import { config, TestCluster } from './cluster.ts';

export const NODES = ['alice', 'bob', 'carol'];
export const DOCUMENT = config({ db: NODES, web: NODES });

export const snapshotOf = (change: Partial<RecoverySnapshot> = {}): RecoverySnapshot => ({
  version: '7.1700000000000.0123456789abcdef',
  cluster: 'shop',
  history: 'h1',
  revision: 4,
  document: 'groups: …',
  tokens: [],
  webhooks: false,
  nodes: NODES.map((name) => ({ name, publicKey: `key of ${name}`, mode: 'ready' as const })),
  groups: ['db', 'web'].map((name) => ({ name, desired: 'started' as const })),
  ...change,
});

export const adoptionOf = (change: Partial<Adoption> = {}): Adoption => ({
  spare: snapshotOf(),
  epochs: { db: 5 },
  coordinator: { generation: 9, instance: 'lost' },
  ...change,
});

/** An empty coordinator that has adopted alice's recovery snapshot. */
export function adopted(change: Partial<Adoption> = {}): TestCluster {
  const cluster = new TestCluster();
  cluster.state = emptyState('shop', 'made here', 'i9', cluster.now);
  equal(cluster.handle({ type: 'adopt', adoption: adoptionOf(change), config: DOCUMENT }).refused, undefined);
  return cluster;
}

export const ABLE: Partial<Report> = { abilities: [KEEPS_RECOVERY_SNAPSHOT], newestOnly: true };

/** The node reports after a reply from this coordinator. */
export function switches(cluster: TestCluster, node: string, fields: Partial<Report> = {}): Reply {
  const { generation } = cluster.state.durable;
  const { instance } = cluster.state.volatile;
  return cluster.report(node, { ...ABLE, coordinator: { generation, instance }, ...fields });
}

/** As the owner of db in this epoch. */
export const owns = (epoch: number): Partial<Report> => ({
  leases: [{ group: 'db', epoch, voters: 3 }],
  epochs: { db: epoch },
});
