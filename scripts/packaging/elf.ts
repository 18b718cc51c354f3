/** What programs need of the system, read from their ELF headers: the Depends of a package, and whether they run on RHEL 8. */
import { BuildError, output } from './command.ts';
import type { Platform } from './platforms.ts';

export type Elf = Awaited<ReturnType<typeof readElf>>;

/** The newest symbol versions of RHEL 8, the oldest supported system: glibc 2.28 and GCC 8. */
const BASELINE: Readonly<Record<string, string>> = {
  GLIBC: '2.28',
  GLIBCXX: '3.4.25',
  CXXABI: '1.3.11',
  GCC: '7.0.0',
  LIBATOMIC: '1.2',
};

const PACKAGE_OF: readonly (readonly [library: RegExp, debian: string])[] = [
  [/^(?:lib(?:c|m|dl|rt|pthread)|ld-linux-[\w-]+)\.so\.\d$/, 'libc6'],
  [/^libatomic\.so\.1$/, 'libatomic1'],
  [/^libgcc_s\.so\.1$/, 'libgcc-s1'],
  [/^libstdc\+\+\.so\.6$/, 'libstdc++6'],
];

/** Releases of GCC, each with the newest GLIBCXX and CXXABI of its libstdc++ (the manual of libstdc++, "ABI Policy and Guidelines"). */
const LIBSTDCXX = [
  { gcc: '8', GLIBCXX: '3.4.25', CXXABI: '1.3.11' },
  { gcc: '10', GLIBCXX: '3.4.28', CXXABI: '1.3.12' },
  { gcc: '11', GLIBCXX: '3.4.29', CXXABI: '1.3.13' },
  { gcc: '12', GLIBCXX: '3.4.30', CXXABI: '1.3.13' },
] as const;

const compare = new Intl.Collator('en', { numeric: true }).compare;

/** @throws {BuildError} if the file is no ELF file. */
export async function readElf(path: string) {
  const args = ['--wide', '--file-header', '--program-headers', '--dynamic', '--version-info', path];
  const text = await output('readelf', args);
  const all = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, found = '']) => found);
  return {
    path,
    machine: all(/^ +Machine: +(.+)$/gm).join(),
    /** Such as libc.so.6. */
    libraries: all(/\(NEEDED\).*\[(.+)\]/g),
    /** Symbol versions, such as GLIBC_2.34. */
    versions: all(/ Name: (\S+) +Flags: \S+ +Version:/g),
    segments: [...text.matchAll(/^ +LOAD +(0x\w+) (0x\w+)/gm)].map(([, offset, address]) => ({
      offset: Number(offset),
      address: Number(address),
    })),
  };
}

/** @param family such as GLIBC. @returns the newest version that the programs use, such as 2.34; 0 if none. */
export function newest(family: string, programs: readonly Elf[]): string {
  const used = programs.flatMap(({ versions }) =>
    versions.flatMap((version) => new RegExp(`^${family}_([\\d.]+)$`).exec(version)?.[1] ?? []),
  );
  return used.toSorted(compare).at(-1) ?? '0';
}

const packageOf = (library: string) => PACKAGE_OF.find(([pattern]) => pattern.test(library))?.[1];

/** The part of Depends that these programs cause. @throws {BuildError} for a library that is not known here. */
export async function libraryDepends(paths: readonly string[]): Promise<string[]> {
  const programs = await Promise.all(paths.map(readElf));
  const packages = new Set<string>();
  for (const { path, libraries } of programs)
    for (const library of libraries) {
      const name = packageOf(library);
      if (name === undefined)
        throw new BuildError(`${path} needs ${library}: name its package in scripts/packaging/elf.ts`);
      packages.add(name);
    }
  const withVersion = (name: string) => {
    if (name === 'libc6') return `libc6 (>= ${newest('GLIBC', programs)})`;
    return name === 'libstdc++6' ? `libstdc++6 (>= ${neededGcc(programs)})` : name;
  };
  return [...packages].toSorted().map(withVersion);
}

function neededGcc(programs: readonly Elf[]): string {
  const found = LIBSTDCXX.find((release) =>
    (['GLIBCXX', 'CXXABI'] as const).every((family) => compare(newest(family, programs), release[family]) <= 0),
  );
  if (found === undefined) throw new BuildError('the programs need a libstdc++ that is newer than that of Debian 12');
  return found.gcc;
}

/** @returns why the program would not start on RHEL 8 on this platform; empty if it would. */
export function incompatibilities({ machine, libraries, versions, segments }: Elf, platform: Platform): string[] {
  const isProvided = (version: string) => {
    const [, family = '', number = ''] = /^([A-Z]+)_([\d.]+)$/.exec(version) ?? [];
    const limit = BASELINE[family];
    return limit !== undefined && compare(number, limit) <= 0;
  };
  // the executable gets a segment after it was linked, and some arm64 kernels have pages of 16 or 64 KiB
  const fitsPages = segments.every(({ offset, address }) => (address - offset) % platform.pageBytes === 0);
  return [
    ...(machine === platform.machine ? [] : [`it is built for ${machine}`]),
    ...libraries.filter((library) => packageOf(library) === undefined).map((library) => `it needs ${library}`),
    ...versions.filter((version) => !isProvided(version)).map((version) => `it needs ${version}`),
    ...(fitsPages ? [] : [`it cannot be loaded with pages of ${platform.pageBytes} bytes`]),
  ];
}
