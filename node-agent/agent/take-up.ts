/** An agent that starts takes up what the guard remembers, before it reports anything. */

import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { Release } from '../../schemas/wire/report.ts';
import { markAddresses } from '../groups/index.ts';
import type { GuardState } from '../guard/index.ts';
import { failureOf, type KeepState, onAdopted } from '../leases/index.ts';
import type { KeptGroup } from '../state/index.ts';
import type { Log } from '../system/index.ts';
import type { Machine } from './machine.ts';
import type { Loop, Parts } from './parts.ts';

export interface TakeUpOptions {
  readonly found: GuardState;
  /** What this node last worked by. */
  readonly config: NodeConfig | undefined;
  /** What ran here without a lease. */
  readonly everywhere: readonly KeptGroup[];
  /** The incarnation goes on. */
  readonly adopted: boolean;
  readonly machine: Machine;
  readonly parts: Parts;
  readonly loop: Loop;
  readonly log: Log;
}

/** Settles when every lease that the guard remembers goes on, or is being ended. */
export async function takeUp(options: TakeUpOptions): Promise<void> {
  const { found, config, adopted, machine, parts, loop, log } = options;
  const { journal, groups, guardedLeases } = parts;
  const detail = adopted
    ? 'the agent was restarted; its incarnation goes on'
    : `new incarnation ${loop.keep().incarnation}`;
  journal.add({ kind: 'agent.started', severity: 'info', detail });
  tellOfFired(options);
  parts.effects.carryOut(onAdopted(loop.keep(), found.groups, machine.clock.bootMs()));
  await markAddresses(found, machine.addresses, log);
  if (config !== undefined) await groups.restore(config, options.everywhere);
  if (!adopted) await endForbidden(options); // mutant: restart-stops
  // a guard that has fired ends whatever runs in the group's cgroup, this agent's own looks too: where it finds nothing held, it forgets
  for (const [group, lease] of found.groups)
    if (lease.state === 'fired' && lease.clean) await guardedLeases.forget(group, lease.epoch);
  for (const [group, lease] of Object.entries(loop.keep().leases))
    await takeUpOne(options, group, lease, failureOf(found, group));
}

function tellOfFired({ found, parts, log }: TakeUpOptions): void {
  for (const [group, lease] of found.groups) {
    if (lease.state !== 'fired') continue;
    const { epoch, clean, latenessUs } = lease;
    const detail = `the guard took everything of ${group} away: its lease was not renewed in time (${clean ? 'nothing is held any more' : 'something is still held'}; ${(latenessUs / 1_000).toFixed(1)} ms after the instant)`;
    log.warn(detail, { group, event: 'agent.fuse-fired' });
    parts.journal.add({ kind: 'agent.fuse-fired', severity: 'error', group, epoch, detail });
  }
}

/** It goes on, or what of it is still here is ended. */
async function takeUpOne(
  { parts, loop }: TakeUpOptions,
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
  loop.decide({ type: 'unprotected', group, why: 'this agent has no plan for it that it may carry out' });
  if (failure !== undefined) runner?.giveUp(failure); // mutant: own/time
  if (runner !== undefined) runner.down('forced');
  else await effects.onDown(group, failure);
}

/** P3: what a new incarnation finds running and has no plan for (the policy forbids it by now, or nothing is known of it) is ended. */
async function endForbidden({ config, machine: { cgroups }, parts }: TakeUpOptions): Promise<void> {
  if (config === undefined) await cgroups?.all().kill();
  const { refusals, everywhere } = parts.groups;
  // what runs everywhere is stopped in order, by itself
  for (const { group } of refusals.all) if (!everywhere.has(group)) await cgroups?.group(group).kill();
}
