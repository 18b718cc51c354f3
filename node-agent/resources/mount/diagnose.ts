/** Checks that the device has the declared file system, and that nothing but the agent mounts it. */

import { release } from 'node:os';
import { type Finding, findingMaker, orHealthy } from '../../../schemas/doctor.ts';
import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import { shellWord } from '../../../schemas/phrases.ts';
import {
  errnoOf,
  findDevice,
  installCommand,
  knownFileSystems,
  type MountTool,
  mountToolPath,
  readDevice,
  readMounts,
  run,
  type Systemd,
  textAt,
  textOf,
  topAt,
  type UnitOrigin,
  unescapeOctal,
} from '../../system/index.ts';
import {
  type DiagnosedOf,
  type Diagnosis,
  type DiagnosisContext,
  missingProgram,
  setSysctls,
  subjectsOf,
} from '../diagnosis.ts';
import {
  blkidArguments,
  deviceFault,
  type ExtState,
  extState,
  mountedAt,
  mountedElsewhere,
  needsCheck,
  packageOf,
  REQUIRED_TOOLS,
  SUPERBLOCK_BYTES,
  typeFits,
} from './check.ts';

export function diagnose(resources: readonly DiagnosedOf<'mount'>[], { systemd, timing }: DiagnosisContext): Diagnosis {
  const facts: MountFacts[] = [];
  return {
    packages() {
      const known = knownFileSystems([...new Set(resources.map(({ resource }) => resource.fstype))], release());
      return [...mountToolFindings(resources), ...fileSystemFindings(resources, known, release())];
    },
    async mounts() {
      const fstab = parseFstab(textAt('/etc/fstab') ?? '');
      for (const one of resources) facts.push(await readMount(one, fstab, systemd));
      return mountFindings(facts);
    },
    timing: () => [...writeBackFindings(resources, readDirtyBytes(), timing), ...facts.flatMap(journalFindings)],
  };
}

type Mounts = readonly DiagnosedOf<'mount'>[];

async function readMount(one: DiagnosedOf<'mount'>, fstab: readonly FstabEntry[], systemd: Systemd | undefined) {
  const { device: name, directory } = one.resource;
  const device = findDevice(name);
  const here = topAt(readMounts(), directory);
  const number = device.is === 'device' ? device.number : undefined;
  const inPlace = here !== undefined && here.device === number;
  return {
    wanted: one,
    device,
    /** What blkid finds on the device. */
    content: device.is === 'device' ? await contentOf(device.path) : undefined,
    ext: device.is === 'device' ? await extOf(device.path) : undefined,
    /** Where the device is mounted, if not at the declared directory. */
    elsewhere: number === undefined || inPlace ? undefined : mountedAt(number),
    /** What else is mounted on the mount point. */
    covered: here === undefined || inPlace ? undefined : `${here.source} (${here.fstype})`,
    fstab: fstab.filter((entry) => entry.directory === directory || isDevice(entry.spec, name, number)),
    /** The directory's mount and automount units by name, or why systemd could not be queried. */
    units: await mountUnits(directory, systemd),
  };
}

export type MountFacts = Awaited<ReturnType<typeof readMount>>;

/** A line of /etc/fstab. */
export interface FstabEntry {
  readonly line: number;
  readonly spec: string;
  readonly directory: string;
  readonly options: readonly string[];
}

const { ok, warning, error, unknown } = findingMaker('mounts');

export function mountFindings(facts: readonly MountFacts[]): Finding[] {
  return facts.flatMap((one) => {
    const found = [...contentFindings(one), ...otherMountFindings(one), ...fstabFindings(one), ...unitFindings(one)];
    const { subject, resource } = one.wanted;
    return orHealthy(
      found,
      ok(subject, `${resource.device} has the declared ${resource.fstype}, and nothing else mounts it`),
    );
  });
}

function contentFindings({ wanted, device, content, ext }: MountFacts): Finding[] {
  const { subject, resource } = wanted;
  if (device.is !== 'device') {
    const { reason, fix } = deviceFault(resource.device, device);
    return error(subject, reason, fix);
  }
  if (content === undefined) return [];
  if ('unreadable' in content)
    return unknown(subject, `what is on ${resource.device} could not be read: ${content.unreadable}`);
  if ('nothing' in content)
    return error(
      subject,
      `${resource.device} has no file system on it, ${resource.fstype} was expected`,
      `if it holds no data, and on one node only if the disk is shared or mirrored: mkfs.${resource.fstype} ${shellWord(resource.device)}`,
    );
  if (!typeFits(resource.fstype, content.type))
    return error(
      subject,
      `${resource.device} has ${content.type === '' ? 'something else' : `a ${content.type}`} on it, not ${resource.fstype}`,
      `write ${content.type || 'the right type'} in the document, or name the right device`,
    );
  if (ext !== undefined && needsCheck(ext) && resource.fsck === 'never')
    return warning(
      subject,
      `${resource.device} is not clean and \`fsck: never\` mounts it as it is`,
      `while it is unmounted everywhere: e2fsck -p ${shellWord(resource.device)}`,
    );
  return [];
}

function* otherMountFindings({ wanted, elsewhere, covered }: MountFacts) {
  const { subject, resource } = wanted;
  if (elsewhere !== undefined)
    yield* error(
      subject,
      mountedElsewhere(resource.device, elsewhere),
      `${elsewhere.pid === undefined ? '' : `nsenter --target ${elsewhere.pid} --mount `}umount ${shellWord(elsewhere.path)}`,
    );
  if (covered !== undefined)
    yield* error(subject, `${covered} is mounted at ${resource.directory}`, `umount ${shellWord(resource.directory)}`);
}

/** `noauto` keeps a line from being mounted at boot, unless it asks to be mounted at the first access. */
function fstabFindings({ wanted, fstab }: MountFacts): Finding[] {
  return fstab
    .filter(({ options }) => !options.includes('noauto') || options.includes('x-systemd.automount'))
    .flatMap(({ line, spec, directory }) =>
      error(
        wanted.subject,
        `/etc/fstab:${line} mounts ${spec} at ${directory} at boot, without a lease`,
        `sed -i '${line}d' /etc/fstab && systemctl daemon-reload`,
      ),
    );
}

function unitFindings({ wanted, units, fstab }: MountFacts): Finding[] {
  const { subject } = wanted;
  if ('unreadable' in units) return unknown(subject, `mount units of systemd were not checked: ${units.unreadable}`);
  return [...units].flatMap(([name, unit]) => {
    // a unit generated from /etc/fstab disappears with its line
    if (unit.load !== 'loaded' || (unit.file === 'generated' && fstab.length > 0)) return [];
    if (name.endsWith('.automount') && unit.active === 'active')
      return error(
        subject,
        `${name} mounts it at the first access, without a lease`,
        `systemctl disable --now ${shellWord(name)}`,
      );
    const by = unit.wantedBy.filter((target) => target.endsWith('.target') && unit.file !== '');
    if (unit.file.startsWith('enabled') || by.length > 0)
      return error(
        subject,
        `${name} is started at boot${by.length === 0 ? '' : ` by ${by.join(', ')}`}, without a lease`,
        `systemctl disable ${shellWord(name)}`,
      );
    return [];
  });
}

export function* mountToolFindings(mounts: Mounts, isMissing = (tool: MountTool) => mountToolPath(tool) === undefined) {
  if (mounts.length === 0) return;
  for (const tool of REQUIRED_TOOLS.filter(isMissing)) yield* missingProgram(tool, packageOf(tool), mounts);
  const optional = (tool: MountTool, why: string) =>
    isMissing(tool)
      ? findingMaker('packages').warning(tool, `is not installed; ${why}`, installCommand(packageOf(tool)))
      : [];
  yield* optional('losetup', 'a loop device on the file system would keep it from being unmounted');
  yield* optional('swapoff', 'a swap file on the file system would keep it from being unmounted');
  const checked = mounts.filter(({ resource }) => /^ext\d$/.test(resource.fstype) && resource.fsck === 'auto');
  if (checked.length > 0)
    yield* optional('e2fsck', `damage in ${subjectsOf(checked)} could not be repaired before the mount`);
}

/** @param fileSystems those that the kernel has or can load; undefined: unknown. */
export function fileSystemFindings(mounts: Mounts, fileSystems: ReadonlySet<string> | undefined, kernel: string) {
  if (fileSystems === undefined) return [];
  return mounts
    .filter(({ resource }) => !fileSystems.has(resource.fstype))
    .flatMap(({ subject, resource }) =>
      findingMaker('packages').error(
        subject,
        `the kernel ${kernel} has no ${resource.fstype} and no module of that name`,
        'install a kernel or a module package that has it, or make the file system another type',
      ),
    );
}

/** The write throughput of an ordinary disk. */
const DISK_BYTES_PER_S = 200_000_000;

/** Late write-back harms only a shared disk. */
export function writeBackFindings(mounts: Mounts, dirtyBytes: number | undefined, { stopMs }: LeaseTiming): Finding[] {
  const fits = Math.floor((stopMs / 1_000) * DISK_BYTES_PER_S);
  if (dirtyBytes === undefined || dirtyBytes <= fits) return [];
  return mounts
    .filter(({ resource }) => resource.disk === 'shared')
    .flatMap(({ subject }) =>
      findingMaker('timing').warning(
        subject,
        `${Math.round(dirtyBytes / 1e6)} MB may be unwritten when the lease ends, and the forced stop has ${stopMs} ms for it: about ${Math.round(fits / 1e6)} MB on an ordinary disk; the rest is written while another node may have mounted it`,
        setSysctls([`vm.dirty_bytes=${fits}`, `vm.dirty_background_bytes=${Math.floor(fits / 2)}`]),
      ),
    );
}

export function journalFindings({ wanted: { subject, resource }, ext }: Pick<MountFacts, 'wanted' | 'ext'>): Finding[] {
  if (ext?.journal !== false || resource.fsck !== 'auto' || resource.times.startMs !== undefined) return [];
  return findingMaker('timing').warning(
    subject,
    `${resource.device} has no journal: after every power loss all of it is checked before the mount, which times out after the default 60 s`,
    `while it is unmounted: tune2fs -j ${resource.device}; or timeouts: { start: 30m } in the document`,
  );
}

/** How many bytes may be unwritten before writers have to wait. Source: Documentation/admin-guide/sysctl/vm.rst. */
function readDirtyBytes(): number | undefined {
  const bytes = Number(textAt('/proc/sys/vm/dirty_bytes') ?? Number.NaN);
  if (bytes > 0) return bytes;
  const ratio = Number(textAt('/proc/sys/vm/dirty_ratio') ?? Number.NaN);
  const available = Number(/^MemAvailable:\s+(\d+) kB/m.exec(textAt('/proc/meminfo') ?? '')?.[1] ?? Number.NaN);
  const limit = (available * 1_024 * ratio) / 100;
  return Number.isFinite(limit) ? limit : undefined;
}

const BLKID_MS = 10_000;

async function contentOf(
  path: string,
): Promise<{ type: string } | { nothing: true } | { unreadable: string } | undefined> {
  const blkid = mountToolPath('blkid');
  if (blkid === undefined) return { unreadable: 'blkid is not installed' };
  const result = await run([blkid, ...blkidArguments(path)], {
    env: { LC_ALL: 'C' },
    timeoutMs: BLKID_MS,
    stdoutLimit: 4_096,
  });
  if (result.code === 0) return { type: result.stdout.trim() };
  // EMEDIUMTYPE: a Secondary of DRBD cannot be read; its content is that of the Primary
  if (/Wrong medium type/.test(result.output)) return undefined;
  // blkid(8) also exits with 2 if it cannot open the device
  if (result.code === 2 && result.output.trim() === '') return { nothing: true };
  return {
    unreadable: result.timedOut
      ? `blkid did not end within ${BLKID_MS / 1_000} s`
      : result.output.trim() || `blkid ended with ${result.code}`,
  };
}

async function extOf(path: string): Promise<ExtState | undefined> {
  try {
    return extState(await readDevice(path, SUPERBLOCK_BYTES));
  } catch (error) {
    // blkid then reports that the device cannot be read
    if (errnoOf(error) === undefined) throw error;
    return undefined;
  }
}

/** Source: fstab(5). */
export function parseFstab(text: string): FstabEntry[] {
  return text.split('\n').flatMap((line, index) => {
    const [spec, directory, , options = ''] = line.trim().split(/\s+/);
    if (spec === undefined || spec === '' || spec.startsWith('#') || directory === undefined) return [];
    return [{ line: index + 1, spec, directory: unescapeOctal(directory), options: options.split(',') }];
  });
}

const TAGS = { UUID: 'by-uuid', LABEL: 'by-label', PARTUUID: 'by-partuuid', PARTLABEL: 'by-partlabel' } as const;

function isDevice(spec: string, name: string, number: string | undefined): boolean {
  const [, tag, value = ''] = /^(\w+)="?([^"]*)"?$/.exec(spec) ?? [];
  const directory = Object.entries(TAGS).find(([known]) => known === tag)?.[1];
  const path = directory === undefined ? spec : `/dev/disk/${directory}/${value}`;
  if (path === name) return true;
  if (number === undefined || !path.startsWith('/dev/')) return false;
  const found = findDevice(path);
  return found.is === 'device' && found.number === number;
}

/** `/srv/my-data` is the mount unit `srv-my\x2ddata.mount` (systemd-escape(1), --path). */
export function unitStemOf(directory: string): string {
  const escaped = [...Buffer.from(directory.replace(/^\/+|\/+$/g, ''))].map((byte, index) => {
    const character = String.fromCharCode(byte);
    if (character === '/') return '-';
    const plain = /[A-Za-z0-9:_]/.test(character) || (character === '.' && index > 0);
    return plain ? character : `\\x${byte.toString(16).padStart(2, '0')}`;
  });
  return escaped.join('') || '-';
}

async function mountUnits(
  directory: string,
  systemd: Systemd | undefined,
): Promise<ReadonlyMap<string, UnitOrigin> | { unreadable: string }> {
  if (systemd === undefined) return new Map();
  try {
    const names = [`${unitStemOf(directory)}.mount`, `${unitStemOf(directory)}.automount`];
    return new Map(await Promise.all(names.map(async (name) => [name, await systemd.origin(name)] as const)));
  } catch (error) {
    return { unreadable: textOf(error) };
  }
}
