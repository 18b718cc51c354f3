/** Runs Compose for a project, and reads the project's model as Compose resolves it. Supports Compose 1.29 and later. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { parseEnv } from 'node:util';
import { parse } from 'yaml';
import * as z from 'zod';
import { composeLocation } from '../../../schemas/resources/workloads.ts';
import { readIfThere } from '../../system/index.ts';
import { isExecutable } from '../diagnosis.ts';
import type { Command } from '../workload/command.ts';
import { UnansweredError } from '../workload/workload.ts';
import { DOCKER_SOCKET } from './docker.ts';

/** Reading the model starts a large program. It is repeated when the directory's files change, and after these times. */
const MODEL_MS = 300_000;
const FAILED_MODEL_MS = 15_000;
const READ_MS = 60_000;

const externalsSchema = z
  .record(z.string(), z.object({ name: z.string().optional(), external: z.unknown().optional() }).nullable())
  .nullish();

const configSchema = z.object({
  name: z.string().optional(),
  services: z.record(
    z.string(),
    z.object({
      image: z.string().optional(),
      restart: z.string().optional(),
      profiles: z.array(z.string()).optional(),
      scale: z.number().optional(),
      deploy: z.object({ replicas: z.number().optional() }).optional(),
      depends_on: z.record(z.string(), z.object({ condition: z.string().optional() })).optional(),
      volumes: z.array(z.union([z.string(), z.object({ type: z.string(), source: z.string().optional() })])).optional(),
    }),
  ),
  networks: externalsSchema,
  volumes: externalsSchema,
});

export interface ComposeModel {
  readonly name: string;
  /** The services that `up` starts. `isJob`: it may exit with code 0. */
  readonly services: ReadonlyMap<string, { readonly image: string; readonly isJob: boolean }>;
  /** The sources of bind mounts. */
  readonly binds: readonly string[];
  readonly externals: readonly { readonly what: 'network' | 'volume'; readonly name: string }[];
}

/** What Compose 1 leaves out of `config`. */
interface Legacy {
  readonly name: string;
  readonly profiles: readonly string[];
}

/** @param text the output of `compose config`. */
export function modelOf(text: string, legacy?: Legacy): ComposeModel {
  const config = configSchema.parse(parse(text, { maxAliasCount: -1 }));
  const name = legacy?.name ?? config.name ?? '';
  const active = Object.entries(config.services).filter(
    ([, { profiles = [], scale, deploy }]) =>
      (scale ?? deploy?.replicas) !== 0 &&
      (legacy === undefined || profiles.length === 0 || profiles.some((one) => legacy.profiles.includes(one))),
  );
  const isAwaited = (service: string) =>
    active.some(([, { depends_on }]) => depends_on?.[service]?.condition === 'service_completed_successfully');
  const services = active.map(([service, { image, restart = '' }]) => {
    const built = `${name}${legacy === undefined ? '-' : '_'}${service}`;
    return [
      service,
      { image: image ?? built, isJob: /^(?:no$|on-failure)/.test(restart) || isAwaited(service) },
    ] as const;
  });
  const sources = active
    .flatMap(([, { volumes = [] }]) => volumes)
    .map((one) => (typeof one === 'string' ? /^(.*?):/.exec(one)?.[1] : one.type === 'bind' ? one.source : undefined));
  const externals = (['network', 'volume'] as const).flatMap((what) =>
    Object.entries(config[`${what}s`] ?? {}).flatMap(([key, one]) =>
      one?.external ? { what, name: one.name ?? key } : [],
    ),
  );
  return {
    name,
    services: new Map(services),
    binds: sources.flatMap((one) => (one?.startsWith('/') ? one : [])),
    externals,
  };
}

interface Program {
  readonly argv: readonly string[];
  /** Compose 1. */
  readonly isLegacy: boolean;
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

  async #programOf(signal: AbortSignal): Promise<Program> {
    this.#program ??= await this.#findProgram(signal);
    return this.#program;
  }

  async #findProgram(signal: AbortSignal): Promise<Program> {
    const plugin = await this.#command('docker', ['compose', 'version', '--short'], signal).catch((error: unknown) => {
      if (error instanceof UnansweredError) throw error;
    });
    if (plugin !== undefined) return { argv: ['docker', 'compose'], isLegacy: false };
    if (!isExecutable('docker-compose')) throw new Error('Docker Compose is not installed on this node');
    const version = await this.#command('docker-compose', ['version', '--short'], signal);
    return { argv: ['docker-compose'], isLegacy: version.startsWith('1.') };
  }

  /** @throws if the project cannot be read. */
  async model(): Promise<ComposeModel> {
    const names = (await readdir(this.directory)).filter((name) => /\.(?:ya?ml|env)$/.test(name));
    const stats = await Promise.all(names.map((name) => stat(join(this.directory, name)).catch(() => undefined)));
    const files = JSON.stringify([names, stats.map((one) => one?.ctimeMs)]);
    if (this.#cached?.files === files && performance.now() < this.#cached.untilMs) return await this.#cached.model;
    const cached = { files, untilMs: performance.now() + MODEL_MS, model: this.#read() };
    this.#cached = cached;
    return await cached.model.catch((error: unknown) => {
      cached.untilMs = performance.now() + FAILED_MODEL_MS;
      throw error;
    });
  }

  async #read(): Promise<ComposeModel> {
    const signal = AbortSignal.timeout(READ_MS);
    // Compose may have been upgraded
    this.#program = undefined;
    const { isLegacy } = await this.#programOf(signal);
    const text = await this.run(['config'], signal);
    if (!isLegacy) return modelOf(text);
    const variables = parseEnv((await readIfThere(join(this.directory, '.env'))) ?? '');
    const name = variables.COMPOSE_PROJECT_NAME || basename(await realpath(this.directory));
    const profiles = variables.COMPOSE_PROFILES?.split(',') ?? [];
    return modelOf(text, { name: name.toLowerCase().replaceAll(/[^-_a-z0-9]/g, ''), profiles });
  }
}
