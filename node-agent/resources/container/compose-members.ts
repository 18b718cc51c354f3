/**
 * Finds the containers of a Compose project by their labels: those in its directory that have its main file or
 * its name. A node can therefore probe and stop them without the files, which may be on a disk that it has not mounted.
 */
import { realpath } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import * as z from 'zod';
import { aborted } from '../../system/index.ts';
import type { Note } from '../workload/machine.ts';
import type { ComposeProject } from './compose-project.ts';
import { type Listed, labelled } from './docker.ts';

export const PROJECT = 'com.docker.compose.project';
export const SERVICE = 'com.docker.compose.service';
export const ONE_OFF = 'com.docker.compose.oneoff';
export const DIRECTORY = 'com.docker.compose.project.working_dir';
const FILES = 'com.docker.compose.project.config_files';

/** Any of the directories may be on a disk that hangs. */
const RESOLVE_MS = 2_000;

type Labels = Readonly<Record<string, string>> | null | undefined;

/** The files that a container was created from. Compose 1 gives relative paths. */
export const filesOf = (labels: Labels): string[] => labels?.[FILES]?.split(',') ?? [];

/** Every value that the labels have had while the project had containers, which outlive edits of its files and links. */
const identitySchema = z.object({
  /** Compose labels a container with the path as it was entered. */
  directories: z.array(z.string()),
  mainFiles: z.array(z.string()),
  names: z.array(z.string()),
  /** Other projects may have the same directory and main file, so only the name identifies a container. */
  sharesFile: z.boolean(),
});
type Identity = z.infer<typeof identitySchema>;

function isOwn({ directories, mainFiles, names, sharesFile }: Identity, { Labels }: Listed): boolean {
  if (!directories.includes(Labels?.[DIRECTORY] ?? '')) return false;
  if (names.includes(Labels?.[PROJECT] ?? '')) return true;
  return !sharesFile && filesOf(Labels).some((file) => mainFiles.includes(basename(file)));
}

export class ComposeMembers {
  readonly #project: ComposeProject;
  readonly #note: Note;
  #resolving: Promise<unknown> | undefined;

  constructor(project: ComposeProject, note: Note) {
    this.#project = project;
    this.#note = note;
  }

  get #identity(): Identity {
    const { directory, mainFileNames } = this.#project;
    const declared = { directories: [directory], mainFiles: [...mainFileNames], names: [], sharesFile: false };
    return identitySchema.safeParse(this.#note.read()).data ?? declared;
  }

  add(key: 'directories' | 'mainFiles' | 'names', value: string): void {
    const identity = this.#identity;
    if (!identity[key].includes(value)) this.#note.write({ ...identity, [key]: [...identity[key], value] });
  }

  /** All containers of Compose on this node, divided into the project's own and the others. */
  async list(signal: AbortSignal): Promise<{ readonly own: Listed[]; readonly others: Listed[] }> {
    const all = await labelled(DIRECTORY, signal);
    this.#resolving ??= this.#resolve(all).finally(() => {
      this.#resolving = undefined;
    });
    await Promise.race([this.#resolving, aborted(AbortSignal.timeout(RESOLVE_MS))]);
    const identity = this.#identity;
    return { own: all.filter((one) => isOwn(identity, one)), others: all.filter((one) => !isOwn(identity, one)) };
  }

  async #resolve(all: readonly Listed[]): Promise<void> {
    const resolved = (path: string) => realpath(path).catch(() => path);
    const [main] = await this.#project.files().catch(() => []);
    const name = await this.#project.distinctName().catch(() => undefined);
    const directory = main === undefined ? this.#project.directory : dirname(main);
    const real = await resolved(directory);
    const before = this.#identity;
    // without containers, an earlier target of a link is no longer the project's
    const hasContainers = all.some((one) => isOwn(before, one));
    this.#note.write({
      ...before,
      directories: [
        ...new Set([this.#project.directory, directory, real, ...(hasContainers ? before.directories : [])]),
      ],
      sharesFile: name !== undefined || (hasContainers && before.sharesFile),
    });
    if (name !== undefined) this.add('names', name);
    if (main !== undefined) this.add('mainFiles', basename(main));
    const addIfLinked = async (label: string) => {
      const target = await resolved(label);
      if (this.#identity.directories.includes(target)) this.add('directories', label);
    };
    await Promise.all([...new Set(all.flatMap(({ Labels }) => Labels?.[DIRECTORY] ?? []))].map(addIfLinked));
  }
}
