/** A cluster of Debian's Pacemaker and Corosync on hosts with systemd, run by their own units and started at boot. */
import type { Host } from '../hosts/host.ts';
import { until } from '../tools/until.ts';

export const pacemakerPackages = ['pacemaker', 'pacemaker-cli-utils', 'corosync', 'dbus', 'kmod'] as const;

/** The steps of the package scripts, plus D-Bus, which Pacemaker needs to control systemd. */
const INSTALL = `
getent group haclient >/dev/null || groupadd --system haclient
id hacluster 2>/dev/null || useradd --system --gid haclient --home-dir /var/lib/pacemaker hacluster
id messagebus 2>/dev/null || useradd --system --user-group messagebus
rm -rf /var/lib/pacemaker /var/lib/corosync
install -d /var/lib/corosync /var/log/corosync
install -d -m 750 -o hacluster -g haclient /var/log/pacemaker /var/lib/pacemaker /var/lib/pacemaker/{cib,pengine,cores,blackbox}
rm -f /etc/systemd/system/dbus.{service,socket}
mkdir -p /etc/systemd/system/lab.target.d
printf '[Unit]\\nWants=multi-user.target\\n' >/etc/systemd/system/lab.target.d/enabled.conf
systemctl daemon-reload
systemctl enable --quiet --now corosync pacemaker
`;

/**
 * On a machine systemd does this itself; in a container it does not. Without it Corosync's own mount namespace (PrivateTmp=) would keep a file
 * system that was mounted before Corosync started, after Pacemaker has unmounted it.
 */
async function shareMounts(host: Host): Promise<void> {
  await host.mustExec(['mount', '--make-rshared', '/']);
}

/** This fence agent cannot switch a host off. It confirms that the test has done so, and fails otherwise. */
const FENCE_AGENT = `#!/bin/sh
while IFS== read -r name value; do
  case $name in action) action=$value;; nodename | port | plug) node=$value;; esac
done
case $action in
metadata) echo '<?xml version="1.0"?><resource-agent name="fence_lab"><parameters/><actions><action name="off"/><action name="reboot"/><action name="monitor"/></actions></resource-agent>';;
off | reboot) ping -4 -q -c 2 -i 0.5 -W 1 "$node" >/dev/null; [ $? = 1 ];;
esac
`;

function corosyncConfig(name: string, hosts: readonly Host[]): string {
  const nodes = hosts.map(
    (host, index) =>
      `  node {\n    name: ${host.name}\n    nodeid: ${index + 1}\n    ring0_addr: ${host.address('lan')}\n  }`,
  );
  // a long token, so that a busy machine loses no member; the rest is what a container needs
  return `totem {
  version: 2
  cluster_name: ${name}
  token: 8000
  crypto_cipher: none
  crypto_hash: none
}
system {
  move_to_root_cgroup: no
  allow_knet_handle_fallback: yes
}
logging {
  to_logfile: yes
  logfile: /var/log/corosync/corosync.log
  to_syslog: no
}
quorum {
  provider: corosync_votequorum
  two_node: 1
}
nodelist {
${nodes.join('\n')}
}
`;
}

/** Starts the cluster on two hosts, with fencing and without other resources. */
export async function startPacemaker(name: string, hosts: readonly [Host, Host]): Promise<void> {
  for (const host of hosts) {
    await host.writeFile('/etc/corosync/corosync.conf', corosyncConfig(name, hosts));
    await host.onBoot(shareMounts);
    await host.writeFile('/usr/sbin/fence_lab', FENCE_AGENT, 0o755);
    await host.writeFile('/etc/default/pacemaker', 'PCMK_logfile=/var/log/pacemaker/pacemaker.log\n');
    await host.mustExec(['bash', '-ec', INSTALL]);
  }
  await allOnline(hosts);
  const names = hosts.map((host) => host.name).join(' ');
  const fence = `<primitive id="fence" class="stonith" type="fence_lab">${attributes('fence', { pcmk_host_list: names })}</primitive>`;
  await configure(hosts[0], 'resources', fence);
}

export function attributes(id: string, values: Readonly<Record<string, string>>, tag = 'instance_attributes'): string {
  const pairs = Object.entries(values).map(
    ([name, value]) => `<nvpair id="${id}-${name}" name="${name}" value="${value}"/>`,
  );
  return `<${tag} id="${id}-${tag}">${pairs.join('')}</${tag}>`;
}

export async function configure(host: Host, scope: string, xml: string): Promise<void> {
  await host.mustExec(['cibadmin', '--create', '--scope', scope, '--xml-text', xml]);
}

/** The state of the cluster as this host sees it, in XML; empty while it does not answer. */
export async function pacemakerState(host: Host): Promise<string> {
  const result = await host.exec(['crm_mon', '--output-as=xml', '--inactive']);
  return result.code === 0 ? result.stdout : '';
}

export async function allOnline(hosts: readonly [Host, Host]): Promise<void> {
  const online = async () => {
    const state = await pacemakerState(hosts[0]);
    const members = state.match(/<node name="[^>]* online="true"[^>]* pending="false"/g) ?? [];
    return members.length === hosts.length && state.includes('<current_dc present="true"');
  };
  await until(online, { deadlineMs: 90_000, everyMs: 500, what: 'Pacemaker to have all nodes online' });
}

/** By resource, the nodes where Pacemaker knows it to be started and healthy. */
export async function startedOn(host: Host): Promise<Record<string, string>> {
  const resources = (await pacemakerState(host)).matchAll(
    /<resource id="([^"]+)"[^>]* role="Started"[^>]* failed="false"[^>]*[^/]>([\s\S]*?)<\/resource>/g,
  );
  const nodesIn = (inner: string) => [...inner.matchAll(/<node name="([^"]+)"/g)].map(([, name]) => name).join();
  return Object.fromEntries([...resources].map(([, id = '', inner = '']) => [id, nodesIn(inner)]));
}
