/**
 * The four promotable agents as Debian 13 ships them, one short scenario each. The databases are those of this machine's Debian.
 * Covers: docs/replicated.md node-agent/resources/ocf worker/decide/roles
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { debian13Agents } from '../../hosts/ocf-agents.ts';
import { type Cluster, type Host, until, VIP } from '../../index.ts';
import { step } from '../steps.ts';
import { asPostgres, copy, create, DATA, prepare, primariesOf, rowsIn, stop, writerOf } from './postgres.ts';
import { DEADLINE_MS, primaryOn, replicatedTest, Writer } from './replicated.ts';

const agents = await debian13Agents();

const hostsOf = (cluster: Cluster) => cluster.names.map((name) => cluster.host(name));

const move = ({ product }: Cluster, to: Host) =>
  product.mustCli(['move', 'primary', '--to', to.name], { deadlineMs: DEADLINE_MS });

replicatedTest(
  'heartbeat:pgsql of Debian 13 loses no acknowledged row',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const library = await alice.readFile('/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs');
    ok(/crm_attribute -p \S*OCF_RESOURCE_INSTANCE/.test(library), 'the host has resource-agents 4.13 or later');
    for (const host of [alice, bob]) await prepare(host);
    await create(alice);
    await copy(bob, alice);
    await stop(alice);
    const primaries = await primariesOf(cluster);
    await cluster.product.apply(document);
    await primaryOn(cluster, 'alice', 2);
    const writer = await writerOf(cluster);

    await step(t, 'after a move the old primary is the standby', async (t) => {
      await writer.through(t, () => move(cluster, bob));
      await primaryOn(cluster, 'bob', 2);
    });

    await step(t, 'the primary loses power', async (t) => {
      await writer.through(t, async () => {
        await bob.powerCut();
        await primaryOn(cluster, 'alice');
      });
    });

    await writer.assertNoneLost(rowsIn(cluster));
    deepEqual(primaries, ['alice', 'bob', 'alice']);
  },
  { agents },
);

/** Before a promotion pgsqlms writes the names of all nodes into one attribute. */
const DOMAIN = 'postgres.production.frankfurt01.shop.example';
const LONG_NAMES = { alice: `alice.${DOMAIN}`, bob: `bob.${DOMAIN}`, carol: `carol.${DOMAIN}` };

replicatedTest(
  'pgsqlms of Debian 13 loses no acknowledged row, on hosts with long names',
  'PostgreSQL with pgsqlms',
  async (cluster, document, t) => {
    const alice = cluster.host(LONG_NAMES.alice);
    const [bob, carol] = [cluster.host(LONG_NAMES.bob), cluster.host(LONG_NAMES.carol)];
    for (const host of hostsOf(cluster)) await prepare(host);
    await create(alice, "synchronous_standby_names = 'ANY 1 (*)'\nunix_socket_directories = '/tmp'\n");
    for (const host of [bob, carol]) {
      await copy(host, alice);
      await asPostgres(host, `touch ${DATA}/standby.signal`);
    }
    await stop(alice);
    for (const host of hostsOf(cluster)) {
      const setting = `primary_conninfo = 'host=${VIP} application_name=${host.name}'`;
      await asPostgres(host, `echo "${setting}" >> ${DATA}/postgresql.conf`);
    }
    const primaries = await primariesOf(cluster);
    await cluster.product.apply(document);
    await primaryOn(cluster, alice.name, 3);
    const writer = await writerOf(cluster);

    await step(t, 'after a move the old primary is a standby', async (t) => {
      await writer.through(t, () => move(cluster, bob));
      await primaryOn(cluster, bob.name, 3);
    });

    await step(t, 'the primary loses power', (t) => writer.through(t, () => bob.powerCut()));

    await writer.assertNoneLost(rowsIn(cluster));
    const successor = await cluster.settled('running', { group: 'primary', deadlineMs: DEADLINE_MS });
    deepEqual(primaries, [alice.name, bob.name, successor]);
  },
  { agents, names: LONG_NAMES },
);

replicatedTest(
  'heartbeat:redis of Debian 13 keeps every write in a move, and fails over',
  'Redis',
  async (cluster, document, t) => {
    for (const host of hostsOf(cluster)) {
      await host.mustExec(['sh', '-c', 'id redis || useradd --system redis; install -d -o redis /srv/redis']);
      await host.writeFile('/etc/redis/redis.conf', 'protected-mode no\ndir /srv/redis\nrepl-diskless-sync-delay 0\n');
    }
    const replicates = async (replica: Host, primary: Host) => {
      const isUp = async () => {
        const { stdout } = await replica.exec(['redis-cli', 'info', 'replication']);
        return stdout.includes(`master_host:${primary.name}`) && stdout.includes('master_link_status:up');
      };
      await until(isUp, {
        deadlineMs: DEADLINE_MS,
        everyMs: 300,
        what: `${replica.name} to replicate ${primary.name}`,
      });
      await primaryOn(cluster, primary.name, 2);
    };
    await cluster.product.apply(document);
    const first = cluster.host(await cluster.settled('running', { group: 'primary', deadlineMs: DEADLINE_MS }));
    const second = cluster.host(first.name === 'alice' ? 'bob' : 'alice');
    await replicates(second, first);
    const writer = await Writer.start(cluster, `redis-cli -e -h ${VIP} rpush written $row >/dev/null`);
    const rows = () => cluster.lab.client.mustExec(['redis-cli', '-h', VIP, 'lrange', 'written', '0', '-1']);

    await step(t, 'after a move the old primary is the replica', async (t) => {
      await writer.through(t, () => move(cluster, second));
      await replicates(first, second);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'the primary loses power', async (t) => {
      await writer.through(t, async () => {
        await second.powerCut();
        await primaryOn(cluster, first.name);
      });
      // replication is asynchronous, so the last rows may be lost
      equal(Number((await rows()).split('\n')[0]), writer.rows[0]);
    });
  },
  { agents },
);

const galeraConfig = (host: Host) => `[mysqld]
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
  'heartbeat:galera of Debian 13 loses no acknowledged row',
  'Galera',
  async (cluster, document, t) => {
    for (const host of hostsOf(cluster)) {
      await host.writeFile('/etc/mysql/galera.cnf', galeraConfig(host));
      const options = '--no-defaults --user=mysql --datadir=/srv/galera --innodb-log-file-size=8M --skip-test-db';
      await host.mustExec(['mariadb-install-db', ...options.split(' ')], { deadlineMs: DEADLINE_MS });
    }
    const allPromoted = async () => {
      const isServed = async () => {
        const nodes = Object.values((await cluster.status()).groups.galera?.everywhere?.nodes ?? {});
        return nodes.length === 3 && nodes.every(({ served }) => served);
      };
      await until(isServed, { deadlineMs: 2 * DEADLINE_MS, everyMs: 1_000, what: 'three promoted instances' });
    };
    await cluster.product.apply(document);
    await allPromoted();
    const owner = cluster.host(await cluster.settled('running', { group: 'entry', deadlineMs: DEADLINE_MS }));
    const setUp =
      'CREATE DATABASE lab; CREATE TABLE lab.written (n INT PRIMARY KEY); CREATE USER lab; GRANT ALL ON lab.* TO lab';
    await owner.mustExec(['mariadb', '--no-defaults', '-e', setUp]);
    const clientOf = (address: string) => `mariadb --no-defaults -BN -h ${address} -u lab lab -e`;
    const writer = await Writer.start(cluster, `${clientOf(VIP)} "INSERT INTO written VALUES ($row)"`);
    const rowsAt = (address: string) => () =>
      cluster.lab.client.mustExec([
        'sh',
        '-c',
        `${clientOf(address)} 'SET wsrep_sync_wait = 1; SELECT n FROM written'`,
      ]);

    await step(t, 'the node with the address loses power', async (t) => {
      await writer.through(t, () => owner.powerCut());
      await writer.assertNoneLost(rowsAt(VIP));
    });

    await step(t, 'the node rejoins, and has every row', async () => {
      await owner.boot();
      await allPromoted();
      await writer.assertNoneLost(rowsAt(owner.address('lan')));
    });
  },
  { agents },
);
