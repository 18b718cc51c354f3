import { deepEqual, match, rejects, throws } from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { REPLICATION_PROBE_MS, REPLICATION_PROBE_TIMEOUT_MS, STANDBY_LAG_MS } from '../../../../../schemas/limits.ts';
import { readingOf as galeraReading } from './galera.ts';
import { type HealthyRun, healthBy, LONGEST_GAP_MS, withProbe } from './health.ts';
import { redis, readingOf as redisReading } from './redis.ts';
import { readingOf as scriptReading } from './script.ts';

const FIRST_ID = '4194ff97bcb04862c0d490dc1796499ee9ca5c1b';
const SECOND_ID = '432f7caf7df5ffb044ff1a8157a198f799b2d31e';

/** An excerpt of what Redis 7.0.15 answers on a replica to INFO and CONFIG GET save. */
const REPLICA = `${`# Persistence
loading:0
async_loading:0
aof_enabled:0
aof_rewrite_in_progress:0

# Replication
role:slave
master_host:alice
master_port:6379
master_link_status:up
master_last_io_seconds_ago:1
master_sync_in_progress:0
slave_repl_offset:51
master_failover_state:no-failover
master_replid:${FIRST_ID}
master_replid2:0000000000000000000000000000000000000000
master_repl_offset:51
second_repl_offset:-1

# Keyspace
db0:keys=2,expires=0,avg_ttl=0
`.replaceAll('\n', '\r\n')}save
3600 1 300 100 60 10000
`;

/** The reading of that replica with other values; null leaves the line out. */
function redisWith(fields: Readonly<Record<string, string | null>>, text = REPLICA) {
  const change = (all: string, [name, value]: [string, string | null]) =>
    all.replace(new RegExp(`^${name}:.*\r\n`, 'm'), value === null ? '' : `${name}:${value}\r\n`);
  return redisReading(Object.entries(fields).reduce(change, text));
}

const SAMPLE = { link: 'up', timeline: FIRST_ID, position: 51, persistence: 'stop' };

test('a Redis replica reports its link, its position and the host that it follows', () => {
  deepEqual(redisWith({}), { follows: 'alice', sample: SAMPLE });
  deepEqual(redisWith({ master_link_status: 'down', master_sync_in_progress: '1' }).sample?.link, 'syncing');
  deepEqual(redisWith({ master_link_status: 'down', master_host: 'no-such-master' }), {
    follows: null,
    sample: { ...SAMPLE, link: 'down' },
  });
});

test('a promoted Redis reports where its timeline has branched off', () => {
  const ids = { master_replid: SECOND_ID, master_replid2: FIRST_ID, second_repl_offset: '52' };
  deepEqual(redisWith({ role: 'master', master_host: null, master_link_status: null, ...ids }), {
    sample: { ...SAMPLE, timeline: SECOND_ID, parent: { timeline: FIRST_ID, position: 51 } },
  });
});

test('Redis reports whether it has data, and whether a stop keeps that', () => {
  const unsaved = REPLICA.replace('3600 1 300 100 60 10000', '');
  deepEqual(redisWith({ db0: null }, unsaved).sample, { ...SAMPLE, persistence: 'none', isEmpty: true });
  deepEqual(redisWith({ aof_enabled: '1' }, unsaved).sample, { ...SAMPLE, isAppendOnly: true });
  deepEqual(redisWith({ aof_enabled: '1', aof_rewrite_in_progress: '1' }, unsaved).sample, SAMPLE);
});

test('a Redis that loads its data or refuses the probe has no position', () => {
  deepEqual(redisWith({ loading: '1' }), { follows: 'alice', condition: { kind: 'recovering' } });
  throws(() => redisReading('NOAUTH Authentication required.\n\n'), { message: 'NOAUTH Authentication required.' });
  throws(() => redisReading(''), /printed nothing/);
});

test('a Redis replica without a replication id fails its probe, and can still be detached', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'redis-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const [client, commands] = [join(directory, 'redis-cli'), join(directory, 'commands')];
  const info = 'role:slave\\nmaster_host:alice\\nmaster_replid:?';
  const script = `#!/bin/sh\nif tee -a ${commands} | grep -q INFO; then printf '${info}'; else echo OK; fi\n`;
  writeFileSync(client, script, { mode: 0o755 });
  const driver = redis((name) => ({ client_bin: client, port: '6379' })[name] ?? join(directory, name));
  await rejects(driver.probe([]), /no replication id/);
  await driver.detach?.();
  match(readFileSync(commands, 'utf8'), /^SLAVEOF no-such-master 6379$/m);
});

/** The reading of a Galera server with these status variables, as `mysql --batch` prints them. */
function galeraWith(clusterStatus: string, localState: number, lastCommitted = 9) {
  return galeraReading(`Variable_name\tValue
wsrep_last_committed\t${lastCommitted}
wsrep_local_state\t${localState}
wsrep_cluster_state_uuid\tuuid
wsrep_cluster_status\t${clusterStatus}
`);
}

const GALERA_SAMPLE = { link: 'up', timeline: 'uuid', position: 9, persistence: 'crash' };

test('a Galera server with a quorum is in step as a donor or when synced, and syncs while it joins', () => {
  for (const state of [2, 4]) deepEqual(galeraWith('Primary', state), { sample: GALERA_SAMPLE });
  deepEqual(galeraWith('Primary', 1, -1), { sample: { link: 'syncing', timeline: 'uuid', persistence: 'crash' } });
});

test('a non-Primary Galera server is partitioned; a Disconnected one is not, so that it is restarted', () => {
  const sample = { ...GALERA_SAMPLE, link: 'down' };
  deepEqual(galeraWith('non-Primary', 0), { sample, condition: { kind: 'partitioned' } });
  deepEqual(galeraWith('Disconnected', 0), { sample });
});

test('a replication script needs only a link and a position', () => {
  deepEqual(scriptReading('state', 'link=up\nposition=7\n').sample, { ...SAMPLE, timeline: 'none', position: 7 });
  const all = 'link = down\r\nposition=0\ntimeline=3\npersistence=crash\nempty=true\nsynchronous=bob, carol\n';
  deepEqual(scriptReading('state', all).sample, {
    link: 'down',
    position: 0,
    timeline: '3',
    persistence: 'crash',
    isEmpty: true,
    synchronous: ['bob', 'carol'],
  });
});

test('bad output of a replication script names the field and the reason', () => {
  for (const [line, message] of Object.entries({
    'link=yes': /link must be one of up, syncing, down$/,
    'position=-1': /position must be a whole number/,
    'position=9007199254740993': /position must be a whole number of at most 15 digits$/,
    'timeline=a b': /timeline must be 1 to 64 letters, digits/,
    'persistence=disk': /persistence must be one of none, stop, crash$/,
    'empty=maybe': /empty must be true or false$/,
    'synchronous=bob a;b': /synchronous must be the names of at most \d+ nodes$/,
    'postion=1': /postion is not a known field$/,
  }))
    throws(() => scriptReading('state', `link=up\nposition=7\n${line}\n`), { message });
  throws(() => scriptReading('state', ''), { message: /^the output of state: link .*; position is missing$/ });
});

/** Probes at the regular pace from time 0, each of which finds its time as the position. */
function probedUntil(until: number): HealthyRun {
  let run = withProbe(undefined, 't', 0, 0);
  for (let at = REPLICATION_PROBE_MS; at <= until; at += REPLICATION_PROBE_MS) run = withProbe(run, 't', at, at);
  return run;
}

test('if Redis has no CONFIG command, persistence is read from its file', () => {
  const refused = REPLICA.replace(/save\n.*\n/, "ERR unknown command 'CONFIG'\n");
  const persistence = (config: string) => redisReading(refused, config).sample?.persistence;
  deepEqual(['', 'save 60 1\n', 'save 60 1\r\nsave ""\r\n'].map(persistence), ['stop', 'stop', 'none']);
});

test('a probe that takes as long as it may keeps the healthy run', () => {
  const at = REPLICATION_PROBE_MS + REPLICATION_PROBE_TIMEOUT_MS;
  deepEqual(healthBy(withProbe(probedUntil(0), 't', 5, at), at).forMs, at);
});

test('the mark of a healthy primary is its newest position that is older than the allowed lag', () => {
  const until = 100 * REPLICATION_PROBE_MS;
  const ageMs = Math.ceil(STANDBY_LAG_MS / REPLICATION_PROBE_MS) * REPLICATION_PROBE_MS;
  const run = probedUntil(until);
  deepEqual(healthBy(run, until + 1), { agoMs: 1, forMs: until, mark: { position: until - ageMs, ageMs } });
  deepEqual(run.marks.length, ageMs / REPLICATION_PROBE_MS + 1);
  deepEqual(healthBy(probedUntil(REPLICATION_PROBE_MS), 0).mark.position, 0);
});

test('a gap between probes or another timeline ends the healthy run', () => {
  const run = probedUntil(10 * REPLICATION_PROBE_MS);
  for (const [timeline, gapMs] of [
    ['t', LONGEST_GAP_MS + 1],
    ['other', REPLICATION_PROBE_MS],
  ] as const) {
    const at = run.until + gapMs;
    deepEqual(healthBy(withProbe(run, timeline, 5, at), at), { agoMs: 0, forMs: 0, mark: { position: 5, ageMs: 0 } });
  }
});
