/**
 * An address that follows Patroni's leader: PostgreSQL, Patroni and etcd, and a client that writes through the address all the time.
 * Covers: docs/recipes.md node-agent/conditions worker/decide/placement/needs
 */
import { deepEqual, match } from 'node:assert/strict';
import { type Cluster, type Host, monotonicMs, until, VIP } from '../../index.ts';
import { statusCheck, step } from '../steps.ts';
import { addressOn, playExample, unmet } from './example.ts';

const ETCD = '198.51.100.1:2379';

/** 20 s is the shortest `ttl`. Standbys are synchronous, so that no acknowledged row may be missing later. */
const config = (host: Host) => `scope: shop
name: ${host.name}
etcd3: { host: "${ETCD}" }
restapi: { listen: "0.0.0.0:8008", connect_address: "${host.address('lan')}:8008" }
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 3
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      parameters: { fsync: "off", shared_buffers: 16MB, max_connections: 30 }
  initdb: [{ encoding: UTF8 }, no-sync]
  pg_hba: ["local all all trust", "host all all 0.0.0.0/0 trust", "host replication all 0.0.0.0/0 trust"]
postgresql:
  listen: "0.0.0.0:5432"
  connect_address: "${host.address('lan')}:5432"
  data_dir: /srv/postgresql/data
  bin_dir: BIN
  authentication:
    superuser: { username: postgres, password: lab }
    replication: { username: replicator, password: lab }
    rewind: { username: rewind, password: lab }
`;

/** True if this endpoint of the node's Patroni REST API succeeds. */
async function patroni(host: Host, endpoint: string): Promise<boolean> {
  const result = await host.exec(['curl', '-sf', '-m', '1', '-o', '/dev/null', `http://127.0.0.1:8008/${endpoint}`]);
  return result.code === 0;
}

async function is(host: Host, role: 'primary' | 'synchronous', deadlineMs = 60_000): Promise<void> {
  await until(async () => await patroni(host, role), { deadlineMs, everyMs: 100, what: `${host.name} to be ${role}` });
}

async function start(host: Host): Promise<void> {
  await host.mustExec(['install', '-d', '-o', 'postgres', '/run/postgresql']);
  await host.mustExec(['systemctl', 'start', 'patroni']);
}

async function install(host: Host, cluster: Cluster): Promise<void> {
  const programs = (await host.mustExec(['sh', '-c', 'dirname /usr/lib/postgresql/*/bin/postgres'])).trim();
  await host.writeFile('/etc/patroni/config.yml', config(host).replace('BIN', programs));
  await host.mustExec(['install', '-d', '-o', 'postgres', '/srv/postgresql', '/var/lib/postgresql']);
  await start(host);
  // the first becomes the leader
  await is(host, host === cluster.host('alice') ? 'primary' : 'synchronous');
}

async function etcd({ lab: { arbiter } }: Cluster): Promise<void> {
  const url = `http://${ETCD}`;
  const options = ['--data-dir', '/srv/etcd', '--listen-client-urls', url, '--advertise-client-urls', url];
  await arbiter.spawn(['etcd', ...options]);
  const up = async () => (await arbiter.exec(['curl', '-sf', `${url}/health`])).code === 0;
  await until(up, { deadlineMs: 20_000, everyMs: 100, what: 'etcd' });
}

/** Inserts numbered rows through the address, each by a connection of its own. */
class Writer {
  readonly acknowledged: { readonly row: number; readonly atMs: number }[] = [];

  static async start({ lab }: Cluster): Promise<Writer> {
    const writer = new Writer();
    const insert = `psql -qtA -h ${VIP} -U postgres -c "INSERT INTO written VALUES ($row)"`;
    const loop = `row=0; while row=$((row + 1)); do timeout 2 ${insert} && echo $row; sleep 0.05; done`;
    await lab.client.spawn(['bash', '-c', loop], {
      env: { PGCONNECT_TIMEOUT: '1' },
      onLine: (line) => writer.acknowledged.push({ row: Number(line), atMs: monotonicMs() }),
    });
    return writer;
  }

  /** Waits until something is written again. */
  async writes(sinceMs = monotonicMs()): Promise<void> {
    const written = () => (this.acknowledged.at(-1)?.atMs ?? 0) > sinceMs;
    await until(written, { deadlineMs: 30_000, what: 'a row to be written through the address' });
  }

  /** The longest pause between two rows since then, in ms. */
  pause(sinceMs: number): number {
    const times = this.acknowledged.map(({ atMs }) => atMs);
    return Math.max(...times.map((atMs, index) => (atMs > sinceMs ? atMs - (times[index - 1] ?? atMs) : 0)));
  }
}

playExample(
  'an address follows Patroni’s leader through a switchover, a power cut and a Patroni that is stopped',
  { example: 'Patroni', setUp: install, before: etcd },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const sql = async (text: string) =>
      (await cluster.lab.client.mustExec(['psql', '-qtA', '-h', VIP, '-U', 'postgres', '-c', text])).trim();
    await addressOn(cluster, VIP, 'alice');
    await until(async () => (await statusCheck(cluster)).code === 0, {
      deadlineMs: 20_000,
      what: 'a status without a warning, although bob does not lead',
    });
    await sql('CREATE TABLE written (row int)');
    const writer = await Writer.start(cluster);
    await writer.writes();

    /** Injects a change, and waits until the address follows the new leader. */
    async function followed(what: string, leader: Host, happens: () => Promise<unknown>): Promise<void> {
      const sinceMs = monotonicMs();
      await happens();
      await is(leader, 'primary');
      const leadsMs = monotonicMs();
      await addressOn(cluster, VIP, leader.name);
      const movedMs = monotonicMs();
      await writer.writes();
      const [led, moved, pause] = [leadsMs - sinceMs, movedMs - leadsMs, writer.pause(sinceMs)].map(Math.round);
      t.diagnostic(
        `${what}: another leader after ${led} ms, the address there ${moved} ms later, no writes for ${pause} ms`,
      );
    }

    await step(t, 'a switchover', async () => {
      const command = ['patronictl', '-c', '/etc/patroni/config.yml', 'switchover', '--master', 'alice', '--force'];
      await followed('switchover', bob, () => alice.mustExec([...command, '--candidate', 'bob']));
      await is(alice, 'synchronous');
      match(await unmet(cluster, 'postgres', 'alice'), /8008\/(?:health|primary).*503/);
    });

    await step(t, 'the leader’s machine loses power', async () => {
      await followed('power cut', alice, () => bob.powerCut());
      await bob.boot();
      await start(bob);
      await is(bob, 'synchronous');
    });

    await step(t, 'Patroni is stopped on the leader', async () => {
      await followed('Patroni stopped', bob, () => alice.mustExec(['systemctl', 'stop', 'patroni']));
      match(await unmet(cluster, 'postgres', 'alice'), /8008\/health/);
    });

    const there = new Set((await sql('SELECT row FROM written')).split('\n').map(Number));
    deepEqual(
      writer.acknowledged.filter(({ row }) => !there.has(row)),
      [],
      'every acknowledged row is there',
    );
  },
);
