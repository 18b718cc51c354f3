/** Checks the kernel, the clock, and whether the machine is a VM or container that its host can suspend. */

import { release } from 'node:os';
import { basename, join } from 'node:path';
import {
  CGROUP_FAULTS,
  cgroupFault,
  containerKind,
  type Family,
  familyOf,
  findCgroup2Mount,
  namesIn,
  seenProcesses,
  textAt,
  virtualMachine,
} from '../../node-agent/system/index.ts';
import { CLOCK_RATE_ERROR } from '../../schemas/lease-timing.ts';
import { type Finding, findingMaker } from './finding.ts';

const CLOCK_SOURCES = '/sys/devices/system/clocksource/clocksource0';
/** The default of `maxslewrate`, parts per million. Source: chrony.conf(5). */
const CHRONY_SLEW_PPM = 83_333.333;

export function readMachine() {
  return {
    /** `6.1.0-30-amd64` */
    kernel: release(),
    cgroupFault: cgroupFault(),
    /** Even if systemd uses cgroup v1, a mount is sufficient for the processes that the agent starts itself. */
    hasCgroup2Mount: findCgroup2Mount(textAt('/proc/self/mountinfo') ?? '') !== undefined,
    family: familyOf(),
    clockSource: textAt(`${CLOCK_SOURCES}/current_clocksource`),
    clockSources: (textAt(`${CLOCK_SOURCES}/available_clocksource`) ?? '').split(' '),
    /** The maximum slew rate of chronyd in parts per million. Undefined if it is not running. */
    chronySlewPpm: seenProcesses().some(({ argv }) => basename(argv[0] ?? '') === 'chronyd') ? chronySlew() : undefined,
    /** The evidence that this is a virtual machine. */
    virtual: virtualMachine(),
    /** The evidence that this is a container. */
    container: containerKind(),
  };
}

export type MachineFacts = ReturnType<typeof readMachine>;

/** The last file that sets `maxslewrate` wins. */
function chronySlew(): number {
  const included = ['/etc/chrony/conf.d', '/etc/chrony.d'].flatMap((directory) =>
    namesIn(directory)
      .filter((name) => name.endsWith('.conf'))
      .toSorted()
      .map((name) => join(directory, name)),
  );
  const files = ['/etc/chrony/chrony.conf', '/etc/chrony.conf', ...included];
  return maxSlewPpm(files.map((path) => textAt(path) ?? '')) ?? CHRONY_SLEW_PPM;
}

export function maxSlewPpm(texts: readonly string[]): number | undefined {
  const set = texts.flatMap((text) =>
    [...text.matchAll(/^\s*maxslewrate\s+([\d.]+)/gim)].map(([, value]) => Number(value)),
  );
  return set.at(-1);
}

/** The first version with metrics on addresses, by which agent and guard recognise theirs. */
const KERNEL = [4, 18] as const;
/** Half of CLOCK_RATE_ERROR, which the lease protocol tolerates. The other half is for the oscillator. */
const MAX_SLEW_PPM = 500;

const UNIFIED = 'systemd.unified_cgroup_hierarchy=1';
const IN_GRUB = `add ${UNIFIED} to GRUB_CMDLINE_LINUX in /etc/default/grub; then:`;
const BOOT_UNIFIED: Readonly<Record<Family | 'other', string>> = {
  debian: `${IN_GRUB} update-grub && reboot`,
  rhel: `grubby --update-kernel=ALL --args=${UNIFIED} && reboot`,
  suse: `${IN_GRUB} grub2-mkconfig -o /boot/grub2/grub.cfg && reboot`,
  other: `boot with ${UNIFIED}`,
};

export function machineFindings(facts: MachineFacts): Finding[] {
  return [...kernelFindings(facts), ...clockFindings(facts), ...virtualFindings(facts)];
}

function kernelFindings({ kernel, cgroupFault: fault, hasCgroup2Mount, family, container }: MachineFacts): Finding[] {
  const { ok, error } = findingMaker('kernel');
  const [major = 0, minor = 0] = kernel.split(/[.-]/).map(Number);
  const old = major < KERNEL[0] || (major === KERNEL[0] && minor < KERNEL[1]);
  if (old)
    return error(
      `Linux ${kernel}`,
      `is older than ${KERNEL.join('.')}: the addresses of a lease cannot be marked`,
      'boot a newer kernel',
    );
  if (fault === undefined) return ok(`Linux ${kernel}`, 'has cgroup v2');
  const fix =
    container !== undefined
      ? `give the container a writable cgroup v2; its host may need ${UNIFIED}`
      : fault === 'legacy'
        ? BOOT_UNIFIED[family]
        : 'mount -t cgroup2 none /sys/fs/cgroup, and add that to /etc/fstab';
  const impact = hasCgroup2Mount ? 'units, containers and guests cannot be run here' : 'only addresses can be run here';
  return error('cgroup v2', `${CGROUP_FAULTS[fault]}: ${impact}`, fix);
}

function* clockFindings({ clockSource, clockSources, chronySlewPpm, family }: MachineFacts): Generator<Finding, void> {
  const { ok, warning, unknown } = findingMaker('clock');
  if (clockSource === undefined) yield* unknown('clock source', 'the kernel does not report which one it uses');
  else if (/jiffies/.test(clockSource))
    yield* warning(
      'clock source',
      `${clockSource} counts interrupts, and loses time whenever one is late; available are ${clockSources.join(', ')}`,
      'check dmesg for why better ones were rejected (clocksource), and fix the firmware or the host',
    );
  else yield* ok('clock source', clockSource);
  if (chronySlewPpm !== undefined && chronySlewPpm > MAX_SLEW_PPM)
    yield* warning(
      'chrony',
      `may let the clock run ${(chronySlewPpm / 10_000).toFixed(1)} % fast or slow to correct the time (maxslewrate); leases allow for ${CLOCK_RATE_ERROR * 100} % in all`,
      family === 'debian'
        ? `echo 'maxslewrate ${MAX_SLEW_PPM}' >/etc/chrony/conf.d/holdfast.conf && systemctl restart chrony`
        : `echo 'maxslewrate ${MAX_SLEW_PPM}' >>/etc/chrony.conf && systemctl restart chronyd`,
    );
  yield* ok('time of day', 'is not needed: leases use monotonic clocks');
}

function* virtualFindings({ virtual, container }: MachineFacts): Generator<Finding, void> {
  const { ok, warning } = findingMaker('virtual-machine');
  const standby = 'before each of these: holdfast node drain NODE; afterwards: holdfast node ready NODE';
  if (virtual !== undefined)
    yield* warning(
      'virtual machine',
      `${virtual}: paused, migrated live or restored from a snapshot, its clocks stand still, and no lease survives that, nor does a watchdog that uses them`,
      standby,
    );
  if (container !== undefined)
    yield* warning(
      'container',
      `${container}: freezing it (docker pause, a snapshot) stops agent and guard while other machines keep running`,
      standby,
    );
  if (virtual === undefined && container === undefined) yield* ok('bare metal', 'no host can suspend its clocks');
}
