/**
 * Galera by Debian's unchanged heartbeat:galera: every instance is promoted, and an address is on one of them.
 * Covers: docs/replicated.md node-agent/resources/ocf worker/decide/roles
 */
import { type Host, until, VIP } from '../../index.ts';
import { step } from '../steps.ts';
import { DEADLINE_MS, replicatedTest, Writer } from './replicated.ts';

const config = (host: Host) => `[mysqld]
bind-address = 0.0.0.0
skip-name-resolve
binlog_format = ROW
innodb_buffer_pool_size = 16M
innodb_log_file_size = 8M
wsrep_on = ON
wsrep_cluster_address = gcomm://192.0.2.11,192.0.2.12,192.0.2.13
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_provider_options = "gcache.size=8M"
wsrep_node_address = ${host.address('lan')}
`;

replicatedTest(
  'heartbeat:galera forms one cluster, and loses no acknowledged row',
  'Galera',
  async (cluster, document, t) => {
    const { product, lab } = cluster;
    for (const host of cluster.names.map((name) => cluster.host(name))) {
      await host.writeFile('/etc/mysql/galera.cnf', config(host));
      const options = [
        '--no-defaults',
        '--user=mysql',
        '--datadir=/srv/galera',
        '--innodb-log-file-size=8M',
        '--skip-test-db',
      ];
      await host.mustExec(['mariadb-install-db', ...options], { deadlineMs: DEADLINE_MS });
    }
    const onAll = async () => {
      const isServed = async () => {
        const nodes = Object.values((await cluster.status()).groups.galera?.everywhere?.nodes ?? {});
        return nodes.length === 3 && nodes.every(({ served }) => served);
      };
      await until(isServed, { deadlineMs: 2 * DEADLINE_MS, everyMs: 1_000, what: 'three promoted instances' }).catch(
        async (error) => {
          const log = await cluster.host('alice').readFile('/var/log/mysql/galera.log');
          throw new Error(`${String(error)}\n${log.slice(-4_000)}`, { cause: error });
        },
      );
      return cluster.host(await cluster.settled('running', { group: 'entry', deadlineMs: DEADLINE_MS }));
    };
    await product.apply(document);
    const first = await onAll();
    const setUp =
      'CREATE DATABASE lab; CREATE TABLE lab.written (n INT PRIMARY KEY); CREATE USER lab; GRANT ALL ON lab.* TO lab';
    await first.mustExec(['mariadb', '--no-defaults', '-e', setUp]);
    const client = `mariadb --no-defaults -BN -h ${VIP} -u lab lab -e`;
    const writer = await Writer.start(cluster, `${client} "INSERT INTO written VALUES ($row)"`);
    const rows = () => lab.client.mustExec(['sh', '-c', `${client} 'SET wsrep_sync_wait = 1; SELECT n FROM written'`]);

    await step(t, 'the node with the address loses power, and joins again', async (t) => {
      await writer.through(t, () => first.powerCut());
      await first.boot();
      await onAll();
      await writer.assertNoneLost(rows);
    });

    await step(t, 'all nodes lose power: the one with the newest data begins the cluster anew', async () => {
      const hosts = cluster.names.map((name) => cluster.host(name));
      await Promise.all(hosts.map((host) => host.powerCut()));
      for (const host of hosts) await host.boot();
      await writer.writes(3 * DEADLINE_MS);
      await onAll();
      await writer.assertNoneLost(rows);
    });
  },
);
