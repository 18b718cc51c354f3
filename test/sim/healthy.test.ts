/**
 * Random documents on clusters without faults: status, metrics and webhooks report no problem, and a drain that costs a
 * group its last successor is reported. `HOLDFAST_HEALTHY_SEEDS=1000` runs more.
 */
import { deepEqual, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { CATALOGUE } from '../../messages/findings/index.ts';
import { ruledOut, successor } from '../../messages/takeover.ts';
import { verdictOf } from '../../messages/verdict.ts';
import type { GroupStatus, Status } from '../../schemas/api/status.ts';
import { parseDocument } from '../../schemas/document/document.ts';
import { Records } from '../../worker/cluster/records.ts';
import { preferenceScore } from '../../worker/decide/placement/ranking.ts';
import { metricsText } from '../../worker/routes/metrics-text.ts';
import { Cluster } from './cluster.ts';
import type { ClusterKind } from './clusters.ts';
import type { Document, WrittenGroup } from './document.ts';
import { statusNow } from './liveness.ts';
import { outsideOfMicrotasks } from './microtasks.ts';
import { Random } from './random.ts';

const SEEDS = Number(process.env.HOLDFAST_HEALTHY_SEEDS ?? 40);
const SETTLE_MS = 45_000;
/** A database scores its standbys over several monitors. */
const DATABASE_SETTLE_MS = 150_000;

/** The kind's document with up to three more groups under random rules. A database may lose its last node. */
function withRandomGroups(kind: ClusterKind, random: Random): Document {
  const groups = { ...kind.document().groups };
  if (groups.store !== undefined && random.chance(0.6)) groups.store = { ...groups.store, on: kind.hosts.slice(0, 2) };
  const maybe = (chance: number, rule: Partial<WrittenGroup>) => (random.chance(chance) ? rule : {});
  for (let index = random.pick([1, 2, 3]); index > 0; index--) {
    const other = () => random.pick(Object.keys(groups));
    groups[`extra${index}`] = {
      resources: [{ vip: `192.0.2.${100 + index}/24`, id: 'extra' }],
      ...maybe(0.4, { on: kind.hosts.filter(() => random.chance(0.7)) }),
      ...maybe(0.6, { apart: [{ group: other(), givesWay: random.chance(0.5) }] }),
      ...maybe(0.3, { with: [other()] }),
      ...maybe(0.2, { after: [other()] }),
      ...maybe(0.1, { near: [other()] }),
      ...maybe(0.2, { prefer: [random.pick(kind.hosts)] }),
      ...maybe(0.15, { failover: 'manual' }),
      ...maybe(0.15, { requires: 'uplink' }),
    };
  }
  const document = { ...kind.document(), groups };
  return parseDocument(JSON.stringify(document)).ok ? document : withRandomGroups(kind, random);
}

function settle(cluster: Cluster): Status {
  cluster.world.run(
    cluster.world.now + cluster.timing.leaseMs + (cluster.database === undefined ? SETTLE_MS : DATABASE_SETTLE_MS),
  );
  const status = statusNow(cluster);
  ok(status !== undefined);
  return status;
}

/** True if the group runs, and the document prefers no other eligible node. */
function isInPlace({ state, candidates, owner, everywhere }: GroupStatus): boolean {
  const own = preferenceScore(candidates.find(({ node }) => node === owner) ?? { reasons: [] });
  const isBest = candidates.every((one) => !one.eligible || preferenceScore(one) <= own);
  return (state === 'running' || state === 'degraded') && (everywhere !== undefined || isBest);
}

/** The events that would raise an alert, and that no later event has resolved. */
function openAlerts({ coordinator }: Cluster): string[] {
  const kinds = Object.values(CATALOGUE).flatMap(({ traits }) => Object.keys(traits.alertAfterMs ?? {}));
  const events = new Records(coordinator.disk.rows.sql).events(0, 10_000);
  const isResolved = ({ seq, kind, node, group }: (typeof events)[number]) =>
    events.some(
      (later) =>
        later.seq > seq &&
        (kind.startsWith('group.')
          ? later.kind === 'group.running' && later.group === group
          : ['node.accepts', 'node.returned'].includes(later.kind) && later.node === node),
    );
  return events.filter((one) => kinds.includes(one.kind) && !isResolved(one)).map(({ detail }) => detail);
}

/** @returns the situations that the seed has covered. */
function check(seed: number): string[] {
  const random = new Random(seed);
  const cluster = new Cluster({ seed, database: seed % 3 === 0, document: (kind) => withRandomGroups(kind, random) });
  // an outdated agent is a finding
  for (const host of cluster.hosts) Object.assign(host, { version: 'new' }).powerOn();
  const status = settle(cluster);
  const groups = Object.entries(status.groups);
  // the rules may leave a group without a node
  if (!groups.every(([, group]) => isInPlace(group))) return [];
  const problems = [...verdictOf(status).notes.map(({ text }) => text), ...openAlerts(cluster)];
  deepEqual(problems, [], `seed ${seed}: ${problems.join('; ')}`);
  match(metricsText({ status, newestEvent: 0, past: [], webhooks: [], caller: undefined }), /status_level\{.*\} 0$/m);
  const covered = groups.flatMap(([, { candidates }]) => candidates.flatMap(({ excludedBy }) => excludedBy ?? []));

  const { db } = status.groups;
  if (
    db !== undefined &&
    ruledOut(db) === 'the newest standby' &&
    Object.values(cluster.config.groups).every(({ apart, givesWayTo = [] }) => apart.length === givesWayTo.length)
  ) {
    cluster.ownerOf('db')?.powerOff();
    settle(cluster);
    const { state, owner } = settle(cluster).groups.db ?? {};
    ok(state === 'running' && owner !== db.owner, `seed ${seed}: no standby was elected`);
    return [...covered, 'elected'];
  }
  cluster.coordinator.act({ type: 'node-standby', node: random.pick(cluster.hosts).node, operation: 'drain' });
  const drained = settle(cluster);
  const exposed = groups.find(([name, before]) => {
    const after = drained.groups[name];
    return before.owner && successor(before) && after && (successor(after) ?? ruledOut(after)) === undefined;
  });
  if (exposed === undefined) return covered;
  notEqual(verdictOf(drained).level, 'OK', `seed ${seed}: ${exposed[0]} has lost its successor`);
  return [...covered, 'exposed'];
}

test('a healthy cluster is OK under any rules, until a group loses its successor', async () => {
  const covered: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++) covered.push(...(await outsideOfMicrotasks(() => check(seed))));
  deepEqual(new Set(covered), new Set(['apart', 'with', 'elected', 'exposed']));
});
