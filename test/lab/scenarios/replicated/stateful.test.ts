/**
 * A promotable agent without any process, heartbeat:Stateful: only its own demote ends its role.
 * Covers: node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, match, notEqual } from 'node:assert/strict';
import { type Host, until } from '../../index.ts';
import { clusterTest, step } from '../steps.ts';
import { hostsOf, move, primaryOn, runningOwner, waitForOutput } from './replicated.ts';

const STATE = '/run/stateful';
const instances = `cluster: lab
nodes: [alice, bob]
groups:
  copies:
    everywhere: true
    resources:
      - ocf: { agent: "heartbeat:Stateful", promotable: true, params: { state: ${STATE} } }
        interval: 1s
`;
const document = `${instances}  primary:\n    resources:\n      - promote: copies\n`;

clusterTest(
  'heartbeat:Stateful is promoted where the lease is, and nowhere else',
  {
    hosts: ['alice', 'bob'],
    services: [],
    allow: [`ocf=heartbeat:Stateful:state=${STATE}`],
    document,
    timeoutMs: 240_000,
  },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const roles = async () => {
      const states = await Promise.all([alice, bob].map((host) => host.readFile(STATE).catch(() => 'stopped')));
      return states.map((state) => state.trim()).join(' ');
    };
    const become = (wanted: string) =>
      until(async () => (await roles()) === wanted, { deadlineMs: 40_000, what: wanted });
    await cluster.healthy('primary', 40_000);
    const owner = await cluster.settled('running', { group: 'primary' });
    if (owner !== 'alice') await cluster.product.mustCli(['move', 'primary', '--to', 'alice']);
    await become('master slave');

    await step(t, 'an owner that is cut off demotes its instance', async () => {
      await alice.cut();
      await become('slave master');
      await alice.mend();
      await cluster.healthy('primary', 40_000);
    });

    await step(t, 'an instance that is promoted by hand is demoted', async () => {
      await alice.writeFile(STATE, 'master\n');
      await cluster.event('resource.stopped-without-lease', { node: 'alice' });
      await become('slave master');
    });

    await step(t, 'without the group that promotes, all run unpromoted', async () => {
      await cluster.product.apply(instances);
      await become('slave slave');
      await alice.writeFile(STATE, 'master\n');
      await cluster.event('resource.failed', { node: 'alice', group: 'copies' });
      await become('slave slave');
      deepEqual(await cluster.settled('running', { group: 'copies' }), '');
    });
  },
);

const REPLICATION = '/run/replication';

clusterTest(
  'a replicationScript decides which instance of heartbeat:Stateful may be promoted',
  {
    hosts: ['alice', 'bob'],
    services: [],
    allow: [`ocf=heartbeat:Stateful:state=${STATE}`, `script=replication=cat ${REPLICATION}`],
    document: null,
    timeoutMs: 360_000,
  },
  async (cluster, t) => {
    const print = (host: Host, link: string, position: number) =>
      host.writeFile(REPLICATION, `link=${link}\nposition=${position}\n`);
    for (const host of hostsOf(cluster)) await print(host, 'up', 10);
    await cluster.product.apply(
      document.replace('promotable: true', 'promotable: true, replicationScript: replication'),
    );
    const primary = await runningOwner(cluster);
    const standby = cluster.host(primary.name === 'alice' ? 'bob' : 'alice');
    await primaryOn(cluster, primary.name, 2);

    async function assertNoSuccessor(reason: string): Promise<void> {
      await waitForOutput(cluster, ['status'], new RegExp(`copies runs degraded: .*${reason}`));
      const { code, stderr } = await cluster.product.cli(['move', 'primary', '--to', standby.name]);
      notEqual(code, 0);
      match(stderr, /not seen to replicate/);
      for (const host of hostsOf(cluster)) await print(host, 'up', 20);
      await primaryOn(cluster, primary.name, 2);
    }

    await step(t, 'a standby that lags is no successor', async () => {
      await print(primary, 'up', 20);
      await assertNoSuccessor(`${standby.name} does not replicate.*fallen behind`);
    });

    await step(t, 'a standby without a link is no successor', async () => {
      await print(standby, 'down', 20);
      await assertNoSuccessor(`${standby.name} does not replicate.*no link`);
    });

    await step(t, 'a standby whose script prints an invalid value is no successor', async () => {
      await print(standby, 'sideways', 20);
      await assertNoSuccessor(`the replication probe fails on ${standby.name}: .*link must be one of`);
    });

    await step(t, 'a standby that has every write takes over', async () => {
      await move(cluster, standby);
      await primaryOn(cluster, standby.name, 2);
    });
  },
);
