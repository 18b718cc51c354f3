/** PostgreSQL on the hosts, as a person would set it up and mend it. */
import { type Cluster, type Host, VIP } from '../../index.ts';
import { POSTGRES_BIN, Writer, witness } from './replicated.ts';

export const DATA = '/srv/postgresql/data';

const SETTINGS = `listen_addresses = '*'
shared_buffers = 16MB
max_connections = 40
fsync = off
wal_keep_size = 128MB
wal_sender_timeout = 4s
wal_receiver_timeout = 4s
wal_retrieve_retry_interval = 500ms
`;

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

/** Replaces the data with a copy of the primary's. The old data is moved aside, because the agent may be trying to start in it. */
export async function copy(host: Host, from: Host): Promise<void> {
  const backup = `pg_basebackup --no-sync -c fast -h ${from.address('lan')} -D ${DATA}.new`;
  await asPostgres(host, `${backup} && rm -rf ${DATA}.old && { mv ${DATA} ${DATA}.old; mv ${DATA}.new ${DATA}; }`);
}

const psql = (address: string) => `${POSTGRES_BIN}/psql -qtA -h ${address} -U postgres`;

export const writerOf = (cluster: Pick<Cluster, 'lab'>) =>
  Writer.start(cluster, `${psql(VIP)} -c "INSERT INTO written VALUES ($row)"`);

export const rowsIn = (cluster: Pick<Cluster, 'lab'>) => () =>
  cluster.lab.client.mustExec(['sh', '-c', `${psql(VIP)} -c 'SELECT row FROM written'`]);

export const primariesOf = (cluster: Pick<Cluster, 'lab' | 'names'>) =>
  witness(cluster, `[ "$(${psql('127.0.0.1')} -c 'SELECT pg_is_in_recovery()')" = f ]`);
