/** Simulated machines behave like real ones under a real coordinator. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type Playground, startPlayground } from './index.ts';

describe('a cluster of simulated machines', () => {
  let shop: Playground;
  before(async () => {
    shop = await startPlayground();
  });
  after(() => shop.close());

  test('runs its first document', async () => {
    const { groups } = await shop.runs({ web: 'alice', db: 'bob', reports: 'carol' });
    deepEqual(
      groups.web?.resources.map(({ id, state }) => `${id} ${state}`),
      ['vip-192.0.2.10 running', 'nginx running'],
    );
  });

  test('fails a group over from a machine that loses power, and the machine returns', async () => {
    const { alice } = shop.machines;
    alice.powerOff();
    await shop.runs({ web: 'bob' });
    alice.powerOn();
    await shop.until(({ nodes }) => nodes.alice?.state === 'ready', 'alice to come back');
  });

  test('runs nothing twice when a machine is isolated and keeps running', async () => {
    const { alice, bob } = shop.machines;
    bob.pullCable();
    await shop.runs({ web: 'alice', db: 'carol' });
    equal(bob.powered, true);
    // the referee of the simulator would have ended this process
    deepEqual(
      alice.world.referee.groups.map((group) => alice.world.referee.where(group).length),
      [1, 1, 1],
    );
    bob.plugInCable();
    await shop.until(({ nodes }) => nodes.bob?.state === 'ready', 'bob to be reached again');
  });

  test('moves a service that keeps failing', async () => {
    const { alice } = shop.machines;
    alice.break('nginx');
    await shop.runs({ web: 'bob' });
    alice.repair('nginx');
  });

  test('keeps running without its coordinator, which comes back with its data', async () => {
    const { revision } = await shop.status();
    await shop.coordinator.powerOff();
    await shop.coordinator.powerOn();
    equal((await shop.runs({ web: 'bob', db: 'carol' })).revision, revision);
  });

  test('shows its page', async () => {
    const page = await fetch(`${shop.url}/`);
    equal(page.status, 200);
    match(await page.text(), /<title>Holdfast</);
  });

  test('applies a new document with needs and checks', async () => {
    const more = `cluster: shop
nodes: [alice, bob]
groups:
  cache:
    needs:
      - ping: 192.0.2.254
    resources:
      - service: redis
        check: http://127.0.0.1:6379/
`;
    const answer = await shop.call('PUT', 'config', more, { 'if-match': '*' });
    equal(answer.status, 200, await answer.text());
    await shop.until(({ groups }) => groups.cache?.state === 'running', 'cache to run');
  });
});
