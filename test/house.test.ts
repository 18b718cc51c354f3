/** Structural rules for the sources, above all the direction of imports. Part of `npm run check`. */
import { deepEqual } from 'node:assert/strict';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

const TOP_FOLDERS = [
  'node-agent',
  'cli',
  'importer',
  'messages',
  'schemas',
  'scripts',
  'worker',
  'playground',
  'test',
  'bench',
];

function sources(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /(?<!\.test|\.scenarios)\.tsx?$/.test(entry.name))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)));
}

/** The helpers of tests are no part of the product. */
const helpsTests = (file: string) => file.includes('/testing/');
const productSources = (folder: string) => sources(folder).filter((file) => !helpsTests(file));

/** @param how by default, static and dynamic imports. */
function imports(file: string, how = /(?:from|import\()\s*'(\.[^']+)'/g): string[] {
  const text = readFileSync(join(root, file), 'utf8');
  return [...text.matchAll(how)].map((match) => relative(root, resolve(root, dirname(file), match[1] ?? '')));
}

/** What a folder may import from the project, besides itself. */
const ALLOWED: Record<string, readonly string[]> = {
  schemas: [],
  'worker/decide': ['schemas', 'messages'],
  'worker/dashboard': ['schemas', 'messages'],
  worker: ['schemas', 'messages'],
  messages: ['schemas'],
  'node-agent': ['schemas', 'messages', 'package.json'],
  // `import --compare` has no coordinator to ask, and runs placement itself
  importer: [
    'schemas',
    'messages',
    'node-agent/policy',
    'node-agent/system/index.ts',
    'worker/decide/forecast/places.ts',
  ],
  cli: ['schemas', 'messages', 'node-agent', 'importer'],
};

for (const [folder, allowed] of Object.entries(ALLOWED))
  test(`${folder}/ imports nothing of the project but itself${allowed.length === 0 ? '' : ` and ${allowed.join(', ')}`}`, () => {
    const violations = sources(folder).flatMap((file) =>
      imports(file)
        .filter((target) => ![folder, ...allowed].some((place) => target === place || target.startsWith(`${place}/`)))
        .map((target) => `${file} -> ${target}`),
    );
    deepEqual(violations, []);
  });

test('what a browser shows a cluster with loads no package: no zod, nothing of Node', () => {
  const loaded = new Set([...sources('messages'), 'schemas/duration.ts']);
  // whatever is added to a set while it is gone through is visited as well
  const packages: string[] = [];
  for (const file of loaded)
    for (const [, target = ''] of readFileSync(join(root, file), 'utf8').matchAll(
      /^(?:im|ex)port (?!type )[^;]*?from '([^']+)'/gm,
    ))
      if (target.startsWith('.')) loaded.add(relative(root, resolve(root, dirname(file), target)));
      else packages.push(`${file} -> ${target}`);
  deepEqual(packages, []);
});

test('a migration calls nothing that changes after its release', () => {
  const folder = 'worker/cluster/migrations';
  // sql.ts has types alone
  const violations = sources(folder).flatMap((file) =>
    imports(file).filter((target) => !target.startsWith(`${folder}/`) && target !== 'worker/cluster/sql.ts'),
  );
  deepEqual(violations, []);
});

/** The rooms of a node, each with those it stands on. */
const ROOMS: Record<string, readonly string[]> = {
  system: [],
  conditions: ['system'],
  resources: ['system'],
  guard: ['resources', 'system'],
  state: ['system'],
  link: ['state', 'system', 'version.ts'],
  policy: ['resources', 'state', 'system'],
  power: ['policy', 'resources', 'state', 'system'],
  leases: ['guard', 'link', 'resources', 'state', 'system'],
  peers: ['leases', 'link', 'state', 'system'],
  groups: ['conditions', 'guard', 'leases', 'policy', 'resources', 'state', 'system'],
  agent: [
    'groups',
    'guard',
    'leases',
    'link',
    'peers',
    'policy',
    'power',
    'resources',
    'state',
    'system',
    'version.ts',
  ],
};

/** The rooms that the folders outside node-agent/ may import. */
const ROOM_USERS: Record<string, readonly string[]> = {
  cli: ['agent', 'groups', 'guard', 'leases', 'link', 'policy', 'state', 'system', 'version.ts'],
  'cli/doctor': ['groups', 'guard', 'leases', 'link', 'policy', 'power', 'resources', 'state', 'system'],
  importer: ['policy', 'system'],
};

/** The imports of a file that reach a room that is not allowed, or bypass a room's index. */
function roomViolations(file: string, allowed: readonly string[]): string[] {
  // a dynamic import names the module itself, so that it loads nothing else
  return imports(file, /from\s*'(\.[^']+)'/g)
    .map((target) => target.split('/'))
    .filter(([top, room]) => top === 'node-agent' && !file.startsWith(`node-agent/${room}/`))
    .filter(([, room = '', ...inside]) => !allowed.includes(room) || !['', 'index.ts'].includes(inside.join('/')))
    .map((target) => `${file} -> ${target.join('/')}`);
}

test('a room of node-agent/ imports only the rooms below it, by their index', () => {
  const violations = Object.entries(ROOMS).flatMap(([room, below]) =>
    productSources(`node-agent/${room}`).flatMap((file) => roomViolations(file, below)),
  );
  deepEqual(violations, []);
});

test('cli/ and importer/ import only their listed rooms of node-agent/, by their index', () => {
  const violations = ['cli', 'importer'].flatMap(productSources).flatMap((file) => {
    const [, allowed = []] = Object.entries(ROOM_USERS).findLast(([folder]) => file.startsWith(`${folder}/`)) ?? [];
    return roomViolations(file, allowed);
  });
  deepEqual(violations, []);
});

/** The folders of worker/decide/, lowest first. Its top-level files are in the last layer. */
const LAYERS = [
  'model',
  'leases',
  'instances',
  'placement',
  'reconcile',
  'power',
  'status',
  'documents',
  'operations',
  'forecast',
];

function layerOf(file: string): number {
  const [, , folder = '', ...inside] = file.split('/');
  const layer = inside.length === 0 ? LAYERS.length - 1 : LAYERS.indexOf(folder);
  if (layer < 0) throw new Error(`${file} is in no layer: add its folder to LAYERS`);
  return layer;
}

test('the layers of worker/decide/ import downward only', () => {
  const upward = productSources('worker/decide').flatMap((file) =>
    imports(file)
      .filter((target) => target.startsWith('worker/decide/') && layerOf(target) > layerOf(file))
      .map((target) => `${file} -> ${target}`),
  );
  deepEqual(upward, []);
});

test('no object literal is spread: its properties are written in place', () => {
  const spreads = globSync(`{${TOP_FOLDERS}}/**/*.{ts,tsx}`, { cwd: root }).flatMap((file) =>
    readFileSync(join(root, file), 'utf8')
      .split('\n')
      .flatMap((line, index) => (/\.{3}\{/.test(line) ? [`${file}:${index + 1}`] : [])),
  );
  deepEqual(spreads, []);
});

/** The files that can be reached from each other, in groups (Tarjan). */
function cycles(files: readonly string[], targets: (file: string) => string[] = imports): string[][] {
  const found: string[][] = [];
  const order = new Map<string, number>();
  const path: string[] = [];
  /** @returns the earliest file on the path that can be reached from this one. */
  const visit = (file: string): number => {
    const own = order.size;
    order.set(file, own);
    path.push(file);
    let first = own;
    for (const target of targets(file)) {
      if (!order.has(target) && files.includes(target)) first = Math.min(first, visit(target));
      else if (path.includes(target)) first = Math.min(first, order.get(target) ?? own);
    }
    if (first === own) found.push(path.splice(path.indexOf(file)));
    return first;
  };
  for (const file of files) if (!order.has(file)) visit(file);
  return found.filter((cycle) => cycle.length > 1);
}

test('no source imports itself by way of others', () => {
  deepEqual(cycles(TOP_FOLDERS.flatMap(sources).filter((file) => !file.startsWith('test/sim/'))), []);
});

/** What the C source or its header includes, without the endings: a source uses what stands behind the headers. */
function includes(name: string): string[] {
  const texts = [`${name}.c`, `${name}.h`].map((file) => join(root, file)).filter((file) => existsSync(file));
  return texts.flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(/^#include "(.+)\.h"$/gm)]
      .map((match) => join(dirname(name), match[1] ?? ''))
      .filter((target) => target !== name),
  );
}

test('no C source uses itself by way of others', () => {
  const names = globSync('node-agent/*/*.{c,h}', { cwd: root }).map((file) => file.slice(0, -2));
  deepEqual(cycles([...new Set(names)], includes), []);
});

test('only node-agent/system and the guard’s client start processes', () => {
  const starters = ['node-agent', 'cli', 'importer']
    .flatMap(sources)
    .filter((file) => !helpsTests(file) && /from 'node:child_process'/.test(readFileSync(join(root, file), 'utf8')));
  const outside = starters.filter((file) => !file.startsWith('node-agent/system/'));
  // the guard's client starts the guard, serve starts workerd: both before anything that the network says is acted upon
  // foreground.ts runs the command that an operator has typed
  deepEqual(outside.sort(), ['cli/machine/foreground.ts', 'cli/machine/serve.ts', 'node-agent/guard/client.ts']);
});

test('the agent combines signals with anySignal alone, which loses no abort', () => {
  const combining = ['node-agent', 'cli', 'importer']
    .flatMap(sources)
    .filter((file) => !helpsTests(file) && /AbortSignal\.any\(/.test(readFileSync(join(root, file), 'utf8')));
  deepEqual(combining, ['node-agent/system/timers.ts']);
});

test('the lease keeper, the runner and the decisions have no clock, no I/O and no chance of their own', () => {
  const pure = [
    ...sources('worker/decide'),
    ...sources('node-agent/leases/keeper'),
    ...sources('node-agent/groups/runner'),
  ].filter((file) => !helpsTests(file));
  const impure = pure.filter((file) =>
    /Date\.now|performance\.|Math\.random|setTimeout|from 'node:|fetch\(/.test(readFileSync(join(root, file), 'utf8')),
  );
  deepEqual(impure, []);
});

test('a cluster’s object sets timers only through its Time, because any other would clamp its clock', () => {
  const setters = sources('worker/cluster').filter(
    (file) =>
      !helpsTests(file) &&
      /setTimeout|setInterval|AbortSignal\.timeout|scheduler\.wait/.test(readFileSync(join(root, file), 'utf8')),
  );
  deepEqual(setters, ['worker/cluster/clock.ts']);
});
