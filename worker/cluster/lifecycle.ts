/**
 * Reports component versions, and restores or deletes the cluster. A restore or deletion aborts this instance of the
 * object, so that no timer, socket or cache of the old data survives. The call therefore throws, and the route asks the
 * next instance for the outcome (worker/routes/clusters.ts).
 */
import { RpcTarget } from 'cloudflare:workers';
import {
  type Backup,
  backupSchema,
  type Deletable,
  MAX_BACKUP_BYTES,
  type RestoreResult,
} from '../../schemas/api/backup.ts';
import type { Versions } from '../../schemas/api/versions.ts';
import { ESTIMATES } from '../../schemas/cloudflare.ts';
import { deletionProblem, membersOf } from '../decide/index.ts';
import type { Begun } from './audit.ts';
import { now, type Time } from './clock.ts';
import type { KnownStandbys } from './copy/known-standbys.ts';
import { planRestore, writeBackup } from './copy/restore.ts';
import { rowsOfDeletion, rowsOfRestore } from './copy/rows-written.ts';
import { type WebhooksToRestore, webhooksIn } from './copy/webhooks-to-restore.ts';
import type { Engine } from './engine.ts';
import type { Following } from './follower.ts';
import type { People } from './people.ts';
import { done, type Result, refuse } from './result.ts';
import { type Database, insert, keysOf, select } from './sql.ts';
import { ClusterStorage } from './storage.ts';
import { FIRST_ISSUE_ONLY, receiveJson } from './upload.ts';
import type { Reporter } from './usage/reporter.ts';

/** Steps of a restore that cannot join its transaction: webhooks have another database, and audit hashing is async. */
const UNFINISHED = 'CREATE TABLE unfinished_restore (id TEXT PRIMARY KEY, record TEXT NOT NULL)';
const FINISH_AGAIN_MS = 5_000;

export interface RestoreRequest {
  /** Matches the outcome to this request. */
  readonly id: string;
  readonly cluster: string;
  readonly dryRun: boolean;
  /** The operator has agreed to replace a cluster. */
  readonly confirmed: boolean;
  /** The coordinator's public origin. */
  readonly origin: string;
  readonly line: Begun;
}

interface Unfinished {
  readonly id: string;
  readonly result: RestoreResult;
  readonly line: Begun;
  readonly webhooks: WebhooksToRestore;
}

interface Parts {
  readonly engine: () => Result<Engine>;
  readonly time: Time;
  readonly people: People;
  readonly standbys: KnownStandbys;
  /** The object's database, with its rows counted. */
  readonly database: Database;
  /** Only on Cloudflare. */
  readonly usage: Reporter | undefined;
}

export class Lifecycle extends RpcTarget {
  readonly #ctx: DurableObjectState;
  readonly #env: Following;
  readonly #parts: Parts;
  #finishing: Promise<Unfinished | null> | undefined;

  constructor(ctx: DurableObjectState, env: Following, parts: Parts) {
    super();
    this.#ctx = ctx;
    this.#env = env;
    this.#parts = parts;
  }

  versions(): Result<Pick<Versions, 'nodes' | 'standbys'>> {
    const engine = this.#parts.engine();
    if (!engine.ok) return engine;
    const nodes: Versions['nodes'] = {};
    for (const { name, removed, agentVersion, abilities = [] } of Object.values(engine.value.state.durable.nodes))
      if (!removed && agentVersion !== null) nodes[name] = { version: agentVersion, abilities: [...abilities] };
    return done({ nodes, standbys: this.#parts.standbys.releases() });
  }

  /** @returns a refusal, or the result of a dry run. A restore that is carried out ends the instance instead. */
  async restore(body: ReadableStream, request: RestoreRequest): Promise<Result<RestoreResult>> {
    const { id, cluster, dryRun, confirmed, origin, line } = request;
    const backup = await readBackup(body, this.#parts.time);
    if (!backup.ok) return backup;
    const { database: storage } = this.#parts;
    const remaining = dryRun ? await this.#remainingRows(cluster) : null;
    const webhooks = webhooksIn(backup.value.webhooks);
    const removed = await this.#env.WEBHOOKS.getByName(cluster).planRestore(webhooks);
    return await this.#ctx.blockConcurrencyWhile(async () => {
      const plan = planRestore(storage, cluster, backup.value.cluster);
      if (!plan.ok) return plan;
      if (!removed.ok) return removed;
      const { keepsLogs, replaces } = plan.value.result;
      const result: RestoreResult = {
        schema: 'holdfast/restored/v1',
        cluster,
        dryRun,
        ...plan.value.result,
        removedWebhooks: removed.value,
      };
      if (remaining !== null) {
        const rows = rowsOfRestore(storage.sql, backup.value.cluster, plan.value);
        if (rows > remaining) return done({ ...result, exceedsFreePlan: { rows, spare: remaining } });
      }
      if (dryRun) return done(result);
      if (replaces !== 'nothing' && !confirmed)
        return refuse('cluster-exists', `there is a cluster ${cluster} already; confirm with its name to replace it`);
      try {
        storage.transactionSync(() => {
          const newest = writeBackup(storage, backup.value.cluster, plan.value, now());
          const rest = { id, result, line, webhooks: { pages: webhooks, cluster, origin, newest, keepsLogs } };
          storage.sql.exec('DROP TABLE IF EXISTS unfinished_restore');
          storage.sql.exec(UNFINISHED);
          insert(storage.sql, 'unfinished_restore', { id, record: JSON.stringify(rest satisfies Unfinished) });
        });
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        return refuse('not-possible', `the backup could not be written, and nothing was changed: ${reason}`);
      }
      return await this.#end(cluster, 'was restored from a backup');
    });
  }

  /** The rows left in today's free plan after the clusters' projected usage; null if there is no limit. */
  async #remainingRows(cluster: string): Promise<number | null> {
    const rows = (await this.#parts.usage?.reportNow(cluster))?.measures.rowsWritten;
    if (rows === undefined || rows.limit === null) return null;
    return Math.max(0, Math.floor(rows.limit - (rows.forecast ?? rows.used)));
  }

  /** Call it when the object has read its cluster: completes a restore, and tries again until that succeeds. */
  resume(): void {
    const again = (error: unknown) => {
      console.warn('the restore is not complete yet:', error instanceof Error ? error.message : error);
      this.#parts.time.after(FINISH_AGAIN_MS, () => this.resume());
    };
    this.#ctx.waitUntil(this.#finish().catch(again));
  }

  /** @returns the result of the restore that started this instance; null: it was not this request's. */
  async restored(id: string): Promise<RestoreResult | null> {
    const finished = await this.#finish();
    return finished?.id === id ? finished.result : null;
  }

  #finish(): Promise<Unfinished | null> {
    this.#finishing ??= this.#finishOnce().catch((error: unknown) => {
      this.#finishing = undefined;
      throw error;
    });
    return this.#finishing;
  }

  async #finishOnce(): Promise<Unfinished | null> {
    const { sql } = this.#parts.database;
    if (!keysOf(sql).has('unfinished_restore')) return null;
    const [row] = select<{ record: string }>(sql, 'SELECT record FROM unfinished_restore');
    const rest = JSON.parse(row?.record ?? 'null') as Unfinished;
    await this.#env.WEBHOOKS.getByName(rest.result.cluster).restore(rest.webhooks);
    await this.#parts.people.auditCompleted(rest.line, 200, { after: `rev-${rest.result.revision}` });
    sql.exec('DROP TABLE unfinished_restore');
    return rest;
  }

  /** What a deletion would remove, or why it is refused. @param nodesAreOff as confirmed by the operator. */
  deletable(nodesAreOff: boolean): Result<Omit<Deletable, 'schema' | 'name'>> {
    const engine = this.#parts.engine();
    if (engine.ok) {
      const { state } = engine.value;
      const problem = deletionProblem(state, nodesAreOff, now());
      if (problem !== undefined) return refuse('not-possible', problem);
      const standbys = this.#parts.standbys.list().map(({ host }) => host);
      return done({ has: 'cluster', nodes: membersOf(state), standbys });
    }
    const { kind } = new ClusterStorage(this.#parts.database).open();
    if (kind === 'absent' || kind === 'copy')
      return done({ has: kind === 'copy' ? 'copy' : 'nothing', nodes: [], standbys: [] });
    if (nodesAreOff) return done({ has: 'unreadable', nodes: [], standbys: [] });
    return refuse(
      'not-possible',
      `this coordinator cannot tell what runs: ${engine.problem.detail}. If every node is off for good: --accept-risk=not-really-off`,
    );
  }

  /** @returns a refusal. A deletion that is carried out ends the instance instead. */
  async delete(cluster: string, nodesAreOff: boolean): Promise<Result<null>> {
    return await this.#ctx.blockConcurrencyWhile(async () => {
      const allowed = this.deletable(nodesAreOff);
      if (!allowed.ok) return allowed;
      // erase the webhooks first, so that after a crash no later cluster of this name inherits them
      await this.#env.WEBHOOKS.getByName(cluster).erase();
      this.#parts.usage?.meter.wrote(rowsOfDeletion(this.#parts.database.sql));
      // this deletes the alarm too
      await this.#ctx.storage.deleteAll();
      return await this.#end(cluster, 'was deleted');
    });
  }

  async #end(cluster: string, what: string): Promise<never> {
    const { usage } = this.#parts;
    await this.#ctx.storage.sync();
    usage?.meter.add(ESTIMATES.webhooksWoken);
    // the meter ends with this instance
    await usage?.reportNow(cluster);
    const reason = `${cluster} ${what}`;
    this.#ctx.abort(reason);
    throw new Error(reason);
  }
}

async function readBackup(body: ReadableStream<Uint8Array>, time: Time): Promise<Result<Backup>> {
  const received = await receiveJson(body, { maxBytes: MAX_BACKUP_BYTES, time });
  if (!received.ok) return received;
  const { value } = received;
  if (value === undefined)
    return refuse('malformed-body', 'the body is not JSON; `holdfast cluster restore FILE` unpacks a backup file');
  const read = backupSchema.safeParse(value, FIRST_ISSUE_ONLY);
  if (read.success) return done(read.data);
  const [issue] = read.error.issues;
  return refuse('invalid-value', `this is not a backup: ${issue?.path.join('.') || 'the body'}: ${issue?.message}`);
}
