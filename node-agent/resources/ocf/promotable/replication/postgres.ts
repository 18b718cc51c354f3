/** PostgreSQL 10 and later, under heartbeat:pgsql or heartbeat:pgsqlms. Positions are bytes of its write-ahead log. */
import { existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { endianness } from 'node:os';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { REPLICATION_PROBE_TIMEOUT_MS } from '../../../../../schemas/limits.ts';
import { shellWord } from '../../../../../schemas/phrases.ts';
import type { Condition } from '../../../../../schemas/wire/replication.ts';
import { parseJson, readIfThere, run } from '../../../../system/index.ts';
import { BASE_ENVIRONMENT } from '../../agents.ts';
import { type Driver, outputOf, type Parameter, PROBE_OUTPUT_BYTES, type Reading } from './driver.ts';

interface Server {
  readonly dataDirectory: string;
  /** Directories that may contain its programs, in order of preference. */
  readonly directories: readonly string[];
  /** libpq's variables. */
  readonly connection: Readonly<Record<string, string>>;
  /** Its agent turns synchronous replication off while no standby is connected, and on again by itself. */
  readonly managesSynchronous: boolean;
  /** @param state `DBState` in pg_control. */
  crashed(state: number): Condition | undefined;
}

/** `DBState` values (src/include/catalog/pg_control.h): shut down; shutting down, in crash recovery, in production. */
const SHUT_DOWN = 1;
const AS_PRIMARY = [3, 4, 6];
/** pg_isready's exit code while the server refuses connections. */
const REJECTS = 1;
/** The number in a `synchronous_standby_names` such as `ANY 2 (*)`. */
const STANDBY_COUNT = /^\s*(?:any|first)?\s*(\d+)\s*\(/i;

export const dataDirectoryOf = (parameter: Parameter): string =>
  parameter('datadir').startsWith('/') ? parameter('datadir') : parameter('pgdata');

export function pgsql(parameter: Parameter): Driver {
  const lock = join(parameter('tmpdir'), 'PGSQL.lock');
  const remove = `rm ${shellWord(lock)}`;
  return new Postgres({
    dataDirectory: dataDirectoryOf(parameter),
    directories: [dirname(parameter('pgctl')), dirname(parameter('psql'))],
    connection: {
      PGHOST: parameter('pghost') || parameter('socketdir'),
      PGPORT: parameter('pgport'),
      PGDATABASE: parameter('pgdb'),
      PGPASSWORD: parameter('monitor_password'),
    },
    managesSynchronous: parameter('rep_mode') === 'sync',
    crashed: () => (existsSync(lock) ? { kind: 'crashed', repair: remove, afterCopy: remove } : undefined),
  });
}

export function pgsqlms(parameter: Parameter): Driver {
  const dataDirectory = dataDirectoryOf(parameter);
  // in single-user mode the server replays its log and shuts down, and no client can connect
  const options = parameter('start_opts')
    .split(/\s+/)
    .filter((word) => word !== '');
  const recover = [
    join(parameter('bindir'), 'postgres'),
    '--single',
    '-D',
    parameter('pgdata'),
    ...options,
    'template1',
  ];
  const repair = `runuser -u ${[parameter('system_user'), '--', ...recover].map(shellWord).join(' ')} </dev/null`;
  const isBackup = () => existsSync(join(dataDirectory, 'backup_label'));
  return new Postgres({
    dataDirectory,
    directories: [parameter('bindir')],
    managesSynchronous: false,
    connection: { PGHOST: parameter('pghost'), PGPORT: parameter('pgport'), PGDATABASE: 'template1' },
    crashed: (state) => (AS_PRIMARY.includes(state) && !isBackup() ? { kind: 'crashed', repair } : undefined),
  });
}

/** The receiver of a standby starts when the log on its own disk has been replayed. */
const STATE = `select json_build_object(
  'isStandby', pg_is_in_recovery(),
  'position', case when pg_is_in_recovery() then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
    else pg_current_wal_flush_lsn() end - '0/0',
  'isReplaying', pg_last_wal_receive_lsn() is null and coalesce(current_setting('primary_conninfo', true), '?') <> '',
  'isStreaming', exists (select from pg_stat_wal_receiver where status = 'streaming'),
  'receiver', (select pid from pg_stat_wal_receiver),
  'names', case when current_setting('synchronous_commit') in ('off', 'local') then null
    else current_setting('synchronous_standby_names') end,
  'senders', (select coalesce(json_agg(json_build_object('pid', pid, 'name', lower(application_name),
    'flushed', coalesce(flush_lsn - '0/0', 0))), '[]') from pg_stat_replication where sync_state <> 'async'))`;

const stateSchema = z.object({
  isStandby: z.boolean(),
  position: z.int(),
  isReplaying: z.boolean(),
  isStreaming: z.boolean(),
  receiver: z.int().nullable(),
  /** Null: commits wait for no standby. */
  names: z.string().nullable(),
  senders: z.array(z.object({ pid: z.int(), name: z.string(), flushed: z.int() })),
});
type State = z.infer<typeof stateSchema>;

class Postgres implements Driver {
  readonly startsAsStandby = true;
  readonly #server: Server;
  /** From the primary's last probe: its state, the standbys that may confirm a commit, and the stalled senders. */
  #last:
    | { readonly state: State; readonly synchronous: string[] | undefined; readonly stalled: State['senders'] }
    | undefined;
  /** From the last probe: the WAL receiver, and whether it had stalled since the previous probe. */
  #receiver: { readonly pid: number; readonly position: number; readonly isStalled: boolean } | undefined;

  constructor(server: Server) {
    this.#server = server;
  }

  async probe(others: readonly string[]): Promise<Reading> {
    const before = this.#receiver;
    this.#receiver = undefined;
    const result = await this.#psql(STATE);
    if (result.code !== 0 && !result.timedOut && (await this.#isRecovering()))
      return { condition: { kind: 'recovering' } };
    const state = stateSchema.parse(parseJson(outputOf('psql', result)));
    const sample = { timeline: (await this.#control()).timeline, persistence: 'crash' } as const;
    const { position, isStandby, receiver: pid } = state;
    if (pid !== null)
      this.#receiver = { pid, position, isStalled: before?.pid === pid && before.position === position };
    if (isStandby) {
      this.#last = undefined;
      if (state.isReplaying)
        return { isStandby, sample: { ...sample, link: 'syncing' }, condition: { kind: 'recovering' } };
      return { isStandby, sample: { ...sample, position, link: state.isStreaming ? 'up' : 'down' } };
    }
    const synchronous = this.#synchronous(state, others);
    const stalled = state.senders.filter(({ pid, flushed }) =>
      this.#last?.state.senders.some((one) => one.pid === pid && one.flushed === flushed),
    );
    this.#last = { state, synchronous, stalled };
    const requiredStandbys = this.#server.managesSynchronous
      ? 0
      : Number(STANDBY_COUNT.exec(state.names ?? '')?.[1] ?? 1);
    return { sample: { ...sample, position, link: 'up', ...(synchronous && { synchronous, requiredStandbys }) } };
  }

  async inspect(): Promise<Reading & { readonly isRunning: boolean }> {
    const [pid] = await this.#pidFile();
    const isRunning = (await readIfThere(`/proc/${Number(pid)}/comm`))?.startsWith('post') === true;
    if (!existsSync(join(this.#server.dataDirectory, 'global/pg_control'))) return { isRunning };
    const { timeline, state, checkpoint } = await this.#control();
    // the last record of a primary is the checkpoint of its shutdown
    const position = state === SHUT_DOWN && !isRunning ? { position: checkpoint + 1 } : {};
    const condition = isRunning ? undefined : this.#server.crashed(state);
    return {
      isRunning,
      ...(condition && { condition }),
      sample: { link: 'down', timeline, persistence: 'crash', ...position },
    };
  }

  /** By itself the server would wait for `wal_sender_timeout`, which is a minute. */
  async disconnect(nodes: readonly string[], position: number): Promise<void> {
    const stalled = this.#last?.stalled.filter(({ name, flushed }) => nodes.includes(name) && flushed < position) ?? [];
    if (stalled.length === 0) return;
    const pids = stalled.map(({ pid }) => pid).join();
    outputOf(
      'psql',
      await this.#psql(`select pg_terminate_backend(pid) from pg_stat_replication where pid in (${pids})`),
    );
  }

  /**
   * A connection to an address that has moved stays open until `wal_receiver_timeout`, which is a minute. A demoted primary even connects to itself while
   * it still has the address. The server starts a new receiver; `pg_terminate_backend` does not accept this process.
   */
  async reconnect(): Promise<void> {
    if (this.#receiver?.isStalled !== true) return;
    outputOf('pg_ctl', await this.#run('pg_ctl', ['kill', 'TERM', String(this.#receiver.pid)]));
  }

  /** While none of the named standbys is connected no commit is confirmed, so the last ones still have every write. */
  #synchronous({ names, senders }: State, others: readonly string[]): string[] | undefined {
    if (names === null) return undefined;
    if (names.trim() === '') return this.#server.managesSynchronous ? [] : undefined;
    const connected = [...new Set(senders.map(({ name }) => name))].toSorted();
    // a receiver outside of the cluster may confirm the commits
    if (connected.length > 0) return connected.every((name) => others.includes(name)) ? connected : undefined;
    if (this.#last?.state.names === names) return this.#last.synchronous;
    const words = names.toLowerCase().split(/[\s,()"]+/);
    return others.filter((node) => words.includes('*') || words.includes(node));
  }

  /** Reads pg_control at fixed offsets. `timeline` is the system identifier and the newest timeline in pg_wal. */
  async #control(): Promise<{ timeline: string; state: number; checkpoint: number }> {
    const { dataDirectory } = this.#server;
    const bytes = await readFile(join(dataDirectory, 'global/pg_control'));
    const [control, isLittle] = [new DataView(bytes.buffer, bytes.byteOffset, bytes.length), endianness() === 'LE'];
    const segments = (await readdir(join(dataDirectory, 'pg_wal'))).filter((name) => /^[0-9A-F]{24}$/.test(name));
    const newest = segments.reduce((highest, name) => Math.max(highest, Number.parseInt(name.slice(0, 8), 16)), 0);
    return {
      timeline: `${control.getBigUint64(0, isLittle)}:${newest}`,
      state: control.getUint32(16, isLittle),
      checkpoint: Number(control.getBigUint64(32, isLittle)),
    };
  }

  async #pidFile(): Promise<string[]> {
    const text = await readIfThere(join(this.#server.dataDirectory, 'postmaster.pid'));
    return (text ?? '').split('\n').map((line) => line.trim());
  }

  async #isRecovering(): Promise<boolean> {
    return (await this.#run('pg_isready', [])).code === REJECTS && !(await this.#pidFile()).includes('stopping');
  }

  #psql(sql: string) {
    return this.#run('psql', ['--no-psqlrc', '--no-password', '--no-align', '--tuples-only', '--command', sql]);
  }

  /** Runs a program as the owner of the data, whom the server trusts as it trusts the OCF agent. */
  async #run(program: string, args: readonly string[]) {
    const { dataDirectory, directories, connection } = this.#server;
    const { uid, gid } = await stat(dataDirectory);
    if (uid === 0) throw new Error(`${dataDirectory} belongs to root`);
    const path = directories.map((one) => join(one, program)).find(existsSync) ?? join('/usr/bin', program);
    const given = Object.entries(connection).filter(([, value]) => value !== '');
    return run([path, ...args], {
      env: { PATH: BASE_ENVIRONMENT.PATH ?? '', PGAPPNAME: 'holdfast', ...Object.fromEntries(given) },
      user: { uid, gid },
      timeoutMs: REPLICATION_PROBE_TIMEOUT_MS,
      stdoutLimit: PROBE_OUTPUT_BYTES,
    });
  }
}
