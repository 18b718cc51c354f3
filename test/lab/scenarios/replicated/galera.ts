/** Galera on three hosts, with its default settings. */
import { type Cluster, type Host, VIP } from '../../index.ts';
import { DEADLINE_MS, eventually, hostsOf, runningOwner, Writer } from './replicated.ts';

const config = (host: Host) => `[mysqld]
bind-address = 0.0.0.0
skip-name-resolve
binlog_format = ROW
wsrep_on = ON
wsrep_cluster_address = gcomm://192.0.2.11,192.0.2.12,192.0.2.13
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_node_address = ${host.address('lan')}
`;

const INSTALL = 'mariadb-install-db --no-defaults --user=mysql --datadir=/srv/galera --skip-test-db'.split(' ');
const SCHEMA =
  'CREATE DATABASE lab; CREATE TABLE lab.written (n INT PRIMARY KEY); CREATE USER lab; GRANT ALL ON lab.* TO lab';

/** Applies the document to new databases, and creates the table of the writer. @returns the host with the address. */
export async function start(cluster: Cluster, document: string): Promise<Host> {
  for (const host of hostsOf(cluster)) {
    await host.writeFile('/etc/mysql/galera.cnf', config(host));
    await host.mustExec(INSTALL, { deadlineMs: DEADLINE_MS });
  }
  await cluster.product.apply(document);
  const owner = await servedBy(cluster, 3);
  await owner.mustExec(['mariadb', '--no-defaults', '-e', SCHEMA]);
  return owner;
}

/** Waits until `count` instances accept writes. @returns the host with the address. */
export async function servedBy(cluster: Cluster, count: number): Promise<Host> {
  const isServed = async () => {
    const nodes = Object.values((await cluster.status()).groups.galera?.everywhere?.nodes ?? {});
    return nodes.filter(({ served }) => served).length === count;
  };
  await eventually(`${count} promoted instances`, isServed, 2 * DEADLINE_MS).catch(async (error) => {
    const log = await cluster.host('alice').readFile('/var/log/mysql/galera.log').catch(String);
    throw new Error(`${String(error)}\n${log.slice(-4_000)}`, { cause: error });
  });
  return await runningOwner(cluster, 'entry');
}

const client = (address: string) => `mariadb --no-defaults -BN -h ${address} -u lab lab -e`;

export const writerOf = (cluster: Cluster) =>
  Writer.start(cluster, `${client(VIP)} "INSERT INTO written VALUES ($row)"`);

export const rowsIn =
  ({ lab }: Cluster, address = VIP) =>
  () =>
    lab.client.mustExec(['sh', '-c', `${client(address)} 'SET wsrep_sync_wait = 1; SELECT n FROM written'`]);
