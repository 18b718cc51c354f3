/** Ids have no capitals here, and some agents derive more than a name from theirs. */
import { createHash } from 'node:crypto';
import type { Finding, WrittenResource } from '../../draft.ts';
import type { Primitive } from '../model.ts';

/** By type, agents that name something after the resource, and the parameter that takes the place of that name. */
const NAMED_AFTER_IT: ReadonlyMap<string, string | undefined> = new Map([
  ...['anything', 'Pure-FTPd', 'mysql-proxy', 'kamailio'].map((type) => [type, 'pidfile'] as const),
  ...['AoEtarget', 'corosync-qnetd'].map((type) => [type, 'pid'] as const),
  ...['azure-lb', 'gcp-ilb', 'iSCSILogicalUnit', 'lxc', 'nfsnotify', 'sfex'].map((type) => [type, undefined] as const),
]);

/** @param id the new one. */
export function renamed(
  primitive: Primitive,
  written: WrittenResource,
  id: string,
): { written: WrittenResource; findings: Finding[] } {
  const { type, at, id: old } = primitive;
  const { ocf } = written;
  if (
    ocf === undefined ||
    old === id ||
    !NAMED_AFTER_IT.has(type) ||
    ocf.params?.[NAMED_AFTER_IT.get(type) ?? ''] !== undefined
  )
    return { written, findings: [] };
  const what = `it is ${id} now, and its agent finds it by that name: stop it in Pacemaker before you change over, or it would start a second time`;
  const findings: Finding[] = [{ at, old: `id ${old}`, verdict: 'differently', what }];
  if (type !== 'iSCSILogicalUnit') return { written, findings };
  // with the agent's defaults for the new id, initiators would see another disk
  const identity = { scsi_id: old.slice(0, 16), scsi_sn: createHash('md5').update(old).digest('hex').slice(0, 8) };
  return { written: { ocf: { ...ocf, params: { ...identity, ...ocf.params } } }, findings };
}
