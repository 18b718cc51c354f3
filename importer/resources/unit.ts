/** A systemd unit or an init script as a `service`. */
import { readUnitName } from '../../schemas/resources/unit-name.ts';
import { type AgentCall, impossible, type Translation } from './translation.ts';

/** Init scripts whose units have another name in today's packages. */
const RENAMED: ReadonlyMap<string, string> = new Map([
  ['mysqld', 'mariadb or mysql'],
  ['mysql', 'mariadb'],
  ['nfs', 'nfs-server'],
  ['nfs-kernel-server', 'nfs-server'],
  ['nfsserver', 'nfs-server'],
  ['nfslock', 'rpc-statd'],
  ['postgresql', 'postgresql@VERSION-main'],
  ['smb', 'smbd'],
  ['samba', 'smbd'],
  ['bind9', 'named'],
]);

/** @param kind `script`: of /etc/init.d, of which systemd makes a unit. */
export function fromUnit(name: string, kind: 'unit' | 'script', statement: Pick<AgentCall, 'old' | 'at'>): Translation {
  const read = readUnitName(name.replace(/^\/etc\/(?:rc\.d\/)?init\.d\//, '').replace(/\.sh$/, ''));
  if (!read.ok) return impossible(statement, `${read.detail}; write a service unit that does its job`);
  const service = read.unit.slice(0, -'.service'.length);
  const { at, old } = statement;
  if (kind === 'unit')
    return {
      is: 'carried',
      written: { service },
      findings: [{ at, old, verdict: 'over', what: `service: ${service}` }],
    };
  const today = RENAMED.has(service) ? ` (today often ${RENAMED.get(service)})` : '';
  const what = `service: ${service}; systemd runs the script: see that the unit has this name on the nodes${today}`;
  return {
    is: 'carried',
    written: { service },
    comment: 'was an init script',
    findings: [{ at, old, verdict: 'differently', what }],
  };
}
