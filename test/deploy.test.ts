/** `npm run deploy` with the real wrangler, against test/cloudflare/. The tests run in order, on one account. */
import { deepEqual, equal, match, notEqual, ok, rejects } from 'node:assert/strict';
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, describe, test } from 'node:test';
import { parse, stringify } from 'smol-toml';
import { EXIT } from '../cli/exit.ts';
import {
  ACCOUNT_ID,
  certificateIn,
  cloneCommand,
  HOST_NAMES,
  startCloudflare,
  wranglerEnv,
} from './cloudflare/index.ts';
import { FIRST_RELEASE, releasedSource, releaseUnavailable } from './lab/product/released.ts';
import { mustRun } from './lab/tools/command.ts';
import { repoRoot } from './lab/tools/paths.ts';

// The file restarts itself in namespaces with only a loopback interface, so that nothing can reach Cloudflare.
const UNSHARE = ['--net', '--mount', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
const isIsolated = process.argv.includes('--isolated');
if (!isIsolated && spawnSync('unshare', [...UNSHARE, 'openssl', 'version']).status === 0) {
  const args = [...UNSHARE, process.execPath, ...process.execArgv, import.meta.filename, '--isolated'];
  process.execve?.('/usr/bin/env', ['env', 'unshare', ...args], process.env);
}

const WORKER_URL = 'https://holdfast.subdomain.workers.dev/';
const read = (file: string) => readFileSync(file, 'utf8');

describe('npm run deploy', { skip: !isIsolated && 'needs root, unshare, ip and openssl' }, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'holdfast-deploy-'));
  const clone = join(dir, 'clone');
  const config = join(clone, 'wrangler.toml');
  await mustRun(cloneCommand(clone));
  writeFileSync(join(dir, 'hosts'), `127.0.0.1 localhost ${HOST_NAMES.join(' ')}\n`);
  execFileSync('mount', ['--bind', join(dir, 'hosts'), '/etc/hosts']);
  const { account, cannedResponses, close } = await startCloudflare(dir, '127.0.0.1');
  after(async () => {
    await close();
    rmSync(dir, { recursive: true });
  });

  const bundle = join(mkdtempSync(join(clone, 'bundle-')), 'index.js');
  const original = parse(read(config));
  const { memberships, subdomain } = account;
  afterEach(() => {
    Object.assign(account, { memberships, subdomain, failing: undefined });
    // later deployments reuse the first one's build and bundle
    const script = account.workers.get('holdfast')?.version.script;
    if (script !== undefined) writeFileSync(bundle, script);
    const built = existsSync(join(clone, 'dist')) && { build: {} };
    writeFileSync(config, stringify({ ...original, ...built, ...(script && { main: bundle, no_bundle: true }) }));
  });

  let transcript = '';

  function workstation(name: string) {
    const home = join(dir, name);
    mkdirSync(home);
    const env = {
      ...wranglerEnv('127.0.0.1'),
      CLOUDFLARE_ACCOUNT_ID: ACCOUNT_ID,
      HOME: home,
      // npm starts on the system's Node, as for a user
      PATH: process.env.PATH?.split(':')
        .filter((entry) => !entry.includes('node_modules'))
        .join(':'),
      NODE_EXTRA_CA_CERTS: certificateIn(dir),
      NODE_COMPILE_CACHE: join(dir, 'cache'),
    };
    /** Asserts the exit code. @returns standard output and standard error. */
    async function run(command: string, exit: number = EXIT.ok): Promise<string> {
      const script = `exec 2>&1; holdfast() { "$0" cli/main.ts "$@"; }; ${command}`;
      const [code, output] = await new Promise<[unknown, string]>((resolve) =>
        execFile('sh', ['-ec', script, process.execPath], { cwd: clone, env, timeout: 600_000 }, (error, stdout) =>
          resolve([error === null ? 0 : error.code, stdout]),
        ),
      );
      transcript += output;
      equal(code, exit, `${command}\n${output}`);
      return output;
    }
    return {
      run,
      home,
      tokenFile: join(home, `.config/holdfast/holdfast-${ACCOUNT_ID}/admin.token`),
      context: () => JSON.parse(read(join(home, '.config/holdfast/context.json'))),
      /** Runs the command that a deployment has printed. */
      follow: (output: string) => run(/^Next: (.*)/m.exec(output)?.[1] ?? 'false'),
    };
  }

  const admin = workstation('admin');
  const LOGGED_OUT = 'unset CLOUDFLARE_API_TOKEN CLOUDFLARE_ACCOUNT_ID;';

  test('without a login or a terminal, it names the variable to set', async () => {
    match(await admin.run(`${LOGGED_OUT} npm run deploy`, EXIT.notSetUp), /Next: .*CLOUDFLARE_API_TOKEN/);
  });

  test('in a terminal it logs in, and does not guess among several accounts', async () => {
    account.memberships = [...memberships, { id: 'f'.repeat(32), name: 'Private' }];
    const output = await admin.run(`${LOGGED_OUT} script -qec 'npm run deploy' /dev/null`, EXIT.notSetUp);
    match(output, /Shop.*Private.*CLOUDFLARE_ACCOUNT_ID/s);
  });

  test('an option that npm consumes, or an environment without bindings, deploys nothing', async () => {
    await admin.run('npm run deploy --name=staging', EXIT.usage);
    appendFileSync(config, '\n[env.staging]\n');
    await admin.run('npm run deploy -- --env staging', EXIT.badConfiguration);
    equal(account.workers.size, 0);
  });

  test('an account without a workers.dev subdomain gets the link to register one', async () => {
    account.subdomain = undefined;
    match(await admin.run('npm run deploy', EXIT.refused), /workers\/onboarding/);
  });

  test('the first deployment waits for the new name, and the printed command works', async () => {
    cannedResponses.push('', 'HTTP/1.1 404 Not Found\r\n\r\nerror code: 1042');
    const output = await admin.run(`${LOGGED_OUT} npm run deploy`);
    equal(statSync(admin.tokenFile).mode & 0o777, 0o600);
    match(await admin.follow(output), /holdfast join hfj1_/);
    deepEqual(admin.context(), { url: WORKER_URL, tokenFile: admin.tokenFile, cluster: 'shop' });
    const page = await (await account.workers.get('holdfast')?.runtime.dispatchFetch(WORKER_URL))?.text();
    equal(page, read(join(clone, 'dist/coordinator/page/index.html')));
  });

  test('an upgrade waits for the new version, and keeps token, context and data', async () => {
    const state = () => [read(admin.tokenFile), admin.context()];
    const before = state();
    cannedResponses.push('HTTP/1.1 200 OK\r\n\r\n{"status":"ok"}');
    const output = await admin.run('WRANGLER_LOG=debug WRANGLER_LOG_SANITIZE=false npm run deploy >~/log; tail ~/log');
    match(output, /another deployment still answers/);
    deepEqual(state(), before);
    match(await admin.follow(output), /shop/);
    equal(account.versionOf('holdfast').code_update_strategy.mode, 'immediate');
  });

  test('the token is in no output, log or upload', () => {
    const token = read(admin.tokenFile).trim();
    ok(!`${transcript}${JSON.stringify(account.versionOf('holdfast'))}`.includes(token));
    equal(execFileSync('grep', ['-rlFf', admin.tokenFile, dir], { encoding: 'utf8' }), `${admin.tokenFile}\n`);
  });

  test('a failure of the API is not mistaken for a first deployment', async () => {
    const other = workstation('unlucky');
    account.failing = /GET .*deployments/;
    match(await other.run('npm run deploy', EXIT.refused), /injected failure/);
    ok(!existsSync(other.tokenFile));
  });

  test('a rotation that is interrupted before or after the upload loses no valid token', async () => {
    const old = read(admin.tokenFile);
    account.failing = /POST .*deployments/;
    await admin.run('npm run deploy -- --rotate-token', EXIT.refused);
    await admin.run('holdfast cluster list');

    account.failing = undefined;
    const pending = read(`${admin.tokenFile}.pending`);
    // a block by Cloudflare ends the wait at once
    cannedResponses.push('HTTP/1.1 403 Forbidden\r\nserver: cloudflare\r\ncf-mitigated: challenge\r\n\r\n');
    match(await admin.run('npm run deploy -- --rotate-token', EXIT.notAllowed), /deployed, but not ready/);
    await admin.run('holdfast cluster list', EXIT.notAllowed);
    match(await admin.follow(await admin.run('npm run deploy')), /shop/);
    notEqual(read(admin.tokenFile), old);
    equal(read(admin.tokenFile), pending);
  });

  test('a manual deployment of the first release is upgraded without its token', {
    skip: releaseUnavailable(),
  }, async () => {
    const other = workstation('manual');
    await mustRun(cloneCommand(join(other.home, 'old'), await releasedSource(FIRST_RELEASE)));
    await other.run(`cd ~/old; npx wrangler deploy --name old
      (umask 077; openssl rand -hex 32 | tr -d '\\n' >~/admin.token)
      sha256sum <~/admin.token | cut -d' ' -f1 | npx wrangler secret put ADMIN_TOKEN_SHA256 --name old`);
    const holdfast = 'HOLDFAST_TOKEN_FILE=~/admin.token holdfast --url https://old.subdomain.workers.dev';
    await other.run(`${holdfast} cluster create legacy`);
    match(await other.run('npm run deploy -- --name old'), /--token-file.*--rotate-token/);
    deepEqual(account.versionOf('old').classes, account.versionOf('holdfast').classes);
    await other.run(`${holdfast} --cluster legacy node token create --node alice`);
  });

  test('another application’s Worker is not overwritten', async () => {
    await account.deploy('blog', { ...account.versionOf('holdfast'), bindings: [] });
    match(await admin.run('npm run deploy -- --name blog', EXIT.refused), /not a Holdfast coordinator/);
  });

  test('the manual’s custom domain works in an environment, and another coordinator’s context stays', async () => {
    const example = /^\[\[routes\]\]\n[^`]*/m.exec(read(join(repoRoot, 'docs/coordinator.md')))?.[0] ?? '';
    const staging = { ...parse(example), durable_objects: original.durable_objects };
    appendFileSync(config, `\n${stringify({ env: { staging } })}`);
    const before = admin.context();
    const output = await admin.run('npm run deploy -- --env staging');
    equal(account.hosts.get('ha.example.org'), 'holdfast-staging');
    match(await admin.follow(output), /holdfast join hfj1_/);
    deepEqual(admin.context(), before);
    await admin.run('npm run deploy -- --env staging --name other', EXIT.usage);
  });

  test('a downgrade needs consent', async () => {
    await admin.run('npm pkg set version=0.1.9; npm run deploy', EXIT.unsafe);
  });

  test('a wrong token is reported, and does not replace the secret', async () => {
    writeFileSync(join(admin.home, 'wrong'), 'a-token-of-another-coordinator');
    account.hosts.set('ha.example.org', 'holdfast');
    const options = '--allow-downgrade --url https://ha.example.org --token-file ~/wrong';
    match(
      await admin.run(`npm run deploy -- ${options}`, EXIT.notAllowed),
      /ready at https:..ha.example.org.*rejects/s,
    );
    await admin.run('holdfast cluster list');
  });

  test('the stand-in refuses a version that Cloudflare would refuse', async () => {
    const version = account.versionOf('holdfast');
    for (const fault of [
      { script: `crypto.randomUUID();${version.script}` },
      { classes: [...version.classes, 'Missing'] },
      { compatibility_flags: ['no_such_flag'] },
    ])
      await rejects(account.deploy('faulty', { ...version, ...fault }), { code: 10021 });
  });
});
