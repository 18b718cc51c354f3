/** `serve --tls` as a process on workerd, and the commands that find it, pin it and join it. */
import { deepEqual, doesNotMatch, equal, match, notEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { type AddressInfo, connect as connectPlain, createServer as createPlainServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Duplex, pipeline } from 'node:stream';
import { after, before, type TestContext, test } from 'node:test';
import { connect, createServer, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { readNodeFile } from '../../node-agent/link/index.ts';
import { pinIn, pinOfKey, withPin } from '../../schemas/wire/pin.ts';
import { buildCoordinator } from '../../scripts/build-coordinator.ts';
import { until } from '../../test/lab/tools/until.ts';
import { EXIT } from '../exit.ts';
import { ran } from '../testing/terminal.ts';
import type { TlsChoice } from './environment.ts';
import { GivenCertificate } from './tls/index.ts';
import { selfSigned } from './tls/self-signed.ts';

const DEADLINE_MS = 60_000;
const script = `
  import { serve } from ${JSON.stringify(join(import.meta.dirname, 'serve.ts'))};
  process.exitCode = await serve(JSON.parse(process.argv[1]));
`;

let scratch: string;
let coordinatorDir: string;
let stop = async () => {};
/** With its pin. */
let url: URL;
const at = (name: string) => join(scratch, name);
const holdfast = (args: readonly string[], stdin = '') => ran(args, { env: { XDG_CONFIG_HOME: scratch }, stdin });
const tokenFor = async (node: string) => (await holdfast(['node', 'token', 'create', '--node', node])).out.trim();
const savedUrl = async () => JSON.parse((await holdfast(['context', 'show', '--json'])).out).url;

async function start(tls: TlsChoice, listen = '127.0.0.1:0'): Promise<void> {
  await stop();
  const options = JSON.stringify({ listen, data: at('data'), coordinatorDir, tls });
  const child = spawn(process.execPath, ['--input-type=module', '-e', script, options]);
  const closed = once(child, 'close');
  stop = async () => {
    child.kill();
    await closed;
  };
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  await until(() => output.includes('ready on') || child.exitCode !== null, { deadlineMs: DEADLINE_MS, what: 'serve' });
  match(output, /ready on https:/);
}

/** Writes a new key and a certificate for these names. */
async function issued(...hosts: string[]) {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const pair = { key: privateKey.export({ type: 'pkcs8', format: 'pem' }), cert: selfSigned(privateKey, hosts) };
  const files = { cert: at('cert.pem'), key: at('key.pem') };
  await writeFile(files.key, pair.key);
  await writeFile(files.cert, pair.cert);
  return { ...pair, files };
}

const trust = (cert: string) => setDefaultCACertificates([...getCACertificates(), cert]);

/** @returns its host and port. */
async function listening(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function relay(from: Duplex, to: Duplex): void {
  pipeline(from, to, from, () => {});
}

before(async () => {
  scratch = await mkdtemp(join(tmpdir(), 'holdfast-serve-tls-'));
  coordinatorDir = process.env.HOLDFAST_TEST_WORKER ?? at('coordinator');
  if (process.env.HOLDFAST_TEST_WORKER === undefined) await buildCoordinator(coordinatorDir);
  await start({ files: undefined, allowsHttp: false });
  url = new URL((await holdfast(['coordinator', 'url', '--data', at('data')])).out);
});
after(async () => {
  await stop();
  await rm(scratch, { recursive: true, force: true });
});

test('cluster create finds URL, token and fingerprint, and the line that it prints joins a node', async () => {
  const made = await holdfast(['cluster', 'create', 'shop', '--data', at('data'), '--nodes', 'alice']);
  equal(made.exit, 0, made.err);
  equal(await savedUrl(), url.href);
  equal(pinIn(url), pinOfKey(createPublicKey(await readFile(at('data/tls.key')))));
  match(made.err, /the token names 127\.0\.0\.1:\d+, so only this machine can join with it/);
  const words = /^ {2}holdfast (join \S+)$/m.exec(made.out)?.[1]?.split(' ') ?? [];
  const joined = await holdfast([...words, '--state-dir', at('alice')]);
  equal(joined.out, 'joined: this machine is node alice of cluster shop\n', joined.err);
  equal((await readNodeFile(at('alice')))?.url, url.href);
  // without a context, by the node's key
  match((await ran(['status', '--state-dir', at('alice')])).out, /^alice /m);
});

test('a token that is cut off anywhere, or changed, is refused without being shown or used; a wrapped one joins', async () => {
  const token = await tokenFor('bob');
  const state = ['--state-dir', at('bob')];
  for (const part of [
    token.slice(0, 60),
    token.slice(0, 122),
    token.slice(0, 200),
    token.slice(0, -1),
    token.slice(9),
    token.slice(70),
    token.slice(130),
    token.slice(-20),
  ]) {
    const { exit, err } = await holdfast(['join', part, ...state]);
    notEqual(exit, 0);
    match(err, /not a complete join token|truncated/);
    doesNotMatch(err, /[0-9a-f]{20}/);
  }
  match(
    (await holdfast(['join', token, '--name', 'eve', ...state])).err,
    /is for node bob of cluster shop, not for eve/,
  );
  const wrapped = token.replace(/.{72}/g, '$&\r\n  ');
  equal((await holdfast(['join', '-', ...state], wrapped)).exit, 0);
  for (const line of [`holdfast join ${token}\n`, `on bob:\n  holdfast join ${token}\n`])
    match((await holdfast(['join', '-', ...state], line)).out, /^already joined/);
  match((await holdfast(['join', '-', ...state], `holdfast join ${token}\n`.repeat(2))).err, /more than one token/);
  match((await holdfast(['join', ...wrapped.split(/\s+/), ...state])).out, /^already joined/);
});

test('the form with a URL takes both kinds of token, and a long one pins even an http URL', async () => {
  const short = JSON.parse((await holdfast(['node', 'token', 'create', '--node', 'carol', '--json'])).out).token;
  for (const [node, given, token] of [
    ['carol', `${url.origin}/shop${url.hash}`, short],
    ['dave', `${url.origin}/shop`, await tokenFor('dave')],
    ['erin', `http://${url.host}/shop`, await tokenFor('erin')],
  ]) {
    const { exit, err } = await holdfast(
      ['join', given, '--name', node, '--token-file', '-', '--state-dir', at(node)],
      token,
    );
    equal(exit, 0, err);
    equal((await readNodeFile(at(node)))?.url, url.href);
  }
});

test('a wrong, a damaged and a missing fingerprint are each reported with a fix', async () => {
  const listAt = (text: string) => ran(['cluster', 'create', 'other', '--url', text], { env: { HOLDFAST_TOKEN: 'x' } });
  const wrong = await listAt(withPin(url, '0'.repeat(64)).href);
  equal(wrong.exit, EXIT.unreachable);
  match(wrong.err, /not the pinned 0+.*\nNext: nothing was sent/);
  match((await listAt(url.href.slice(0, -1))).err, /not #sha256= and 64 hex digits/);
  match((await listAt(url.origin)).err, /holdfast coordinator url/);
});

test('plain HTTP on the TLS port refuses tokens, redirects browsers, and serves the health check', async () => {
  const plain = `http://${url.host}`;
  const { exit, err } = await ran(['cluster', 'list', '--url', plain], { env: { HOLDFAST_TOKEN: 'x' } });
  equal(exit, EXIT.notAllowed);
  match(err, /accepts tokens only over TLS: use https:/);
  const page = await fetch(`${plain}/status`, { headers: { accept: 'text/html' }, redirect: 'manual' });
  equal(page.headers.get('location'), `${url.origin}/status`);
  equal((await fetch(`${plain}/healthz`)).status, 200);
});

/** As on another machine: a context of its own, and a token that is not beside the coordinator's data. */
async function elsewhere(name: string) {
  const env = { XDG_CONFIG_HOME: at(name), HOLDFAST_TOKEN: (await readFile(at('data/admin.token'), 'utf8')).trim() };
  const run = (...args: string[]) => ran(args, { env });
  return { run, saved: async () => JSON.parse((await run('context', 'show', '--json')).out).url };
}

test('a port that is known to speak TLS gets tokens by TLS, however its URL is written', async () => {
  const { run, saved } = await elsewhere('known');
  const plain = `http://${url.host}`;
  match((await holdfast(['cluster', 'list', '--url', url.host])).out, /^shop /m);
  match((await run('cluster', 'list', '--url', plain)).err, /only over TLS/);
  await run('context', 'set', '--url', url.href);
  for (const text of [url.host, plain]) match((await run('cluster', 'list', '--url', text)).out, /^shop /m);
  await run('context', 'set', '--url', plain);
  equal(await saved(), url.href);
  const fresh = (...args: string[]) => ran(args, { env: { XDG_CONFIG_HOME: at('fresh') } });
  await fresh('context', 'set', '--url', plain, '--cluster', 'manual', '--token-file', at('data/admin.token'));
  equal((await fresh('cluster', 'create', 'manual')).exit, 0);
  equal((await fresh('node', 'token', 'create', '--node', 'a')).exit, 0);
});

test('a context can be set to http where the port no longer speaks TLS', async (t) => {
  const host = await listening(t, createHttpServer());
  const { run, saved } = await elsewhere('plain');
  await run('context', 'set', '--url', `https://${host}/${url.hash}`);
  await run('context', 'set', '--url', `http://${host}`);
  equal(await saved(), `http://${host}/`);
});

test('--data comes before the environment', async () => {
  const env = { XDG_CONFIG_HOME: at('env'), HOLDFAST_URL: 'http://127.0.0.1:1', HOLDFAST_TOKEN: 'of-another' };
  const { out, err } = await ran(['cluster', 'create', 'by-data', '--data', at('data'), '--json'], { env });
  equal(JSON.parse(out || '{}').url, url.href, err);
});

test('a forwarded port gets the coordinator’s pin, and a proxy does not', async (t) => {
  const coordinator = { host: '127.0.0.1', port: Number(url.port) };
  const { key, cert } = await issued('127.0.0.1');
  const forwarded = await listening(
    t,
    createPlainServer((from) => relay(from, connectPlain(coordinator))),
  );
  const proxy = await listening(
    t,
    createServer({ key, cert }, (from) => relay(from, connect({ ...coordinator, rejectUnauthorized: false }))),
  );
  const token = await tokenFor('frank');
  const joinByProxy = () =>
    holdfast(['join', `https://${proxy}/shop`, '-', '--name', 'frank', '--state-dir', at('frank')], token);
  match((await joinByProxy()).err, /another key than the token pins.*\nNext: nothing was sent.*--join-url/);
  trust(cert);
  equal((await joinByProxy()).exit, 0);
  equal((await readNodeFile(at('frank')))?.url, `https://${proxy}/`);
  for (const [name, host, hash] of [
    ['forwarded', forwarded, url.hash],
    ['proxied', proxy, ''],
  ] as const) {
    const { out, err } = await holdfast([
      'cluster',
      'create',
      name,
      '--data',
      at('data'),
      '--url',
      `https://${host}`,
      '--json',
    ]);
    equal(JSON.parse(out || '{}').url, `https://${host}/${hash}`, err);
  }
});

test('nodes that are sent to http get that URL, and the context keeps TLS', async () => {
  const { run, saved } = await elsewhere('back');
  await run('context', 'set', '--url', url.href, '--cluster', 'manual');
  const { out, err } = await run('node', 'set-url', `http://${url.host}`, '--json', '--wait', '0s');
  equal(JSON.parse(out).url, `http://${url.host}/`);
  match(err, /commands keep using TLS/);
  equal(await saved(), url.href);
});

test('a client that trusts tls.crt is served, and a browser’s cookie is for TLS alone', async () => {
  const asked = request(`${url.origin}/status`, { method: 'POST', ca: await readFile(at('data/tls.crt')) });
  const [response] = (await once(asked.end('cluster=shop&token=x'), 'response')) as [IncomingMessage];
  match(response.resume().headers['set-cookie']?.join() ?? '', /; Secure/);
});

test('node set-url changes nothing for a URL that is useless, and names the nodes that are off', async () => {
  match((await holdfast(['node', 'set-url', 'https://0.0.0.0:1'])).err, /look for the coordinator on itself/);
  match((await holdfast(['node', 'set-url', url.host])).err, /whether it is https or http/);
  match((await holdfast(['node', 'set-url', withPin(url, '0'.repeat(64)).href])).err, /nothing was changed/);
  equal(await savedUrl(), url.href);
  const next = new URL(url);
  next.hostname = 'localhost';
  const { exit, out, err } = await holdfast(['node', 'set-url', next.origin, '--json', '--wait', '0s']);
  equal(exit, EXIT.tryAgain, err);
  const { schema, url: ordered, nodes } = JSON.parse(out);
  deepEqual([schema, ordered, nodes.alice], ['holdfast/node-url/v1', next.href, { state: 'off' }]);
  match(err, /alice does not report: it follows when/);
  equal(await savedUrl(), next.href);
  equal((await ran(['node', 'set-url', next.href, '--here', '--state-dir', at('alice')])).exit, 0);
  equal((await readNodeFile(at('alice')))?.url, next.href);
});

test('with the administrator’s certificate, pins stay valid, and a renewal reaches new connections and ends no open one', async () => {
  const files = { cert: at('cert.pem'), key: at('key.pem') };
  const issue = async () => (await issued('localhost')).cert;
  const open = async (ca: string) => {
    const socket = connect({ host: '127.0.0.1', servername: 'localhost', port: Number(url.port), ca });
    await once(socket, 'secureConnect');
    return socket;
  };
  const first = await issue();
  await start({ files, allowsHttp: true }, url.host);
  equal((await holdfast(['coordinator', 'url'])).out, `https://localhost:${url.port}/\n`);
  match((await holdfast(['cluster', 'list', '--url', url.href])).out, /^shop /m);
  match((await holdfast(['cluster', 'list', '--url', `http://${url.host}`])).out, /^shop /m);
  const early = await open(first);
  const second = await issue();
  const late = await until(() => open(second).catch(() => undefined), { deadlineMs: DEADLINE_MS, what: 'the renewal' });
  late.destroy();
  early.write('GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n');
  match(String(await once(early, 'data')), /^HTTP\/1\.1 200/);
  early.destroy();
});

test('a saved pin is dropped at the same host and port once an authority vouches for the server', async () => {
  const { cert, files } = await issued('127.0.0.1');
  await start({ files, allowsHttp: false }, url.host);
  const { run, saved } = await elsewhere('dropped');
  const here = async () => (await run('node', 'set-url', url.origin, '--here', '--state-dir', at('bob'))).out;
  await run('context', 'set', '--url', url.href, '--cluster', 'shop');
  equal(await here(), `bob reaches the coordinator at ${url.href}\n`);
  trust(cert);
  equal(await here(), `bob reaches the coordinator at ${url.origin}/\n`);
  equal(JSON.parse((await run('node', 'set-url', url.origin, '--json', '--wait', '0s')).out).url, `${url.origin}/`);
  await run('context', 'set', '--url', url.origin);
  equal(await saved(), `${url.origin}/`);
});

test('the URL has the name in the certificate that other machines can use, and a wildcard asks for --url', async () => {
  for (const [hosts, listen, best] of [
    [['localhost', '198.51.100.11'], '0.0.0.0', '198.51.100.11'],
    [['198.51.100.11', 'localhost'], '127.0.0.1', 'localhost'],
    [['::1', '2001:db8::11'], '[::]', '[2001:db8::11]'],
    [['*.example.org', 'example.org'], '0.0.0.0', 'example.org'],
    [['localhost', '*.example.org'], '0.0.0.0', '*.example.org'],
  ] as const)
    equal((await GivenCertificate.read((await issued(...hosts)).files, () => {})).hostFor(listen), best);
  await start({ files: (await issued('*.example.org')).files, allowsHttp: false }, url.host);
  const { exit, err } = await holdfast(['cluster', 'create', 'wild', '--data', at('data')]);
  equal(exit, EXIT.notSetUp);
  match(err, /is for \*\.example\.org.*\nNext: give --url https:/);
});
