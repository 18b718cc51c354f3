/** `IPaddr2`, `IPaddr` and `IPv6addr` as a `vip`. */
import { readVirtualAddress } from '../../schemas/resources/address.ts';
import {
  type AgentCall,
  asAgent,
  carried,
  impossible,
  isTrue,
  parameterOf,
  type Translation,
  withParameters,
} from './translation.ts';

const CARRIED = new Set(['ip', 'ipv6addr', 'cidr_netmask', 'netmask', 'nic']);

/** Parameters that a `vip` does not need, each with the reason. */
const NOT_NEEDED: readonly (readonly [RegExp, string])[] = [
  [/^iflabel$/, 'an address has no label'],
  [/^broadcast$/, 'the address is added alone, and the subnet keeps its broadcast address'],
  [/^(?:arp_|ARP_|send_arp_opts$|run_arping$)/, 'Holdfast detects conflicts and announces the address itself'],
  [/^(?:lvs_support|lvs_ipv6_addrlabel(?:_value)?)$/, 'Holdfast changes no other address, not even on lo'],
  [/^(?:flush_routes|noprefixroute|nodad|preferred_lft|monitor_retries)$/, 'Holdfast configures the address itself'],
  [/^(?:clusterip_hash|mac|unique_clone_address)$/, 'it applies only to a cloned address'],
];

/** Parameters that only the agent supports. */
const AGENT_ONLY = new Set(['network_namespace', 'table', 'metric', 'local_start_script', 'local_stop_script']);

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
  return withParameters(carried(call, { vip }, ['over', what], comment), call, ({ name, value }) => {
    if (CARRIED.has(name)) return undefined;
    const why = NOT_NEEDED.find(([names]) => names.test(name))?.[1] ?? `${call.type} does not read it`;
    return name === 'lvs_support' && isTrue(value)
      ? ['differently', `${why}: configure an LVS real server’s address on lo separately`]
      : ['not needed', why];
  });
}
