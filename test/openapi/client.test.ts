/** Generates a client with the defaults of openapi-typescript, then compiles and runs client/tour.ts with it. */
import { deepEqual, fail } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { ADMIN_TOKEN, PATIENT_MS } from '../coordinator/harness.ts';
import { repoRoot } from '../lab/tools/paths.ts';
import { startDescribed } from './coordinator.ts';
import { operationsOf } from './description.ts';

const { coordinator, description, receiverUrl, close } = await startDescribed();
const cwd = await mkdtemp(join(tmpdir(), 'holdfast-client-'));
const run = (program: string, args: string) =>
  promisify(execFile)(program, args.split(' '), { cwd }).catch(({ message, stdout }) => fail(message + stdout));

before(async () => {
  await cp(join(import.meta.dirname, 'client'), cwd, { recursive: true });
  await writeFile(join(cwd, 'openapi.json'), JSON.stringify(description));
  await run('npm', 'ci --include=dev --prefer-offline --ignore-scripts --no-audit --no-fund');
  await run('node_modules/.bin/openapi-typescript', 'openapi.json -o api.d.ts');
});
after(() => Promise.all([close(), rm(cwd, { recursive: true })]));

for (const [name, root] of [
  ['TypeScript 5', cwd],
  ['the project’s TypeScript', repoRoot],
] as const)
  test(`the client compiles with ${name}`, async () => {
    await run(join(root, 'node_modules/.bin/tsc'), '--strict --noEmit --module nodenext --target es2024 tour.ts');
  });

test('every field has a type', async () => {
  deepEqual((await readFile(join(cwd, 'api.d.ts'), 'utf8')).match(/\w\??: unknown\b.*|.*\| unknown\b.*/g), null);
});

test('the client calls every operation', async () => {
  const { tour } = await import(join(cwd, 'tour.ts'));
  const joinNodes = async () => {
    await coordinator.joinOwner('shop', 'alice', PATIENT_MS);
    await coordinator.join('shop', 'bob');
  };
  const called = await tour(coordinator.origin, ADMIN_TOKEN, receiverUrl, joinNodes);
  deepEqual(called, new Set(operationsOf(description).map(({ method, path }) => `${method} ${path}`)));
});
