import assert from 'node:assert/strict';
import { it } from 'node:test';
import { DEFAULT_POLICY } from '../resources/index.ts';
import { inside, testRefusals, withResource } from '../testing/document.ts';
import { parseDocument } from './document.ts';

const withPolicy = (policy: string) => withResource(`vip: 192.0.2.10/24\n${policy}`);

const notCritical = (onFail: string) =>
  [
    `critical: false\nonFail: ${onFail}`,
    '8 .onFail',
    /`critical: false` lets the group keep running without the resource.*it can be restart or ignore/,
    'restart',
  ] as const;
const counted = (onFail: string) =>
  [
    `onFail: ${onFail}\nfailures: { count: 2, window: 1m }`,
    '8 .failures',
    /limits the restarts; with `onFail: \w+` nothing is restarted/,
  ] as const;

testRefusals(
  'failure policy',
  inside(withPolicy, {
    'a resource that is not critical, and `onFail: move`': notCritical('move'),
    'a resource that is not critical, and `onFail: stop`': notCritical('stop'),
    'a resource that is not critical, and `onFail: hold`': notCritical('hold'),
    'a count of failures with `onFail: move`': counted('move'),
    'a count of failures with `onFail: stop`': counted('stop'),
    'a count of failures with `onFail: ignore`': counted('ignore'),
    'a count of failures with `onFail: hold`': counted('hold'),

    'a count of failures of a resource that is not critical': [
      'failures: { count: 2, window: 1m }\ncritical: false',
      '7',
      /with `critical: false` it never does/,
    ],
    'a mistyped policy': ['onFail: restrat', '7:17', /one of restart, move, stop, ignore or hold/, 'restart'],
    'a window without its count': ['failures: { window: 1m }', '7 .failures.count', /has no `count`/],
    'a window of a year': ['failures: { count: 2, window: 9999h }', '7', /from 1s to 24h/],
    'a window of nothing': ['failures: { count: 2, window: 0s }', '7', /from 1s to 24h/],
    'no failure at all': ['failures: { count: 0, window: 1m }', '7', /^must be at least 1, not 0$/],
    'a word where a number belongs': ['fall: often', '7', /must be a number, not “often”/],
    'a word that is no truth': ['critical: nope', '7', /must be true or false/],
  }),
);

it('a failure policy has every default filled in', () => {
  const policy = (text: string) => {
    const result = parseDocument(withPolicy(text));
    assert.ok(result.ok, JSON.stringify(result));
    return result.config.groups.db?.resources[0]?.policy;
  };
  assert.deepEqual(policy('fall: 1'), DEFAULT_POLICY);
  assert.deepEqual(policy('onFail: hold\nfall: 3\nrise: 2'), { ...DEFAULT_POLICY, onFail: 'hold', fall: 3, rise: 2 });
  assert.deepEqual(policy('failures: { count: 5, window: 90s }'), {
    ...DEFAULT_POLICY,
    failureCount: 5,
    failureWindowMs: 90_000,
  });
  assert.deepEqual(policy('critical: false\nonFail: ignore'), { ...DEFAULT_POLICY, onFail: 'ignore', critical: false });
});
