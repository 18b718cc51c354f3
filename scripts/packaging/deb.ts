/**
 * One Debian package out of a list of files, by dpkg-deb: the same bytes for the same files and the same date.
 * Sources: deb(5), deb-control(5), deb-conffiles(5), reproducible-builds.org (SOURCE_DATE_EPOCH).
 */
import { createHash } from 'node:crypto';
import { readFile, rename } from 'node:fs/promises';
import { output } from './command.ts';
import { type Entry, withStage } from './stage.ts';

export type Script = 'preinst' | 'postinst' | 'prerm' | 'postrm';

export interface PackageSpec {
  /** Fields of the control file, in their order; Installed-Size is added. */
  readonly control: Readonly<Record<string, string>> & { readonly Package: string };
  readonly entries: readonly Entry[];
  /** Paths of entries that an administrator edits. */
  readonly conffiles: readonly string[];
  readonly scripts: Readonly<Partial<Record<Script, string>>>;
}

/**
 * Writes the package.
 * @param epoch seconds: the date of every file in it.
 * @param level the compression level, from 1 (a tenth of the time) to 22.
 * @throws with dpkg-deb's error message.
 */
export async function writeDeb(spec: PackageSpec, file: string, epoch: number, level = 12): Promise<void> {
  await withStage([...spec.entries, ...(await controlFiles(spec))], epoch, async (stage) => {
    const unfinished = `${file}.new`;
    // zstd: a fraction of the time of xz for a third more bytes; every Debian from 12 on reads it. One thread, for the same bytes everywhere
    const args = ['--root-owner-group', '-Zzstd', `-z${level}`, '--threads-max=1', '--build', stage, unfinished];
    await output('dpkg-deb', args, { env: { SOURCE_DATE_EPOCH: String(epoch) } });
    await rename(unfinished, file);
  });
}

async function controlFiles({ control, entries, conffiles, scripts }: PackageSpec): Promise<Entry[]> {
  const files = entries.filter((entry) => 'content' in entry || 'from' in entry);
  const sums: string[] = [];
  let kibibytes = 0;
  for (const file of files.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    const content = 'from' in file ? await readFile(file.from) : file.content;
    kibibytes += Math.ceil(Buffer.byteLength(content) / 1_024);
    sums.push(`${createHash('md5').update(content).digest('hex')}  ${file.path.slice(1)}`);
  }
  const missing = conffiles.find((path) => !files.some((file) => file.path === path));
  if (missing !== undefined) throw new Error(`${missing} is to be a conffile and is not in the package`);
  const fields = Object.entries({ ...control, 'Installed-Size': kibibytes }).map((field) => field.join(': '));
  const list = (name: string, lines: string[]) => ({ path: `/DEBIAN/${name}`, content: `${lines.join('\n')}\n` });
  return [
    list('control', fields),
    list('md5sums', sums),
    ...(conffiles.length > 0 ? [list('conffiles', conffiles.toSorted())] : []),
    ...Object.entries(scripts).map(([name, content]) => ({ path: `/DEBIAN/${name}`, content, mode: 0o755 })),
  ];
}
