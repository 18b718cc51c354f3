/** The agent's own loop gets a reply after the replies to later reports. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './cluster.ts';
import { outsideOfMicrotasks } from './microtasks.ts';

test('an overtaken reply does not replace the list of peers', () =>
  outsideOfMicrotasks(() => {
    const { hosts, world, timing, coordinator } = new Cluster({ seed: 2, plain: true });
    const [host] = hosts;
    const replies = [];
    const receive = host.receive.bind(host);
    host.receive = (message, url) => {
      if (message.type === 'reply') replies.push(message);
      receive(message, url);
    };
    for (const one of hosts) one.powerOn();
    world.run(5 * timing.leaseMs);
    const known = host.disk.read('peers.json');
    ok(known !== undefined);
    coordinator.crash();
    receive({ ...replies.at(-2), peers: { version: 'earlier', list: [] } });
    world.run(world.now + timing.renewMs);
    equal(host.disk.read('peers.json'), known);
  }));
