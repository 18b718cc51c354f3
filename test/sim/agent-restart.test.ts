/** The simulator would hide many bugs if every agent restart also restarted the resources. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './cluster.ts';
import { outsideOfMicrotasks } from './microtasks.ts';

test('an agent that restarts leaves its resources running', () =>
  outsideOfMicrotasks(() => {
    const { hosts, world, timing } = new Cluster({ seed: 2, plain: true });
    for (const host of hosts) host.powerOn();
    world.run(5 * timing.leaseMs);
    ok(world.referee.groups.length > 0);
    const stopped = [];
    world.referee.onDown = (...resource) => stopped.push(resource);
    for (const host of hosts) {
      host.killAgent('it is restarted', false);
      host.startAgent();
      world.run(world.now + 2 * timing.leaseMs);
    }
    deepEqual(stopped, []);
  }));
