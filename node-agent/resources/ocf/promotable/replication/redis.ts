/** Redis under heartbeat:redis. A timeline is a replication id, and positions are bytes of its replication stream. */
import { join } from 'node:path';
import { REPLICATION_PROBE_TIMEOUT_MS } from '../../../../../schemas/limits.ts';
import { readIfThere, run } from '../../../../system/index.ts';
import { BASE_ENVIRONMENT } from '../../agents.ts';
import { type Driver, fieldsOf, outputOf, type Parameter, PROBE_OUTPUT_BYTES, type Reading } from './driver.ts';

/** The placeholder host that heartbeat:redis sets on a replica while there is no primary. */
const NO_PRIMARY = 'no-such-master';

export function redis(parameter: Parameter): Driver {
  const configText = async () => (await readIfThere(parameter('config'))) ?? '';
  /** Runs redis-cli with the password that the OCF agent uses. */
  async function query(commands: string): Promise<string> {
    const password = settingIn(await configText(), 'requirepass');
    const reply = await run([parameter('client_bin'), '-s', join(parameter('rundir'), parameter('socket_name'))], {
      env: { ...BASE_ENVIRONMENT, ...(password && { REDISCLI_AUTH: password }) },
      input: commands,
      timeoutMs: REPLICATION_PROBE_TIMEOUT_MS,
      stdoutLimit: PROBE_OUTPUT_BYTES,
    });
    // it reports a failed connection on standard error, and succeeds
    return outputOf('redis-cli', reply) || reply.output;
  }
  return {
    startsAsStandby: false,
    probe: async () => readingOf(await query('INFO\nCONFIG GET save\n'), await configText()),
    async detach() {
      const { follows } = sourceIn(infoOf(await query('INFO\n')));
      if (follows === undefined || follows === null) return;
      const reply = (await query(`SLAVEOF ${NO_PRIMARY} ${Number(parameter('port'))}\n`)).trim();
      if (!reply.startsWith('OK')) throw new Error(reply);
    },
  };
}

function settingIn(config: string, name: string): string | undefined {
  return [...config.matchAll(new RegExp(`^\\s*${name}\\s+(["']?)(.*?)\\1\\s*$`, 'gm'))].at(-1)?.[2];
}

/** @throws with the server's error, if that is all there is. */
function infoOf(text: string): ReadonlyMap<string, string> {
  const info = fieldsOf(text, ':');
  if (!info.has('role')) throw new Error(text.trim().split('\n')[0] || 'redis-cli has printed nothing');
  return info;
}

function sourceIn(info: ReadonlyMap<string, string>): Pick<Reading, 'follows'> {
  const host = info.get('master_host') ?? NO_PRIMARY;
  return info.get('role') === 'slave' ? { follows: host === NO_PRIMARY ? null : host } : {};
}

/** @param text the replies to INFO and CONFIG GET save. @param config the fallback if CONFIG is renamed or denied. */
export function readingOf(text: string, config = ''): Reading {
  const info = infoOf(text);
  const timeline = info.get('master_replid') ?? '';
  if (!/^\w+$/.test(timeline)) throw new Error('Redis has no replication id, as when its primary has refused PSYNC');
  const isReplica = info.get('role') === 'slave';
  const follows = sourceIn(info);
  if (info.get('loading') === '1') return { ...follows, condition: { kind: 'recovering' } };
  const branch = Number(info.get('second_repl_offset'));
  const savePoints = /^save\n(.*)$/m.exec(text)?.[1] ?? settingIn(config, 'save');
  const isSaved = info.get('aof_enabled') === '1' || savePoints !== '';
  // after a full synchronisation the file has the old data until it is rewritten
  const isRewriting = info.get('aof_rewrite_in_progress') === '1' || info.get('aof_rewrite_scheduled') === '1';
  const isAppendOnly = info.get('aof_enabled') === '1' && !isRewriting;
  const link = info.get('master_sync_in_progress') === '1' ? 'syncing' : 'down';
  return {
    ...follows,
    sample: {
      link: !isReplica || info.get('master_link_status') === 'up' ? 'up' : link,
      timeline,
      position: Number(info.get('master_repl_offset')),
      persistence: isSaved ? 'stop' : 'none',
      ...(isAppendOnly && { isAppendOnly }),
      ...(branch > 0 && { parent: { timeline: info.get('master_replid2') ?? '', position: branch - 1 } }),
      ...(![...info.keys()].some((name) => /^db\d+$/.test(name)) && { isEmpty: true }),
    },
  };
}
