/** The agent's own loop gets a reply after the replies to later reports. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './cluster.ts';
import { outsideOfMicrotasks } from './microtasks.ts';

test('an overtaken reply replaces neither the peers, nor the recovery snapshot, nor the permission to abstain', () =>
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
    const stored = () => ['peers.json', 'spare.json', 'epochs.json'].map((file) => host.disk.read(file));
    const known = stored();
    ok(!known.includes(undefined));
    const spare = { ...JSON.parse(host.disk.read('spare.json')), version: '1.1.0000000000000000' };
    coordinator.crash();
    receive({
      ...replies.at(-2),
      peers: { version: 'earlier', list: [] },
      spare,
      frees: host.agent.keep.frees ? undefined : true,
    });
    world.run(world.now + timing.renewMs);
    deepEqual(stored(), known);
  }));
