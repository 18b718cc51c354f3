/** An agent and a server that behave as heartbeat:pgsql and PostgreSQL do. */
import { scoreName } from '../../../schemas/wire/roles.ts';
import { type Behaviour, CODES, type Script } from './action.ts';
import { advance, branchOff } from './history.ts';
import { ADDRESS, INSTANCE } from './kind.ts';
import type { Link, Server } from './server.ts';

export const LOCK = 'PGSQL.lock';
/** Marks a primary that was shut down cleanly. */
const CLEAN = 'shut-down';
const SCORE = scoreName(INSTANCE);
const NEVER = '-INFINITY';
const DATA_STATUS = `${INSTANCE}-data-status`;
/** `xlog_check_count`. */
const STEADY_MONITORS = 3;

const untilBoot = (node: string) => ['-N', node, '-l', 'reboot'];
const forever = (node: string) => ['-N', node, '-l', 'forever'];
const othersOf = (server: Server) => server.database.servers.filter((one) => one !== server);
const setScore = (script: Script, score: string) => script.write(SCORE, score, ...untilBoot(script.server.name));

async function scoreStandby(script: Script, node: string, status: string, score: string): Promise<void> {
  if ((await script.read(DATA_STATUS, ...forever(node))) !== status)
    await script.write(DATA_STATUS, status, ...forever(node));
  const before = await script.read(SCORE, ...untilBoot(node));
  if (before !== undefined && before !== score) await script.write(SCORE, score, ...untilBoot(node));
}

/** The primary scores its standbys, and then waits for one that is connected. */
async function controlStandbys(script: Script): Promise<void> {
  const { server } = script;
  const { database, synchronous = [] } = server;
  const { isSynchronous } = database.kind.store;
  const connected = database.standbysOf(server).filter(({ link }) => link?.isUp);
  for (const standby of othersOf(server)) {
    const { name } = standby;
    const mode = synchronous.includes(name) ? 'SYNC' : 'ASYNC';
    const status = connected.includes(standby) ? `STREAMING|${mode}` : 'DISCONNECT';
    const isPromotable =
      status === 'STREAMING|SYNC' || (status !== 'DISCONNECT' && !isSynchronous && database.servers.length === 2);
    await scoreStandby(script, name, status, isPromotable ? '100' : NEVER);
    if (!isSynchronous || !server.isPrimary) continue;
    if (status !== 'DISCONNECT') server.synchronous ??= [name];
    else if (server.synchronous?.includes(name)) server.synchronous = undefined;
  }
}

/** Without a primary, the most advanced standby scores itself once the positions are stable for a few monitors. */
async function scoreSelf(script: Script): Promise<void> {
  const { server } = script;
  const { name, files, database } = server;
  const status = await script.read(DATA_STATUS, ...forever(name));
  const promotable = [
    undefined,
    'LATEST',
    'STREAMING|SYNC',
    ...(database.kind.store.isSynchronous ? [] : ['STREAMING|ASYNC']),
  ];
  if (!promotable.includes(status)) return;
  await script.write('xlog-loc', String(server.copy.position), ...untilBoot(name));
  const positions: number[] = [];
  for (const one of database.servers)
    positions.push(Number((await script.read('xlog-loc', ...untilBoot(one.name))) ?? -1));
  const count = files.get('positions') === String(positions) ? Number(files.get('count')) + 1 : 1;
  files.set('positions', String(positions)).set('count', String(count));
  if (count < STEADY_MONITORS) return;
  files.delete('positions');
  if (Math.max(...positions) === server.copy.position) await setScore(script, '1000');
  else await script.write(DATA_STATUS, 'DISCONNECT', ...forever(name));
}

/** A fast shutdown: a primary writes a checkpoint, and waits until every connected standby has it. */
async function shutDown(script: Script): Promise<void> {
  const { server } = script;
  const { host, database, starts } = server;
  const isUp = () => server.starts === starts && server.state !== 'down';
  if (server.state !== 'stopping' && isUp()) {
    const wasPrimary = server.isPrimary;
    server.state = 'stopping';
    if (wasPrimary) server.take(advance(server.copy));
    const end = () => {
      if (!isUp()) return;
      const isAwaited = ({ copy, link }: Server) => link?.isUp === true && copy.position < server.copy.position;
      if (wasPrimary && database.standbysOf(server).some(isAwaited)) return host.afterHostMs(200, end);
      if (wasPrimary) server.files.set(CLEAN, '');
      server.shutDown();
    };
    host.afterHostMs(50, end);
  }
  while (isUp()) await script.sleep(1_000);
}

export const PGSQL: Behaviour = {
  actions: {
    async start(script) {
      const { server } = script;
      await setScore(script, NEVER);
      await script.write('xlog-loc', null, ...untilBoot(server.name));
      if (server.files.has(LOCK) || server.state !== 'down') return CODES.error;
      server.files.clear();
      server.launch(script.cgroup, server.disk);
      server.follows = ADDRESS;
      while (!server.isReachable) await script.sleep(1_000);
      return CODES.ok;
    },
    async monitor(script) {
      const { server } = script;
      if (server.state !== 'up') return server.state === 'down' ? CODES.notRunning : CODES.error;
      const { isPrimary, name } = server;
      if (script.isProbe) await setScore(script, isPrimary ? '1000' : NEVER);
      if (isPrimary) {
        if ((await script.read(DATA_STATUS, ...forever(name))) !== 'LATEST')
          await script.write(DATA_STATUS, 'LATEST', ...forever(name));
        await controlStandbys(script);
      } else if (!(await script.isAnyPromoted())) await scoreSelf(script);
      return isPrimary ? CODES.promoted : CODES.ok;
    },
    async promote(script) {
      const { server } = script;
      script.beginPromotion();
      for (const { name } of othersOf(server)) await scoreStandby(script, name, 'DISCONNECT', NEVER);
      if (server.state !== 'up') return CODES.error;
      server.files.set(LOCK, '');
      Object.assign(server, { isPrimary: true, follows: null, link: undefined });
      server.take(advance(branchOff(server.copy, String(Number(server.copy.branch.id) + 1))));
      server.database.ledger.promoted(server, server.promotedIn ?? '');
      await script.write(DATA_STATUS, 'LATEST', ...forever(server.name));
      await setScore(script, '1000');
      return CODES.ok;
    },
    async demote(script) {
      const { server } = script;
      server.database.ledger.demoted(server);
      await setScore(script, NEVER);
      if (server.state === 'down') return CODES.ok;
      await shutDown(script);
      if (script.variable('slave_uname') === ' ') server.files.delete(LOCK);
      return CODES.ok;
    },
    async stop(script) {
      await setScore(script, NEVER);
      await script.write('xlog-loc', null, ...untilBoot(script.server.name));
      await shutDown(script);
      return CODES.ok;
    },
    async notify(script) {
      const { server, notification } = script;
      if (notification === 'post-promote') await script.write('xlog-loc', null, ...untilBoot(server.name));
      const hasChanged = notification === 'post-start' || notification === 'post-stop';
      if (hasChanged && server.isPrimary && server.state === 'up') await controlStandbys(script);
      return CODES.ok;
    },
  },
  driver: (server, answer) => {
    const sample = () => ({ timeline: server.data.branch.id, persistence: 'crash' }) as const;
    /** A standby's connection at the last probe, and whether it had stalled since the previous probe. */
    let receiver: { link: Link; position: number; isStalled: boolean } | undefined;
    return {
      startsAsStandby: true,
      probe: () =>
        answer(() => {
          const { state, isPrimary, link, copy, synchronous = [], database } = server;
          const isStalled = receiver?.link === link && receiver?.position === copy.position;
          receiver = link && { link, position: copy.position, isStalled };
          if (state === 'loading') return { condition: { kind: 'recovering' } };
          if (state !== 'up') throw new Error('the server does not accept connections');
          const waitsFor =
            isPrimary && database.kind.store.isSynchronous
              ? { synchronous: [...synchronous], requiredStandbys: 0 }
              : {};
          return {
            isStandby: !isPrimary,
            sample: {
              ...sample(),
              ...waitsFor,
              position: copy.position,
              link: isPrimary || link?.isUp ? 'up' : 'down',
            },
          };
        }),
      inspect: () =>
        answer(() => {
          const isRunning = server.state !== 'down';
          const remove = `rm ${LOCK}`;
          return {
            isRunning,
            sample: { ...sample(), link: 'down', ...(server.files.has(CLEAN) && { position: server.disk.position }) },
            ...(!isRunning &&
              server.files.has(LOCK) && { condition: { kind: 'crashed', repair: remove, afterCopy: remove } }),
          };
        }),
      disconnect: (nodes, position) =>
        answer(() => {
          for (const standby of server.database.standbysOf(server))
            if (
              nodes.includes(standby.name) &&
              server.synchronous?.includes(standby.name) &&
              standby.copy.position < position
            )
              standby.link = undefined;
        }),
      reconnect: () =>
        answer(() => {
          if (receiver?.isStalled === true && receiver.link === server.link) server.link = undefined;
        }),
    };
  },
};
