/** `VirtualDomain` as a `vm`, where the meaning is the same. */
import { posix } from 'node:path';
import { DOMAIN_NAME } from '../../schemas/resources/workloads.ts';
import { shellLine } from '../commands.ts';
import { IS_DEFAULT, isTrue, judgeBy, type Outcome } from '../settings.ts';
import {
  type AgentCall,
  asAgentInstead,
  asWorkload,
  carried,
  parameterOf,
  type Translation,
  withParameters,
} from './translation.ts';

const URI = 'qemu:///system';
const NO_LIVE_MIGRATION = 'there is no live migration: a move shuts the guest down and boots it on the other node';
const MIGRATION_PARAMETER =
  /^(?:migration_(?:transport|user|downtime|speed|network_suffix)|migrate(?:uri|port|_options)|remoteuri)$/;

function unlessSet(why: string): (value: string) => Outcome {
  return (value) => (isTrue(value) ? ['not possible', why] : IS_DEFAULT);
}

const judgeParameter = judgeBy('parameter', {
  config: 'translated',
  hypervisor: (value) => (value === URI ? 'translated' : ['not possible', `a \`vm\` runs only in ${URI}`]),
  force_stop: unlessSet('a `vm` is asked to shut down before it is destroyed'),
  shutdown_mode: ['not possible', 'libvirt chooses how a `vm` is shut down'],
  snapshot: ['not possible', 'a `vm` is never saved or restored'],
  'save_config_on_stop sync_config_on_stop': unlessSet('Holdfast neither saves nor copies a definition'),
  'backingfile copyindirs': ['not possible', 'Holdfast creates no disks'],
  stateless: unlessSet('Holdfast creates no disks'),
  start_resources: unlessSet('Holdfast starts no pools or networks of libvirt'),
  monitor_scripts: ['not possible', 'a `vm` runs them only as a `check`, which you write yourself'],
  [`autoset_utilization_cpu autoset_utilization_host_memory autoset_utilization_hv_memory
    unset_utilization_cpu unset_utilization_host_memory unset_utilization_hv_memory`]: [
    'not needed',
    'Holdfast does not place by utilization',
  ],
});

export function fromDomainAgent(call: AgentCall): Translation {
  return withParameters(translationOf(call), call, ({ name }) =>
    MIGRATION_PARAMETER.test(name) ? ['differently', NO_LIVE_MIGRATION] : 'translated',
  );
}

function translationOf(call: AgentCall): Translation {
  const config = parameterOf(call, 'config') ?? '';
  // The name is in the file, which only the nodes have. The setup step verifies this guess.
  const vm = posix.basename(config, '.xml');
  if (!/^\/.*\.xml$/.test(config) || !DOMAIN_NAME.test(vm))
    return asAgentInstead(call, 'vm', 'config does not suggest the name of the domain');

  const hasDefaultUri = parameterOf(call, 'hypervisor') === undefined;
  const hypervisor = hasDefaultUri
    ? `, and \`virsh uri\` to print ${URI} (if not, set hypervisor and import again)`
    : '';
  const what = `vm: ${vm}; the domain’s name is assumed to be that of its file${hypervisor}. Each node needs a definition, and later changes to the file have no effect`;
  const hasName = shellLine(['grep', '-F', `<name>${vm}</name>`, config]);
  const setup = {
    why: `Define the domain ${vm}. Do it only now, because the OCF agent undefines it at a start. If grep prints nothing, write the file’s <name> in the document and the policies, and define the domain then. Use a copy where the file is not mounted. A file without <uuid> needs that of the running domain`,
    commands: [`${hasName} && ${shellLine(['virsh', '--connect', URI, 'define', config])}`],
  };
  return asWorkload(call, 'vm', { ...carried(call, { vm }, ['differently', what]), setup }, (parameter) =>
    MIGRATION_PARAMETER.test(parameter.name) ? 'translated' : judgeParameter(parameter),
  );
}
