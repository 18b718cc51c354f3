/** A database operator who does only what `status` advises. */

import { statusOf } from '../../../worker/decide/cluster-status.ts';
import { instanceNodes, isReporting, isRunning } from '../../../worker/decide/leases/role-presence.ts';
import { isDatabase, primaryOf } from '../../../worker/decide/model/databases.ts';
import { DATA } from '../features.ts';
import type { Host } from '../host.ts';
import type { Database } from './database.ts';
import { contains } from './history.ts';
import { LOCK } from './pgsql.ts';
import type { Server } from './server.ts';

/** The reason texts of all groups in `status`. Advised moves have no code, so their commands are read from here. */
function reasons({ cluster: { coordinator } }: Database): string {
  const { state } = coordinator;
  const groups = state === undefined ? [] : Object.values(statusOf(state, coordinator.wall()).groups);
  return groups.flatMap(({ reason, everywhere }) => [reason ?? [], everywhere?.heldUp ?? []].flat()).join('\n');
}

/** `source`: the node from which the instance needs a base backup, because that node has been primary since. */
type InstanceFault =
  | { readonly kind: 'crashed'; readonly group: string; readonly source: string | undefined }
  | { readonly kind: 'not-replicating' };

/** The base-backup source and the cleanup group, as an operator reads them. A wrong source would lose writes. */
function advisedRepair(reason: string, node: string) {
  const [, steps = ''] = new RegExp(`the instance on ${node} has probably crashed[^:]*: ([^;]*)`).exec(reason) ?? [];
  return { source: /base backup of (\w+)/.exec(steps)?.[1], group: /group cleanup ([\w-]+)/.exec(steps)?.[1] };
}

/** The instance faults that `status` reports, by node, read from the records behind its text. */
function instanceFaults({ cluster: { coordinator, world } }: Database): Map<string, InstanceFault> {
  const faults = new Map<string, InstanceFault>();
  const { state } = coordinator;
  if (state === undefined) return faults;
  const now = coordinator.wall();
  for (const [group, { reason }] of Object.entries(statusOf(state, now).groups)) {
    const record = state.durable.groups[group];
    if (!isDatabase(record) || record.desired === 'stopped' || reason === undefined) continue;
    const { writer, members } = record.roles;
    const hasPrimary = primaryOf(record.roles) !== undefined;
    for (const [node, { probe, standing }] of Object.entries(members)) {
      if (!instanceNodes(state, record).includes(node) || !isReporting(state, record, node, now)) continue;
      const isStale = standing === 'stale' && probe?.error === undefined;
      // the command is the simulated driver's own text (pgsql.ts), which `status` has to pass on
      if (probe?.condition?.kind === 'crashed' && reason.includes(`rm ${LOCK}`)) {
        const source = writer === node ? undefined : writer;
        const advised = advisedRepair(reason, node);
        if (advised.source !== source || advised.group !== group)
          throw world.violated(`status advises the wrong repair for ${node}: ${reason}`);
        faults.set(node, { kind: 'crashed', group, source });
      } else if (isStale && hasPrimary && isRunning(state, record, node, now))
        faults.set(node, { kind: 'not-replicating' });
    }
  }
  return faults;
}

/** Repairs the instances that `status` names. @param hosts restricts the repair to these. */
export function repairInstances(database: Database, hosts?: readonly Host[]): void {
  const { servers, cluster, primary } = database;
  const faults = instanceFaults(database);
  for (const server of servers.filter(({ host }) => host.powered && !host.asleep && (hosts?.includes(host) ?? true))) {
    const fault = faults.get(server.name);
    // the log of PostgreSQL says that the timelines have forked
    const hasForked =
      primary !== undefined &&
      server.follows !== null &&
      server.disk === server.copy &&
      !contains(primary.copy, server.copy);
    if (hasForked && fault?.kind === 'not-replicating') copyFrom(primary, server);
    else if (fault?.kind !== 'crashed' || server.state !== 'down') continue;
    else if (fault.source === undefined) server.files.delete(LOCK);
    else if (primary?.name === fault.source) copyFrom(primary, server);
    else continue;
    cluster.world.count('instance repaired by a person');
    server.note('is repaired');
    cluster.coordinator.act({ type: 'cleanup', group: fault.kind === 'crashed' ? fault.group : 'store' });
  }
}

function copyFrom(primary: Server, server: Server): void {
  if (primary.state !== 'up') return;
  server.kill();
  server.disk = primary.copy;
  server.files.clear();
}

/** Moves the primary if `status` advises it. */
export function moveIfAsked(database: Database): void {
  const { cluster } = database;
  const [, group, to = null] = /`holdfast move ([\w-]+)(?: --to (\w+))?`/.exec(reasons(database)) ?? [];
  if (group !== undefined) cluster.coordinator.act({ type: 'move', group, to, operation: cluster.operation() });
}

/** Accepts the loss of writes if `status` offers it. */
export function acceptLoss(database: Database): void {
  const { cluster, ledger } = database;
  const [, group, to] = /holdfast move ([\w-]+) --to (\w+) --accept-risk/.exec(reasons(database)) ?? [];
  // DRBD's newer replica will return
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
