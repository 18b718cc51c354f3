/** Redis on the hosts, with its default settings. */
import { type Cluster, type Host, VIP } from '../../index.ts';
import { eventually, hostsOf, primaryOn, runningOwner, Writer } from './replicated.ts';

export const configure = (host: Host, settings = '') =>
  host.writeFile('/etc/redis/redis.conf', `protected-mode no\ndir /srv/redis\n${settings}`);

/** Applies the document to new databases. @returns the primary, and the first of the other hosts. */
export async function install(cluster: Cluster, document: string, settings = ''): Promise<[Host, Host]> {
  for (const host of hostsOf(cluster)) {
    await host.mustExec(['sh', '-c', 'id redis || useradd --system redis; install -d -o redis /srv/redis']);
    await configure(host, settings);
  }
  await cluster.product.apply(document);
  return await pairOf(cluster);
}

/** As `install`, and waits until the replica replicates. */
export async function start(cluster: Cluster, document: string, settings = ''): Promise<[Host, Host]> {
  const [primary, replica] = await install(cluster, document, settings);
  await replicates(cluster, replica, primary);
  return [primary, replica];
}

/** Waits for a primary. @returns it, and the other one of alice and bob. */
export async function pairOf(cluster: Cluster): Promise<[Host, Host]> {
  const primary = await runningOwner(cluster);
  return [primary, cluster.host(primary.name === 'alice' ? 'bob' : 'alice')];
}

/** True if the server itself reports a link to this primary. */
export async function isLinked(replica: Host, primary: Host): Promise<boolean> {
  const { stdout } = await replica.exec(['redis-cli', 'info', 'replication']);
  return stdout.includes(`master_host:${primary.name}`) && stdout.includes('master_link_status:up');
}

/** Waits until the replica has its link, and the coordinator knows it. */
export async function replicates(cluster: Cluster, replica: Host, primary: Host): Promise<void> {
  await eventually(`${replica.name} to replicate from ${primary.name}`, () => isLinked(replica, primary));
  await primaryOn(cluster, primary.name);
  await eventually(`status to show that ${replica.name} replicates`, async () => {
    const instance = (await cluster.status()).groups.redis?.everywhere?.nodes[replica.name];
    return instance?.state === 'running' && instance.replication?.state === 'replicating';
  });
}

export const writerOf = (cluster: Cluster, pauseMs?: number) =>
  Writer.start(cluster, `redis-cli -e -h ${VIP} rpush written $row >/dev/null`, pauseMs);

export const rowsIn =
  ({ lab }: Cluster, address = VIP) =>
  () =>
    lab.client.mustExec(['redis-cli', '-h', address, 'lrange', 'written', '0', '-1']);

export const lengthOn = async (host: Host) => Number(await host.mustExec(['redis-cli', 'llen', 'written']));

/** Appends 100 rows. @returns the length of the list. */
export const append = async ({ lab }: Cluster) =>
  Number(await lab.client.mustExec(['sh', '-c', `redis-cli -e -h ${VIP} rpush written $(seq 100)`]));
