/** For tests of what leases cover (C8): groups of units, and nodes that run them. */
import { deepEqual, ok } from 'node:assert/strict';
import { type Config, type GroupConfig, NO_RULES } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import { revisionFor } from '../leases/exclusive-keys.ts';
import type { GroupRecord } from '../model/state.ts';
import { config, TAKEOVER_MS, TestCluster } from './cluster.ts';

const unit = (name: string) => declare({ type: 'service', unit: `${name}.service` });
export const group = (name: string, on: readonly string[], units: readonly string[]): GroupConfig => ({
  name,
  on,
  resources: units.map(unit),
  ...NO_RULES,
});

/** Each group as `NODES: UNITS`: `{ db: 'alice bob: disk mysql' }`. */
export function documentOf(groups: Readonly<Record<string, string>>): Config {
  const entries = Object.entries(groups).map(([name, written]) => {
    const [on = [], units = []] = written.split(':').map((words) => words.split(' ').filter((word) => word !== ''));
    return [name, group(name, on, units)] as const;
  });
  return { ...config({}), groups: Object.fromEntries(entries) };
}

/** A node runs these groups, each in its first epoch, and has reported that. */
export function running(cluster: TestCluster, node: string, groups: readonly string[]): void {
  const claims = groups.map((name) => ({ group: name, renewal: null, seenForMs: TAKEOVER_MS }));
  const { grants } = cluster.report(node, { claims });
  deepEqual(
    grants.map((grant) => grant.group),
    groups,
  );
  cluster.report(node, {
    leases: groups.map((name) => ({ group: name, epoch: 1, voters: 1 })),
    groups: groups.map((name) => runs(cluster, node, name)),
  });
}

/** A cluster with these groups, of which each node runs some: `{ alice: ['db'] }`. */
export function clusterRunning(
  groups: Parameters<typeof documentOf>[0],
  nodes: Readonly<Record<string, readonly string[]>>,
): TestCluster {
  const cluster = new TestCluster(documentOf(groups));
  for (const [node, names] of Object.entries(nodes)) running(cluster, node, names);
  return cluster;
}

/** Reports the group's state under the node's current revision. */
export function runs(
  cluster: TestCluster,
  node: string,
  name: string,
  revision = revisionFor(cluster.state, node),
): GroupReport {
  const units = cluster.state.durable.config?.groups[name]?.resources ?? [];
  const resources = units.map(({ id }) => ({ id, state: 'running' as const }));
  return { group: name, epoch: 1, state: 'running', forMs: 0, resources, revision };
}

export function recordOf(cluster: TestCluster, name: string): GroupRecord {
  const group = cluster.state.durable.groups[name];
  ok(group !== undefined);
  return group;
}

export const renewals = (groups: readonly string[]) => groups.map((name) => ({ group: name, epoch: 1, voters: 1 }));
export const unitsOf = (reply: Reply, name: string) =>
  reply.config?.groups.find((one) => one.name === name)?.resources.map(({ id }) => id);
