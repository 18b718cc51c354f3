/** Runs Compose for a project, and reads the project's model. Supports Compose 1.29, and 2.8 or later. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { parseEnv } from 'node:util';
import { isBelow } from '../../../schemas/resources/index.ts';
import { composeLocation } from '../../../schemas/resources/workloads.ts';
import { ignoring, readIfThere, textOf } from '../../system/index.ts';
import { isExecutable } from '../diagnosis.ts';
import type { Command } from '../workload/command.ts';
import { isMissing } from '../workload/providers.ts';
import { UnansweredError } from '../workload/workload.ts';
import { type ComposeModel, modelOf } from './compose-model.ts';
import { DOCKER_SOCKET } from './docker.ts';

/** Reading the model starts a large program. It is repeated when the directory's files change, and after these times. */
const MODEL_MS = 300_000;
const FAILED_MODEL_MS = 15_000;
const READ_MS = 60_000;

const OVERRIDE_FILE = /^(?:docker-)?compose\.override\.ya?ml$/;

/** Compose has refused the project, or could not be run. */
export class UnreadableError extends Error {
  /** The files whose absence may be the cause. */
  readonly missing: readonly string[];

  constructor(message: string, missing: readonly string[] = []) {
    super(message);
    this.missing = missing;
  }
}

interface Program {
  readonly argv: readonly string[];
  /** Compose 1. */
  readonly isLegacy: boolean;
}

/** The absolute paths in an error of Compose that do not exist. Skips URLs. */
async function missingPathsIn(message: string): Promise<string[]> {
  const paths = message.match(/(?<![.\w/])\/[^/\s:;'"][^\s:;'"]*/g) ?? [];
  const missing = await Promise.all(paths.map(isMissing));
  return paths.filter((_, index) => missing[index]);
}

export class ComposeProject {
  readonly directory: string;
  readonly #file: string | undefined;
  readonly #command: Command;
  #program: Program | undefined;
  #cached: { readonly files: string; untilMs: number; readonly model: Promise<ComposeModel> } | undefined;

  constructor(path: string, command: Command) {
    ({ directory: this.directory, file: this.#file } = composeLocation(path));
    this.#command = command;
  }

  /** The names that the main file can have, unless COMPOSE_FILE gives another. */
  get mainFileNames(): readonly string[] {
    if (this.#file !== undefined) return [basename(this.#file)];
    return ['compose.yaml', 'compose.yml', 'docker-compose.yaml', 'docker-compose.yml'];
  }

  async #variables(): Promise<NodeJS.Dict<string>> {
    return parseEnv((await readIfThere(join(this.directory, '.env'))) ?? '');
  }

  /** False for a file that other projects may use too. As the main file, it would give their containers the same labels. */
  contains(file: string): boolean {
    return isBelow(file, this.directory);
  }

  async #names(): Promise<string[]> {
    return (await readdir(this.directory).catch(ignoring(['ENOENT']))) ?? [];
  }

  /** The files that Compose may read, the main one first. Empty if there is none. */
  async files(): Promise<string[]> {
    if (this.#file !== undefined) return [this.#file];
    const { COMPOSE_FILE, COMPOSE_PATH_SEPARATOR = ':' } = await this.#variables();
    const names = await this.#names();
    const mains = this.mainFileNames.filter((name) => names.includes(name));
    const usual = mains.length === 0 ? [] : [...mains, ...names.filter((name) => OVERRIDE_FILE.test(name))];
    return (COMPOSE_FILE ? COMPOSE_FILE.split(COMPOSE_PATH_SEPARATOR) : usual).map((one) =>
      resolve(this.directory, one),
    );
  }

  /** Runs Compose as root would in the project's directory. `env` enters it, because a spawn blocks on a hung disk. */
  async run(args: readonly string[], signal: AbortSignal): Promise<string> {
    const { argv } = await this.#programOf(signal);
    const variables = [`PWD=${this.directory}`, `DOCKER_HOST=unix://${DOCKER_SOCKET}`];
    const file = this.#file === undefined ? [] : ['--file', this.#file];
    return await this.#command('env', ['-C', this.directory, ...variables, ...argv, ...file, ...args], signal);
  }

  /** `up` with these options. It uses only the images that the node has. */
  async up(options: readonly string[], signal: AbortSignal): Promise<void> {
    const { isLegacy } = await this.#programOf(signal);
    await this.run(['up', '--no-build', ...(isLegacy ? [] : ['--pull', 'never']), ...options], signal);
  }

  /** Creates the project's networks, volumes and containers, and starts nothing. */
  async create({ root }: ComposeModel, options: readonly string[], signal: AbortSignal): Promise<void> {
    const { isLegacy } = await this.#programOf(signal);
    if (!isLegacy || root === undefined) return await this.up(['--no-start', ...options], signal);
    // in Compose 1, `up --no-start` waits forever for conditions, and `create` makes no networks or volumes
    await this.up(['--no-start', '--no-recreate', '--', root], signal);
    await this.run(['create', '--no-build', ...options], signal);
  }

  async #programOf(signal: AbortSignal): Promise<Program> {
    this.#program ??= await this.#findProgram(signal);
    return this.#program;
  }

  async #findProgram(signal: AbortSignal): Promise<Program> {
    const plugin = await this.#command('docker', ['compose', 'version', '--short'], signal).catch((error: unknown) => {
      if (error instanceof UnansweredError) throw error;
    });
    if (plugin !== undefined) return { argv: ['docker', 'compose'], isLegacy: false };
    if (!isExecutable('docker-compose')) throw new UnreadableError('Docker Compose is not installed on this node');
    const version = await this.#command('docker-compose', ['version', '--short'], signal);
    return { argv: ['docker-compose'], isLegacy: version.startsWith('1.') };
  }

  /** @throws {UnreadableError} */
  async model({ fresh = false } = {}): Promise<ComposeModel> {
    // without a file, Compose would search the directories above, which the policy has not allowed
    const [main = join(this.directory, 'compose.yaml')] = await this.files();
    if (!this.contains(main))
      throw new UnreadableError(
        `COMPOSE_FILE in ${this.directory}/.env begins with ${main}, which is outside that directory; the project needs a main file of its own, and must keep its name to keep its volumes (docs/containers.md#a-main-file-outside-the-directory)`,
      );
    if (await isMissing(main)) throw new UnreadableError(`${main} does not exist on this node`, [main]);
    const names = (await this.#names()).filter((name) => /\.(?:ya?ml|env)$/.test(name));
    const stats = await Promise.all(names.map((name) => stat(join(this.directory, name)).catch(() => undefined)));
    const files = JSON.stringify([names, stats.map((one) => one?.ctimeMs)]);
    if (!fresh && this.#cached?.files === files && performance.now() < this.#cached.untilMs)
      return await this.#cached.model;
    const cached = { files, untilMs: performance.now() + MODEL_MS, model: this.#read(main) };
    this.#cached = cached;
    return await cached.model.catch((error: unknown) => {
      cached.untilMs = performance.now() + FAILED_MODEL_MS;
      throw error;
    });
  }

  async #read(main: string): Promise<ComposeModel> {
    const signal = AbortSignal.timeout(READ_MS);
    // Compose may have been replaced by another version
    this.#program = await this.#findProgram(signal);
    const { isLegacy } = this.#program;
    const text = await this.run(['config'], signal).catch(async (error: unknown) => {
      if (error instanceof UnansweredError) throw error;
      throw new UnreadableError(`Compose cannot read ${main}: ${textOf(error)}`, await missingPathsIn(textOf(error)));
    });
    if (!isLegacy) return modelOf(text);
    const variables = await this.#variables();
    const name = variables.COMPOSE_PROJECT_NAME || basename(await realpath(dirname(main)));
    const profiles = variables.COMPOSE_PROFILES?.split(',') ?? [];
    return modelOf(text, { name: name.toLowerCase().replaceAll(/[^-_a-z0-9]/g, ''), profiles });
  }
}
