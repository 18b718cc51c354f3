/**
 * A node rejects a condition, route or rule that no document can declare (`conditionDanger`, `routeDanger`,
 * `ruleDanger`), so every value parsed from a document must pass these checks.
 */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { conditionDanger, readNeed } from './conditions.ts';
import { readRoute, readRule, routeDanger, ruleDanger } from './routing.ts';

const RUNS = { numRuns: 3_000, seed: 20_261_224 };
const some = <T>(...all: readonly T[]) => fc.constantFrom(...all);
const now = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined });

const host = some(
  ...['127.0.0.1', 'localhost', 'LOCALHOST', '127.1', '[::1]', '[2001:DB8:0::1]', '[::ffff:192.0.2.1]', '192.0.2.010'],
  ...['[fe80::1%eth0]', '0.0.0.0', 'example.org', '2001:db8::1', '[64:ff9b::192.0.2.1]', '192.0.2.10'],
);
const path = some('', '/', '/a/../b', '/%2e%2e/x', '/a b', '/ü?ö=č#x', '?a=“b”', '//x', '/a\\b', '/%zz', '?', '/?#');
const port = some('', ':80', ':443', ':08080', ':3306', ':0', ':65535');
const http = fc
  .tuple(some('http://', 'https://', 'HTTP://', ' http://'), host, port, path)
  .map((parts) => parts.join(''));
const tcp = fc.tuple(some('', 'tcp://'), host, port).map((parts) => parts.join(''));
const target = fc.oneof(
  fc.record({
    http,
    host: now(some('www.example.org', 'a:81', 'a_b', 'x', 'ü')),
    status: now(some<string | number>(200, '200-299', '200, 401', '101–399', '200-', 999)),
    contains: now(fc.string({ unit: 'grapheme' })),
  }),
  fc.record({ tcp }),
  fc.record({ ping: host }),
  fc.record({ ping: host.map((text) => text.replace(/[[\]]/g, '')) }),
  fc.record({
    service: some('nginx', 'app@1', 'app@a b', 'postgresql@15-main.service', 'x.socket', 'a\\x2db', 'Ä', 'app@'),
  }),
  fc.record({ interface: some('eth0', 'br-lan', 'eth0:1', 'ü', 'a b', 'wan"1', '..') }),
);

test('every condition parsed from a document passes the node’s validation', async () => {
  let read = 0;
  const check = fc.property(target, (written) => {
    const need = readNeed(written, () => undefined);
    if (need === undefined) return;
    read += 1;
    equal(conditionDanger(JSON.parse(JSON.stringify(need))), undefined);
  });
  await fc.assert(check, RUNS);
  ok(read > RUNS.numRuns / 5, `${read} were read`);
});

const IPS = ['192.0.2.10', '2001:db8::10'];
const network = some(
  ...['default', 'all', '0.0.0.0/0', '::/0', '10.0.0.0/8', '10.0.0.1', '10.0.0.1/32', '10.0.0.1/8', '2001:DB8:9::/48'],
  ...['192.0.2.10', '2001:db8:0::10', '::ffff:10.0.0.1', '0.0.0.0/1', 'fe80::1'],
);
const table = some('100', '0100', 'main', '254', 'isp_2', 'local', '4294967295', '0xfe');
const device = some('eth0', 'eth0.5', 'br-lan', '-x', 'a@b');
const numbers = some('0', '5', '007', '4294967295', '-1');
const wordsOf = (words: Readonly<Record<string, fc.Arbitrary<string>>>) =>
  fc.record(words, { requiredKeys: [] }).map((given) => Object.entries(given).flat().join(' '));
const route = fc
  .tuple(
    network,
    wordsOf({ via: network, dev: device, src: some(...IPS), table, metric: numbers, proto: some('static', 'dev') }),
    some('', 'onlink', 'scope link'),
  )
  .map((parts) => parts.join(' '));
const rule = fc
  .tuple(
    wordsOf({
      from: network,
      to: network,
      iif: device,
      oif: device,
      fwmark: some('1', '0x1', '0x1/0xFF', 'x'),
      priority: numbers,
    }),
    table,
  )
  .map(([words, where]) => `${words} table ${where}`);

test('every route and rule parsed from a document passes the node’s validation', async () => {
  const read = { routes: 0, rules: 0 };
  const check = fc.property(route, rule, (one, other) => {
    const [found, asked] = [readRoute(one, IPS), readRule(other, IPS)];
    if (found.ok) equal(routeDanger(JSON.parse(JSON.stringify(found.fields)), found.source), undefined, one);
    if (asked.ok) equal(ruleDanger(JSON.parse(JSON.stringify(asked.fields)), asked.source), undefined, other);
    read.routes += Number(found.ok);
    read.rules += Number(asked.ok);
  });
  await fc.assert(check, RUNS);
  ok(Math.min(read.routes, read.rules) > RUNS.numRuns / 20, JSON.stringify(read));
});
