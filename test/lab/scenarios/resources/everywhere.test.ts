/**
 * HAProxy on every node, without a lease, and one address where it is served.
 * Covers: node-agent/groups/everywhere worker/decide/instances worker/decide/reconcile/rollout worker/decide/reconcile/instance-orders
 */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { type Client, type Cluster, type Host, monotonicMs, until, VIP } from '../../index.ts';
import { clusterTest, lasting, names, pidsOf, step, webClient } from '../steps.ts';

const UNIT = `[Unit]
Description=HAProxy by configuration %i
[Service]
Type=notify
ExecStart=/usr/sbin/haproxy -Ws -f /etc/haproxy/%i.cfg -p /run/proxy-%i.pid
ExecReload=/bin/kill -USR2 $MAINPID
KillMode=mixed
Restart=always
[Install]
WantedBy=multi-user.target
`;

/** A drop-in for `proxy@brief`, which starts and fails a moment later. */
const BRIEF = `[Service]
Type=exec
ExecStart=
ExecStart=/bin/sh -c "sleep 1; exit 1"
`;

const site = (version: string) => `defaults
  mode http
  timeout connect 1s
  timeout client 5s
  timeout server 5s
frontend www
  bind :80
  http-request return status 200 content-type text/plain lf-string "%[hostname] ${version}"
`;

const document = (unit: string, proxy = 'everywhere: true') => `cluster: lab
nodes: [${names.join(', ')}]
groups:
  proxy:
    ${proxy}
    resources: [{ service: ${unit} }]
  entry:
    with: proxy
    resources: [{ vip: ${VIP}/24 }]
`;

async function install(host: Host): Promise<void> {
  await host.writeFile('/etc/systemd/system/proxy@.service', UNIT);
  for (const version of ['one', 'two']) await host.writeFile(`/etc/haproxy/${version}.cfg`, site(version));
  await host.writeFile('/etc/systemd/system/proxy@brief.service.d/brief.conf', BRIEF);
  await host.writeFile('/etc/haproxy/broken.cfg', 'nothing that HAProxy knows\n');
  await host.mustExec(['systemctl', 'daemon-reload']);
}

/** The resources that each node reports. */
async function shown(cluster: Cluster): Promise<string[]> {
  const { everywhere } = (await cluster.status()).groups.proxy ?? {};
  return names.map((name) => {
    const { served, resources = [] } = everywhere?.nodes[name] ?? {};
    return `${name}: ${resources.map(({ id, state }) => `${id} ${state}`).join()}${served === true ? ', served' : ''}`;
  });
}

async function all(cluster: Cluster, what: string): Promise<void> {
  const wanted = names.map((name) => `${name}: ${what}`);
  let last: string[] = [];
  const asWanted = async () => {
    last = await shown(cluster);
    return last.join() === wanted.join();
  };
  await until(asWanted, { deadlineMs: 30_000, what: `every node to have ${what}` }).catch((error: unknown) => {
    throw new Error(`${String(error)}; last: ${last.join('; ')}`);
  });
}

/** Asserts that requests failed only during a single move of the address. */
function onlyMoved(client: Client, sinceMs: number, t: TestContext): void {
  const times = client.downtimes(sinceMs);
  t.diagnostic(
    times.map(({ ms, from, to }) => `${from} → ${to}: ${Math.round(ms)} ms`).join('; ') || 'nothing was lost',
  );
  ok(times.length <= 1, 'the address moves once');
  for (const { from = '', to = '' } of times)
    notEqual(from.split(' ')[0], to.split(' ')[0], 'and nothing else is lost');
}

const pids = (cluster: Cluster) => names.map((name) => pidsOf(cluster.host(name), 'haproxy').join());

clusterTest(
  'an everywhere group is rolled out node by node, while clients use an address colocated with it',
  {
    init: 'systemd',
    services: [],
    packages: ['haproxy'],
    document: null,
    timeoutMs: 300_000,
    allow: ['service=proxy@*.service'],
    observe: { processes: [] },
  },
  async (cluster, t) => {
    for (const name of names) await install(cluster.host(name));
    // an enabled unit is refused in other groups
    await cluster.host('alice').mustExec(['systemctl', 'enable', 'proxy@one']);
    await cluster.product.apply(document('proxy@one'));
    await all(cluster, 'proxy-one running, served');
    const client = await webClient(cluster);
    t.diagnostic(`first: ${client.lastAnswer?.text}`);

    await step(t, 'an agent that is killed and started again disturbs nothing', async () => {
      const before = pids(cluster);
      const sinceMs = monotonicMs();
      for (const name of names) {
        const agent = cluster.product.agent(cluster.host(name));
        await agent.stop('SIGKILL');
        await agent.start();
        await cluster.heard(name, monotonicMs());
      }
      await all(cluster, 'proxy-one running, served');
      deepEqual(pids(cluster), before);
      equal(client.missed(sinceMs).unanswered, 0);
    });

    await step(t, 'a new document reaches one node after the other', async () => {
      const sinceMs = monotonicMs();
      await cluster.product.apply(document('proxy@two'));
      await all(cluster, 'proxy-two running, served');
      onlyMoved(client, sinceMs, t);
      match((await client.nextAnswer(5_000)).text, / two$/);
    });

    await step(t, 'a service that ends a moment after its start takes down one node, and no other', async () => {
      await cluster.product.apply(document('proxy@brief'));
      await cluster.event('resource.failed', { resource: 'proxy-brief' });
      await lasting(8_000, 'the other nodes to keep the old version');
      equal((await shown(cluster)).filter((one) => one.endsWith('proxy-two running, served')).length, 2);
    });

    await step(t, 'a document that does not work stops at the first node, and a later one repairs it', async () => {
      const sinceMs = monotonicMs();
      await cluster.product.apply(document('proxy@broken'));
      const downs = async () => (await shown(cluster)).filter((one) => !one.endsWith(', served')).length;
      await until(async () => (await downs()) === 1, { deadlineMs: 30_000, what: 'one node to apply the change' });
      await cluster.event('resource.failed');
      await lasting(5_000, 'the other nodes to keep the old version');
      equal(await downs(), 1);
      match(
        await cluster.product.mustCli(['why', 'proxy']),
        /the change waits on .* for .*, which began it at|has been applying the change since .*: /,
      );
      equal(client.missed(sinceMs).unanswered, 0, 'the address was on another node');
    });

    await step(t, 'a node that loses contact keeps its rollout slot until it is back', async () => {
      const [first = ''] = (await shown(cluster)).filter((one) => !one.endsWith(', served'));
      const silent = cluster.host(first.split(':')[0] ?? '');
      await silent.cut('uplink');
      await cluster.product.apply(document('proxy@one'));
      await lasting(5_000, 'the others to leave everything as it is');
      equal((await shown(cluster)).filter((one) => one.endsWith('proxy-two running, served')).length, 2);
      await silent.mend('uplink');
      await all(cluster, 'proxy-one running, served');
      await cluster.product.apply(document('proxy@two'));
      await all(cluster, 'proxy-two running, served');
    });

    await step(t, 'a restart goes from node to node', async () => {
      const before = pids(cluster);
      const sinceMs = monotonicMs();
      await cluster.product.mustCli(['group', 'restart', 'proxy', '--wait', '60s']);
      ok(
        pids(cluster).every((pid, index) => pid !== before[index]),
        'each is another process',
      );
      await all(cluster, 'proxy-two running, served');
      onlyMoved(client, sinceMs, t);
    });

    await step(t, 'without a coordinator an instance is restarted in place, and started after a reboot', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      const alice = cluster.host('alice');
      const killed = pidsOf(alice, 'haproxy');
      await alice.mustExec(['systemctl', 'kill', '--signal=SIGKILL', 'proxy@two']);
      const isBack = (host: Host) => () => pidsOf(host, 'haproxy').some((pid) => !killed.includes(pid));
      await until(isBack(alice), { deadlineMs: 20_000, what: 'HAProxy to be restarted' });
      const bob = cluster.host('bob');
      await bob.powerCut();
      await bob.boot();
      await until(isBack(bob), { deadlineMs: 20_000, what: 'HAProxy to run after the boot' });
      await cluster.product.startCoordinator();
      await all(cluster, 'proxy-two running, served');
    });

    await step(t, 'a node in standby stops its instance, and starts it again', async () => {
      await cluster.product.mustCli(['node', 'standby', 'bob']);
      await until(() => pidsOf(cluster.host('bob'), 'haproxy').length === 0, {
        deadlineMs: 20_000,
        what: 'bob to stop HAProxy',
      });
      await cluster.product.mustCli(['node', 'ready', 'bob']);
      await all(cluster, 'proxy-two running, served');
    });

    await step(t, 'from everywhere to one node: all other nodes stop the group before one is granted it', async () => {
      const on = () => names.filter((name) => pidsOf(cluster.host(name), 'haproxy').length > 0);
      await cluster.product.apply(document('proxy@two', `on: [${names.join(', ')}]`));
      const owner = await cluster.settled('running', { group: 'proxy', deadlineMs: 40_000 });
      deepEqual(on(), [owner]);
      await cluster.settled('running', { group: 'entry', on: owner });
      await client.nextAnswer(10_000);
      await cluster.product.apply(document('proxy@two'));
      await all(cluster, 'proxy-two running, served');
    });
    await client.stop();
  },
);
