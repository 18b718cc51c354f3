import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { riskText } from '../../messages/warnings.ts';
import { parseDocument } from './document.ts';
import { riskOf } from './risk.ts';

const read = (...lines: string[]) =>
  parseDocument(
    `cluster: shop\nnodes: [alice, bob]\ngroups:\n  web:\n    resources: [{ vip: 192.0.2.10/24 }]\n${lines.map((line) => `    ${line}\n`).join('')}`,
  );
const groupOf = (...lines: string[]) => {
  const result = read(...lines);
  if (!result.ok) throw new Error(result.errors.map(({ detail }) => detail).join('\n'));
  const { web } = result.config.groups;
  if (web === undefined) throw new Error('no group');
  return web;
};
const problemOf = (...lines: string[]) => {
  const result = read(...lines);
  return result.ok ? '' : result.errors.map(({ path, detail }) => `${path}: ${detail}`).join('\n');
};

test('the scripts of a group are its last resource', () => {
  const { resources } = groupOf('onStart: announce', 'onStop: { script: withdraw, timeout: 5s }');
  equal(resources.length, 2);
  const { type, id, times } = resources[1] ?? {};
  deepEqual({ type, id, times }, { type: 'script', id: 'scripts', times: { stopMs: 5_000 } });
});

test('a group without scripts has no such resource', () => {
  equal(groupOf().resources.length, 1);
});

test('a group may consist of a script alone, but may not be empty', () => {
  const written = (text: string) => parseDocument(`cluster: shop\nnodes: [alice]\ngroups:\n  entry:\n    ${text}\n`);
  const alone = written('onStart: assign');
  deepEqual(alone.ok && alone.config.groups.entry?.resources.map(({ id }) => id), ['scripts']);
  const nothing = written('onStop: withdraw');
  deepEqual(nothing.ok || nothing.errors.map(({ detail }) => detail), [
    'groups.entry has no `resources`, which it needs',
  ]);
});

test('a group with `onStop` may run twice, unless it has a watchdog or accepts the risk', () => {
  const risk = riskOf(groupOf('onStart: announce', 'onStop: withdraw'));
  match(
    risk === undefined ? '' : Object.values(riskText(risk)).join(' -> '),
    /take away scripts \(`onStop: withdraw` does not run when the lease is lost\) -> set `fence: watchdog`.* inside `onStop`$/,
  );
  equal(riskOf(groupOf('onStart: tell')), undefined, 'nothing is to be taken back');
  equal(riskOf(groupOf('onStop: withdraw', 'fence: watchdog')), undefined);
  equal(riskOf(groupOf('onStop: { script: withdraw, acceptRisk: may-run-twice }')), undefined);
});

test('a needless `acceptRisk`, a command in place of a name and an invalid timeout are refused', () => {
  match(
    problemOf('fence: watchdog', 'onStop: { script: withdraw, acceptRisk: may-run-twice }'),
    /^groups\.web\.onStop\.acceptRisk: .*no risk to accept/,
  );
  match(problemOf('onStart: /usr/local/bin/announce --now'), /^groups\.web\.onStart: /);
  match(
    problemOf('onStart: { script: announce, timeout: 0s }'),
    /^groups\.web\.onStart\.timeout: must be more than 0s/,
  );
});
