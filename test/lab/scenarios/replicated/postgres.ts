/** PostgreSQL on the hosts, as a person would set it up and repair it. */
import { type Cluster, type Host, VIP } from '../../index.ts';
import { hostsOf, POSTGRES_BIN, primaryOn, Writer, watchPrimaries } from './replicated.ts';

export const DATA = '/srv/postgresql/data';

/** All else is PostgreSQL's default. Without `wal_keep_size` a checkpoint removes the log that an absent standby needs. */
const SETTINGS = "listen_addresses = '*'\nwal_keep_size = 128MB\n";

/** Runs a shell command as the user of the database. */
export function asPostgres(host: Host, command: string): Promise<string> {
  return host.mustExec(['su', 'postgres', '-s', '/bin/sh', '-c', `cd /; PATH=${POSTGRES_BIN}:$PATH; ${command}`]);
}

export async function prepare(host: Host): Promise<void> {
  await host.mustExec(['usermod', '-s', '/bin/sh', '-d', '/srv/postgresql', 'postgres']);
  await host.mustExec(['install', '-d', '-o', 'postgres', '/srv/postgresql', '/run/postgresql']);
}

/** Makes the first database, with the table of the writer, and leaves it running. */
export async function create(host: Host, settings = ''): Promise<void> {
  await asPostgres(host, `initdb --no-sync -A trust ${DATA}`);
  await host.writeFile('/tmp/settings', SETTINGS + settings);
  await asPostgres(host, `cat /tmp/settings >> ${DATA}/postgresql.conf`);
  await asPostgres(host, `printf 'host all all all trust\\nhost replication all all trust\\n' >> ${DATA}/pg_hba.conf`);
  await start(host);
  await asPostgres(host, "psql -h 127.0.0.1 -c 'SET synchronous_commit = local' -c 'CREATE TABLE written (row int)'");
}

export const start = (host: Host) => asPostgres(host, `pg_ctl -D ${DATA} -l /srv/postgresql/log -w start`);
export const stop = (host: Host) => asPostgres(host, `pg_ctl -D ${DATA} -w stop`);

/** Makes a base backup of another host's database. */
export const copy = (host: Host, from: Host, directory = DATA) =>
  asPostgres(host, `pg_basebackup --no-sync -c fast -h ${from.address('lan')} -D ${directory}`);

/**
 * Replaces a crashed primary's data as docs/recipes.md describes. A start in progress has created `standby.signal` in
 * the old directory, so without its own the copy would start as a second primary.
 */
export async function replaceData(host: Host, from: Host): Promise<void> {
  await copy(host, from, `${DATA}.new`);
  await asPostgres(host, `touch ${DATA}.new/standby.signal`);
  await asPostgres(host, `rm -rf ${DATA}.old && mv ${DATA} ${DATA}.old && mv ${DATA}.new ${DATA}`);
}

/** For pgsqlms. The last line counts, so a copy may have that of another node before it. */
export const follow = (host: Host, address = VIP) =>
  asPostgres(
    host,
    `echo "primary_conninfo = 'host=${address} application_name=${host.name}'" >> ${DATA}/postgresql.conf`,
  );

/** Applies a document with heartbeat:pgsql to new databases. @returns alice, the primary, and bob, who can take over. */
export async function startPgsql(cluster: Cluster, document: string): Promise<[Host, Host]> {
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  for (const host of [alice, bob]) await prepare(host);
  await create(alice);
  await copy(bob, alice);
  await stop(alice);
  await cluster.product.apply(document);
  await primaryOn(cluster, 'alice', 2);
  return [alice, bob];
}

export const SYNCHRONOUS = "synchronous_standby_names = 'ANY 1 (*)'\n";

/** Creates the databases for pgsqlms, and leaves only the primary running. @returns the standbys. */
export async function createForPgsqlms(cluster: Cluster, primary: Host, settings = ''): Promise<Host[]> {
  const standbys = hostsOf(cluster).filter((host) => host !== primary);
  for (const host of hostsOf(cluster)) await prepare(host);
  await create(primary, `unix_socket_directories = '/tmp'\n${settings}`);
  await follow(primary);
  for (const host of standbys) {
    await copy(host, primary);
    await follow(host);
    await asPostgres(host, `touch ${DATA}/standby.signal`);
  }
  return standbys;
}

/** The pid of the server, as its host sees it. */
export const serverOf = (host: Host) => host.mustExec(['head', '-1', `${DATA}/postmaster.pid`]);

const psql = (address: string) => `${POSTGRES_BIN}/psql -qtA -h ${address} -U postgres`;

export const writerOf = (cluster: Pick<Cluster, 'lab'>, pauseMs?: number) =>
  Writer.start(cluster, `${psql(VIP)} -c "INSERT INTO written VALUES ($row)"`, pauseMs);

export const rowsIn = (cluster: Pick<Cluster, 'lab'>) => () =>
  cluster.lab.client.mustExec(['sh', '-c', `${psql(VIP)} -c 'SELECT row FROM written'`]);

export const primariesOf = (cluster: Pick<Cluster, 'lab' | 'names'>) =>
  watchPrimaries(cluster, `[ "$(${psql('127.0.0.1')} -c 'SELECT pg_is_in_recovery()')" = f ]`);
