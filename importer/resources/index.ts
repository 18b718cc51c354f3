/** Translates single agents, units and disks. Shared by Pacemaker, Heartbeat and drbd-reactor. */

import { drbdSchema } from '../../schemas/resources/drbd.ts';
import { isTimer, readServiceOrTimer } from '../../schemas/resources/unit-name.ts';
import { keywordMap } from '../collections.ts';
import { byBoolean, IS_DEFAULT, judgeBy } from '../settings.ts';
import { fromAddressAgent } from './address.ts';
import { fromComposeAgent, fromContainerAgent } from './container.ts';
import { fromDomainAgent } from './domain.ts';
import { fromFilesystemAgent } from './filesystem.ts';
import {
  type AgentCall,
  asAgent,
  carried,
  impossible,
  parameterOf,
  type Translation,
  withParameters,
} from './translation.ts';

export { isFalse, isTrue } from '../settings.ts';
export { deviceOf, protection } from './protection.ts';
export * from './translation.ts';

const LOCKS = 'it serves a lock manager, which needs Corosync and fencing: keep Pacemaker for what depends on it';

/** Advice for agent types that cannot run without Pacemaker. */
const NEEDS_PACEMAKER: ReadonlyMap<string, string> = new Map([
  ...['controld', 'o2cb', 'clvm', 'clvmd', 'cmirrord', 'lvmlockd'].map((type) => [type, LOCKS] as const),
  ['CTDB', 'CTDB is a cluster manager of its own: let systemd start it on every node'],
  ['remote', 'Holdfast has no remote nodes: install the agent on that machine, and name it in `nodes`'],
  ['booth-site', 'Holdfast has no tickets: one cluster with `lease: wan` can span the sites'],
  ['attribute', 'Holdfast has no rules on node attributes: express the dependency by `with` or `apart`'],
  ['drbd-attr', 'Holdfast monitors DRBD itself: add `drbd:` at the start of the group that uses it'],
]);

export const isDrbdAgent = ({ provider, type }: { provider?: string; type: string }) =>
  type === 'drbd' && (provider === 'linbit' || provider === 'heartbeat');

/** Translates an OCF agent into the resource type that does its job best. */
export function fromAgent(call: AgentCall): Translation {
  const { provider, type, at, old } = call;
  if (isDrbdAgent(call)) return fromDrbdAgent(call);
  const advice = NEEDS_PACEMAKER.get(type);
  if (advice !== undefined) return impossible(call, advice);
  if (type === 'MailTo' || type === 'ClusterMon') {
    const to =
      parameterOf(call, 'email') ?? /(?:--mail-to|-T)[ =](\S+)/.exec(parameterOf(call, 'extra_options') ?? '')?.[1];
    const what = `a webhook reports every failover${to === undefined ? '' : `; mail went to ${to}`}: \`holdfast webhook add\``;
    return { is: 'dropped', findings: [{ at, old, verdict: 'differently', what }] };
  }
  if (provider !== 'heartbeat') return asAgent(call);
  if (type === 'IPaddr' || type === 'IPaddr2' || type === 'IPv6addr') return fromAddressAgent(call);
  if (type === 'Filesystem') return fromFilesystemAgent(call);
  if (type === 'docker' || type === 'podman') return fromContainerAgent(call, type);
  if (type === 'docker-compose') return fromComposeAgent(call);
  if (type === 'VirtualDomain') return fromDomainAgent(call);
  if (type === 'LVM-activate' && /^(?:lvmlockd|clvmd)$/.test(parameterOf(call, 'vg_access_mode') ?? ''))
    return impossible(call, 'its volume group needs a lock manager: change it to vg_access_mode=system_id');
  return asAgent(call);
}

const judgeDrbdParameter = judgeBy('parameter of the DRBD agent', {
  drbd_resource: 'translated',
  drbdconf: (value) =>
    value === '/etc/drbd.conf' ? IS_DEFAULT : ['differently', `Holdfast reads /etc/drbd.conf: include ${value} there`],
  [`adjust_master_score stop_outdates_secondary remove_master_score_if_peer_primary fail_promote_early_if_peer_primary
    unfence_if_all_uptodate unfence_extra_args wfc_timeout connect_only_after_promote`]: [
    'differently',
    'Holdfast decides by its own rules when a replica connects, is outdated or may be promoted',
  ],
  'clone_overrides_hostname clone-overrides-hostname': byBoolean(
    ['not possible', 'Holdfast does not support floating DRBD: name the hosts in its configuration'],
    IS_DEFAULT,
  ),
  'ignore_missing_notifications ignore_deprecation': ['not needed', 'it silences a warning of the agent'],
  'require_drbd_module_version_ge require_drbd_module_version_lt': ['differently', 'the version is not enforced'],
});

function fromDrbdAgent(call: AgentCall): Translation {
  const name = drbdSchema.safeParse(parameterOf(call, 'drbd_resource'));
  if (!name.success) return impossible(call, 'it names no DRBD resource: write `drbd: NAME` for it');
  const what = `drbd: ${name.data}; in /etc/drbd.d set fencing, handlers and auto-promote as \`holdfast doctor\` asks, and remove crm-fence-peer`;
  return withParameters(carried(call, { drbd: name.data }, ['differently', what]), call, judgeDrbdParameter);
}

/** Init scripts whose units have another name in today's packages. */
const RENAMED = keywordMap({
  mysqld: 'mariadb or mysql',
  mysql: 'mariadb',
  'nfs nfs-kernel-server nfsserver': 'nfs-server',
  nfslock: 'rpc-statd',
  postgresql: 'postgresql@VERSION-main',
  'smb samba': 'smbd',
  bind9: 'named',
});

/** Translates a systemd unit or an init script into a `service`. */
export function fromUnit(name: string, kind: 'unit' | 'script', statement: Pick<AgentCall, 'old' | 'at'>): Translation {
  const read = readServiceOrTimer(name.replace(/^\/etc\/(?:rc\.d\/)?init\.d\//, '').replace(/\.sh$/, ''));
  if (!read.ok) return impossible(statement, `${read.detail}; write a service unit that does its job`);
  if (isTimer(read.unit)) {
    const what = `service: ${read.unit}; its service stops with it, and missed runs are not caught up; if it has Unit=, add \`triggers\``;
    return carried(statement, { service: read.unit }, ['differently', what]);
  }
  const service = read.unit.slice(0, -'.service'.length);
  if (kind === 'unit') return carried(statement, { service }, ['over', `service: ${service}`]);
  const today = RENAMED.has(service) ? ` (today often ${RENAMED.get(service)})` : '';
  const what = `service: ${service}; systemd runs the script: check that the unit has this name on the nodes${today}`;
  return carried(statement, { service }, ['differently', what], 'was an init script');
}
