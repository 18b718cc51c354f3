/**
 * A default gateway with an uplink on each of two nodes.
 * Covers: docs/recipes.md node-agent/conditions worker/decide/placement/needs
 */
import { equal, match } from 'node:assert/strict';
import { readlinkSync } from 'node:fs';
import { type Cluster, type Host, mustRun, until } from '../../index.ts';
import { lasting, step } from '../steps.ts';
import { addressOn, playExample, unmet } from './example.ts';

const GATEWAY = '192.0.2.1';
const PROVIDER = '203.0.113.1';

const network = (pid: number) => readlinkSync(`/proc/${pid}/ns/net`);

/** Runs `ip` in the network of the provider of each node, which ends with the node. */
const providers = new Map<string, (...words: string[]) => Promise<void>>();

async function router(host: Host): Promise<void> {
  const own = `203.0.113.${host.number}`;
  const { pid } = await host.spawn(['unshare', '--net', 'sleep', 'infinity']);
  const provider = async (...words: string[]) => {
    await mustRun(['nsenter', `--net=/proc/${pid}/ns/net`, 'ip', ...words]);
  };
  const link = ['link', 'add', 'wan0', 'type', 'veth', 'peer', 'name', 'isp0', 'netns', String(pid)];
  await until(() => network(pid) !== network(host.initPid), {
    deadlineMs: 20_000,
    what: 'a network of the provider’s own',
  });
  await mustRun(['nsenter', `--net=/proc/${host.initPid}/ns/net`, 'ip', ...link]);
  await provider('address', 'add', `${PROVIDER}/24`, 'dev', 'isp0');
  await provider('link', 'set', 'isp0', 'up');
  await host.mustExec(['ip', 'address', 'add', `${own}/24`, 'dev', 'wan0']);
  await host.mustExec(['ip', 'link', 'set', 'wan0', 'up']);
  await host.mustExec(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']);
  await provider('route', 'add', '192.0.2.0/24', 'via', own);
  providers.set(host.name, provider);
}

playExample(
  'a gateway with two uplinks: the address follows a working uplink, and stays when none works',
  {
    example: 'Gateway with two uplinks',
    setUp: router,
    before: async ({ lab: { client } }: Cluster) => {
      await client.mustExec(['ip', 'route', 'add', '203.0.113.0/24', 'via', GATEWAY]);
    },
  },
  async (cluster, t) => {
    const uplink = async (node: string, ...words: string[]) => providers.get(node)?.(...words);
    const reachesProvider = async () => {
      const pings = async () =>
        (await cluster.lab.client.exec(['ping', '-n', '-c', '1', '-W', '1', PROVIDER])).code === 0;
      await until(pings, { deadlineMs: 10_000, what: 'a client to reach the provider by its gateway' });
    };
    await addressOn(cluster, GATEWAY, 'alice');
    await cluster.healthy('gateway');
    await reachesProvider();

    await step(t, 'the cable of an uplink is pulled', async () => {
      await uplink('alice', 'link', 'set', 'isp0', 'down');
      await addressOn(cluster, GATEWAY, 'bob');
      match(await unmet(cluster, 'gateway', 'alice'), /wan0/);
      await reachesProvider();
      await uplink('alice', 'link', 'set', 'isp0', 'up');
      await uplink('alice', 'route', 'replace', '192.0.2.0/24', 'via', `203.0.113.${cluster.host('alice').number}`);
      await cluster.healthy('gateway');
    });

    await step(t, 'the provider is silent, with a link', async () => {
      await uplink('bob', 'address', 'del', `${PROVIDER}/24`, 'dev', 'isp0');
      await addressOn(cluster, GATEWAY, 'alice');
      match(await unmet(cluster, 'gateway', 'bob'), /ping 203\.0\.113\.1/);
      await reachesProvider();
    });

    await step(t, 'both uplinks are down', async () => {
      const { epoch } = (await cluster.status()).groups.gateway ?? {};
      await uplink('alice', 'link', 'set', 'isp0', 'down');
      for (const node of ['alice', 'bob']) await unmet(cluster, 'gateway', node);
      await lasting(5_000, 'a period without any uplink');
      equal((await cluster.status()).groups.gateway?.epoch, epoch);
      equal(cluster.observer.holders(GATEWAY).join(), 'alice');
    });
  },
);
