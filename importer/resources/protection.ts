/** Decides whether a group needs node fencing. An import must not protect less than the old cluster's fencing did. */
import { readMountLine } from '../../schemas/resources/mount-fields.ts';
import { remainderOf } from '../../schemas/resources/ocf-remainders.ts';
import type { DraftResource, Finding, WrittenResource } from '../draft.ts';
import { isWorkload } from './translation.ts';

/** Agents, of whatever provider, that hold a disk or run a guest, and that `remainderOf` does not know. */
const HOLDS_STORAGE =
  /lvm|zfs|zpool|raid|iscsi|scst|scsi|sfex|_?persist$|multipath|nvme|aoe|rbd|asm$|crypt|filesystem|mount|volume|disk|kvm|qemu|xen|virtualdomain|lxc|lxd|nspawn|lustre|vdo|pd-move|nfs|cifs|ceph|gluster|docker|podman|container|vbox|virtualbox/i;
/** Units that hand a disk to the kernel, to a hypervisor or to a container runtime. */
const UNIT_HOLDS_STORAGE =
  /^(?:target|rtslib-fb-targetctl|iscsi-?target|(?:open-)?iscsid?|scst|nvmet|rbdmap|autofs|nfs|nfsserver|libvirtd?|xendomains|zfs|lvm2|docker|podman|containerd?|lxc|lxd|systemd-nspawn)(?:$|[-@])/;

export interface Surroundings {
  /** The resources of other groups that this group may use. */
  readonly dependencies?: readonly WrittenResource[];
  /** The group is colocated with a group that has a DRBD resource. */
  readonly withDrbd?: boolean;
  /** The old cluster had stonith or sbd. */
  readonly wasFenced?: boolean;
  /** What a group gets if the guard is not enough. Default: `watchdog`. */
  readonly fence?: 'watchdog' | 'power';
}

export interface Protection {
  /** The resources, with `disk: shared` added where several nodes reach the device. */
  readonly resources: readonly DraftResource[];
  /** Why the group needs `fence`. Absent if the guard is enough. */
  readonly fenceReason?: string | undefined;
  readonly findings: readonly Finding[];
}

/** The device that a resource mounts, by `mount` or by the agent. */
export function deviceOf({ mount, ocf }: WrittenResource): string | undefined {
  if (typeof mount === 'string') return mount.split(' ')[0];
  return mount?.device ?? (ocf?.agent === 'heartbeat:Filesystem' ? ocf.params?.device?.toString() : undefined);
}

/** @param nodes how many nodes may run the group. */
export function protection(
  resources: readonly DraftResource[],
  nodes: number,
  surroundings: Surroundings = {},
): Protection {
  const { dependencies = [], withDrbd = false, wasFenced = false, fence = 'watchdog' } = surroundings;
  const effect = fence === 'power' ? 'is switched off' : 'resets itself';
  if (nodes < 2) return { resources, findings: [] };
  const hasDrbd = withDrbd || resources.some(({ written }) => written.drbd !== undefined);
  const hasVolumesOnDrbd = hasDrbd && resources.some(({ written }) => /:LVM/.test(written.ocf?.agent ?? ''));
  const findings: Finding[] = [];
  let why: string | undefined;
  const protectedResources = resources.map((resource) => {
    const { written, at } = resource;
    const old = resource.old[0] ?? 'resource';
    const left = leftBehind(written);
    if (left !== undefined) {
      why ??= `the guard cannot take ${old} away`;
      const what = `fence: ${fence}, because the guard cannot stop it (${left}): an unresponsive node ${effect}`;
      findings.push({ at, old, verdict: 'differently', what });
    }
    if (written.vm !== undefined) {
      why ??= `the disks of ${written.vm} may be shared`;
      const what = `fence: ${fence}, because the guest’s disks may be on shared storage: a hung node ${effect}. Remove it only if they are all on DRBD`;
      findings.push({ at, old, verdict: 'differently', what });
    }
    const fields = typeof written.mount === 'string' ? readMountLine(written.mount) : written.mount;
    if (fields === undefined || 'detail' in fields || fields.device.startsWith('/dev/drbd')) return resource;
    if (hasVolumesOnDrbd && isLogicalVolume(fields.device)) {
      const what = `${fields.device} is assumed to be a volume on the group’s DRBD resource; if several nodes reach its disk, write \`disk: shared\``;
      findings.push({ at, old, verdict: 'differently', what });
      return resource;
    }
    why ??= `several nodes reach ${fields.device}`;
    const what = `disk: shared and fence: ${fence}: a node that cannot release ${fields.device} ${effect}. Remove both only if this is a local disk on each node`;
    findings.push({ at, old, verdict: 'differently', what });
    return { ...resource, written: { ...written, mount: { ...fields, disk: 'shared' as const } } };
  });
  if (why !== undefined) return { resources: protectedResources, findings, fenceReason: why };

  const share = dependencies.find(mountsShare);
  const writer = resources.find(({ written }) => mayWriteSharedData(written, hasDrbd && share === undefined));
  const service = resources.find(({ written }) => mayWriteSharedData(written, false));
  if (wasFenced && writer === undefined && service !== undefined) {
    const what = `DRBD’s fencing takes the place of stonith, but protects only the data on DRBD: add \`fence: ${fence}\` if the group also writes to shared storage, such as NFS`;
    findings.push({ at: service.at, old: service.old[0] ?? 'resource', verdict: 'differently', what });
  }
  if (writer === undefined || (!wasFenced && share === undefined)) return { resources, findings };
  const fenceReason = share === undefined ? 'it takes the place of stonith' : `several nodes mount ${deviceOf(share)}`;
  const what = `fence: ${fence}, because ${fenceReason}: a hung node ${effect}. Remove it only if the group writes no data that another node reaches`;
  findings.push({ at: writer.at, old: writer.old[0] ?? 'resource', verdict: 'differently', what });
  return { resources, findings, fenceReason };
}

/** True for a writable mount by the agent. A hung node can still flush its cache to NFS or CIFS after a takeover. */
function mountsShare({ ocf }: WrittenResource): boolean {
  const { fstype, options = '' } = ocf?.params ?? {};
  return ocf?.agent === 'heartbeat:Filesystem' && fstype !== 'tmpfs' && !`${options}`.split(',').includes('ro');
}

/**
 * A configuration does not show where a service writes: /etc/fstab may mount its data from a server. A container
 * may mount a network volume by itself.
 * @param isOnDrbd DRBD's own fencing protects the data of units and of the standard agents.
 */
function mayWriteSharedData(written: WrittenResource, isOnDrbd: boolean): boolean {
  const { ocf, service, promote } = written;
  if (isWorkload(written)) return true;
  if (ocf === undefined) return promote !== undefined || (service !== undefined && !isOnDrbd);
  return remainderOf(ocf.agent, {}) !== 'nothing' && !(isOnDrbd && ocf.agent.startsWith('heartbeat:'));
}

/** /dev/GROUP/VOLUME or /dev/mapper/GROUP-VOLUME. Other names below /dev/mapper are multipath devices. */
function isLogicalVolume(device: string): boolean {
  const [, , folder = '', name, more] = device.split('/');
  if (name === undefined || more !== undefined || ['disk', 'md', 'rbd', 'zvol'].includes(folder)) return false;
  return folder !== 'mapper' || (name.includes('-') && !/-part\d+$/.test(name));
}

/** @returns why the resource stays active after the guard has killed its processes, if it does. */
function leftBehind({ ocf, service }: WrittenResource): string | undefined {
  if (typeof service === 'string' && UNIT_HOLDS_STORAGE.test(service))
    return 'its storage or guests outlive its processes';
  if (ocf === undefined) return undefined;
  const params = Object.fromEntries(Object.entries(ocf.params ?? {}).map(([name, value]) => [name, String(value)]));
  const remainder = remainderOf(ocf.agent, params);
  if (remainder === 'nothing') return mountsShare({ ocf }) ? 'the file system stays mounted and writable' : undefined;
  if (remainder !== 'unknown') return remainder.why;
  if (HOLDS_STORAGE.test(ocf.agent.split(':')[1] ?? '')) return 'its name suggests a disk or a guest';
  const disk = Object.values(params).find((value) =>
    /^\/dev\/(?:[shv]d|xvd|nvme|md|dm-|mapper\/|disk\/|mpath)/.test(value),
  );
  return disk === undefined ? undefined : `it is given the disk ${disk}`;
}
