/**
 * The state that well-known OCF agents leave behind when their cgroup is killed. For other agents the node finds out at
 * run time: an agent that runs its own daemons leaves nothing.
 */
import type { Remainder } from './kind.ts';

const container = (runtime: string): Remainder => ({ why: `${runtime} runs the container` });
const machine: Remainder = { why: 'the hypervisor runs the virtual machine' };
const domain: Remainder = { ...machine, instead: 'vm' };
const address: Remainder = { why: 'the address stays', instead: 'vip' };
const role: Remainder = { why: 'the resource stays up, and may be Primary', instead: 'drbd' };
const target: Remainder = { why: 'the kernel keeps serving it' };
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
  'heartbeat:nfsserver': { why: 'the kernel keeps serving NFS' },
  'heartbeat:iSCSITarget': target,
  'heartbeat:iSCSILogicalUnit': target,
  'heartbeat:nvmet-subsystem': target,
  'heartbeat:nvmet-namespace': target,
  'heartbeat:nvmet-port': target,
  'heartbeat:docker': { ...container('Docker'), instead: 'container' },
  'heartbeat:docker-compose': { ...container('Docker'), instead: 'compose' },
  'heartbeat:rkt': container('systemd'),
  'heartbeat:ManageVE': container('OpenVZ'),
  'heartbeat:VirtualDomain': domain,
  'heartbeat:Xen': machine,
  'heartbeat:vmware': machine,
};

/** Agents that create no state, or only state that all nodes may have at once. */
const HARMLESS = new Set(
  `heartbeat:Delay heartbeat:Dummy heartbeat:Stateful heartbeat:MailTo heartbeat:SendArp
  heartbeat:Route heartbeat:IPsrcaddr heartbeat:portblock heartbeat:symlink heartbeat:SysInfo
  heartbeat:ethmonitor heartbeat:NodeUtilization heartbeat:machine-info heartbeat:AudibleAlarm
  pacemaker:Dummy pacemaker:Stateful pacemaker:SysInfo pacemaker:ping`.split(/\s+/),
);

/** File systems that several nodes may mount at once. */
const SHARED_FILE_SYSTEMS = new Set(
  'nfs nfs4 cifs smbfs ceph glusterfs lustre gfs gfs2 ocfs2 tmpfs overlay none'.split(' '),
);

/** Remainders that are exclusive to one node, with their descriptions. */
const EXCLUSIVE: ReadonlyMap<Remainder, string> = new Map([
  [address, 'an address'],
  [role, 'a DRBD resource'],
  [array, 'a disk'],
  [volumes, 'a disk'],
  [machine, 'a virtual machine'],
  [domain, 'a virtual machine'],
]);
const DISKS = new Set(['heartbeat:Filesystem', 'heartbeat:ZFS', 'heartbeat:crypt']);

/** Describes the exclusive resource that the agent manages. Undefined if there is none or the agent is unknown. */
export function agentExclusivity(agent: string, params: Readonly<Record<string, string>>): string | undefined {
  const remainder = remainderOf(agent, params);
  if (remainder === 'nothing' || remainder === 'unknown') return undefined;
  return DISKS.has(agent) ? 'a disk' : EXCLUSIVE.get(remainder);
}

export function remainderOf(
  agent: string,
  params: Readonly<Record<string, string>>,
): Remainder | 'nothing' | 'unknown' {
  if (HARMLESS.has(agent)) return 'nothing';
  // a Lustre server mounts a disk, and a client mounts the server
  const isLustreTarget = params.fstype === 'lustre' && !params.device?.includes(':/');
  if (agent === 'heartbeat:Filesystem' && !isLustreTarget && SHARED_FILE_SYSTEMS.has(params.fstype ?? ''))
    return 'nothing';
  return Object.hasOwn(OCF_REMAINDERS, agent) ? (OCF_REMAINDERS[agent] ?? 'unknown') : 'unknown';
}
