/** Three nodes with an address, nginx and synchronous PostgreSQL, which reboot while a client writes. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { type Cluster, type Host, VIP } from '../../index.ts';
import { type Firmware, SSH_PACKAGES, withReboots } from '../../product/reboots.ts';
import { step } from '../steps.ts';
import { copy, create, createForPgsqlms, prepare, rowsIn, SYNCHRONOUS, start, stop, writerOf } from './postgres.ts';
import { eventually, holdfast, hostsOf, move, replicatedTest, runningOwner, withDefaultLease } from './replicated.ts';

const deadlineMs = 400_000;
/** Two planned moves differ by up to a standby’s reconnect interval (5 s) plus the monitor interval (2 s). */
const SPREAD_MS = 7_000;

export const PATCH = 'echo patched >>/srv/patches && reboot';

export const roll = ({ product }: Cluster, options: readonly string[] = [], command = PATCH) =>
  product.cli(['node', 'roll', '--reboot', '--yes', ...options, '--', 'ssh', '{node}', command], { deadlineMs });

/** As from cron: without a token, and with a short PATH. */
export const rebootItself = ({ product }: Cluster, host: Host, ...options: string[]) =>
  host.exec([product.binary, 'node', 'reboot', ...options], { deadlineMs, env: { PATH: '/usr/bin:/bin' } });

export const slotIsFree = (cluster: Cluster) =>
  eventually('the slot to be free', async () => (await cluster.status()).slot === undefined);

export async function allInSync(cluster: Cluster): Promise<void> {
  for (const node of cluster.names) await holdfast(cluster, 'node', 'ready', node, '--wait');
}

interface Rolling {
  readonly cluster: Cluster;
  readonly firmware: Firmware;
  /** A step that loses no write, pauses no longer than a planned move, and ends with everything served. */
  readonly served: (name: string, body: (primary: Host, standbys: [Host, Host]) => Promise<void>) => Promise<void>;
}

async function createDatabases(cluster: Cluster, agent: 'pgsql' | 'pgsqlms'): Promise<void> {
  const alice = cluster.host('alice');
  if (agent === 'pgsqlms') {
    for (const host of await createForPgsqlms(cluster, alice, SYNCHRONOUS)) await start(host);
    return;
  }
  for (const host of hostsOf(cluster)) await prepare(host);
  await create(alice);
  for (const host of hostsOf(cluster).slice(1)) await copy(host, alice);
  await stop(alice);
}

export function rollTest(name: string, agent: 'pgsql' | 'pgsqlms', body: (rolling: Rolling) => Promise<void>): void {
  const edit = (document: string) =>
    `${withDefaultLease(document)}      - service: nginx\n`
      .replace('[alice, bob]', '[alice, bob, carol]')
      .replace('alice bob', 'alice bob carol');
  const more = {
    init: 'systemd',
    services: ['nginx'],
    packages: SSH_PACKAGES,
    allow: ['service=nginx.service'],
  } as const;
  const run = async (cluster: Cluster, document: string, t: TestContext) => {
    await using firmware = await withReboots(cluster);
    await createDatabases(cluster, agent);
    await cluster.product.apply(document);
    await runningOwner(cluster);
    await allInSync(cluster);
    const writer = await writerOf(cluster);
    const next = await eventually('a successor', async () => {
      const { owner, candidates } = await cluster.why('primary');
      return candidates.find(({ node, eligible }) => eligible && node !== owner)?.node;
    });
    const moveMs = await writer.through(t, () => move(cluster, cluster.host(next)));
    await allInSync(cluster);
    const served: Rolling['served'] = (name, act) =>
      step(t, name, async (t) => {
        const primary = await runningOwner(cluster);
        const standbys = hostsOf(cluster).filter((host) => host !== primary) as [Host, Host];
        firmware.boots.length = 0;
        const pauseMs = await writer.through(t, () => act(primary, standbys));
        ok(pauseMs <= moveMs + SPREAD_MS, `no writes for ${pauseMs} ms; a planned move took ${moveMs} ms`);
        await writer.assertNoneLost(rowsIn(cluster));
        equal((await cluster.lab.client.exec(['bash', '-c', `: </dev/tcp/${VIP}/80`])).code, 0, 'nginx answers');
      });
    await body({ cluster, firmware, served });
    deepEqual(
      (await cluster.events()).filter(({ kind }) => kind === 'group.lease-expired'),
      [],
    );
  };
  replicatedTest(name, `PostgreSQL with ${agent}`, run, { edit, more });
}
