/**
 * The rules that depend on another group's planned placement, on real agents: `givesWay`, `near`, and `after` of a
 * group that runs everywhere.
 * Covers: worker/decide/placement/displacement worker/decide/placement/rules worker/decide/placement/projection worker/decide/placement/instance-order
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { paramsOf } from '../../../../messages/events/index.ts';
import { type Cluster, everyEvent, until } from '../../index.ts';
import { clusterTest, step } from '../steps.ts';

const document = `cluster: lab
nodes: [alice, bob, carol]
groups:
  batch:
    on: [alice, bob]
    apart: { group: db, givesWay: true }
    resources: [{ vip: 192.0.2.202/24 }]
  replica:
    near: { not: db }
    failback: 1s
    resources: [{ vip: 192.0.2.203/24 }]
  db:
    on: [alice, bob]
    resources: [{ vip: 192.0.2.201/24 }]
`;

const withProxy = `${document}  proxy:
    everywhere: true
    after: db
    resources: [{ ocf: { agent: "holdfast-test:dummy" } }]
`;

/** Waits until `read` returns the wanted value. */
async function reaches<T>(read: () => Promise<T>, wanted: T): Promise<void> {
  let last: T | undefined;
  const matches = async () => {
    last = await read();
    return JSON.stringify(last) === JSON.stringify(wanted);
  };
  await until(matches, { deadlineMs: 40_000, what: JSON.stringify(wanted), everyMs: 100 }).catch((error: unknown) => {
    throw new Error(`${String(error)}; last: ${JSON.stringify(last)}`);
  });
}

/** Where db, batch and replica run. */
const places = (cluster: Cluster) => async () => {
  const { groups } = await cluster.status();
  return ['db', 'batch', 'replica'].map((name) => (groups[name]?.state === 'running' ? groups[name].owner : null));
};

/** The state that each node reports for proxy's only resource. */
const instances = (cluster: Cluster) => async () => {
  const { nodes = {} } = (await cluster.status()).groups.proxy?.everywhere ?? {};
  return Object.values(nodes).map(({ served, resources }) => `${resources[0]?.state}${served ? ', served' : ''}`);
};

clusterTest(
  'a group yields, another avoids a node, and instances wait for a group',
  { services: ['test-agents'], allow: ['ocf=holdfast-test:dummy'], document, timeoutMs: 240_000 },
  async (cluster, t) => {
    await step(t, 'on a cold start db chooses first', () => reaches(places(cluster), ['alice', 'bob', 'bob']));

    await step(t, 'after a power cut batch stops before db starts, and replica leaves when db is up', async () => {
      const since = (await everyEvent(cluster)).length;
      await cluster.host('alice').powerCut();
      await reaches(places(cluster), ['bob', null, 'carol']);
      const events = (await everyEvent(cluster)).slice(since);
      const expected = ['released batch', 'granted db', 'running db', 'released replica', 'granted replica'];
      const reported = events.map(({ kind, group }) => `${kind.replace('group.', '')} ${group}`);
      deepEqual(
        reported.filter((one) => expected.includes(one)),
        expected,
      );
      const released = events[reported.indexOf('released batch')];
      deepEqual([released?.node, paramsOf(released ?? {}, 'group.released')?.preemptedBy], ['bob', 'db']);
      match(await cluster.product.mustCli(['why', 'batch']), /runs db, to which it gives way/);
    });

    await step(t, 'batch starts on the node that is back, and changes places with db when that is moved', async () => {
      await cluster.host('alice').reboot();
      await reaches(places(cluster), ['bob', 'alice', 'alice']);
      await cluster.product.mustCli(['move', 'db', '--to', 'alice', '--wait', '30s']);
      await reaches(places(cluster), ['alice', 'bob', 'bob']);
    });

    await step(t, 'instances wait for db, and keep running when it stops', async () => {
      await cluster.product.mustCli(['group', 'stop', 'db', '--wait', '30s']);
      await cluster.product.apply(withProxy);
      await reaches(instances(cluster), ['stopped', 'stopped', 'stopped']);
      const { state, reason = '' } = await cluster.why('proxy');
      equal(state, 'waiting');
      match(reason, /alice waits for db, which is stopped/);
      const served = ['running, served', 'running, served', 'running, served'];
      await cluster.product.mustCli(['group', 'start', 'db', '--wait', '30s']);
      await reaches(instances(cluster), served);
      await cluster.product.mustCli(['group', 'stop', 'db', '--wait', '30s']);
      deepEqual(await instances(cluster)(), served);
      const alarms = (await everyEvent(cluster)).filter(
        ({ group, severity }) => group === 'proxy' && severity === 'error',
      );
      ok(alarms.length === 0, JSON.stringify(alarms));
    });
  },
);
