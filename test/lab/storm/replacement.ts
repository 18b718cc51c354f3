/** The coordinator gets a backup restored, or is lost with its data and replaced at another port: by an empty one, or by its standby. */
import type { Random } from '../../sim/random.ts';
import { until } from '../tools/until.ts';
import { accepted, attempt, PENDING } from './commands.ts';
import { type Fault, startCoordinator } from './faults.ts';
import { type Field, isOn } from './field.ts';

const BACKUP = '/srv/lab.backup';
const STANDBY_DIR = '/srv/standby';
const TOKEN_FILE = '/run/adopt.token';

/** Kills the coordinator, and deletes its data. */
async function lose(field: Field): Promise<void> {
  const { lab, product } = field.cluster;
  await product.stopCoordinator('SIGKILL');
  const isDeleted = async () => (await lab.arbiter.exec(['rm', '-rf', product.dataDir])).code === 0;
  await until(isDeleted, { deadlineMs: 10_000, what: 'the coordinator’s data to be deleted' });
  field.replacements++;
}

function nextUrl({ cluster }: Field): URL {
  const url = new URL(cluster.product.url);
  url.port = String(Number(url.port) + 1);
  return url;
}

function serve({ cluster }: Field, url: URL, dataDir: string): string[] {
  return [cluster.product.binary, 'serve', '--listen', url.host, '--data', dataDir];
}

/** From now on the coordinator's unit listens at this URL, and operators use it. */
async function startAt(field: Field, url: URL): Promise<void> {
  const { product } = field.cluster;
  product.coordinator.argv = serve(field, url, product.dataDir);
  product.url = url.origin;
  await startCoordinator(field.cluster);
}

/** `holdfast coordinator adopt`, on one node after another until one gets through. */
async function adopt({ cluster, names }: Field, url: URL, dataDir: string, draw: Random): Promise<void> {
  const token = await cluster.lab.arbiter.readFile(`${dataDir}/admin.token`);
  const argv = [cluster.product.binary, 'coordinator', 'adopt', url.href, '--token-file', TOKEN_FILE, '--wait', '1s'];
  const isAdopted = async () => {
    const host = cluster.host(draw.pick(names));
    if (!isOn(host)) return false;
    await host.writeFile(TOKEN_FILE, token, 0o600);
    accepted(await host.exec(argv), PENDING);
    return true;
  };
  await until(isAdopted, { deadlineMs: 90_000, everyMs: 300, what: 'the new coordinator to adopt the cluster' });
}

export const replacements: readonly Fault[] = [
  {
    // the restored data lacks all changes since the backup
    kind: 'cluster-restore',
    on: 'coordinator',
    weight: 2,
    lasts: [0.5, 3],
    exclusive: true,
    begin: async (field) => {
      const { product } = field.cluster;
      await attempt(field, 'cluster', 'backup', BACKUP);
      return async () => {
        const argv = ['cluster', 'restore', BACKUP, '--confirm', product.cluster, '--wait', '0s'];
        accepted(await product.cli(argv), PENDING);
        field.replacements++;
      };
    },
  },
  {
    kind: 'coordinator-adopt',
    on: 'coordinator',
    weight: 2,
    lasts: [0.2, 3],
    exclusive: true,
    begin: async (field, draw) => {
      await lose(field);
      return async () => {
        const url = nextUrl(field);
        await startAt(field, url);
        await adopt(field, url, field.cluster.product.dataDir, draw);
      };
    },
  },
  {
    kind: 'standby-coordinator',
    on: 'coordinator',
    weight: 2,
    lasts: [0.2, 3],
    exclusive: true,
    begin: async (field, draw) => {
      const { cluster } = field;
      const { lab, product } = cluster;
      const url = nextUrl(field);
      await lab.arbiter.mustExec(['mkdir', '-m', '700', STANDBY_DIR]);
      await lab.arbiter.mustExec(['install', '-m600', '-t', STANDBY_DIR, `${product.dataDir}/admin.token`]);
      const argv = [...serve(field, url, STANDBY_DIR), '--standby-of', product.url];
      const standby = lab.arbiter.unit(`standby-${url.port}`, argv, { restart: 'no' });
      await standby.start();
      const isCaughtUp = async () => (await cluster.status()).standbys?.[0]?.behindMs === 0;
      await until(isCaughtUp, { deadlineMs: 60_000, everyMs: 200, what: 'the standby to catch up' });
      await lose(field);
      return async () => {
        await adopt(field, url, STANDBY_DIR, draw);
        // the other faults know the coordinator by its unit and its directory
        await standby.stop();
        await lab.arbiter.mustExec(['mv', '-T', STANDBY_DIR, product.dataDir]);
        await startAt(field, url);
      };
    },
  },
];
