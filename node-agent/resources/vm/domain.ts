/**
 * A QEMU domain of libvirt. Its cgroup is named after an id that libvirt assigns at the start, so the domain is started
 * paused, and resumed once the guard has that cgroup. A start that a hung daemon carries out late stays paused.
 */
import { readFileSync } from 'node:fs';
import { shellWord } from '../../../schemas/phrases.ts';
import type { BareOf } from '../../../schemas/resources/index.ts';
import { textOf, tolerating } from '../../system/index.ts';
import { isExecutable } from '../diagnosis.ts';
import { scopeOfProcess } from '../workload/machine.ts';
import { firstMissing } from '../workload/providers.ts';
import type { RuntimeContext } from '../workload/type.ts';
import { type Instance, isActive, UnansweredError, type Workload } from '../workload/workload.ts';
import { guestsUnitProblem, requirementsOf } from './requirements.ts';

/** With systemd-machined, and without it. */
const SCOPES = /^machine-qemu.*\.scope$|^qemu-.*\.libvirt-qemu$/;

interface Domain extends Instance {
  /** False for a domain that libvirt forgets when it stops. */
  readonly isDefined: boolean;
}

export function domainWorkload({ domain }: BareOf<'vm'>, { command, isProvided }: RuntimeContext): Workload<Domain> {
  const name = `domain ${domain}`;
  const virsh = (signal: AbortSignal, ...args: string[]) =>
    command('virsh', ['--connect', 'qemu:///system', '--quiet', ...args], signal).catch((error: unknown) => {
      throw error instanceof UnansweredError ? new UnansweredError('libvirt does not answer') : error;
    });
  return {
    scopes: SCOPES,
    locate: () => [cgroupOf(domain) ?? []].flat(),
    async inspect(signal) {
      if (!isExecutable('virsh')) return [];
      const info = await virsh(signal, 'dominfo', '--domain', domain).catch((error: unknown) => {
        if (!/^failed to get domain '.*'(?:$|; Domain not found)/.test(textOf(error))) throw error;
      });
      if (info === undefined) return [];
      const field = (key: string) => new RegExp(`^${key}: +(.*)$`, 'm').exec(info)?.[1] ?? '';
      // virsh also accepts a UUID
      if (field('Name') !== domain) return [];
      const isPaused = field('State') === 'paused';
      const state = isPaused
        ? (await virsh(signal, 'domstate', '--reason', '--domain', domain)).trim()
        : field('State');
      const cgroup = cgroupOf(domain);
      const unguardable = `${name} has no cgroup of its own, so the guard could not kill it; remove cgroup_controllers from /etc/libvirt/qemu.conf`;
      return [
        {
          name,
          id: field('Id'),
          life: field('Id'),
          autostart: field('Autostart') === 'enable',
          isDefined: field('Persistent') === 'yes',
          ...stateOf(state),
          ...(cgroup === null && state !== 'paused (starting up)' ? { unguardable } : {}),
          ...(typeof cgroup === 'string' ? { cgroup } : {}),
        },
      ];
    },
    async missing([found], signal) {
      if (!isExecutable('virsh')) return 'libvirt (virsh) is not installed on this node';
      if (found?.isDefined !== true) return `${name} is not defined on this node; virsh define FILE.xml`;
      const { files, bridges, networks } = requirementsOf(
        await virsh(signal, 'dumpxml', '--inactive', '--domain', domain),
      );
      const path = await firstMissing([...files, ...bridges.map((one) => `/sys/class/net/${one}`)], isProvided);
      if (path !== undefined) return `${name} needs ${path}, which does not exist on this node`;
      const active = networks.length === 0 ? [] : (await virsh(signal, 'net-list', '--name')).split('\n');
      const network = networks.find((one) => !active.includes(one));
      if (network === undefined) return await guestsUnitProblem();
      return `${name} needs the network ${network}, which is not active on this node; virsh net-start ${shellWord(network)} && virsh net-autostart ${shellWord(network)}`;
    },
    async disableAutostart(_, signal) {
      await virsh(signal, 'autostart', '--disable', '--domain', domain);
    },
    async create(domains, signal) {
      // --force-boot discards a managed-save image, whose memory no longer matches the disks
      if (!domains.some(isActive)) await virsh(signal, 'start', '--paused', '--force-boot', '--domain', domain);
    },
    async launch([found], signal) {
      if (found?.cgroup === undefined) throw new Error(`${name} has stopped before it was resumed`);
      // by id, so that a late request cannot resume a later instance
      if (found.state === 'paused') await virsh(signal, 'resume', '--domain', found.id);
    },
    async stop([found], graceMs, signal) {
      if (found === undefined) return;
      // a guest that does not execute cannot shut down, and must not be resumed without a lease
      await virsh(signal, graceMs !== 0 && found.state === 'running' ? 'shutdown' : 'destroy', '--domain', found.id);
    },
  };
}

function stateOf(state: string): Pick<Instance, 'state' | 'detail'> {
  if (state === 'shut off') return { state: 'stopped', detail: 'is shut off' };
  if (state === 'crashed' || /^paused \((?:I\/O error|crashed|watchdog)/.test(state))
    return { state: 'unhealthy', detail: `is ${state}` };
  return { state: /^(?:paused|pmsuspended)/.test(state) ? 'paused' : 'running' };
}

/** As `scopeOfProcess`, for the domain's QEMU process. Needs no daemon. */
function cgroupOf(domain: string): string | null | undefined {
  const read = (path: string) => tolerating(['ENOENT', 'ESRCH'], () => readFileSync(path, 'utf8'), '');
  const pid = Number(read(`/run/libvirt/qemu/${domain}.pid`));
  // the file outlives a killed QEMU
  if (!read(`/proc/${pid}/cmdline`).split(/[\0,]/).includes(`guest=${domain}`)) return undefined;
  return scopeOfProcess(pid, (segment) => SCOPES.test(segment));
}
