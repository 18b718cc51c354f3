/** The coordinator matches openapi.json: random requests get only documented responses. */
import { equal, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { problemSchema } from '../../schemas/api/api.ts';
import { auditFault } from '../../schemas/api/audit-chain.ts';
import type { Route } from '../../schemas/api/route.ts';
import { ROUTES } from '../../schemas/api/routes.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import { type Found, type OpenApi, operationsOf } from '../../test/openapi/description.ts';

// no rate limit: a long run sends many requests
const coordinator = await startCoordinator({ REQUESTS_PER_MINUTE: '0' });
after(() => coordinator.close());
const document = (await (await fetch(`${coordinator.origin}/openapi.json`)).json()) as OpenApi;

const ADMIN = 'an-administrator-of-tests';

/** Requests in all: 10,000 in the reported run, `HOLDFAST_FUZZ=10000 npm test -- worker/routes/openapi.test.ts`. */
const REQUESTS = Number(process.env.HOLDFAST_FUZZ ?? 1_500);
const SEED = Number(process.env.HOLDFAST_FUZZ_SEED ?? 1);

const word = fc.constantFrom(
  'shop',
  'web',
  'alice',
  'absent',
  'last',
  'No Good',
  '..',
  '%00',
  'constructor',
  'x'.repeat(300),
  'ünï',
);
const json = fc.jsonValue({ maxDepth: 4 });
/** Values that fit the schema of a body now and then, and others that nearly do. */
const field = fc.oneof(
  json,
  word,
  fc.constantFrom('viewer', 'admin', 'standard', 'slack', 'not-really-off', 'https://10.0.0.1/', 'maintenance'),
  fc.array(word, { maxLength: 3 }),
  fc.integer(),
  fc.boolean(),
);
const object = fc.dictionary(
  fc.constantFrom(
    'name',
    'role',
    'groups',
    'ttlMs',
    'reason',
    'forMs',
    'to',
    'url',
    'events',
    'format',
    'force',
    'acceptRisk',
    'down',
    'standby',
    'id',
    '__proto__',
    'constructor',
  ),
  field,
  { maxKeys: 6 },
);
/** Some of the generated values have one invalid part. */
const NEWER = fc
  .record({
    check: fc.constantFrom(
      'http://127.0.0.1/',
      'tcp://127.0.0.1:1',
      '{ script: ready }',
      'http://u:p@127.0.0.1/',
      '[]',
    ),
    need: fc.constantFrom('ping: 192.0.2.1', 'interface: eth0', 'service: nginx', 'ping: -f', 'script: a b', 'tcp: {}'),
    route: fc.constantFrom('default table 100', '198.51.100.0/24 via 192.0.2.1', 'default dev -x', '"a\\nb"', '{}'),
    more: fc.constantFrom('', 'everywhere: true', 'onStart: ready', 'onStop: { script: /bin/sh }', 'everywhere: 1'),
  })
  .map(
    ({ check, need, route, more }) =>
      `cluster: shop\nnodes: [alice]\ngroups:\n  web:\n    ${more}\n    needs: [{ ${need} }]\n    resources:\n      - vip: { address: 192.0.2.10/24, route: ${route} }\n      - service: nginx\n        check: ${check}\n`,
  );
const documents = fc.oneof(
  NEWER,
  fc.constantFrom(
    documentOf('shop', ['alice']),
    documentOf('other', ['alice']),
    'a: &a [*a, *a]',
    'a: 1\na: 2',
    '- - - - - -',
    '{',
    '\u0000',
    `cluster: shop\nnodes: [alice]\ngroups: ${'{a: '.repeat(200)}`,
  ),
  fc.string({ maxLength: 200 }),
);
const body = fc.oneof(
  { weight: 4, arbitrary: object.map((value) => JSON.stringify(value)) },
  { weight: 1, arbitrary: json.map((value) => JSON.stringify(value)) },
  { weight: 2, arbitrary: documents },
  { weight: 1, arbitrary: fc.constant('['.repeat(10_000)) },
  { weight: 1, arbitrary: fc.constant('{"name":"a","name":"b"}') },
);
const type = fc.constantFrom(
  'application/json',
  'application/yaml',
  'text/plain',
  'application/json; charset=utf-16',
  '',
);
const query = fc.dictionary(
  fc.constantFrom('after', 'limit', 'revision', 'dryRun', 'force', 'aftr'),
  fc.constantFrom('0', '1', '-1', '1e9', 'true', '', '99999999999999999999', 'x'),
  { maxKeys: 2 },
);

/** Names that exist. */
const GOOD: Readonly<Record<string, string>> = { cluster: 'shop', group: 'web', node: 'alice' };

interface Asked {
  readonly found: Found;
  readonly url: string;
  readonly init: RequestInit;
}

function requests(found: Found): fc.Arbitrary<Asked> {
  return fc
    .record({
      good: fc.boolean(),
      words: fc.array(word, { minLength: 3, maxLength: 3 }),
      body: fc.oneof(body, fc.constant(undefined), fc.constant('{"reason":"a look"}')),
      type,
      query,
      who: fc.constantFrom(ADMIN, ADMIN, ADMIN, 'nobody', null),
      tag: fc.constantFrom('"rev-0"', '"rev-1"', '*', ''),
    })
    .map(({ good, words, body, type, query, who, tag }) => {
      let n = 0;
      const path = found.path.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
        encodeURIComponent((good ? GOOD[name] : undefined) ?? words[n++ % words.length] ?? ''),
      );
      const url = `${coordinator.origin}${path}?${new URLSearchParams(query)}`;
      const headers: Record<string, string> = {
        ...(who === null ? {} : { authorization: `Bearer ${who}` }),
        ...(type === '' ? {} : { 'content-type': type }),
        ...(tag === '' ? {} : { 'if-match': tag }),
      };
      const takesBody = found.method !== 'GET';
      return {
        found,
        url,
        init: { method: found.method, headers, ...(takesBody && body !== undefined ? { body } : {}) },
      };
    });
}

test(`${REQUESTS} requests over every operation: every response is documented, and none is an internal error`, async (t) => {
  await coordinator.createCluster('shop', documentOf('shop', ['alice']));
  await coordinator.join('shop', 'alice');
  const operations = operationsOf(document);
  const each = Math.ceil(REQUESTS / operations.length);
  const seen = new Map<string, number>();
  for (const [index, found] of operations.entries()) {
    const pattern = found.path.replaceAll(/\{(\w+)\}/g, ':$1');
    const route = Object.values<Route>(ROUTES).find(({ method, path }) => method === found.method && path === pattern);
    ok(route, pattern);
    for (const { url, init } of await fc.sample(requests(found), { numRuns: each, seed: SEED + index })) {
      // a name `..` leads to the cluster itself, which is another operation
      if (/^\/v1\/clusters\/[^/]+\/$/.test(new URL(url).pathname)) continue;
      // a cluster named `..` leads to the operation for all clusters
      if (pattern.includes(':cluster') && /^\/v1\/(status|metrics|tokens)\b/.test(new URL(url).pathname)) continue;
      const response = await fetch(url, init);
      const text = await response.text();
      const what = `${init.method} ${url} ${JSON.stringify(init.headers)} ${String(init.body).slice(0, 300)} -> ${response.status} ${text.slice(0, 300)}`;
      ok(response.status < 500, what);
      ok(String(response.status) in found.operation.responses, `not described: ${what}`);
      const answer = route.response;
      if (!response.ok || answer !== undefined) {
        const read = (response.ok && answer !== undefined ? answer : problemSchema).safeParse(JSON.parse(text));
        ok(read.success, `${read.error?.message}: ${what}`);
      }
      const count = `${found.operation.operationId} ${response.status}`;
      seen.set(count, (seen.get(count) ?? 0) + 1);
    }
  }
  const succeeded = operations.filter(({ operation }) =>
    [...seen.keys()].some((count) => new RegExp(`^${operation.operationId} 2`).test(count)),
  );
  ok(succeeded.length > operations.length / 3, `too few operations were ever carried out: ${succeeded.length}`);
  t.diagnostic(
    `${each * operations.length} requests, ${succeeded.length} of ${operations.length} operations carried out`,
  );
  const { status } = await coordinator.admin('GET', '/v1/clusters/shop/status');
  equal(status, 200, 'the cluster answers as before');
  const chain = await coordinator.admin('GET', '/v1/clusters/shop/audit/chain');
  equal(await auditFault(chain.body.lines), null, 'what was asked is on record as it was written');
});

test('a body that is too large, header floods and text that is not UTF-8 get specific responses', async () => {
  const url = `${coordinator.origin}/v1/clusters`;
  const authorization = `Bearer ${ADMIN}`;
  const json_ = { authorization, 'content-type': 'application/json' };
  // only announced: a client that is still writing when the connection is closed may get EPIPE before the answer
  const huge = request(url, { method: 'POST', headers: { ...json_, 'content-length': 20 << 20 } });
  huge.flushHeaders();
  const [answer] = await once(huge, 'response');
  equal(answer.statusCode, 413);
  huge.on('error', () => undefined).destroy();
  const broken = await fetch(url, { method: 'POST', headers: json_, body: new Uint8Array([0x7b, 0xff, 0xfe, 0x7d]) });
  equal(((await broken.json()) as { code: string }).code, 'malformed-body');
  const flood = Object.fromEntries(Array.from({ length: 60 }, (_, n) => [`x-flood-${n}`, 'y'.repeat(100)]));
  equal((await fetch(url, { headers: { authorization, ...flood } })).status, 200);
});
