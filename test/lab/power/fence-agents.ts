/** Debian's fence agents on a host, unchanged. */
import { join } from 'node:path';
import type { Host } from '../hosts/host.ts';
import { debian13Agents, debian13Selected } from '../hosts/ocf-agents.ts';
import { run } from '../tools/command.ts';

// Debian 13 has a package for each agent, which its fence-agents only recommends.
const SPLIT_PACKAGES = ['fence-agents-ipmilan', 'fence-agents-redfish'];
const isSplit = (await run(['sh', '-c', `apt-cache madison ${SPLIT_PACKAGES[0]}`])).stdout !== '';

export const fencePackages = [...(isSplit ? SPLIT_PACKAGES : ['fence-agents']), 'ipmitool', 'openipmi'];

/** Replaces the host's fence agents with those that `HOLDFAST_LAB_AGENTS` selects, if it is set. */
export async function selectFenceAgents(host: Host): Promise<void> {
  if (!debian13Selected()) return;
  const { root, unavailable } = await debian13Agents('fence');
  if (root === undefined) throw new Error(unavailable);
  for (const dir of ['/usr/sbin', '/usr/share/fence'])
    await host.mustExec(['cp', '-aT', '--remove-destination', join(root, dir), dir]);
}
