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

/** The values that the labels of the project's containers can have. Containers outlive edits of its files and links. */
const identitySchema = z.object({
  /** Compose labels a container with the path as it was entered. */
  directories: z.array(z.string()),
  mainFiles: z.array(z.string()),
  names: z.array(z.string()),
});
type Identity = z.infer<typeof identitySchema>;

function isOwn({ directories, mainFiles, names }: Identity, { Labels }: Listed): boolean {
  return (
    directories.includes(Labels?.[DIRECTORY] ?? '') &&
    (names.includes(Labels?.[PROJECT] ?? '') || filesOf(Labels).some((file) => mainFiles.includes(basename(file))))
  );
}

const directoriesOf = (containers: readonly Listed[]) => containers.flatMap(({ Labels }) => Labels?.[DIRECTORY] ?? []);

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
    const declared = { directories: [directory], mainFiles: [...mainFileNames], names: [] };
    return identitySchema.safeParse(this.#note.read()).data ?? declared;
  }

  add(key: keyof Identity, value: string): void {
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
    const [first] = await this.#project.files().catch(() => []);
    const main = first !== undefined && this.#project.contains(first) ? first : undefined;
    if (main !== undefined) this.add('mainFiles', basename(main));
    const directory = main === undefined ? this.#project.directory : dirname(main);
    const current = [this.#project.directory, directory, await resolved(directory)];
    const identity = this.#identity;
    // an earlier target of a link belongs to the project only while a container has it
    const inUse = directoriesOf(all.filter((one) => isOwn(identity, one)));
    this.#note.write({ ...identity, directories: [...new Set([...current, ...inUse])] });
    const addIfLinked = async (label: string) => {
      const target = await resolved(label);
      if (this.#identity.directories.includes(target)) this.add('directories', label);
    };
    await Promise.all([...new Set(directoriesOf(all))].map(addIfLinked));
  }
}
