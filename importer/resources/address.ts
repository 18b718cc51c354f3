/** `IPaddr2`, `IPaddr` and `IPv6addr` as a `vip`. */
import { readVirtualAddress } from '../../schemas/resources/address.ts';
import { byBoolean, byValue, IS_DEFAULT, judgeBy } from '../settings.ts';
import {
  type AgentCall,
  asAgent,
  carried,
  impossible,
  parameterOf,
  type Translation,
  withParameters,
} from './translation.ts';

/** Parameters that only the agent supports. */
const AGENT_ONLY = new Set([
  'network_namespace',
  'table',
  'metric',
  'proto',
  'local_start_script',
  'local_stop_script',
]);

const judgeParameter = judgeBy('parameter of an address', {
  'ip ipv6addr cidr_netmask netmask nic': 'translated',
  iflabel: ['differently', 'the address has no label: change any script that finds it by its label'],
  broadcast: ['not needed', 'the address is added alone, and the subnet keeps its broadcast address'],
  [`arp_interval arp_count arp_count_refresh arp_bg arp_sender send_arp_opts run_arping
    ARP_INTERVAL_MS ARP_REPEAT ARP_BACKGROUND ARP_NETMASK`]: [
    'not needed',
    'Holdfast detects conflicts and announces the address itself',
  ],
  'arp_mac ARP_MAC': ['differently', 'the address is announced with the MAC address of its interface'],
  lvs_support: byBoolean(
    ['differently', 'Holdfast changes no other address: configure an LVS real server’s address on lo separately'],
    IS_DEFAULT,
  ),
  lvs_ipv6_addrlabel: byBoolean(['differently', 'Holdfast sets no IPv6 address label: use `ip addrlabel`'], IS_DEFAULT),
  lvs_ipv6_addrlabel_value: ['not needed', 'it applies only with lvs_ipv6_addrlabel'],
  preferred_lft: byValue({
    forever: IS_DEFAULT,
    0: ['differently', 'Holdfast sets the lifetimes itself: check the source address of outgoing connections'],
  }),
  'flush_routes noprefixroute nodad monitor_retries': [
    'not needed',
    'Holdfast configures and monitors the address itself',
  ],
  'clusterip_hash mac unique_clone_address': ['not needed', 'it applies only to a cloned address'],
});

export function fromAddressAgent(call: AgentCall): Translation {
  const written = parameterOf(call, 'ip') ?? parameterOf(call, 'ipv6addr');
  if (written === undefined) return impossible(call, 'it names no address: write a `vip` for it');
  const [ip = '', ownMask] = written.split('/');
  const mask = parameterOf(call, 'cidr_netmask') ?? parameterOf(call, 'netmask') ?? ownMask;
  const read = readVirtualAddress(`${ip}/${mask ?? (ip.includes(':') ? 128 : 32)}`);
  if (!read.ok) return impossible(call, `${read.detail}; write a \`vip\` for it`);
  const special = call.params.find(({ name, value }) => AGENT_ONLY.has(name) && value !== '');
  if (special !== undefined) return asAgent(call, `a \`vip\` does not support ${special.name}`);

  const address = `${read.address.ip}/${read.address.prefix}`;
  // eth0:1 is a label on eth0
  const device = parameterOf(call, 'nic')?.split(':')[0];
  const what = `vip: ${address}${device === undefined ? '' : ` on ${device}`}`;
  const vip = device === undefined ? address : { address, interface: device };
  const comment = mask === undefined ? 'no netmask was given: the interface knows its subnet' : undefined;
  const params = call.params.filter(({ value }) => value !== '');
  return withParameters(carried(call, { vip }, ['over', what], comment), { params }, judgeParameter);
}
