/** The faults that the recipes for containers and guests survive without a watchdog. */
import { equal } from 'node:assert/strict';
import { until } from '../../lab/index.ts';
import type { Machine } from '../machines/machine.ts';
import { COMMAND_MS, type Walk } from './walk.ts';

export interface Workload {
  readonly group: string;
  /** The unit of the runtime's daemon. */
  readonly daemon: string;
  /** Matches the name of the workload's process. */
  readonly process: string;
  /** Waits for acknowledged writes of this owner, and asserts that no earlier one is lost. */
  verify(owner: Machine, after: string): Promise<void>;
}

/** A planned move, a frozen agent beside a hung daemon, and a power cut. */
export async function survivesFaults(walk: Walk, { group, daemon, process, verify }: Workload): Promise<void> {
  const first = await walk.running(group);
  const second = walk.peerOf(first);
  equal((await walk.status(group))?.risk, undefined);
  await verify(first, 'the start');

  await walk.holdfast(`move ${group} --to ${second.name} --wait 3m`);
  equal(await walk.running(group), second);
  await verify(second, 'a move');

  await second.mustExec(`systemctl kill --kill-whom=main --signal=SIGSTOP ${daemon} holdfast.service`);
  const hasMoved = async () => {
    const status = await walk.status(group);
    return status?.state === 'running' && status.owner === first.name;
  };
  await until(hasMoved, { deadlineMs: COMMAND_MS, everyMs: 2_000, what: `${first.name} to take over` });
  equal((await second.exec(`pgrep ${process}`)).stdout, '', `processes on ${second.name}, whose daemon still hangs`);
  equal((await second.mustExec('drbdadm role r0')).trim(), 'Secondary/Primary');
  await verify(first, 'a frozen agent');
  await second.mustExec(`systemctl kill --kill-whom=main --signal=SIGCONT ${daemon}`);
  equal(await walk.running(group), first);

  await first.powerCut();
  await verify(await walk.running(group, first), 'a power cut');
}
