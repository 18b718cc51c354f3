/** A resource that moves between the groups of a node always has one owner, and ends up in its last declared group. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { EVERYWHERE, TestNode } from './testing/node.ts';

const LEASED = ['db', 'web', 'mail'];
const UNITS = ['x', 'y', 'z'];

/** Each unit is in one group or in none, under one of two keys. */
const documents = fc
  .tuple(
    fc.shuffledSubarray(UNITS, { minLength: UNITS.length - 1 }),
    fc.array(fc.tuple(fc.constantFrom(...LEASED, ...LEASED, EVERYWHERE), fc.constantFrom('', '', '2')), {
      minLength: UNITS.length,
    }),
  )
  .map(([units, places]) => {
    const idsOf = (name) => units.flatMap((unit, index) => (places[index][0] === name ? unit + places[index][1] : []));
    return Object.fromEntries([...LEASED, EVERYWHERE].map((name) => [name, idsOf(name)]));
  });

const leased = fc.constantFrom(...LEASED);
const call = (method, ...parameters) => fc.tuple(fc.constant(method), ...parameters);
const steps = fc.tuple(
  fc.oneof(
    { weight: 5, arbitrary: call('configure', documents) },
    { weight: 3, arbitrary: call('grant', leased) },
    { weight: 2, arbitrary: call('pause', leased, fc.boolean()) },
    { weight: 2, arbitrary: call('stop', leased, fc.constantFrom('graceful', 'forced')) },
    { weight: 2, arbitrary: call('order', fc.constantFrom('run', 'run', 'pause', 'stop'), fc.boolean()) },
    { weight: 1, arbitrary: call('crash') },
  ),
  fc.constantFrom(0, 1, 3, 25, 150, 1_000),
);

/** Every group has its lease, and runs. */
async function settle(node) {
  node.order('run', true);
  for (const name of LEASED) node.pause(name, false);
  for (let round = 0; round < 4; round++) {
    await node.clock.pass(round === 1 ? 17_000 : 2_000);
    for (const name of LEASED) node.grant(name);
  }
  await node.clock.pass(3_000);
}

async function running(document) {
  const node = new TestNode();
  node.configure(document);
  await settle(node);
  node.actions.length = 0;
  return node;
}

test('one group owns a resource, whatever documents, leases, pauses and crashes follow each other', () =>
  fc.assert(
    fc.property(
      documents,
      fc.array(steps, { minLength: 3, maxLength: 14 }),
      fc.array(fc.constantFrom(1, 2, 30, 200), { minLength: 1, maxLength: 7 }),
      async (first, script, delays) => {
        const node = await running(first);
        let actions = 0;
        node.delayMs = () => delays[actions++ % delays.length];
        let last = first;
        for (const [[method, ...parameters], waitMs] of script) {
          if (method === 'configure') [last] = parameters;
          await node[method](...parameters);
          await node.clock.pass(waitMs);
        }
        await settle(node);
        deepEqual(node.violations, []);
        const expected = Object.entries(last).map(([name, ids]) => [name, ids.map((id) => `${id} running`)]);
        deepEqual(node.reports, Object.fromEntries(expected));
        deepEqual(
          [...node.up].sort(),
          Object.values(last)
            .flatMap((ids) => ids.map(([unit]) => unit))
            .sort(),
        );
      },
    ),
    { seed: 1, numRuns: 400 },
  ));

test('a move that is reverted before it happens touches nothing', async () => {
  for (const id of ['x', 'x2']) {
    const node = await running({ db: ['x'], web: ['y'] });
    node.pause('db', true);
    node.configure({ db: [], web: [id, 'y'] });
    await node.clock.pass(1);
    node.configure({ db: ['x'], web: ['y'] });
    await settle(node);
    deepEqual(node.actions, []);
  }
});

test('an orphan is stopped at once if a document moves it while a tolerant group is probing it', async () => {
  const node = new TestNode();
  node.tolerance = (group) => (group === 'db' ? 'unowned' : undefined);
  node.up.add('x');
  node.delayMs = () => 100;
  node.configure({ db: ['x'], web: [] });
  await node.clock.pass(10);
  node.configure({ db: [], web: ['x'] });
  await node.clock.pass(1_000);
  deepEqual(node.actions, ['web force x']);
});

test('a policy change does not reinstate the configuration that a queued one replaces', async () => {
  const node = await running({ db: ['x'], web: [] });
  node.configure({ db: [], web: ['x'] });
  node.changePolicy();
  await settle(node);
  deepEqual([node.reports, node.violations], [{ db: [], web: ['x running'] }, []]);
});
