/** An agent and a server that behave as heartbeat:redis and Redis do. A synchronous one acknowledges a write when any replica has it. */
import type { Sample } from '../../../schemas/wire/replication.ts';
import { scoreName } from '../../../schemas/wire/roles.ts';
import { type Behaviour, CODES, type Script } from './action.ts';
import { branchOff, EMPTY } from './history.ts';
import { INSTANCE } from './kind.ts';
import type { Server } from './server.ts';

const SCORE = scoreName(INSTANCE);
const LAST_PRIMARY = 'REPL_INFO';

const own = ({ server }: Script) => ['-N', server.name, '-l', 'reboot'];
const noteAsPrimary = ({ server }: Script) => ['-n', LAST_PRIMARY, '-v', server.name];

/** The agent gives a score once, and never lowers it. */
async function monitor(script: Script): Promise<number> {
  const { server } = script;
  if (server.state === 'down') return CODES.notRunning;
  const { isPrimary } = server;
  if ((await script.read(SCORE, ...own(script))) === undefined) {
    const last = await script.read(LAST_PRIMARY);
    const { waitsForLastPrimary } = server.database.kind;
    const waits = waitsForLastPrimary && last !== undefined && last !== server.name && !(await script.isAnyPromoted());
    const score = waitsForLastPrimary && last === server.name ? '1000' : '1';
    if (!waits) await script.write(SCORE, score, ...own(script));
  }
  if (isPrimary && script.isProbe) await script.call('crm_attribute', ...noteAsPrimary(script));
  return isPrimary ? CODES.promoted : CODES.ok;
}

function becomePrimary(server: Server): void {
  const { kind, servers } = server.database;
  const others = servers.filter((one) => one !== server).map(({ name }) => name);
  Object.assign(server, { isPrimary: true, follows: null, link: undefined });
  server.synchronous = kind.store.isSynchronous ? others : undefined;
}

function follow(server: Server, node: string | null): void {
  if (server.state === 'down' || (server.follows === node && !server.isPrimary)) return;
  server.stepDown();
  Object.assign(server, { follows: node, link: undefined });
  server.note(`follows ${node ?? 'nobody'}`);
}

/** Follows the last primary if any is promoted, and then waits for the link. */
async function demote(script: Script): Promise<number> {
  const { server } = script;
  if ((await monitor(script)) === CODES.notRunning) return CODES.notRunning;
  const last = await script.read(LAST_PRIMARY);
  if (server.link?.isUp === true && server.follows === last) return CODES.ok;
  const primary = last !== undefined && last !== server.name && (await script.isAnyPromoted()) ? last : null;
  follow(server, primary);
  while (primary !== null && server.link?.isUp !== true) await script.sleep(1_000);
  return CODES.ok;
}

function sampleOf({ copy: { branch, position }, isPrimary, link, synchronous, database }: Server): Sample {
  const { from, base, id } = branch;
  const parent = from !== undefined && from.branch.base === base && from !== EMPTY && !id.startsWith('j');
  return {
    link: isPrimary || link?.isUp ? 'up' : link === undefined ? 'down' : 'syncing',
    timeline: id,
    position: position - base,
    persistence: database.kind.store.disk === 'none' ? 'none' : 'stop',
    ...(parent && { parent: { timeline: from.branch.id, position: from.position - base } }),
    ...(database.kind.store.disk === 'journal' && { isAppendOnly: true }),
    ...(position === 0 && { isEmpty: true }),
    ...(isPrimary && synchronous !== undefined && { synchronous: [...synchronous] }),
  };
}

export const REDIS: Behaviour = {
  actions: {
    /** Redis starts as a primary with the data on its disk, until the agent demotes it. */
    async start(script) {
      const { server } = script;
      if (server.state !== 'down') return CODES.ok;
      const { disk, host, database } = server;
      const id = host.world.newId();
      const { store, isRedis6 } = database.kind;
      const losesTimeline = store.disk === 'journal' || (store.disk === 'snapshot' && isRedis6);
      server.launch(
        script.cgroup,
        losesTimeline ? branchOff(disk, `j${id}`, disk.position) : branchOff(disk, `s${id}`),
      );
      becomePrimary(server);
      do await script.sleep(1_000 * host.world.random.next());
      while (!server.isReachable);
      return (await demote(script)) === CODES.ok ? CODES.ok : CODES.error;
    },
    monitor,
    async promote(script) {
      const { server } = script;
      script.beginPromotion();
      if ((await monitor(script)) === CODES.notRunning || server.state !== 'up') return CODES.error;
      server.take(branchOff(server.copy, `p${server.host.world.newId()}`));
      becomePrimary(server);
      server.database.ledger.promoted(server, server.promotedIn ?? '');
      await script.call('crm_attribute', ...noteAsPrimary(script));
      return CODES.ok;
    },
    demote(script) {
      script.server.database.ledger.demoted(script.server);
      return demote(script);
    },
    async stop(script) {
      script.server.shutDown();
      await script.write(SCORE, null, ...own(script));
      return CODES.ok;
    },
    async notify(script) {
      const isNewPrimary = script.notification === 'post-demote' || script.notification === 'post-promote';
      if (isNewPrimary && (await monitor(script)) === CODES.ok) await demote(script);
      return CODES.ok;
    },
  },
  driver: (server, answer) => {
    const running = () => {
      if (server.state === 'down') throw new Error('Could not connect to Redis');
      return server;
    };
    return {
      startsAsStandby: false,
      probe: () =>
        answer(() => ({ sample: sampleOf(running()), ...(!server.isPrimary && { follows: server.follows }) })),
      detach: () => answer(() => (running().isPrimary ? undefined : follow(server, null))),
    };
  },
};
