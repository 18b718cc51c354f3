/** The container of bench:failover: a web server under Debian 12's Docker, created once on every node. */
import type { Host } from '../../test/lab/index.ts';
import { container, prepareRuntimes } from '../../test/lab/workloads/index.ts';

export const webContainer = container('docker', 'shop', 80);

export async function installContainer(host: Host): Promise<void> {
  await prepareRuntimes(host, ['docker']);
  await webContainer.define(host);
}
