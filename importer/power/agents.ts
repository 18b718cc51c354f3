/** The fence agents that the import knows (fence-agents 4.12), and their equivalents among cluster-glue's plugins. */
import { keywordMap } from '../collections.ts';

export type Params = Readonly<Record<string, string | undefined>>;

/** `bmc`: its address selects the machine. `plug`: a parameter does. `no-proof`: it cannot prove a machine off. */
const KINDS = keywordMap({
  [`alom amt drac idrac ilo ilo2 ilo3 ilo3_ssh ilo4 ilo4_ssh ilo5 ilo5_ssh ilo_mp ilo_ssh imm ipmilan ipmilanplus redfish
    rsa rsb`]: 'bmc',
  [`aliyun apc apc_snmp aws azure_arm bladecenter cdu cisco_ucs cyberpower_ssh docker drac5 eaton_snmp ecloud emerson eps
    gce hds_cb hpblade ibm_powervs ibm_vpc ibmblade ibmz ilo_moonshot intelmodular ipdu ironic kubevirt ldom lindypdu lpar
    netio openstack powerman pve raritan raritan_px3 rhevm skalar tripplite_snmp vbox virsh virt vmware vmware_rest
    vmware_soap vmware_vcloud wti xenapi xvm zvmip`]: 'plug',
  [`ack_manual brocade cisco_mds compute crosslink dummy evacuate heuristics_ping ifmib kdump kdumpcheck meatware mpath
    null ovh rcd_serial sanbox2 sbd scsi ssh suicide watchdog`]: 'no-proof',
} as const);

export const kindOf = (type: string) => KINDS.get(type.replace(/^(?:fence_|external\/)/, ''));

const DEPRECATED = keywordMap({
  ipaddr: 'ip',
  login: 'username',
  passwd: 'password',
  passwd_script: 'password_script',
  'port domain uuid': 'plug',
  secure: 'ssh',
  sudo: 'use_sudo',
  cmd_prompt: 'command_prompt',
  ribcl: 'ribcl_version',
  hidden_page: 'page',
});

export const currentName = (agent: string, name: string): string =>
  agent === 'fence_virt' && name === 'ipaddr' ? name : (DEPRECATED.get(name) ?? name.replaceAll('-', '_'));

interface Plugin {
  readonly agent: string;
  /** The parameters that have an equivalent or need none, in the order of ha.cf's `stonith_host`. */
  readonly names: string;
  /** @returns undefined if the values have no equivalent. */
  readonly convert: (old: Params) => Params | undefined;
}

export const PLUGINS = keywordMap<Plugin>({
  'external/ipmi': {
    agent: 'fence_ipmilan',
    names: 'hostname ipaddr userid passwd interface priv passwd_method ipmitool',
    convert: (old) => ({
      ip: old.ipaddr,
      username: old.userid,
      // The import does not read a password file, so its content counts as masked.
      password: old.passwd_method === 'file' ? '***' : old.passwd,
      lanplus: old.interface === 'lanplus' ? '1' : undefined,
      privlvl: old.priv?.toLowerCase(),
      ipmitool_path: old.ipmitool,
    }),
  },
  'external/riloe': {
    agent: 'fence_ilo',
    names: 'hostlist ilo_hostname ilo_user ilo_password ilo_can_reset ilo_protocol ilo_powerdown_method',
    convert: (old) => ({ ip: old.ilo_hostname, username: old.ilo_user, password: old.ilo_password }),
  },
  'external/rackpdu': {
    agent: 'fence_apc_snmp',
    names: 'hostlist pduip community',
    convert: ({ pduip, community }) => ({ ip: pduip, community }),
  },
  apcmastersnmp: {
    agent: 'fence_apc_snmp',
    names: 'ipaddr port community',
    convert: ({ ipaddr, port, community }) => ({ ip: ipaddr, ipport: port, community }),
  },
  'external/libvirt': {
    agent: 'fence_virsh',
    names: 'hostlist hypervisor_uri reset_method',
    convert({ hypervisor_uri = '' }) {
      const uri = URL.parse(hypervisor_uri);
      if (!uri?.protocol.endsWith('+ssh:')) return undefined;
      const identity_file = uri.searchParams.get('keyfile') ?? '/root/.ssh/id_rsa';
      return {
        ip: uri.hostname.replace(/[[\]]/g, ''),
        ipport: uri.port,
        username: uri.username || 'root',
        identity_file,
      };
    },
  },
});
