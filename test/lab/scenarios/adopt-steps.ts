/** Shared steps for tests that replace the coordinator. */
import { deepEqual } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { assertNeverTwo, type Cluster, type Host, monotonicMs, until, VIP } from '../index.ts';
import { names, stateDir, webClient } from './steps.ts';

export const document = `cluster: lab
nodes: [${names.join(', ')}]
groups:
  web:
    on: [alice, bob, carol]
    resources:
      - vip: ${VIP}/24
      - ocf: { agent: "holdfast-test:server" }
  mail:
    on: [bob, carol]
    resources:
      - vip: 192.0.2.99/24
`;
export const replaced = {
  document,
  services: ['server'],
  spare: ['dave'],
  timeoutMs: 240_000,
  check: assertNeverTwo,
} as const;

/** A coordinator with an empty data directory, on dave. @returns its URL; its token is in `tokenFile` on every machine. */
export async function freshCoordinator({ lab, product }: Cluster): Promise<string> {
  const dave = lab.host('dave');
  const ready: string[] = [];
  const listen = `${dave.address('uplink')}:8443`;
  const argv = [product.binary, 'serve', '--listen', listen, '--data', '/srv/fresh'];
  await dave.unit('holdfast-coordinator', argv, { restart: 'no', onLine: (line) => ready.push(line) }).start();
  await until(() => ready.length > 0, { deadlineMs: 20_000, what: 'the new coordinator to be ready' });
  const token = await dave.readFile('/srv/fresh/admin.token');
  for (const machine of [lab.arbiter, ...names.map((name) => lab.host(name))])
    await machine.writeFile(tokenFile, token, 0o600);
  return `http://${listen}/`;
}

export const tokenFile = '/run/fresh.token';

/** `holdfast coordinator adopt` on a node. */
export async function adopt({ product }: Cluster, on: Host, url: string, wait = '40s') {
  const argv = [product.binary, 'coordinator', 'adopt', url, '--token-file', tokenFile, '--wait', wait];
  return await on.exec(argv, { env: { NO_COLOR: '1' }, deadlineMs: 90_000 });
}

/** Kills the coordinator and wipes its disk. */
export async function lose({ lab, product }: Cluster): Promise<void> {
  await product.stopCoordinator('SIGKILL');
  await lab.arbiter.mustExec(['rm', '-rf', product.dataDir]);
}

/** Points the operator's CLI at this coordinator. */
export async function useCoordinator({ lab, product }: Cluster, url: string): Promise<void> {
  await lab.arbiter.mustExec(['mkdir', '-p', product.dataDir]);
  await lab.arbiter.mustExec(['cp', '-p', tokenFile, `${product.dataDir}/admin.token`]);
  product.url = url;
}

export async function waitForRecoverySnapshots(cluster: Cluster): Promise<void> {
  const { lab } = cluster;
  // a change reaches a recovery snapshot with the next report; until then all nodes agree on the old version
  const sinceMs = monotonicMs();
  for (const name of names) await cluster.heard(name, sinceMs);
  const has = async () => {
    const kept = await Promise.all(
      names.map((name) =>
        lab
          .host(name)
          .readFile(`${stateDir}/spare.json`)
          .catch(() => ''),
      ),
    );
    const versions = kept.map((text) => (JSON.parse(text || '{}') as { version?: string }).version);
    return versions[0] !== undefined && new Set(versions).size === 1;
  };
  await until(has, { deadlineMs: 20_000, what: 'all nodes to store the same recovery snapshot' });
}

export const urlOf = async (host: Host) =>
  (JSON.parse(await host.readFile(`${stateDir}/node.json`)) as { url: string }).url;

export async function unnoticed(cluster: Cluster, t: TestContext, body: () => Promise<void>): Promise<void> {
  const client = await webClient(cluster);
  const sinceMs = monotonicMs();
  await body();
  await client.nextAnswer(5_000);
  const { unanswered, downtimeMs, pauseMs } = client.missed(sinceMs);
  const took = ((monotonicMs() - sinceMs) / 1_000).toFixed(0);
  t.diagnostic(
    `${took} s: ${unanswered} unanswered, ${downtimeMs.toFixed(0)} ms of downtime, longest pause ${pauseMs.toFixed(0)} ms`,
  );
  deepEqual(client.failures.filter(({ sentMs }) => sentMs >= sinceMs).slice(0, 3), []);
  await client.stop();
}
