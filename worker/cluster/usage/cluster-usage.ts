/** Connects the meter to a cluster's object on Cloudflare: to its database, its calls and its event log. */

import { newEvent } from '../../../messages/events/index.ts';
import { exceedsText, isExceededToday } from '../../../messages/usage.ts';
import { STANDBY_LIST_MS, STANDBY_PAUSE_MS } from '../../../schemas/api/copy.ts';
import type { Usage } from '../../../schemas/api/usage.ts';
import { realTime } from '../clock.ts';
import { KnownStandbys } from '../copy/known-standbys.ts';
import type { Engine } from '../engine.ts';
import type { Result } from '../result.ts';
import type { Database, Sql, SqlValue } from '../sql.ts';
import { UnclampedTime } from '../unclamped-time.ts';
import type { Meter } from './meter.ts';
import type { UsageLedger } from './object.ts';
import { Reporter } from './reporter.ts';

/** What the runtime binds (worker/env.ts). */
export interface UsageEnv {
  /** Absent outside Cloudflare, where the coordinator meters nothing and never sleeps. */
  readonly USAGE?: DurableObjectNamespace<UsageLedger>;
  /** `free` (the default) or `paid`. */
  readonly CLOUDFLARE_PLAN?: string | null;
}

const LEDGER_NAME = 'account';
/** The key of the last warning. It is in the object's key-value storage, which no standby copies. */
const WARNED = 'usage-warned';

/** @returns undefined where the coordinator is not on Cloudflare. */
export function reporterOf(ctx: DurableObjectState, env: UsageEnv, engine: () => Result<Engine>): Reporter | undefined {
  const { USAGE: ledger } = env;
  if (ledger === undefined) return undefined;
  // an empty critical section returns through the runtime, and waits for neither a timer nor the disk
  const defer = (act: () => void) => ctx.waitUntil(ctx.blockConcurrencyWhile(async () => undefined).then(act));
  return new Reporter({
    time: new UnclampedTime(realTime, defer),
    plan: env.CLOUDFLARE_PLAN || 'free',
    enter: (amounts, countedMs, named) => {
      const opened = engine();
      const cluster = named ?? (opened.ok ? opened.value.state.durable.cluster : undefined);
      if (cluster === undefined) return undefined;
      return ledger.getByName(LEDGER_NAME).enter(cluster, amounts, countedMs);
    },
    onUsage: (usage) => {
      const opened = engine();
      if (opened.ok) warnOnce(opened.value, ctx.storage.kv, usage);
    },
  });
}

/** Stores at most two events a day: that a limit will be reached tomorrow, and that it will be today. */
function warnOnce(engine: Engine, kv: SyncKvStorage, usage: Usage): void {
  if (exceedsText(usage) === undefined) return;
  const severity = isExceededToday(usage) ? 'error' : 'warning';
  const warned = kv.get<string>(WARNED);
  if (warned === `${usage.resetsAt} error` || warned === `${usage.resetsAt} ${severity}`) return;
  engine.note(newEvent(realTime.now(), 'coordinator.limit-near', { severity, usage }), () =>
    kv.put(WARNED, `${usage.resetsAt} ${severity}`),
  );
}

/** The database of the object. With a meter it counts rows as the runtime reports them, those of indexes included. */
export function metered(storage: DurableObjectStorage, meter: Meter | undefined): Database {
  if (meter === undefined) return storage;
  // a cursor knows how many rows it has read only when it has been consumed, which is before the next statement
  let last: { readonly rowsRead: number } | undefined;
  return {
    transactionSync: (body) => storage.transactionSync(body),
    sql: {
      exec<T extends Record<string, SqlValue>>(query: string, ...bindings: (SqlValue | undefined)[]) {
        const cursor = storage.sql.exec<T>(query, ...bindings);
        meter.add({ rowsRead: last?.rowsRead ?? 0 });
        meter.wrote(cursor.rowsWritten);
        last = cursor;
        return cursor;
      },
    },
  };
}

/** Adds this cluster's share of a standby's calls of the registry, which has no meter. */
export class MeteredStandbys extends KnownStandbys {
  readonly #usage: Reporter | undefined;

  constructor(sql: Sql, usage: Reporter | undefined) {
    super(sql, realTime.now);
    this.#usage = usage;
  }

  override async waits(host: string, forMore: Promise<unknown>): Promise<void> {
    const began = realTime.elapsed();
    await super.waits(host, forMore);
    const lists = (realTime.elapsed() - began + STANDBY_PAUSE_MS) / STANDBY_LIST_MS;
    this.#usage?.meter.add({ requests: lists / this.#usage.clusters });
  }
}

/**
 * Counts every entry into an object of this class: Cloudflare bills each call of a public method or getter as a request, and the time until it
 * returns. Wrapping them all here means that a new method cannot be forgotten.
 */
export function meterCalls<T extends object>(prototype: T, reporterOf: (object: T) => Reporter | undefined): void {
  const inside = new WeakSet<T>();
  const wrap = (name: string, method: (this: T, ...args: unknown[]) => unknown) =>
    function (this: T, ...args: unknown[]): unknown {
      const reporter = reporterOf(this);
      // one method that calls another is still one request
      if (reporter === undefined || inside.has(this)) return method.apply(this, args);
      if (name === 'webSocketMessage') reporter.meter.message();
      else reporter.meter.request();
      inside.add(this);
      try {
        const result = method.apply(this, args);
        return result instanceof Promise ? reporter.meter.during(result) : result;
      } finally {
        inside.delete(this);
        reporter.reportIfDue();
      }
    };
  for (const [name, { value, get }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name === 'constructor') continue;
    if (get !== undefined) Object.defineProperty(prototype, name, { get: wrap(name, get) });
    else if (typeof value === 'function') Object.defineProperty(prototype, name, { value: wrap(name, value) });
  }
}
