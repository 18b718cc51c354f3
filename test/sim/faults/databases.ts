/** Faults of a replicated database, and operator actions on it. */
import type { Database } from '../databases/database.ts';
import { INSTANCE, type Variant } from '../databases/kind.ts';
import { acceptLoss, repairInstances } from '../databases/operator.ts';
import type { Server } from '../databases/server.ts';
import type { Faults, Kinds } from './faults.ts';

function databaseOf({ cluster }: Faults): Database {
  if (cluster.database === undefined) throw new Error('this cluster has no database');
  return cluster.database;
}

/** A random server, biased towards the primary. */
function server(faults: Faults): Server {
  const { primary, servers } = databaseOf(faults);
  return primary !== undefined && faults.random.chance(0.3) ? primary : faults.random.pick(servers);
}

function serverFault(faults: Faults, key: keyof Server['troubles'], meanMs: number): void {
  const { troubles } = faults.random.pick(databaseOf(faults).servers);
  if (troubles[key]) return;
  faults.lasting(
    meanMs,
    () => Object.assign(troubles, { [key]: true }),
    () => Object.assign(troubles, { [key]: false }),
  );
}

/** Applies a different document for a while. */
function variant(faults: Faults, changed: Variant): void {
  faults.applyForAWhile(30_000, databaseOf(faults).kind.document(changed));
}

export const DATABASE: Kinds = {
  'server-crash': (faults) => server(faults).kill(),
  // PostgreSQL recovers by itself
  'backend-crash': (faults) => {
    const one = server(faults);
    if (one.state === 'up' && one.database.kind.store.agent === 'pgsql') one.load();
  },
  'broken-replication': (faults) => serverFault(faults, 'cannotConnect', 40_000),
  'slow-replication': (faults) => serverFault(faults, 'isSlow', 20_000),
  'probe-failure': (faults) => serverFault(faults, 'refusesProbes', 30_000),
  'instances-refused': (faults) => {
    const host = faults.host();
    const changePolicy = (change: 'add' | 'delete') => () => {
      host.refuses[change](INSTANCE);
      // a refusal may end before the next tick
      databaseOf(faults).ledger.tick();
      host.agent?.reloadPolicy();
    };
    faults.lasting(15_000, changePolicy('add'), changePolicy('delete'));
  },
  'config-change': (faults) => variant(faults, databaseOf(faults).kind.anyChange()),
  'group-renamed': (faults) => variant(faults, { renamed: faults.random.pick(['db', 'store']) }),
  'group-removed': (faults) => variant(faults, { removed: faults.random.pick(['db', 'log']) }),
  repair: (faults) => repairInstances(databaseOf(faults)),
  'accept-risk': (faults) => acceptLoss(databaseOf(faults)),
};
