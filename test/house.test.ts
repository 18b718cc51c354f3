/** Rules of the house that a machine can keep: lint and types are clean, and the arrows between the rooms point inward. */
import { deepEqual, equal } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

function output(command: string, args: readonly string[]): Promise<{ code: number; text: string }> {
  return new Promise((done) => {
    execFile(
      join(root, 'node_modules', '.bin', command),
      args,
      { cwd: root, maxBuffer: 8 << 20 },
      (error, stdout, stderr) => done({ code: error === null ? 0 : 1, text: stdout + stderr }),
    );
  });
}

test('lint and format are clean', async () => {
  const { code, text } = await output('biome', ['ci', '.']);
  equal(code, 0, text);
});

for (const project of ['tsconfig.worker.json', 'tsconfig.node.json', 'tsconfig.page.json'])
  test(`types are sound (${project})`, async () => {
    const { code, text } = await output('tsc', ['-p', project]);
    equal(code, 0, text);
  });

function sources(folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /(?<!\.test|\.scenarios)\.tsx?$/.test(entry.name))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)));
}

/** The helpers of tests are no part of the product. */
const helpsTests = (file: string) => file.includes('/testing/');

/** @param how left out: also what is loaded when it is needed. */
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
    const strays = sources(folder).flatMap((file) =>
      imports(file)
        .filter((target) => ![folder, ...allowed].some((place) => target === place || target.startsWith(`${place}/`)))
        .map((target) => `${file} -> ${target}`),
    );
    deepEqual(strays, []);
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
  const strays = sources(folder).flatMap((file) =>
    imports(file).filter((target) => !target.startsWith(`${folder}/`) && target !== 'worker/cluster/sql.ts'),
  );
  deepEqual(strays, []);
});

/** The rooms of a node, each with those it stands on. */
const ROOMS: Record<string, readonly string[]> = {
  system: [],
  conditions: ['system'],
  resources: ['system'],
  guard: ['resources', 'system'],
  state: ['system'],
  link: ['state', 'system'],
  policy: ['resources', 'state', 'system'],
  leases: ['guard', 'link', 'resources', 'state', 'system'],
  peers: ['leases', 'link', 'state', 'system'],
  groups: ['conditions', 'guard', 'leases', 'policy', 'resources', 'state', 'system'],
  agent: ['groups', 'guard', 'leases', 'link', 'peers', 'policy', 'resources', 'state', 'system', 'version.ts'],
};

test('in node-agent/ a room knows only those it stands on, and enters them by their index', () => {
  const strays = Object.entries(ROOMS).flatMap(([room, below]) =>
    sources(`node-agent/${room}`)
      .filter((file) => !helpsTests(file))
      .flatMap((file) =>
        // what is loaded only when it is needed is named itself, so that it loads nothing else
        imports(file, /from\s*'(\.[^']+)'/g)
          .map((target) => target.split('/'))
          .filter(([top, place]) => top === 'node-agent' && place !== room)
          .filter(([, place = '', ...inside]) => !below.includes(place) || !['', 'index.ts'].includes(inside.join('/')))
          .map((target) => `${file} -> ${target.join('/')}`),
      ),
  );
  deepEqual(strays, []);
});

/** The files that can be reached from each other, in groups (Tarjan). */
function circles(files: readonly string[], targets: (file: string) => string[] = imports): string[][] {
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
  return found.filter((circle) => circle.length > 1);
}

test('no source imports itself by way of others', () => {
  deepEqual(
    circles(
      ['node-agent', 'cli', 'importer', 'messages', 'schemas', 'scripts', 'worker', 'playground', 'test', 'bench']
        .flatMap(sources)
        .filter((file) => !file.startsWith('test/sim/')),
    ),
    [],
  );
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
  deepEqual(circles([...new Set(names)], includes), []);
});

test('only node-agent/system and the guard’s client start processes', () => {
  const starters = ['node-agent', 'cli', 'importer']
    .flatMap(sources)
    .filter((file) => !helpsTests(file) && /from 'node:child_process'/.test(readFileSync(join(root, file), 'utf8')));
  const outside = starters.filter((file) => !file.startsWith('node-agent/system/'));
  // the guard's client starts the guard, serve starts workerd: both before anything that the network says is acted upon
  deepEqual(outside.sort(), ['cli/machine/serve.ts', 'node-agent/guard/client.ts']);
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
