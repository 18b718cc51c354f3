/**
 * What well-known OCF agents leave behind when only the processes of their control group are killed. Of an agent that is not listed the node
 * finds out: one that runs daemons of its own leaves nothing.
 */
import type { Remainder } from './kind.ts';

const container = (who: string): Remainder => ({ why: `${who} runs the container` });
const machine: Remainder = { why: 'the hypervisor runs the virtual machine' };
const address: Remainder = { why: 'the address stays', instead: 'vip' };
const role: Remainder = { why: 'the resource stays up, and may be Primary', instead: 'drbd' };
const target: Remainder = { why: 'the kernel goes on serving it' };
const array: Remainder = { why: 'the array stays assembled' };
const volumes: Remainder = { why: 'the volume group stays active' };

export const OCF_REMAINDERS: Readonly<Record<string, Remainder>> = {
  'heartbeat:IPaddr': address,
  'heartbeat:IPaddr2': address,
  'heartbeat:IPv6addr': address,
  'heartbeat:Filesystem': { why: 'the file system stays mounted', instead: 'mount' },
  'heartbeat:drbd': role,
  'linbit:drbd': role,
  'heartbeat:LVM': volumes,
  'heartbeat:LVM-activate': volumes,
  'heartbeat:ZFS': { why: 'the pool stays imported' },
  'heartbeat:Raid1': array,
  'heartbeat:mdraid': array,
  'heartbeat:crypt': { why: 'the encrypted device stays open' },
  'heartbeat:exportfs': { why: 'the export stays' },
  'heartbeat:nfsserver': { why: 'the kernel goes on serving NFS' },
  'heartbeat:iSCSITarget': target,
  'heartbeat:iSCSILogicalUnit': target,
  'heartbeat:nvmet-subsystem': target,
  'heartbeat:nvmet-namespace': target,
  'heartbeat:nvmet-port': target,
  'heartbeat:docker': container('Docker'),
  'heartbeat:docker-compose': container('Docker'),
  'heartbeat:rkt': container('systemd'),
  'heartbeat:ManageVE': container('OpenVZ'),
  'heartbeat:VirtualDomain': machine,
  'heartbeat:Xen': machine,
  'heartbeat:vmware': machine,
};

/** They set up nothing, or what every node may have at once. */
const HARMLESS = new Set(
  `heartbeat:Delay heartbeat:Dummy heartbeat:Stateful heartbeat:MailTo heartbeat:SendArp
  heartbeat:Route heartbeat:IPsrcaddr heartbeat:portblock heartbeat:symlink heartbeat:SysInfo
  heartbeat:ethmonitor heartbeat:NodeUtilization heartbeat:machine-info heartbeat:AudibleAlarm
  pacemaker:Dummy pacemaker:Stateful pacemaker:SysInfo pacemaker:ping`.split(/\s+/),
);

/** Of these several nodes may have one mounted at a time. */
const SHARED_FILE_SYSTEMS = new Set(
  'nfs nfs4 cifs smbfs ceph glusterfs lustre gfs gfs2 ocfs2 tmpfs overlay none'.split(' '),
);

/** What of these belongs to one node at a time, however they are stopped. */
const OF_ONE_NODE: ReadonlyMap<Remainder, string> = new Map([
  [address, 'an address'],
  [role, 'a DRBD resource'],
  [array, 'a disk'],
  [volumes, 'a disk'],
  [machine, 'a virtual machine'],
]);
const DISKS = new Set(['heartbeat:Filesystem', 'heartbeat:ZFS', 'heartbeat:crypt']);

/** @returns what the agent has that only one node may have at a time; undefined: nothing, or nobody knows. */
export function ofOneNode(agent: string, params: Readonly<Record<string, string>>): string | undefined {
  const remainder = remainderOf(agent, params);
  if (remainder === 'nothing' || remainder === 'unknown') return undefined;
  return DISKS.has(agent) ? 'a disk' : OF_ONE_NODE.get(remainder);
}

export function remainderOf(
  agent: string,
  params: Readonly<Record<string, string>>,
): Remainder | 'nothing' | 'unknown' {
  if (HARMLESS.has(agent)) return 'nothing';
  // a server of Lustre mounts a disk, a client the server
  const isLustreTarget = params.fstype === 'lustre' && !params.device?.includes(':/');
  if (agent === 'heartbeat:Filesystem' && !isLustreTarget && SHARED_FILE_SYSTEMS.has(params.fstype ?? ''))
    return 'nothing';
  return Object.hasOwn(OCF_REMAINDERS, agent) ? (OCF_REMAINDERS[agent] ?? 'unknown') : 'unknown';
}
