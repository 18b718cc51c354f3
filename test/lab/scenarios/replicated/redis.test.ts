/**
 * Redis by Debian's unchanged heartbeat:redis. Its replication is asynchronous, so only a planned move has to keep every acknowledged write.
 * Covers: docs/replicated.md node-agent/resources/ocf worker/decide/roles
 */
import { deepEqual } from 'node:assert/strict';
import { type Host, signalAll, until, VIP } from '../../index.ts';
import { pidsOf, step } from '../steps.ts';
import { DEADLINE_MS, primaryOn, replicatedTest, Writer } from './replicated.ts';

const CONFIG = 'protected-mode no\ndir /srv/redis\nrepl-diskless-sync-delay 0\n';

async function follows(host: Host, primary: Host): Promise<void> {
  const isUp = async () => {
    const { stdout } = await host.exec(['redis-cli', 'info', 'replication']);
    return stdout.includes(`master_host:${primary.name}`) && stdout.includes('master_link_status:up');
  };
  await until(isUp, { deadlineMs: DEADLINE_MS, everyMs: 300, what: `${host.name} to follow ${primary.name}` });
}

replicatedTest(
  'heartbeat:redis has one primary, which the other node follows',
  'Redis',
  async (cluster, document, t) => {
    const { product, lab } = cluster;
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    for (const host of [alice, bob]) {
      await host.mustExec(['sh', '-c', 'id redis || useradd --system redis; install -d -o redis /srv/redis']);
      await host.writeFile('/etc/redis/redis.conf', CONFIG);
    }
    await product.apply(document);
    const first = cluster.host(await cluster.settled('running', { group: 'primary', deadlineMs: DEADLINE_MS }));
    const second = first === alice ? bob : alice;
    await follows(second, first);
    const writer = await Writer.start(cluster, `redis-cli -e -h ${VIP} rpush written $row >/dev/null`);
    const rows = () => lab.client.mustExec(['redis-cli', '-h', VIP, 'lrange', 'written', '0', '-1']);

    await step(t, 'after a move the old primary follows the new one', async (t) => {
      await primaryOn(cluster, first.name, 2);
      await writer.through(t, () =>
        product.mustCli(['move', 'primary', '--to', second.name], { deadlineMs: DEADLINE_MS }),
      );
      await follows(first, second);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'a primary that crashes is not promoted again with its old data', async (t) => {
      await primaryOn(cluster, second.name, 2);
      const [early] = writer.rows;
      await writer.through(t, async () => {
        signalAll(pidsOf(second, 'redis-server'), 'SIGKILL');
        await primaryOn(cluster, first.name);
      });
      await follows(second, first);
      deepEqual(Number((await rows()).split('\n')[0]), early);
      await product.mustCli(['group', 'cleanup', 'primary']);
    });

    await step(t, 'a primary that is promoted by hand is stopped, and follows again', async () => {
      await second.mustExec(['redis-cli', 'replicaof', 'no', 'one']);
      await cluster.event('resource.stopped-without-lease', { node: second.name }, DEADLINE_MS);
      await follows(second, first);
    });

    await step(t, 'the primary loses power, and comes back as a replica', async (t) => {
      await primaryOn(cluster, first.name, 2);
      await writer.through(t, async () => {
        await first.powerCut();
        await primaryOn(cluster, second.name);
      });
      await first.boot();
      await follows(first, second);
    });
  },
);
