/** Documents that would take quadratic time are refused early, naming the exceeded limit. */
import { equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { cpuMs } from '../../test/cost.ts';
import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../limits.ts';
import { parseDocument } from './document.ts';

const many = (count: number, line: (n: number) => string) => Array.from({ length: count }, (_, n) => line(n)).join('');
const head = 'cluster: shop\nnodes: [alice]\n';

const cases: readonly (readonly [what: string, document: string, line: number | undefined, says: RegExp])[] = [
  ['20,000 keys', head + many(20_000, (n) => `k${n}: 1\n`), 1, /a mapping of 20002 entries; the limit is 250/],
  [
    '6,000 resources of one group',
    `${head}groups:\n  web:\n    resources:\n${'      - vip: 192.0.2.10/24\n'.repeat(6_000)}`,
    6,
    /a list of 6000 entries; the limit is 250/,
  ],
  ['brackets that open nothing', `cluster: ${']'.repeat(200_000)}`, undefined, /has 200000 lines, commas and brackets/],
  ['lists without commas', '[]'.repeat(100_000), undefined, /lines, commas and brackets; at most 25000 are read/],
  ['lines that are wrong', 'a: *\n'.repeat(50_000), undefined, /has 50000 lines, commas and brackets/],
  ['flow lists in each other', `cluster: ${'['.repeat(101)}${']'.repeat(101)}`, undefined, /nested too deeply/],
  ['mappings in each other', `cluster: ${'{a: '.repeat(101)}`, undefined, /nested too deeply/],
  ['lists in each other in one line', `cluster:\n ${'- '.repeat(50_000)}a`, undefined, /nested too deeply/],
  ['an alias inside its own anchor', `${head}groups: &a { web: *a }\n`, 3, /the alias \*a is inside its own anchor/],
  [
    'aliases in each other',
    many(200, (n) => (n === 0 ? 'a0: &a0 [1]\n' : `a${n}: &a${n} [*a${n - 1}]\n`)),
    102,
    /with its aliases expanded, the document is nested too deeply/,
  ],
  ['a key that appears twice', `${head}cluster: shop\n`, 3, /this key appears twice/],
];
for (const [what, document, line, expectedDetail] of cases)
  test(`${what}: refused at once`, () => {
    let result = parseDocument('');
    const took = cpuMs(() => {
      result = parseDocument(document);
    });
    ok(!result.ok);
    match(result.errors[0]?.detail ?? '', expectedDetail);
    equal(result.errors[0]?.line, line);
    ok(took < 5_000, `${took} ms`);
  });

test('with an error on every line, only the first errors are located and reported', () => {
  const document = `${head}groups:\n${many(100, (g) => `  g${g}: {${many(200, (n) => `k${n}: 1, `)}}\n`)}`;
  let result = parseDocument('');
  const took = cpuMs(() => {
    result = parseDocument(document);
  });
  ok(!result.ok);
  equal(result.errors.length, 100);
  ok(took < 10_000, `${took} ms`);
});

test('merge keys throughout a large cluster are expanded quickly', () => {
  const group = (g: number) =>
    `  g${g}:\n    on: *all\n    resources:\n${many(8, (n) => `      - { <<: *often, service: s${g}x${n} }\n`)}`;
  const shared =
    'x-all: &all [alice]\nx-often: &often { interval: 5s, fall: 2, timeouts: { start: 20s, stop: 30s } }\n';
  let result = parseDocument('');
  const took = cpuMs(() => {
    result = parseDocument(`${head}${shared}groups:\n${many(MAX_GROUPS, group)}`);
  });
  ok(result.ok, JSON.stringify(result));
  equal(result.config.groups.g199?.resources[7]?.policy.fall, 2);
  ok(took < 5_000, `${took} ms`);
});

test('the largest allowed cluster fits the size limits', () => {
  const group = (g: number) =>
    `  g${g}:\n    resources:\n${many(MAX_RESOURCES_PER_GROUP, (n) => `      - service: s${g}x${n}\n`)}`;
  const result = parseDocument(`${head}groups:\n${many(MAX_GROUPS, group)}`);
  ok(result.ok, JSON.stringify(result));
  ok(parseDocument(JSON.stringify(parse(`${head}groups:\n${many(MAX_GROUPS, group)}`))).ok, 'nor as JSON');
});
