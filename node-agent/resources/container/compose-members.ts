/**
 * Finds the containers of a Compose project by their labels: those that were created from its main file, in its
 * directory. A node can therefore probe and stop them without the files, which may be on a disk that it has not mounted.
 */
import { realpath } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { aborted } from '../../system/index.ts';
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

export class ComposeMembers {
  readonly #project: ComposeProject;
  /** Every known spelling of the directory: Compose labels a container with the path as it was entered. */
  readonly #directories: Set<string>;
  readonly #mainFiles: Set<string>;
  #resolving: Promise<unknown> | undefined;

  constructor(project: ComposeProject) {
    this.#project = project;
    this.#directories = new Set([project.directory]);
    this.#mainFiles = new Set(project.mainFileNames);
  }

  /** All containers of Compose on this node, divided into the project's own and the others. */
  async list(signal: AbortSignal): Promise<{ readonly own: Listed[]; readonly others: Listed[] }> {
    const all = await labelled(DIRECTORY, signal);
    this.#resolving ??= this.#resolve(all).finally(() => {
      this.#resolving = undefined;
    });
    await Promise.race([this.#resolving, aborted(AbortSignal.timeout(RESOLVE_MS))]);
    const isOwn = ({ Labels }: Listed) =>
      this.#directories.has(Labels?.[DIRECTORY] ?? '') &&
      filesOf(Labels).some((file) => this.#mainFiles.has(basename(file)));
    return { own: all.filter(isOwn), others: all.filter((one) => !isOwn(one)) };
  }

  async #resolve(all: readonly Listed[]): Promise<void> {
    const resolved = (path: string) => realpath(path).catch(() => path);
    const [main] = await this.#project.files().catch(() => []);
    if (main !== undefined) this.#mainFiles.add(basename(main));
    const directory = main === undefined ? this.#project.directory : dirname(main);
    this.#directories.add(directory).add(await resolved(directory));
    const labels = [...new Set(all.flatMap(({ Labels }) => Labels?.[DIRECTORY] ?? []))];
    await Promise.all(
      labels.map(async (label) => this.#directories.has(await resolved(label)) && this.#directories.add(label)),
    );
  }
}
