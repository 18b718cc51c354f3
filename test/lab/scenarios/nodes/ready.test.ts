/**
 * Only a node that can run a group takes it over, and a recovered node is used as soon as it is back.
 * Covers: node-agent/groups/blockers node-agent/groups/runner node-agent/system/uplinks node-agent/system/address node-agent/resources/vip worker/decide/placement
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { documentOf, type Host, monotonicMs, resources, until } from '../../index.ts';
import { clusterTest, lasting, pidsOf, webClient } from '../steps.ts';

/** Far above the normal duration, and below the first backoff after a failure. */
const deadlineMs = 20_000;

const servedBy = (...hosts: readonly string[]) => ({
  hosts,
  services: ['server'] as const,
  document: documentOf(hosts, [resources.vip, resources.server]),
  timeoutMs: 120_000,
});

async function ip(host: Host, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await host.mustExec(['ip', ...command.split(' ')]);
}

clusterTest('a single node serves as soon as its network is set up again', servedBy('alice'), async (cluster) => {
  await cluster.settled('running');
  const alice = cluster.host('alice');
  const web = await webClient(cluster);
  for (const awayMs of [1_000, 5_000]) {
    await ip(alice, 'address flush dev eth0', 'link set eth0 down');
    await setTimeout(awayMs);
    await ip(alice, 'link set eth0 up', 'address add 192.0.2.11/24 dev eth0');
    await web.nextAnswer(deadlineMs, monotonicMs());
  }
  await web.stop();
});

clusterTest(
  'a node without its cable takes nothing over, and the status says so before that is needed',
  servedBy('alice', 'bob'),
  async (cluster) => {
    await cluster.settled('running', { on: 'alice' });
    await cluster.healthy();
    const bob = cluster.host('bob');
    await bob.cut('lan');
    const refusal = await cluster.event('node.refuses', { node: 'bob' });
    match(refusal.detail, /the link of eth0 is down/);
    const check = await cluster.product.cli(['status', '--check']);
    ok(check.code !== 0);
    match(check.stdout, /bob/);
    equal((await cluster.status()).groups.web?.owner, 'alice');

    const agent = cluster.product.agent(bob);
    await agent.stop('SIGTERM');
    await agent.start();
    await lasting(5_000, 'longer than a blocker takes to be reported');
    const { refusals } = (await cluster.status()).nodes.bob ?? {};
    equal(refusals?.length, 1);
    await bob.mend('lan');
    await cluster.healthy();
    await cluster.event('node.accepts', { node: 'bob' });
    const reported = (await cluster.events()).filter(
      ({ kind, node }) => /refuses|accepts/.test(kind) && node === 'bob',
    );
    deepEqual(
      reported.map(({ kind }) => kind),
      ['node.refuses', 'node.accepts'],
      'a restarted agent neither clears nor repeats the refusal',
    );
  },
);

clusterTest(
  'while no node has its cable, a document is refused for an error in it, and for nothing else',
  servedBy('alice', 'bob'),
  async (cluster) => {
    const hosts = cluster.names;
    await cluster.settled('running', { on: 'alice' });
    for (const name of hosts) await cluster.host(name).cut('lan');
    for (const name of hosts) await cluster.event('node.refuses', { node: name });
    const apply = async (address: string) => {
      const file = '/srv/change.yaml';
      await cluster.lab.arbiter.writeFile(file, documentOf(hosts, [`      - vip: ${address}`, resources.server]));
      return await cluster.product.cli(['apply', file, '--yes']);
    };
    const invalid = await apply('{ address: 192.0.2.50/24, interface: eht0 }');
    equal(invalid.code, 65);
    match(invalid.stderr, /there is no interface eht0.*did you mean `eth0`/);
    const corrected = await apply('192.0.2.50/24');
    equal(corrected.code, 0, corrected.stderr);
    match(
      corrected.stderr,
      /warning: web cannot start now on alice and bob: vip-192\.0\.2\.50: the link of eth0 is down/,
    );
    for (const name of hosts) await cluster.host(name).mend('lan');
    await cluster.settled('running');
    equal(cluster.observer.holders('192.0.2.50').length, 1);
  },
);

clusterTest(
  'an address on a bridge goes where a cable is, whatever guests the bridge has',
  { ...servedBy('alice', 'bob'), document: null },
  async (cluster) => {
    const hosts = cluster.names;
    for (const [name, own] of [
      ['alice', '192.0.2.11/24'],
      ['bob', '192.0.2.12/24'],
    ] as const)
      await ip(
        cluster.host(name),
        'link add br0 type bridge forward_delay 0',
        'link add tap0 type veth peer name guest0',
        'link set tap0 master br0 up',
        'link set guest0 up',
        'address flush dev eth0',
        'link set eth0 master br0',
        'link set br0 up',
        `address add ${own} dev br0`,
      );
    await cluster.product.apply(documentOf(hosts, [resources.vip, resources.server]));
    await cluster.settled('running', { on: 'alice' });
    await cluster.healthy();
    const web = await webClient(cluster);
    await cluster.host('alice').cut('lan');
    await until(() => web.lastAnswer?.text === 'bob', { deadlineMs, what: 'the web server on bob' });
    equal(pidsOf(cluster.host('alice'), 'nginx').length, 0);
    await web.stop();
  },
);
