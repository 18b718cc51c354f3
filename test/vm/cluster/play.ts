/** The frame of every scenario: a healthy cluster and a busy writer before; checks of data, roles and address after. */
import { deepEqual, ok } from 'node:assert/strict';
import { monotonicMs } from '../../lab/index.ts';
import type { Machine } from '../machines/machine.ts';
import { GROUP, VIP, type VmCluster } from './cluster.ts';
import { Writer } from './writer.ts';

export interface Stage {
  /** Logs a measurement. */
  readonly log: (text: string) => void;
  readonly cluster: VmCluster;
  readonly writer: Writer;
  /** The group's owner, and the other machine. */
  readonly owner: Machine;
  readonly other: Machine;
  /** When the scenario began, on CLOCK_MONOTONIC. */
  readonly sinceMs: number;
  /** The group's epoch when the scenario began. */
  readonly epoch: number;
}

/** Plays one scenario on a healthy cluster, and leaves it healthy. Throws when a check fails. */
export async function playOn(
  cluster: VmCluster,
  play: (stage: Stage) => Promise<void>,
  log: (text: string) => void,
): Promise<void> {
  const owner = await cluster.owner();
  const writer = await Writer.start(cluster.network, VIP, owner);
  try {
    const epoch = (await cluster.product.status()).groups[GROUP]?.epoch ?? 0;
    const stage: Stage = {
      log,
      cluster,
      writer,
      owner,
      other: cluster.other(owner),
      sinceMs: monotonicMs(),
      epoch,
    };
    await play(stage);
    await verify(stage);
    await verifyIncident(stage);
    await cluster.repair();
    deepEqual(await writer.missing(await cluster.owner()), [], 'rows that were acknowledged, after the repair');
  } finally {
    writer.stop();
  }
}

async function verify({ log, cluster, writer, sinceMs }: Stage): Promise<void> {
  const owner = await cluster.owner();
  // wait for machines that are still booting
  await Promise.all(cluster.machines.filter(({ on }) => on).map(async (machine) => await machine.ready()));
  await writer.acknowledgedAfter(monotonicMs(), 60_000);
  deepEqual(await writer.missing(owner), [], 'rows that were acknowledged');
  deepEqual(await cluster.writers(), [owner.name], 'the machines that can write the data');
  deepEqual(await cluster.holders(), [owner.name], 'the holders of the address');
  const holders = cluster.addresses.holders(sinceMs).map((mac) => cluster.nameOf(mac));
  deepEqual(holders, [...new Set(holders)], 'nobody answers for the address again after another one has');
  deepEqual(await cluster.product.page(VIP), owner.name, 'the machine that serves the page');
  const { lastGrant } = await cluster.product.why(GROUP);
  const gap = writer.longestGap(sinceMs);
  log(
    `${writer.acknowledged.length} rows acknowledged, none lost; longest pause ${(gap.ms / 1000).toFixed(1)} s; ${owner.name} has it, epoch ${lastGrant?.epoch}, by ${lastGrant?.cause}`,
  );
}

/** Asserts that a failover is reported as an incident from its first sign to its end, and a planned move is not. */
async function verifyIncident({ log, cluster, epoch }: Stage): Promise<void> {
  const { lastGrant } = await cluster.product.why(GROUP);
  if (lastGrant?.cause !== 'lease-expired' || lastGrant.epoch === epoch) return;
  const { incident, grants, timeline } = await cluster.product.incident();
  deepEqual(
    { group: incident.group, to: incident.to, cause: incident.cause, state: incident.state },
    { group: GROUP, to: (await cluster.owner()).name, cause: 'lease-expired', state: 'over' },
  );
  ok((incident.outageMs ?? 0) > 0, 'the incident has the length of the outage');
  ok(
    grants.some((grant) => grant.epoch === lastGrant.epoch),
    'the grant with its candidates',
  );
  ok(
    timeline.some((event) => event.kind === 'group.running' && event.epoch === lastGrant.epoch),
    'the end of the incident',
  );
  log(
    `incident ${incident.id}: ${incident.trigger}; outage ${((incident.outageMs ?? 0) / 1_000).toFixed(1)} s at most`,
  );
  // a passing scenario keeps no journals that would explain a slow failover
  for (const { at, code, node } of timeline) log(`  ${at} ${code} ${node ?? ''}`);
}
