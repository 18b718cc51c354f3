/**
 * A DNS pair, probed with a real query by a script of the nodes' policy.
 * Covers: docs/recipes.md node-agent/conditions node-agent/policy worker/decide/placement/needs
 */
import { equal, match } from 'node:assert/strict';
import { type Host, signalAll, until, VIP } from '../../index.ts';
import { pidsOf, step } from '../steps.ts';
import { addressOn, playExample, unmet } from './example.ts';

/** Each node has the zone in a file. The forwarder does not exist, so unknown names give SERVFAIL. */
const zone = (known: boolean) => `server:
  ${known ? 'local-data: "health.example.org. A 192.0.2.80"' : ''}
  module-config: "iterator"
forward-zone:
  name: "."
  forward-addr: 127.0.0.1@5353
`;

async function unbound(host: Host): Promise<void> {
  // its package asks the network for the trust anchor
  await host.mustExec(['rm', '-f', '/etc/unbound/unbound.conf.d/root-auto-trust-anchor-file.conf']);
  await knows(host, true);
}

async function knows(host: Host, known: boolean): Promise<void> {
  await host.writeFile('/etc/unbound/unbound.conf.d/zone.conf', zone(known));
}

playExample(
  'a DNS pair: the address follows a server that resolves, and answers come from that address',
  { example: 'DNS pair', setUp: unbound },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    /** dig rejects an answer from any address but the one queried. */
    const answered = async () => {
      const query = ['dig', '+short', '+time=1', '+tries=1', `@${VIP}`, 'health.example.org'];
      const resolves = async () => (await cluster.lab.client.exec(query)).stdout.trim() === '192.0.2.80';
      await until(resolves, { deadlineMs: 10_000, what: 'an answer from the address' });
    };
    await addressOn(cluster, VIP, 'alice');
    await cluster.healthy('dns');
    await answered();

    await step(t, 'the server hangs, which systemd does not detect', async () => {
      signalAll(pidsOf(alice, 'unbound'), 'SIGSTOP');
      await addressOn(cluster, VIP, 'bob');
      match(await unmet(cluster, 'dns', 'alice'), /script resolves/);
      await answered();
      signalAll(pidsOf(alice, 'unbound'), 'SIGCONT');
      await cluster.healthy('dns');
    });

    await step(t, 'the server answers SERVFAIL', async () => {
      await knows(bob, false);
      await bob.mustExec(['systemctl', 'restart', 'unbound']);
      match(await bob.mustExec(['dig', '+time=1', '+tries=1', '@127.0.0.1', 'health.example.org']), /SERVFAIL/);
      await addressOn(cluster, VIP, 'alice');
      await answered();
      equal(await cluster.settled('running', { group: 'dns' }), 'alice');
    });
  },
);
