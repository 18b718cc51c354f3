import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { dependenceOf, kindOf } from '../resources/index.ts';
import { type Member, resourcesToStop } from './restarts.ts';

const DEPENDENCE: Readonly<Record<string, Member['dependence']>> = {
  ip: 'independent',
  more: 'independent',
  web: 'leaf',
  app: 'leaf',
};
const members = (text: string): Member[] =>
  text
    .split(' ')
    .filter((key) => key !== '')
    .map((key) => ({ key, dependence: DEPENDENCE[key] }));

const changes: [what: string, before: string, after: string, down: string][] = [
  ['an address that is left out', 'ip more web', 'ip web', 'more'],
  ['an address that is new', 'ip web', 'ip more web', ''],
  ['a unit that is left out', 'ip web app', 'ip app', 'web'],
  ['a unit that is new', 'app', 'web app', ''],
  ['a file system that is left out', 'ip disk web app', 'ip web app', 'disk web app'],
  ['a file system that is new', 'web disk ip app', 'web disk data ip app', 'app'],
  ['one that comes to stand before what uses it', 'web disk ip', 'disk web ip', 'web'],
  ['another order of what needs no other', 'ip web app more', 'more app web ip', ''],
  ['another agent in place of one', 'a b c', 'a x c', 'b c'],
  ['everything left out', 'ip web', '', 'ip web'],
];
for (const [what, before, after, down] of changes)
  test(`${what} takes down: ${down || 'nothing'}`, () => {
    deepEqual([...resourcesToStop(members(before), members(after))].join(' '), down);
  });

test('addresses are independent, also those of OCF agents', () => {
  const ocf = (agent: string) => dependenceOf({ type: 'ocf', agent, params: {} });
  equal(ocf('heartbeat:IPaddr2'), 'independent');
  equal(ocf('heartbeat:Filesystem'), undefined);
  const [unit] = [kindOf('service').read('nginx', () => {}, undefined)].flat();
  equal(unit && dependenceOf(unit), 'leaf');
});
