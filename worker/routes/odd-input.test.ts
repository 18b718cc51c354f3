/** Puts odd values, oversized values and secrets into every place of every route. */
import { deepEqual, doesNotMatch, equal, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text as readAll } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { ZodObject } from 'zod';
import type { Route } from '../../schemas/api/route.ts';
import { ROUTES, type RouteId } from '../../schemas/api/routes.ts';
import { newSecret } from '../../schemas/api/webhook-signature.ts';
import { SIGNATURE_HEADERS } from '../../schemas/wire/session.ts';
import { filledPath, startServed } from '../../test/coordinator/served.ts';
import { random } from '../decide/testing/random.ts';

const served = await startServed();
after(() => served.close());
const shop = '/v1/clusters/shop';
const createToken = async (name: string): Promise<string> =>
  (await served.admin('POST', `${shop}/tokens`, { name, role: 'admin' })).body.secret;
const ownToken = await createToken('carla');

interface Probe {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** With these, one odd value gets past the validation of the other keys. The webhook’s URL is always refused. */
const REQUIRED: Partial<Record<RouteId, object>> = {
  createCluster: { name: 'shop' },
  createToken: { name: 'carla', role: 'viewer' },
  createWebhook: { url: served.origin },
  pauseGroup: { reason: 'work' },
  pauseCluster: { reason: 'work' },
  maintainNode: { reason: 'work' },
  agentEnrol: { token: 't', node: 'alice', publicKey: 'A'.repeat(43), proof: 'p' },
};
const HEADERS = [
  'accept',
  'authorization',
  'content-type',
  'content-encoding',
  'cookie',
  'idempotency-key',
  'if-match',
  'if-none-match',
  'last-event-id',
  'x-forwarded-proto',
];

/** Requests that each have the value in one place. @param skipped keys of bodies. */
function* probesWith(value: unknown, skipped: readonly string[] = []): Generator<Probe> {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  // a leading % stays, as invalid encoding
  const encoded = text.startsWith('%') ? text : encodeURIComponent(text.slice(0, 4_000).toWellFormed());
  const header = text.slice(0, 12_000).replaceAll(/[^ -~\xa0-\xff]/g, '?');
  for (const id of Object.keys(ROUTES) as RouteId[]) {
    const route: Route = ROUTES[id];
    const path = filledPath(route.path);
    const usual = { method: route.method, path, ...(route.body && { body: JSON.stringify(REQUIRED[id] ?? {}) }) };
    for (const [, name = ''] of route.path.matchAll(/:(\w+)/g))
      yield { ...usual, path: filledPath(route.path, { [name]: encoded }) };
    yield { ...usual, path: `${path}/${encoded}` };
    for (const name of [encoded, ...Object.keys(route.query ?? {})])
      yield { ...usual, path: `${path}?${name}=${encoded}` };
    for (const name of route.access === 'node' ? Object.values(SIGNATURE_HEADERS) : HEADERS)
      yield { ...usual, headers: { [name]: name === 'cookie' ? `holdfast-shop=${header}` : header } };
    if (route.method === 'GET') continue;
    for (const body of [`${text}\n`, `cluster: shop\nnodes: [${text}]\n${text}: 1\n`, `cluster=${encoded}&token=t`])
      yield { ...usual, body };
    const keys = route.body instanceof ZodObject ? [text, ...Object.keys(route.body.shape)] : [];
    for (const key of keys.filter((one) => !skipped.includes(one)))
      for (const given of [value, [value]]) yield { ...usual, body: JSON.stringify({ ...REQUIRED[id], [key]: given }) };
  }
}

/** Unlike fetch, this sends the path as it is. */
async function send({ method, path, headers, body = '' }: Probe) {
  const token = path.startsWith(`${shop}/`) ? ownToken : served.token;
  const usual = { authorization: `Bearer ${token}`, 'if-match': '*', 'content-length': Buffer.byteLength(body) };
  const outgoing = request({
    host: '127.0.0.1',
    port: served.port,
    agent: false,
    method,
    path,
    headers: { ...usual, ...headers },
  });
  const [response] = (await once(outgoing.end(body), 'response')) as [IncomingMessage];
  return { status: response.statusCode ?? 0, headers: response.headers, text: await readAll(response) };
}

/** @returns a line for each response that is an internal error, a large refusal or has the secret in it. */
async function faultsOf(probes: Iterable<Probe>, secret?: string): Promise<string[]> {
  const faults: string[] = [];
  for (const probe of probes) {
    const { status, headers, text } = await send(probe).catch((error: unknown) => ({
      status: 599,
      headers: {},
      text: String(error),
    }));
    const all = text + JSON.stringify(headers);
    const isLarge = status >= 400 && Buffer.byteLength(text) > 32_768;
    const hasSecret = secret !== undefined && all.includes(secret);
    if (status >= 500 || isLarge || hasSecret || !all.includes('"strict-transport-security":"max-age=15552000"'))
      faults.push(`${JSON.stringify(probe).slice(0, 200)}: ${status} ${text.slice(0, 150)}`);
  }
  return faults;
}

/** HOLDFAST_SEED selects another sample. */
const next = random(Number(process.env.HOLDFAST_SEED ?? 1));
/** Most routes treat a header alike, so fewer of those probes are sent. */
const sample = (probes: Iterable<Probe>, share: number) =>
  [...probes].filter(({ headers }) => next() < (headers === undefined ? share : share / 10));

test('no odd value causes an internal error', async () => {
  const values = [
    ...[
      '',
      ' ',
      '%',
      '%ff',
      '%e0%a4%a',
      '%ed%a0%80',
      'Büro 東京 🙂',
      '\ud800',
      'a\0b',
      'a\r\nb',
      'a\u2028b',
      'a;b="c',
      'a/b',
    ],
    ...[
      'constructor',
      '__proto__',
      'toString',
      '9999-12-31T23:59:59-23:59',
      '0000-01-01T00:00:00Z',
      '2027-02-30T00:00:00Z',
    ],
    ...[0, -1, 0.5, 1e308, Number.MAX_SAFE_INTEGER, '9'.repeat(30), null, false, [], { toString: 1 }],
  ];
  deepEqual(await faultsOf(values.flatMap((value) => sample(probesWith(value), 0.1))), []);
});

test('nor does another method, or an invalid Host', async () => {
  const probes = Object.values(ROUTES).flatMap(({ method, path }) => [
    ...['HEAD', 'OPTIONS', 'PATCH'].map((other) => ({
      method: other,
      path: filledPath(path),
      headers: { upgrade: 'websocket' },
    })),
    { method, path: filledPath(path), headers: { host: '::1' } },
  ]);
  deepEqual(await faultsOf(probes), []);
});

test('a refusal is small whatever was sent', async () => {
  const keys = (length: number) => Object.fromEntries(Array.from({ length }, (_, n) => [`k${n}`, 1]));
  const values = [
    'x'.repeat(100_000),
    '\x01'.repeat(20_000),
    keys(400),
    keys(20_000),
    Array(900).fill('No name'),
    Array(100_000).fill(0),
    `${'['.repeat(50_000)}${']'.repeat(50_000)}`,
  ];
  deepEqual(await faultsOf(values.flatMap((value) => sample(probesWith(value), 0.1))), []);
});

test('a reason is stored as one line', async () => {
  equal(
    (await served.admin('POST', `${shop}/groups/web/pause`, { reason: 'disk\r\nswap\u2028on\0bob\ud800\n' })).status,
    200,
  );
  const { groups } = (await served.admin('GET', `${shop}/status`)).body;
  const { entries } = (await served.admin('GET', `${shop}/audit?limit=1`)).body;
  for (const { reason } of [groups.web.paused, entries[0]]) equal(reason, 'disk swap on\ufffdbob\ufffd');
});

test('a secret in the wrong place is not returned, stored or logged', async () => {
  const joinToken: string = (await served.admin('POST', `${shop}/nodes/bob/token`)).body.token;
  const url = 'https://hooks.slack.com/services/T0/B0/abcdefghijklmnopqrstuvwx';
  for (const secret of [served.token, await createToken('dora'), joinToken, newSecret(), url]) {
    const part = secret.slice(-24, -8);
    // never as a `url`, where it belongs and would be called
    deepEqual(await faultsOf(sample(probesWith(secret, ['url']), 1), part), []);
    const inHeaders = ['if-match', 'idempotency-key'].map((name) => ({
      method: 'POST',
      path: `${shop}/resume`,
      headers: { [name]: secret },
    }));
    deepEqual(await faultsOf(inHeaders, part), []);
    const stored = await served.stored();
    ok(stored.includes('[redacted]'));
    for (const form of [part, encodeURIComponent(part)])
      ok(!stored.includes(form) && !served.output().includes(form), secret);
  }
});

test('none of this is logged as an error', () => doesNotMatch(served.output(), /error|exception/i));
