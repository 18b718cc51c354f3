/** An item keeps its identity and its path when earlier items of its list expand to several or are invalid. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { withGroups } from '../testing/document.ts';
import { parseDocument } from './document.ts';

const ADDRESSES = 'vip: [192.0.2.1/24, 192.0.2.2/24]';

function errorPaths(text: string) {
  const result = parseDocument(text);
  ok(!result.ok);
  return result.errors.map(({ path }) => path);
}

test('`acceptRisk` after a list of addresses applies to its own resource', () => {
  const result = parseDocument(
    withGroups(`  web:
    onStop: { script: undo, acceptRisk: may-run-twice }
    resources: [${ADDRESSES}, service: x, service: { unit: y, acceptRisk: may-run-twice }]`),
  );
  ok(result.ok);
  deepEqual(result.config.groups.web?.mayRunTwice, ['y', 'scripts']);
});

test('an exclusive resource in a group that runs everywhere is reported once, at its own item', () => {
  deepEqual(errorPaths(withGroups(`  web: { everywhere: true, resources: [${ADDRESSES}, service: x, drbd: r0] }`)), [
    'groups.web.resources[0].vip',
    'groups.web.resources[2].drbd',
  ]);
  deepEqual(errorPaths(withGroups('  web: { everywhere: true, resources: [service: x.socket, drbd: r0] }')), [
    'groups.web.resources[0].service',
    'groups.web.resources[1].drbd',
  ]);
});

test('an impossible `apart` after an unknown group is reported at its own entry', () => {
  const groups = '  db: { onStart: db }\n  web: { onStart: web, with: db, apart: [unknown, db] }';
  deepEqual(errorPaths(withGroups(groups)), ['groups.web.apart[0]', 'groups.web.apart[1]']);
});

test('a duplicate label after an invalid label is reported at its own entry', () => {
  deepEqual(errorPaths('cluster: shop\nnodes: { alice: { labels: [ssd, room=a, room=a] } }'), [
    'nodes.alice.labels[0]',
    'nodes.alice.labels[2]',
  ]);
});
