/** A starting agent adopts the guard's state before its first report. */

import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { Release } from '../../schemas/wire/report.ts';
import { markAddresses } from '../groups/index.ts';
import type { GuardState } from '../guard/index.ts';
import { failureOf, type KeepState, onAdopted } from '../leases/index.ts';
import type { KeptGroup } from '../state/index.ts';
import type { Log } from '../system/index.ts';
import type { Machine } from './machine.ts';
import type { Loop, Parts } from './parts.ts';

export interface AdoptOptions {
  readonly found: GuardState;
  /** The configuration that this node last applied. */
  readonly config: NodeConfig | undefined;
  /** The everywhere groups that ran here. */
  readonly everywhere: readonly KeptGroup[];
  /** The incarnation continues. */
  readonly adopted: boolean;
  readonly machine: Machine;
  readonly parts: Parts;
  readonly loop: Loop;
  readonly log: Log;
}

/** Settles when every lease in the guard is either resumed or being ended. */
export async function adoptGuardState(options: AdoptOptions): Promise<void> {
  const { found, config, adopted, machine, parts, loop, log } = options;
  const { journal, groups, guardedLeases } = parts;
  const detail = adopted
    ? 'the agent was restarted; its incarnation continues'
    : `new incarnation ${loop.keep().incarnation}`;
  journal.add({ kind: 'agent.started', severity: 'info', detail });
  reportFired(options);
  parts.effects.execute(onAdopted(loop.keep(), found.groups, machine.clock.bootMs()));
  await markAddresses(found, machine.addresses, log);
  if (config !== undefined) await groups.restore(config, options.everywhere);
  if (!adopted) await killUnplanned(options); // mutant: restart-stops
  // a fired guard keeps killing the group's cgroup, this agent's probes included, so disarm the clean leases
  for (const [group, lease] of found.groups)
    if (lease.state === 'fired' && lease.clean) await guardedLeases.forget(group, lease.epoch);
  for (const [group, lease] of Object.entries(loop.keep().leases))
    await adoptLease(options, group, lease, failureOf(found, group));
}

function reportFired({ found, parts, log }: AdoptOptions): void {
  for (const [group, lease] of found.groups) {
    if (lease.state !== 'fired') continue;
    const { epoch, clean, latenessUs } = lease;
    const detail = `the guard fenced ${group}: its lease was not renewed in time (${clean ? 'nothing is held any more' : 'something is still held'}; ${(latenessUs / 1_000).toFixed(1)} ms after it was due)`;
    log.warn(detail, { group, event: 'agent.fuse-fired' });
    parts.journal.add({ kind: 'agent.fuse-fired', severity: 'error', group, epoch, detail });
  }
}

/** Resumes the lease, or stops the remains of its group. */
async function adoptLease(
  { parts, loop }: AdoptOptions,
  group: string,
  lease: KeepState['leases'][string],
  failure: Release['failure'],
): Promise<void> {
  const { groups, guardedLeases, effects } = parts;
  const runner = groups.get(group);
  if (lease.phase === 'active' && runner !== undefined && groups.refusals.of(group).length === 0) {
    await guardedLeases.adopt(group);
    runner.up(lease.epoch, lease.paused ?? false);
    return;
  }
  if (lease.phase === 'lost') guardedLeases.lost(group, lease.epoch);
  loop.decide({ type: 'unprotected', group, why: 'this agent has no permitted plan for the group' });
  if (failure !== undefined) runner?.giveUp(failure); // mutant: own/time
  if (runner !== undefined) runner.down('forced');
  else await effects.onDown(group, failure);
}

/** P3: a new incarnation kills the processes of groups that it has no plan for, as they are forbidden or unknown. */
async function killUnplanned({ config, machine: { cgroups }, parts }: AdoptOptions): Promise<void> {
  if (config === undefined) await cgroups?.all().kill();
  const { refusals, everywhere } = parts.groups;
  // everywhere groups stop themselves gracefully
  for (const { group } of refusals.all) if (!everywhere.has(group)) await cgroups?.group(group).kill();
}
