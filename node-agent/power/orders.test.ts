import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { FENCE_TIMEOUT_MS } from '../../schemas/wire/power.ts';
import { Executor, entry } from './testing/executor.ts';

test('a list is switched off, then read back, once for each order', async () => {
  const bob = await Executor.probed(entry('alice', ['a', 'b']));
  bob.reply({});
  deepEqual(await bob.pass(1_000), ['status a', 'status b', 'off a', 'off b', 'status a', 'status b']);
  for (const order of [{}, undefined, {}]) bob.reply(order);
  deepEqual([await bob.pass(1_000), bob.reported], [[], ['switched-off', 'off']]);
  bob.reply(undefined);
  deepEqual([await bob.pass(6_000), bob.reported], [[], [undefined, 'off']]);
});

test('a supply that is on again at the read-back fails the order', async () => {
  const bob = await Executor.probed(entry('alice', ['a', 'b']));
  bob.reply({});
  await bob.pass(350);
  bob.off.delete('a');
  await bob.pass(1_000);
  deepEqual(bob.reported, ['failed', 'on']);
});

const INTERRUPTIONS: Record<string, (bob: Executor) => void> = {
  expiry: (bob) => bob.reply({ validMs: 10 }),
  withdrawal: (bob) => bob.reply(undefined),
  exit: (bob) => bob.orders.close(),
  'a changed entry': (bob) => bob.load([{ ...entry('alice'), digest: 'other' }]),
  contact(bob) {
    bob.hasContact = true;
  },
};
for (const [cause, interrupt] of Object.entries(INTERRUPTIONS))
  test(`${cause} aborts an order during status or off, and a renewal does not revive it`, async () => {
    for (const afterMs of [50, 150]) {
      const bob = await Executor.probed(entry('alice'));
      bob.reply({});
      await bob.pass(afterMs);
      interrupt(bob);
      bob.orders.advance();
      await bob.pass(100);
      bob.reply({});
      await bob.pass(1_000);
      deepEqual([bob.off.size, bob.reported], [0, ['aborted', 'on']]);
    }
  });

test('overtaken and expired replies neither start nor withdraw an order', async () => {
  const bob = await Executor.probed(entry('alice'));
  const overtaken = bob.send();
  bob.reply(undefined);
  bob.reply({}, overtaken);
  const slow = bob.send();
  deepEqual(await bob.pass(2_000), []);
  bob.reply({}, slow);
  deepEqual(await bob.pass(100), []);
  const older = bob.send();
  bob.reply({ validMs: 150 });
  bob.reply(undefined, older);
  await bob.pass(100);
  bob.reply({});
  await bob.pass(500);
  deepEqual(bob.reported, ['switched-off', 'off']);
});

test('evenIfAlive overrides contact, and an order does not wait for a probe', async () => {
  const bob = new Executor();
  bob.hasContact = true;
  bob.load([entry('alice')]);
  bob.reply({ evenIfAlive: true });
  await bob.pass(300);
  deepEqual(bob.reported, ['switched-off', 'off']);
});

test('a guest that is already off counts only if it cannot have been saved', async () => {
  for (const [keys, incarnation, outcome] of [
    [{ agent: 'fence_virsh' }, 'first', 'already-off'],
    [{ agent: 'fence_virsh' }, 'second', 'failed'],
    [{ agent: 'fence_virsh', neverSaved: true }, 'second', 'already-off'],
    [{ agent: 'fence_ilo4_ssh' }, 'second', 'already-off'],
  ] as const) {
    const bob = await Executor.probed(entry('alice', ['a'], keys));
    bob.reply({});
    await bob.pass(500);
    bob.reply({ id: '2', incarnation });
    deepEqual([await bob.pass(500), bob.reported], [['status a'], [outcome, 'off']]);
  }
});

test('a guest that is saved between status and off is neither proven off nor resumed', async () => {
  const bob = await Executor.probed(entry('alice', ['a'], { agent: 'fence_virsh', powerOn: true }));
  bob.reply({});
  await bob.pass(150);
  bob.off.add('a');
  await bob.pass(500);
  deepEqual(bob.orders.result()?.outcome, 'failed');
  bob.reply(undefined);
  deepEqual(await bob.pass(6_000), []);
});

test('powerOn follows an aborted off, yields to another order, and skips a device that was off', async () => {
  const bob = await Executor.probed(entry('alice', ['a', 'b'], { powerOn: true }), entry('carol'));
  bob.off.add('b');
  bob.reply({});
  await bob.pass(250);
  bob.reply(undefined);
  deepEqual(await bob.pass(5_050), ['on a']);
  bob.reply({ id: '2', node: 'carol' });
  deepEqual(await bob.pass(1_000), ['status carol', 'off carol', 'status carol']);
  bob.reply(undefined);
  deepEqual(await bob.pass(6_000), ['on a']);
});

test('powerOn runs without the coordinator, and its failure is reported until the device reads on', async () => {
  const bob = await Executor.probed(entry('alice', ['a'], { powerOn: true }));
  bob.failing.add('on a');
  bob.reply({});
  equal((await bob.pass(FENCE_TIMEOUT_MS)).includes('on a'), false);
  await bob.pass(60_000);
  deepEqual(bob.reported, [undefined, 'failed']);
  bob.off.clear();
  await bob.pass(16_000);
  deepEqual(bob.reported, [undefined, 'on']);
});

test('an order expires even if its timer is late', async () => {
  const bob = await Executor.probed(entry('alice'));
  bob.reply({});
  await bob.pass(50);
  bob.clock.bootMs = () => bob.clock.now() + 2_000;
  deepEqual([await bob.pass(500), bob.reported], [[], ['aborted', 'on']]);
});

test('an earlier probe that read off is no proof', async () => {
  const bob = await Executor.probed(entry('alice'));
  bob.off.add('alice');
  await bob.pass(60_000);
  bob.off.clear();
  bob.reply({});
  deepEqual(await bob.pass(500), ['status alice', 'off alice', 'status alice']);
});

test('after a failed order, a repaired device is detected without the long backoff', async () => {
  const bob = await Executor.probed(entry('alice'));
  bob.failing.add('status alice');
  bob.reply({});
  await bob.pass(100);
  deepEqual(bob.reported, ['failed', 'failed']);
  await bob.pass(600_000);
  bob.failing.clear();
  equal(bob.reported[1], 'failed');
  await bob.pass(30_000);
  equal(bob.reported[1], 'on');
});
