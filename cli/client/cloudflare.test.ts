/** Every client of the coordinator, behind a stand-in for Cloudflare's edge. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { explainCloudflareError } from '../../messages/cloudflare-errors.ts';
import { setUpAgent } from '../../node-agent/agent/testing/loop.ts';
import { joinCluster, loadIdentity, membership, probeCoordinator } from '../../node-agent/link/index.ts';
import { testCluster } from '../../node-agent/link/testing/cluster.ts';
import { joinRequest } from '../../node-agent/link/testing/join.ts';
import { until } from '../../node-agent/system/testing/system.ts';
import { type CloudflareError, cloudflareErrorIn } from '../../schemas/cloudflare-errors.ts';
import { MAX_RETRY_DELAY_MS } from '../../schemas/retry-delay.ts';
import { healthy } from '../../schemas/testing/status.ts';
import { coordinatorFindings, readCoordinator } from '../doctor/coordinator.ts';
import { CliError, EXIT } from '../exit.ts';
import { standBy } from '../machine/standby.ts';
import { problem, ran, type StubAnswer, stubCoordinator } from '../testing/terminal.ts';
import { Client, CloudflareFailure, Refused } from './client.ts';
import { RetryDelay } from './retry.ts';
import { serviceTokenFor } from './service-token.ts';

const edge = { server: 'cloudflare', 'cf-ray': '0123456789abcdef-AMS', 'retry-after': '1' };
const plain = (status: number, code: number) => ({ status, headers: edge, text: `error code: ${code}` });
const page = (status: number, text: string, headers = {}) => ({
  status,
  headers: { ...edge, 'content-type': 'text/html', ...headers },
  text: `<!DOCTYPE html><style>${'p{}'.repeat(2_000)}</style>${text}`,
});
const json = (status: number, code: number) => ({
  status,
  headers: edge,
  text: JSON.stringify({ status, detail: 'an error', error_code: code, cloudflare_error: true }),
});
const login = page(302, '', {
  location: 'https://team.cloudflareaccess.com/cdn-cgi/access/login/ha.example.org?kid=1',
});

const RESPONSES: readonly [CloudflareError['cause'], number, StubAnswer][] = [
  ['browser-check', EXIT.notAllowed, plain(403, 1010)],
  ['firewall', EXIT.notAllowed, json(403, 1020)],
  ['firewall', EXIT.notAllowed, page(403, '<div id="cf-error-details">blocked</div>')],
  ['challenge', EXIT.notAllowed, page(403, '', { 'cf-mitigated': 'challenge' })],
  ['access', EXIT.notAllowed, login],
  ['access', EXIT.notAllowed, page(401, '', { 'cf-access-domain': 'ha.example.org' })],
  ['access', EXIT.notAllowed, page(403, '<title>Error ・ Cloudflare Access</title>')],
  ['rate-limit', EXIT.tryAgain, page(429, '<h1><span>Error</span>\n<span>1015</span></h1>')],
  ['daily-limit', EXIT.unreachable, plain(429, 1027)],
  ['daily-limit', EXIT.unreachable, json(429, 1027)],
  ['daily-limit', EXIT.unreachable, page(429, '<h2>Error 1027</h2>')],
  ['worker-exception', EXIT.unreachable, plain(500, 1101)],
  ['worker-resources', EXIT.unreachable, plain(503, 1102)],
  ['no-worker', EXIT.unreachable, plain(404, 1042)],
  ['origin', EXIT.unreachable, page(522, '')],
  ['other', EXIT.unreachable, plain(503, 1200)],
];

async function serve(t: TestContext, answer: Parameters<typeof stubCoordinator>[0]) {
  const stub = await stubCoordinator(answer);
  t.after(() => stub.close());
  return stub;
}

for (const [cause, exit, response] of RESPONSES)
  test(`${cause} with status ${response.status}: every client names the remedy, and sends a User-Agent`, async (t) => {
    const { remedy } = explainCloudflareError({ cause });
    const { dir, start, warnings } = await setUpAgent(t);
    const stub = await serve(t, () => response);
    await joinCluster(joinRequest(dir, { url: `${stub.url}/` }));
    for (const env of [stub.env, {}]) {
      const result = await ran(['status', '--state-dir', dir], { env });
      deepEqual([result.exit, result.err.includes(remedy)], [exit, true], result.err);
    }
    equal(stub.asked.length, 2, 'no command retries');
    equal((await membership(dir)).is, 'unknown');
    ok(JSON.stringify(coordinatorFindings(await readCoordinator(stub.url), undefined)).includes(remedy));

    const stop = new AbortController();
    const from = { url: new URL(stub.url), token: 'secret' };
    await standBy({ from, to: from, host: 'spare', log: (line) => stop.abort(line), signal: stop.signal });
    ok(stop.signal.reason.includes(remedy));

    const agent = await start({ identity: await identityIn(dir) });
    await until('the agent logs the remedy', () => warnings.some((line) => line.includes(remedy)));
    ok(JSON.stringify(agent.status()).includes(remedy));
    for (const { headers } of stub.asked) match(headers['user-agent'] ?? '', /^holdfast\/\d/);
  });

async function identityIn(dir: string) {
  return { ...(await loadIdentity(dir)), lan: { address: '127.0.0.1', port: 0 } };
}

test('responses of the coordinator and of other proxies are not attributed to Cloudflare', () => {
  const body = JSON.stringify(problem('forbidden', 403, 'Error 1027, Cloudflare Access'));
  equal(cloudflareErrorIn({ status: 403, headers: edge, body }), undefined);
  equal(cloudflareErrorIn({ status: 500, headers: {}, body: '<h1>Error 1027</h1>' }), undefined);
  equal(
    cloudflareErrorIn({ status: 301, headers: { ...edge, location: 'https://example.org/' }, body: '' }),
    undefined,
  );
});

test('the outcome of a change is unknown if the Worker was terminated', async (t) => {
  const { url } = await serve(t, () => plain(503, 1102));
  const client = new Client({ url: new URL(url), cluster: 'shop', token: 'secret' });
  await rejects(client.call('rotateKey'), { exit: EXIT.outcomeUnknown });
});

test('a retry loop slows down while it receives errors, but not while the coordinator is unreachable', () => {
  const requestsInADay = (error: Error) => {
    const delay = new RetryDelay();
    let requests = 0;
    for (let ms = 0; ms < 86_400_000; ms += delay.after(error, 2_000)) requests += 1;
    return requests;
  };
  ok(requestsInADay(new Refused(problem('unauthorized', 401, ''), 'token')) < 400);
  equal(requestsInADay(new CliError(EXIT.unreachable, '')), 43_200);
  const limit = new CloudflareFailure({ cause: 'daily-limit' }, '', { method: 'GET', path: '' });
  equal(new RetryDelay().after(limit, 2_000), MAX_RETRY_DELAY_MS);
});

const tokenOf = (secret: string) => ({ CF_ACCESS_CLIENT_ID: 'id.access', CF_ACCESS_CLIENT_SECRET: secret });

/** A coordinator behind Access. */
const behindAccess = (t: TestContext, secret: () => string) =>
  serve(t, (_, { path, headers, body }) => {
    if (headers['cf-access-client-secret'] !== secret()) return login;
    if (path.endsWith('/status')) return { body: healthy };
    if (path.endsWith('/healthz')) return { body: { status: 'ok' } };
    if (path.endsWith('/enrol'))
      return { body: { cluster: 'shop', node: 'alice', ...testCluster.enrolled(JSON.parse(body)) } };
    const text = '{"nonce":"n1"}';
    return path.endsWith('/nonce') ? { text, headers: testCluster.signed({ url: path, headers }, text) } : undefined;
  });

test('the context keeps a service token for its origin alone', async (t) => {
  const home = await mkdtemp(join(tmpdir(), 'holdfast-access-'));
  t.after(() => rm(home, { recursive: true }));
  const [own, other] = [await behindAccess(t, () => 's3cr3t'), await behindAccess(t, () => 's3cr3t')];
  const env = { XDG_CONFIG_HOME: home, HOLDFAST_TOKEN: 'token', HOLDFAST_CLUSTER: 'shop' };
  const exported = { env: { ...env, ...tokenOf('s3cr3t') } };
  const results = [
    await ran(['context', 'set', '--url', own.url], exported),
    await ran(['context', 'show'], { env }),
    await ran(['status'], { env }),
    await ran(['status', '--url', other.url], { env }),
    await ran(['node', 'set-url', other.url], exported),
  ];
  deepEqual(
    results.map(({ exit }) => exit),
    [0, 0, 0, EXIT.notAllowed, EXIT.notAllowed],
  );
  const context = await readFile(join(home, 'holdfast/context.json'), 'utf8');
  ok(!JSON.stringify([results, other.asked, context]).includes('s3cr3t'));
  equal((await stat(join(home, 'holdfast/cloudflare-access.json'))).mode & 0o777, 0o600);
});

test('join saves the service token, a running agent loads its successor, and no other origin receives it', async (t) => {
  const { dir, start, warnings } = await setUpAgent(t);
  let secret = 's3cr3t-1';
  const [own, other] = [await behindAccess(t, () => secret), await behindAccess(t, () => secret)];
  const here = ['--state-dir', dir];
  const words = ['join', `${own.url}/shop`, '--name', 'alice', '--token-file', '-', ...here];
  const joined = await ran(words, { env: tokenOf(secret), stdin: testCluster.token });
  equal(joined.exit, 0, joined.err);
  await start({ identity: await identityIn(dir) });
  const hasUpgraded = () =>
    own.asked.some(
      ({ headers }) => headers.upgrade && headers['user-agent'] && headers['cf-access-client-secret'] === secret,
    );
  await until('a WebSocket upgrade with the token', hasUpgraded);
  secret = 's3cr3t-2';
  equal((await ran(['node', 'set-access', ...here], { env: tokenOf('mistyped') })).exit, EXIT.notAllowed);
  equal((await ran(['node', 'set-access', ...here], { env: tokenOf(secret) })).exit, 0);
  await until('a WebSocket upgrade with the new token', hasUpgraded);
  match(JSON.stringify(await probeCoordinator(dir, { url: other.url })), /set-access/);
  ok(!JSON.stringify([joined, warnings, other.asked]).includes('s3cr3t'));
});

test('a service token is read under wrangler’s names too, and is never sent unencrypted', async () => {
  const env = { CLOUDFLARE_ACCESS_CLIENT_ID: 'id', CLOUDFLARE_ACCESS_CLIENT_SECRET: '"s3cr3t"\r' };
  const url = new URL('https://ha.example.org/');
  deepEqual(serviceTokenFor(url, env), { [url.origin]: { id: 'id', secret: 's3cr3t' } });
  equal(serviceTokenFor(new URL('http://ha.example.org/'), env), undefined);
  for (const wrong of ['', 'CF-Access-Client-Secret: s3cr3t'])
    await rejects(async () => serviceTokenFor(url, tokenOf(wrong)), { exit: EXIT.notSetUp });
});
