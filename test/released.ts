/** For tests: a release as its users have it, by its own source. What it cannot read makes it throw, as it would have done. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { whyText } from '../cli/text/why.ts';
import type { operationSchema, Status, statusSchema, whySchema } from '../schemas/api/api.ts';
import type { incidentListSchema, incidentStorySchema } from '../schemas/api/incident.ts';
import type { nodeConfigSchema, replySchema } from '../schemas/wire/reply.ts';
import type { reportSchema } from '../schemas/wire/report.ts';
import { FIRST_RELEASE, type Release, releasedSource } from './lab/product/released.ts';

type Paint = Parameters<typeof whyText>[2];

/** Its modules, of which the names and the kinds of their exports are those of today. */
interface Released {
  readonly api: {
    readonly operationSchema: typeof operationSchema;
    readonly statusSchema: typeof statusSchema;
    readonly whySchema: typeof whySchema;
  };
  readonly incident: {
    readonly incidentListSchema: typeof incidentListSchema;
    readonly incidentStorySchema: typeof incidentStorySchema;
  };
  readonly wire: {
    readonly nodeConfigSchema: typeof nodeConfigSchema;
    readonly replySchema: typeof replySchema;
    readonly reportSchema: typeof reportSchema;
  };
  readonly statusText: {
    readonly statusText: (status: Status, io: Paint) => string;
    readonly checkText: (status: Status) => { readonly exit: number; readonly line: string };
  };
  readonly whyText: { readonly whyText: typeof whyText };
  readonly incidentText: typeof import('../cli/text/incident.ts');
  readonly stateFile: typeof import('../node-agent/state/state-file.ts');
}

/** By their paths in each release. */
const MODULES: Readonly<Record<Release['commit'], Readonly<Record<keyof Released, readonly string[]>>>> = {
  '59d7a63': {
    api: ['schemas/api.ts'],
    incident: ['schemas/incident.ts'],
    wire: ['schemas/wire.ts'],
    statusText: ['node-agent/cli/status-text.ts'],
    whyText: ['node-agent/cli/why-text.ts'],
    incidentText: ['node-agent/cli/incident-text.ts'],
    stateFile: ['node-agent/agent/state-file.ts'],
  },
  '8a97bfe': {
    api: ['schemas/api/api.ts'],
    incident: ['schemas/api/incident.ts'],
    wire: ['schemas/wire/reply.ts', 'schemas/wire/report.ts'],
    statusText: ['node-agent/cli/text/status.ts'],
    whyText: ['node-agent/cli/text/why.ts'],
    incidentText: ['node-agent/cli/text/incident.ts'],
    stateFile: ['node-agent/state/state-file.ts'],
  },
};

/** The modules that every release has. */
export async function released(release: Release = FIRST_RELEASE): Promise<Released> {
  const modules = Object.entries(MODULES[release.commit]).map(async ([name, paths]) => [
    name,
    await releasedModule(release, ...paths),
  ]);
  return Object.fromEntries(await Promise.all(modules));
}

/** The exports of these files of a release, merged. The caller names their type. */
export async function releasedModule<Module>(release: Release, ...paths: readonly string[]): Promise<Module> {
  const source = await releasedSource(release);
  return Object.assign({}, ...(await Promise.all(paths.map((path) => import(join(source, path))))));
}

/** The text of a file of a release. */
export async function releasedFile(release: Release, path: string): Promise<string> {
  return await readFile(join(await releasedSource(release), path), 'utf8');
}

/** As it travels. */
export const sent = (message: unknown): unknown => JSON.parse(JSON.stringify(message));
