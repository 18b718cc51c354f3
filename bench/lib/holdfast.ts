import { Cluster, documentOf, resources, until } from '../../test/lab/index.ts';
import { installNodeOnImage, quickPackage } from '../../test/lab/product/packaged-node.ts';
import { workloadImage } from '../../test/lab/workloads/index.ts';
import { installContainer, webContainer } from './container.ts';
import { progress } from './record.ts';
import type { Stack } from './stack.ts';

/**
 * Holdfast with its coordinator on a machine of its own, one group: the address and nginx by its OCF agent; or the address alone, while nginx runs on every
 * node, as with keepalived.
 */
export async function startHoldfast(
  name: string,
  names: readonly string[],
  lease: 'auto' | 'default' | 'fast' | 'lan',
  moves: 'all' | 'address' = 'all',
): Promise<Stack & { readonly cluster: Cluster }> {
  const document = documentOf(names, moves === 'all' ? [resources.vip, resources.nginx] : [resources.vip], { lease });
  const cluster = await Cluster.start({ hosts: names, document });
  if (moves === 'address')
    for (const host of cluster.lab.hosts.values())
      await host.unit('nginx', ['nginx', '-g', 'daemon off;'], { enabled: true }).start();
  return stackOf(name, names, cluster, moves === 'all');
}

/** Holdfast's packaged units with the default lease, and one group: the address and a Docker container. */
export async function startHoldfastWithContainer(name: string, names: readonly string[]): Promise<Stack> {
  const image = await workloadImage(12);
  const cluster = await Cluster.start({ hosts: [], spare: names, init: 'systemd', image, document: null, pollMs: 300 });
  try {
    const deb = await quickPackage(cluster.lab.dir);
    for (const host of cluster.lab.hosts.values()) {
      await installContainer(host);
      await installNodeOnImage(host, deb, cluster.product, ['vip=192.0.2.0/24', webContainer.rule]);
    }
    await cluster.product.apply(documentOf(names, [resources.vip, `      - container: ${webContainer.name}`]));
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return stackOf(name, names, cluster, true);
}

function stackOf(
  name: string,
  names: readonly string[],
  cluster: Cluster,
  watchesService: boolean,
): Stack & { readonly cluster: Cluster } {
  const { lab, observer, product } = cluster;
  return {
    name,
    names,
    lab,
    observer,
    cluster,
    watchesService,
    async healthy() {
      await cluster.healthy('web', 60_000, names.length);
      const isMeasured = async () => (await cluster.status()).autoLease?.cause.by !== 'measuring';
      await until(isMeasured, { deadlineMs: 30_000, what: 'the first choice of `lease: auto`' });
      const { autoLease } = await cluster.status();
      if (autoLease !== undefined) progress(`${name}: lease ${autoLease.leaseMs} ms (${autoLease.cause.by})`);
    },
    async move(_from, to) {
      await product.mustCli(['move', 'web', '--to', to, '--wait', '30s']);
    },
    async tidy() {
      await product.mustCli(['group', 'cleanup', 'web']);
    },
    async coldStart() {
      const coordinator = async () => {
        await lab.arbiter.boot();
        await product.startCoordinator();
      };
      await Promise.all([coordinator(), ...[...lab.hosts.values()].map((host) => host.boot())]);
    },
    async ownStarts() {
      const group = (await cluster.status()).groups.web;
      return Object.fromEntries((group?.resources ?? []).map(({ id, startMs }) => [id, startMs ?? 0]));
    },
    close: () => cluster.close(),
  };
}
