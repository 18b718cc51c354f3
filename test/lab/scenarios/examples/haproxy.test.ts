/**
 * A HAProxy pair: the address leaves a HAProxy that is gone, hangs or has no back end, and stays where it is when none has one.
 * Covers: docs/recipes.md node-agent/conditions worker/decide/placement/needs
 */
import { equal, match } from 'node:assert/strict';
import { Client, type Cluster, type Host, installNginx, signalAll, VIP } from '../../index.ts';
import { lasting, pidsOf, step } from '../steps.ts';
import { addressOn, playExample, unmet } from './example.ts';

/** The back end of the site that is appended to Debian's configuration: a second address of the client's machine. */
const BACK_END = '192.0.2.80';
const site = `
frontend www
  bind :80
  default_backend shop
backend shop
  option httpchk GET /
  server one ${BACK_END}:80 check inter 500ms fall 2 rise 1
`;

async function haproxy(host: Host): Promise<void> {
  const path = '/etc/haproxy/haproxy.cfg';
  await host.writeFile(path, `${await host.readFile(path)}${site}`);
  await host.mustExec(['install', '-d', '-o', 'haproxy', '/run/haproxy']);
  await host.mustExec(['systemctl', 'start', 'haproxy']);
}

/** Makes the back end reachable or unreachable from the node. */
async function setReachable(host: Host, isReachable: boolean): Promise<void> {
  await host.mustExec(['ip', 'route', isReachable ? 'del' : 'add', 'unreachable', `${BACK_END}/32`]);
}

async function backEnd({ lab: { client } }: Cluster): Promise<void> {
  await installNginx(client);
  await client.mustExec(['ip', 'address', 'add', `${BACK_END}/24`, 'dev', 'eth0']);
  await client.spawn(['nginx', '-g', 'daemon off;']);
}

playExample(
  'a HAProxy pair: the address is where HAProxy answers and has a back end',
  { example: 'HAProxy pair', setUp: haproxy, before: backEnd },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    await addressOn(cluster, VIP, 'alice');
    await cluster.healthy('entry');
    const clients = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await clients.nextAnswer(10_000);

    await step(t, 'the owner loses its back ends', async () => {
      await setReachable(alice, false);
      await addressOn(cluster, VIP, 'bob');
      match(await unmet(cluster, 'entry', 'alice'), /healthz.*503/);
      await setReachable(alice, true);
      await cluster.healthy('entry');
      equal(cluster.observer.holders(VIP).join(), 'bob', 'nothing moves back by itself');
    });

    await step(t, 'HAProxy hangs', async () => {
      signalAll(pidsOf(bob, 'haproxy'), 'SIGSTOP');
      await addressOn(cluster, VIP, 'alice');
      match(await unmet(cluster, 'entry', 'bob'), /healthz.*no answer/);
      signalAll(pidsOf(bob, 'haproxy'), 'SIGCONT');
      await cluster.healthy('entry');
    });

    await step(t, 'HAProxy is stopped', async () => {
      await alice.mustExec(['systemctl', 'stop', 'haproxy']);
      await addressOn(cluster, VIP, 'bob');
      match(await unmet(cluster, 'entry', 'alice'), /haproxy\.service is /);
      await alice.mustExec(['systemctl', 'start', 'haproxy']);
      await cluster.healthy('entry');
    });

    await step(t, 'no node has a back end: the address does not flap', async () => {
      const { epoch } = (await cluster.status()).groups.entry ?? {};
      for (const host of [alice, bob]) await setReachable(host, false);
      for (const node of ['alice', 'bob']) await unmet(cluster, 'entry', node);
      await lasting(5_000, 'a condition that nobody meets');
      const { groups } = await cluster.status();
      equal(groups.entry?.epoch, epoch);
      equal(groups.entry?.owner, 'bob');
      for (const host of [alice, bob]) await setReachable(host, true);
      await cluster.healthy('entry');
      await clients.nextAnswer(10_000);
    });
    await step(t, '`fall` tolerates a restart', async () => {
      const { product } = cluster;
      const document = await product.mustCli(['config', 'get']);
      await product.apply(document.replace('- service: haproxy', '- { service: haproxy, fall: 3 }'));
      await cluster.healthy('entry');
      const { epoch } = (await cluster.status()).groups.entry ?? {};
      const [owner = ''] = cluster.observer.holders(VIP);
      await cluster.host(owner).mustExec(['systemctl', 'restart', 'haproxy']);
      await lasting(3_000, 'a failure that would count by now');
      equal((await cluster.status()).groups.entry?.epoch, epoch);
      await clients.nextAnswer(10_000);
    });
    await clients.stop();
  },
);
