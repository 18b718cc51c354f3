import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { parseDocument } from '../../../schemas/document/document.ts';
import { type Ordered, placesOf } from './places.ts';

/** By scenario, `group:node+node` of each group. */
function places(groups: string, ordered?: Ordered): Record<string, string> {
  const parsed = parseDocument(`cluster: shop\nnodes: [alice, bob]\ngroups:\n${groups}`);
  ok(parsed.ok, JSON.stringify(parsed));
  const text = (of: object) => Object.entries(of).map(([group, nodes]) => `${group}:${nodes.join('+')}`);
  return Object.fromEntries([...placesOf(parsed.config, ordered)].map(([when, of]) => [when, text(of).join(' ')]));
}

test('a group with DRBD, a watchdog and needs starts on its first node, is taken over, and returns only by failback', () => {
  const found = places(`
  db: { on: [bob, alice], fence: always, needs: [{ ping: 192.0.2.1 }], resources: [{ drbd: r0 }] }
  web: { on: [bob, alice], failback: 12h, resources: [{ vip: 192.0.2.10/24 }] }`);
  deepEqual(found, {
    up: 'db:bob web:bob',
    'down alice': 'db:bob web:bob',
    'back alice': 'db:bob web:bob',
    'down bob': 'db:alice web:alice',
    'back bob': 'db:alice web:bob',
  });
});

test('an everywhere group runs on each live node, and colocated groups follow', () => {
  const found = places(`
  proxy: { everywhere: true, resources: [{ service: haproxy }] }
  entry: { with: proxy, after: proxy, resources: [{ vip: 192.0.2.10/24 }] }`);
  deepEqual(
    [found.up, found['down alice'], found['back alice']],
    ['proxy:alice+bob entry:alice', 'proxy:bob entry:bob', 'proxy:alice+bob entry:bob'],
  );
});

test('a stopped group runs nowhere, and a node in standby runs nothing', () => {
  const groups = `
  db: { resources: [{ service: mariadb }] }
  web: { resources: [{ service: nginx }] }`;
  const found = places(groups, { stopped: ['web'], standby: ['alice'] });
  deepEqual([found.up, found['down bob'], found['back bob']], ['db:bob web:', 'db: web:', 'db:bob web:']);
});
