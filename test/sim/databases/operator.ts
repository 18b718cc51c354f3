/** A person who looks after the database, and does for it only what `status` says. */

import { statusOf } from '../../../worker/decide/cluster-status.ts';
import { DATA } from '../features.ts';
import type { Database } from './database.ts';
import { contains } from './history.ts';
import { LOCK } from './pgsql.ts';
import type { Server } from './server.ts';

/** What `status` says of all groups. */
function reasons({ cluster: { coordinator } }: Database): string {
  const { state } = coordinator;
  const groups = state === undefined ? [] : Object.values(statusOf(state, coordinator.wall()).groups);
  return groups.flatMap(({ reason, everywhere }) => [reason ?? [], everywhere?.heldUp ?? []].flat()).join('\n');
}

/** Repairs the instances that `status` names. */
export function repairInstances(database: Database): void {
  const { servers, cluster, primary } = database;
  const text = reasons(database);
  for (const server of servers.filter(({ host }) => host.powered && !host.asleep)) {
    const [, steps = ''] =
      new RegExp(`the instance on ${server.name} has probably crashed[^:]*: ([^;\n]*)`).exec(text) ?? [];
    const [, source] = /base backup of (\w+)/.exec(steps) ?? [];
    // the log of PostgreSQL says that the timelines have forked
    const hasForked =
      primary !== undefined &&
      server.follows !== null &&
      server.disk === server.copy &&
      !contains(primary.copy, server.copy);
    if (hasForked && text.includes(`the instance on ${server.name} does not replicate`)) copyFrom(primary, server);
    else if (!steps.includes(`rm ${LOCK}`) || server.state !== 'down') continue;
    else if (source === undefined) server.files.delete(LOCK);
    else if (primary?.name === source) copyFrom(primary, server);
    else continue;
    cluster.world.count('instance repaired by a person');
    server.note('is repaired');
    cluster.coordinator.act({ type: 'cleanup', group: /group cleanup ([\w-]+)/.exec(steps)?.[1] ?? 'store' });
  }
}

function copyFrom(primary: Server, server: Server): void {
  if (primary.state !== 'up') return;
  server.kill();
  server.disk = primary.copy;
  server.files.clear();
}

/** Moves the primary where `status` asks for that. */
export function moveIfAsked(database: Database): void {
  const { cluster } = database;
  const [, group, to = null] = /`holdfast move ([\w-]+)(?: --to (\w+))?`/.exec(reasons(database)) ?? [];
  if (group !== undefined) cluster.coordinator.act({ type: 'move', group, to, operation: cluster.operation() });
}

/** Gives up writes where `status` offers that. */
export function acceptLoss(database: Database): void {
  const { cluster, ledger } = database;
  const [, group, to] = /holdfast move ([\w-]+) --to (\w+) --accept-risk/.exec(reasons(database)) ?? [];
  // DRBD's newer copy comes back
  if (group === undefined || to === undefined || group === DATA) return;
  if (cluster.coordinator.state?.durable.groups[group]?.target != null) return;
  cluster.world.count('loss accepted by a person');
  ledger.accepted = to;
  cluster.coordinator.act({ type: 'move', group, to, operation: cluster.operation(), acceptsLoss: true });
}

/** @returns what is wrong with a database that should be healthy. */
export function problemOf(database: Database): string | undefined {
  const { primary, servers, ledger, cluster } = database;
  const behind = servers.find((one) => one !== primary && (one.link?.source !== primary || one.link?.isUp !== true));
  if (primary === undefined) return `there is no primary: ${reasons(database)}`;
  if (behind !== undefined) return `${behind.name} does not replicate: ${reasons(database)}`;
  return cluster.world.now - ledger.lastWriteAt > 5_000 ? `no write is acknowledged: ${reasons(database)}` : undefined;
}
