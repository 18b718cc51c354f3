/** Hosts that reboot through their own systemd, and that the arbiter reaches by OpenSSH. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Host } from '../hosts/host.ts';
import { runAgentByUnit } from './agent-unit.ts';
import type { Cluster } from './cluster.ts';

export const SSH_PACKAGES = ['openssh-server', 'openssh-client'];

const SSHD_UNIT = '[Service]\nRuntimeDirectory=sshd\nExecStart=/usr/sbin/sshd -D -f /srv/sshd_config\n';
const POLL_MS = 200;

/** Boots each host again when its PID 1 has exited, as firmware does. */
export class Firmware {
  /** These hosts do not come back until they are deleted from the set. */
  readonly broken = new Set<Host>();
  /** The hosts that have booted, in order. */
  readonly boots: string[] = [];
  readonly #running: Promise<void>;
  #isOn = true;

  constructor(hosts: readonly Host[]) {
    this.#running = this.#watch(hosts);
  }

  async #watch(hosts: readonly Host[]): Promise<void> {
    while (this.#isOn) {
      const host = hosts.find((one) => one.state.is === 'off' && !this.broken.has(one));
      if (host === undefined)
        await pause(POLL_MS); // a poll: hosts have no event for their end
      else {
        this.boots.push(host.name);
        await host.close();
        await host.boot();
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOn = false;
    await this.#running;
  }
}

/** Makes systemd start the agent and sshd at each boot. The cluster needs `init: 'systemd'` and SSH_PACKAGES. */
export async function withReboots(cluster: Cluster): Promise<Firmware> {
  const { arbiter } = cluster.lab;
  const hosts = cluster.names.map((name) => cluster.host(name));
  const keygen = (host: Host, file: string) =>
    host.mustExec(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', file]);
  const entries = hosts.map((host) => `Host ${host.name}\nHostName ${host.address('uplink')}\n`);
  await arbiter.writeFile('/root/.ssh/config', `StrictHostKeyChecking accept-new\n${entries.join('')}`, 0o600);
  await keygen(arbiter, '/root/.ssh/id_ed25519');
  for (const host of hosts) {
    await keygen(host, '/srv/host-key');
    await host.mustExec(['sh', '-c', 'id sshd || useradd --system sshd']);
    await host.mustExec(['ln', '-sf', '/usr/bin/systemctl', '/usr/sbin/reboot']);
    await host.writeFile('/root/.ssh/authorized_keys', await arbiter.readFile('/root/.ssh/id_ed25519.pub'), 0o600);
    await host.writeFile('/srv/sshd_config', 'HostKey /srv/host-key\n');
    await host.writeFile('/etc/systemd/system/lab-sshd.service', SSHD_UNIT);
    await runAgentByUnit(cluster, host);
    await host.onBoot(async () => void (await host.mustExec(['systemctl', 'start', 'holdfast', 'lab-sshd'])));
  }
  return new Firmware(hosts);
}
