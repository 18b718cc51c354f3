import { deepEqual, equal, match } from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { ADMIN_TOKEN, startCoordinator } from '../../test/coordinator/harness.ts';
import { EXIT } from '../exit.ts';
import { ran } from '../testing/terminal.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
for (const name of ['shop', 'blog']) await coordinator.createCluster(name);

/** A context file as releases write it, for `shop`, and the context `staging` for `blog`. */
async function start(t: TestContext) {
  const home = await mkdtemp(join(tmpdir(), 'holdfast-contexts-'));
  t.after(() => rm(home, { recursive: true }));
  const file = (name: string) => join(home, 'holdfast', name);
  await mkdir(file(''));
  await writeFile(file('token'), ADMIN_TOKEN, { mode: 0o600 });
  const released = JSON.stringify({ url: `${coordinator.origin}/`, cluster: 'shop', tokenFile: file('token') });
  await writeFile(file('context.json'), released);
  const run = (line: string, env = {}) => ran(line.split(' '), { env: { XDG_CONFIG_HOME: home, ...env } });
  const cluster = async (flags = '', env = {}) => JSON.parse((await run(`status --json${flags}`, env)).out).cluster;
  equal(
    (await run(`context set staging --url ${coordinator.origin} --cluster blog --token-file ${file('token')}`)).exit,
    0,
  );
  return { file, released, run, cluster };
}

test('a released context file is the context “default”, and named contexts never change it', async (t) => {
  const { file, released, run, cluster } = await start(t);
  equal(await cluster(), 'shop');
  await run('context use staging');
  equal(await cluster(), 'blog');
  await run('context set --cluster wiki');
  const { contexts } = JSON.parse((await run('context list --json')).out);
  deepEqual(
    contexts.map((one) => [one.name, one.cluster, one.current]),
    [
      ['default', 'shop', false],
      ['staging', 'wiki', true],
    ],
  );
  await run('context use default');
  equal(await cluster(), 'shop');
  equal(await readFile(file('context.json'), 'utf8'), released);
});

test('options override --context, which overrides variables, which override the current context', async (t) => {
  const { run, cluster } = await start(t);
  const env = { HOLDFAST_CLUSTER: 'shop', HOLDFAST_TOKEN: 'another', HOLDFAST_CONTEXT: 'default' };
  equal(await cluster(' --context staging', env), 'blog');
  equal(await cluster(' --context staging --cluster shop'), 'shop');
  equal(await cluster('', { HOLDFAST_CONTEXT: 'staging' }), 'blog');
  match((await run('context use staging', env)).err, /HOLDFAST_CLUSTER/);
  equal(await cluster('', { HOLDFAST_CLUSTER: 'shop' }), 'shop');
});

test('an unknown, deleted or damaged selection never falls back to another cluster', async (t) => {
  const { file, run, cluster } = await start(t);
  for (const line of ['status --context stagin', 'context use stagin', 'context delete stagin'])
    equal((await run(line)).exit, EXIT.notSetUp, line);
  await run('context use staging');
  for (const changed of [true, false])
    equal(JSON.parse((await run('context delete staging --if-exists --json')).out).changed, changed);
  equal((await run('status')).exit, EXIT.notSetUp);
  await writeFile(file('current-context'), '');
  equal((await run('status')).exit, EXIT.notSetUp);
  await run('context use default');
  equal(await cluster(), 'shop');
});

test('invalid and conflicting names are rejected, and so is a new context without a URL', async (t) => {
  const { run } = await start(t);
  for (const line of [
    'context use a/b',
    'status --context=',
    'context show staging --context default',
    'context set new --cluster blog',
  ])
    equal((await run(line)).exit, EXIT.usage, line);
});

test('context set --json reports whether the context or its service token has changed', async (t) => {
  const { run } = await start(t);
  const access = { CF_ACCESS_CLIENT_ID: 'id.access', CF_ACCESS_CLIENT_SECRET: 'secret' };
  const line = `context set staging --url ${coordinator.origin} --cluster wiki --json`;
  for (const env of [{}, access])
    for (const changed of [true, false]) equal(JSON.parse((await run(line, env)).out).changed, changed);
});
