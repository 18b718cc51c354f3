/** The tables of the webhooks' object: webhooks, their queues and their delivery attempts. */
import { type CopyPage, rowsIn } from '../../schemas/api/copy.ts';
import {
  type Delivery,
  formatFields,
  MAX_WEBHOOK_ATTEMPTS,
  MAX_WEBHOOK_BACKLOG,
  MAX_WEBHOOK_DELIVERED,
  type Notice,
  type Webhook,
  type WebhookFormat,
} from '../../schemas/api/webhook.ts';
import {
  type Database,
  insert,
  iso,
  keysOf,
  latestVersion,
  type Migration,
  migrate,
  readRows,
  type Sql,
  select,
  takePages,
  versionOf,
  type WebhooksToRestore,
  writeChanges,
} from '../cluster/index.ts';
import { DEFERRED_TABLES, DeferredStore } from './deferred-store.ts';
import { FORMATS, subjectOf } from './formats/index.ts';

const migrations: readonly Migration[] = [
  {
    version: 1,
    statements: [
      // `origin`: where people reach the coordinator; `taken`: the newest event that was read from the cluster
      'CREATE TABLE source (id INTEGER PRIMARY KEY CHECK (id = 1), cluster TEXT NOT NULL, origin TEXT NOT NULL, taken INTEGER NOT NULL)',
      `CREATE TABLE webhook (
        id TEXT PRIMARY KEY,
        url TEXT NOT NULL,
        format TEXT NOT NULL,
        events TEXT NOT NULL,
        allow_private INTEGER NOT NULL,
        key TEXT,
        secret TEXT,
        previous_secret TEXT,
        previous_until INTEGER,
        created_at INTEGER NOT NULL,
        disabled TEXT,
        dropped INTEGER NOT NULL DEFAULT 0
      ) WITHOUT ROWID`,
      // delivered in the order of seq
      `CREATE TABLE message (
        seq INTEGER PRIMARY KEY,
        webhook TEXT NOT NULL,
        id TEXT NOT NULL UNIQUE,
        notice TEXT NOT NULL,
        state TEXT NOT NULL,
        attempts INTEGER NOT NULL,
        next_at INTEGER NOT NULL
      )`,
      'CREATE INDEX message_of_webhook ON message (webhook, state, seq)',
      `CREATE TABLE attempt (
        seq INTEGER PRIMARY KEY,
        webhook TEXT NOT NULL,
        delivery TEXT NOT NULL
      )`,
      'CREATE INDEX attempt_of_webhook ON attempt (webhook, seq)',
    ],
  },
  { version: 2, statements: ['ALTER TABLE source ADD COLUMN taken_at TEXT'] },
];

/** Newer formats have their own table: after a downgrade, an unknown value in `webhook` would stop all deliveries. */
const SENDS_AS = 'CREATE TABLE IF NOT EXISTS sends_as (webhook TEXT PRIMARY KEY, format TEXT NOT NULL) WITHOUT ROWID';

const WEBHOOKS = `SELECT id, url, coalesce(sends_as.format, webhook.format) AS format, events, key, secret, disabled,
  dropped, allow_private AS allowPrivate, previous_secret AS previousSecret, previous_until AS previousUntil,
  created_at AS createdAt FROM webhook LEFT JOIN sends_as ON webhook = id`;

export type Source = {
  readonly cluster: string;
  readonly origin: string;
  /** Sequence number and time of the newest event that was read from the cluster; null: not known. */
  readonly taken: number;
  readonly takenAt: string | null;
};

export interface Subscription {
  readonly id: string;
  readonly url: string;
  readonly format: WebhookFormat;
  readonly events: readonly string[];
  readonly allowPrivate: boolean;
  readonly key: string | null;
  readonly secret: string | null;
  readonly previousSecret: string | null;
  readonly previousUntil: number | null;
  readonly createdAt: number;
  /** Why it is disabled; null while it is not. */
  readonly disabled: string | null;
  /** How many notices were dropped undelivered because the queue was full. */
  readonly dropped: number;
}

type MessageState = 'pending' | 'delivered';

export interface Message {
  readonly id: string;
  readonly notice: Notice;
  readonly attempts: number;
  /** The earliest time of the next attempt. */
  readonly nextAt: number;
}

type WebhookRow = Omit<Subscription, 'events' | 'allowPrivate'> & { events: string; allowPrivate: number };
type MessageRow = { id: string; notice: string; attempts: number; nextAt: number };

export class WebhookStore {
  readonly #storage: Database;
  readonly #sql: Sql;
  /** Deferred notices. Usable only after the tables are created. */
  readonly deferred: DeferredStore;

  constructor(storage: Database) {
    this.#storage = storage;
    this.#sql = storage.sql;
    this.deferred = new DeferredStore(storage.sql);
    // the tables are made with the first webhook
    if (versionOf(this.#sql) > 0) this.transaction(() => this.#makeTables());
  }

  #makeTables(): void {
    migrate(this.#sql, migrations);
    this.#makeUnversionedTables();
  }

  /** Tables that have no version. */
  #makeUnversionedTables(): void {
    for (const statement of [...DEFERRED_TABLES, SENDS_AS]) this.#sql.exec(statement);
  }

  /** Writes replicated pages. @returns false for a newer schema, and for an older one unless it is a full snapshot. */
  takeCopy(pages: readonly CopyPage[]): boolean {
    const version = pages.at(-1)?.version ?? 0;
    const known = latestVersion(migrations);
    const isReadable = pages.some(({ anew }) => anew) ? version <= known : [0, known].includes(version);
    if (!isReadable) return false;
    this.transaction(() => {
      takePages(this.#sql, migrations, pages, () => this.#makeUnversionedTables());
      if (!this.empty) this.#makeTables();
    });
    return true;
  }

  /** @returns why these pages cannot be restored; undefined: they can. Changes nothing. */
  restoreProblem(pages: readonly CopyPage[]): string | undefined {
    const undo = new Error('only a trial');
    try {
      return this.transaction(() => {
        if (!this.takeCopy(pages)) return 'they are of a newer release: upgrade the coordinator first';
        throw undo;
      });
    } catch (error) {
      if (error === undo) return undefined;
      return error instanceof Error ? error.message : String(error);
    }
  }

  /** The ids of the webhooks that a backup lacks. */
  missingIn(pages: readonly CopyPage[]): string[] {
    const saved = new Set(rowsIn(pages, 'webhook', 'id').map(({ id }) => id));
    return this.webhooks().flatMap(({ id }) => (saved.has(id) ? [] : [id]));
  }

  /** Restores webhooks from a backup. An existing webhook keeps its queue, and the secret that its receiver knows. */
  restore({ pages, cluster, origin, newest, keepsLogs }: WebhooksToRestore): void {
    this.transaction(() => {
      for (const id of this.missingIn(pages)) this.remove(id);
      const continues = keepsLogs && this.webhooks().length > 0;
      const kept = [...keysOf(this.#sql).keys()]
        .filter((table) => table !== 'schema_version')
        .map((table) => readRows(this.#sql, table));
      this.takeCopy(pages);
      if (this.empty) return;
      writeChanges(this.#sql, kept);
      if (continues) return;
      this.deferred.clear();
      this.#sql.exec('DELETE FROM source');
      insert(this.#sql, 'source', { id: 1, cluster, origin, taken: newest });
    });
  }

  /** Drops all tables. */
  erase(): void {
    this.transaction(() => {
      for (const table of keysOf(this.#sql).keys()) this.#sql.exec(`DROP TABLE ${table}`);
    });
  }

  transaction<T>(body: () => T): T {
    return this.#storage.transactionSync(body);
  }

  get empty(): boolean {
    return versionOf(this.#sql) === 0;
  }

  source(): Source | null {
    if (this.empty) return null;
    return this.#sql.exec<Source>('SELECT cluster, origin, taken, taken_at AS takenAt FROM source').one();
  }

  /** Creates the tables. Delivery starts after the event `taken`, unless webhooks exist already. */
  begin(cluster: string, origin: string, taken: number): void {
    this.transaction(() => {
      this.#makeTables();
      const none = this.#sql.exec('SELECT 1 FROM webhook').toArray().length === 0;
      const reset = none ? ', taken = excluded.taken, taken_at = NULL' : '';
      const known = `ON CONFLICT (id) DO UPDATE SET origin = excluded.origin${reset}`;
      insert(this.#sql, 'source', { id: 1, cluster, origin, taken }, known);
    });
  }

  setOrigin(origin: string): void {
    this.#sql.exec('UPDATE source SET origin = ?', origin);
  }

  setTaken(seq: number, at: string | null): void {
    this.#sql.exec('UPDATE source SET taken = ?, taken_at = ?', seq, at);
  }

  add(webhook: Subscription): void {
    const { id, url, key, secret, createdAt: created_at } = webhook;
    const { format, sendsAs } = formatFields(webhook.format);
    const events = JSON.stringify(webhook.events);
    const allow_private = webhook.allowPrivate ? 1 : 0;
    insert(this.#sql, 'webhook', { id, url, format, events, allow_private, key, secret, created_at });
    if (sendsAs !== undefined) insert(this.#sql, 'sends_as', { webhook: id, format: sendsAs });
  }

  remove(id: string): void {
    this.transaction(() => {
      this.#sql.exec('DELETE FROM attempt WHERE webhook = ?', id);
      this.#sql.exec('DELETE FROM message WHERE webhook = ?', id);
      this.#sql.exec('DELETE FROM sends_as WHERE webhook = ?', id);
      this.#sql.exec('DELETE FROM webhook WHERE id = ?', id);
    });
  }

  webhooks(): Subscription[] {
    if (this.empty) return [];
    return this.#sql.exec<WebhookRow>(`${WEBHOOKS} ORDER BY created_at, id`).toArray().map(toSubscription);
  }

  webhook(id: string): Subscription | null {
    if (this.empty) return null;
    const [row] = select<WebhookRow>(this.#sql, `${WEBHOOKS} WHERE id = ?`, id);
    return row === undefined ? null : toSubscription(row);
  }

  setDisabled(id: string, reason: string | null): void {
    this.#sql.exec('UPDATE webhook SET disabled = ? WHERE id = ?', reason, id);
  }

  rotate(id: string, secret: string, now: number, previousUntil: number): void {
    this.#sql.exec(
      // a second rotation within the overlap keeps the secret that the receiver still knows
      `UPDATE webhook SET previous_secret = CASE WHEN previous_until > ? THEN previous_secret ELSE secret END,
       previous_until = ?, secret = ? WHERE id = ?`,
      now,
      previousUntil,
      secret,
      id,
    );
  }

  enqueue(webhook: string, id: string, notice: Notice, now: number): void {
    const message = { webhook, id, notice: JSON.stringify(notice) };
    insert(this.#sql, 'message', { ...message, state: 'pending', attempts: 0, next_at: now });
  }

  /** Drops and counts the oldest undelivered notices above the limit. */
  trim(webhook: string): void {
    const dropped = this.#keepNewest(webhook, 'pending', MAX_WEBHOOK_BACKLOG);
    if (dropped > 0) this.#sql.exec('UPDATE webhook SET dropped = dropped + ? WHERE id = ?', dropped, webhook);
  }

  #keepNewest(webhook: string, state: MessageState, limit: number): number {
    const deleted = this.#sql.exec(
      `DELETE FROM message WHERE seq IN (SELECT seq FROM message WHERE webhook = ? AND state = ?
       ORDER BY seq DESC LIMIT -1 OFFSET ?) RETURNING seq`,
      webhook,
      state,
      limit,
    );
    return deleted.toArray().length;
  }

  /** The queued and retained notices about a node, oldest first. */
  noticesAbout(webhook: string, node: string): Notice[] {
    const query = "SELECT notice FROM message WHERE webhook = ? AND json_extract(notice, '$.node') = ? ORDER BY seq";
    return select<{ notice: string }>(this.#sql, query, webhook, node).map(
      ({ notice }) => JSON.parse(notice) as Notice,
    );
  }

  /** The notice that the webhook delivers next. */
  head(webhook: string): Message | null {
    const [row] = select<MessageRow>(
      this.#sql,
      `SELECT id, notice, attempts, next_at AS nextAt FROM message
       WHERE webhook = ? AND state = 'pending' ORDER BY seq LIMIT 1`,
      webhook,
    );
    return row === undefined ? null : { ...row, notice: JSON.parse(row.notice) as Notice };
  }

  settle(webhook: string, id: string, state: MessageState, attempts: number, nextAt: number): void {
    this.#sql.exec('UPDATE message SET state = ?, attempts = ?, next_at = ? WHERE id = ?', state, attempts, nextAt, id);
    if (state === 'delivered') this.#keepNewest(webhook, 'delivered', MAX_WEBHOOK_DELIVERED);
  }

  /** Makes every undelivered notice due now. */
  retryNow(webhook: string, now: number): void {
    const query = "UPDATE message SET attempts = 0, next_at = ? WHERE webhook = ? AND state = 'pending'";
    this.#sql.exec(query, now, webhook);
  }

  /**
   * Queues a notice once more. If the receiver keeps alarms, the later notices about the same alarm follow it: otherwise
   * it would reopen a resolved alarm, or resolve a current one.
   * @returns false if the notice is not kept any more.
   */
  replay(webhook: Subscription, id: string, now: number): boolean {
    const rows = select<Pick<MessageRow, 'id' | 'notice'>>(
      this.#sql,
      `SELECT id, notice FROM message WHERE webhook = ? AND seq >= (SELECT seq FROM message WHERE id = ?) ORDER BY seq`,
      webhook.id,
      id,
    );
    const [first] = rows;
    if (first?.id !== id) return false;
    const subject = ({ notice }: typeof first) => subjectOf(JSON.parse(notice) as Notice);
    const replayed = FORMATS[webhook.format].keepsAlarms
      ? rows.filter((row) => subject(row) === subject(first))
      : [first];
    for (const row of replayed) this.settle(webhook.id, row.id, 'pending', 0, now);
    return true;
  }

  record(webhook: string, delivery: Delivery): void {
    insert(this.#sql, 'attempt', { webhook, delivery: JSON.stringify(delivery) });
    this.#sql.exec(
      'DELETE FROM attempt WHERE seq IN (SELECT seq FROM attempt WHERE webhook = ? ORDER BY seq DESC LIMIT -1 OFFSET ?)',
      webhook,
      MAX_WEBHOOK_ATTEMPTS,
    );
  }

  /** Newest first. */
  attempts(webhook: string, limit: number): Delivery[] {
    const query = 'SELECT delivery FROM attempt WHERE webhook = ? ORDER BY seq DESC LIMIT ?';
    const rows = select<{ delivery: string }>(this.#sql, query, webhook, limit);
    return rows.map((row) => JSON.parse(row.delivery) as Delivery);
  }

  /** Delivery attempts for events between these sequence numbers, both included, oldest first. */
  attemptsBetween(first: number, last: number): (Delivery & { webhook: string })[] {
    if (this.empty) return [];
    const query = `SELECT webhook, delivery FROM attempt WHERE json_extract(delivery, '$.seq') BETWEEN ? AND ? ORDER BY seq`;
    const rows = select<{ webhook: string; delivery: string }>(this.#sql, query, first, last);
    return rows.map(({ webhook, delivery }) => ({ ...(JSON.parse(delivery) as Delivery), webhook }));
  }

  /** When the next delivery of a webhook that is not `busy` is due, or null. */
  dueAt(busy: ReadonlySet<string>): number | null {
    const times = this.webhooks()
      .filter(({ id, disabled }) => disabled === null && !busy.has(id))
      .flatMap(({ id }) => this.head(id)?.nextAt ?? []);
    return times.length === 0 ? null : Math.min(...times);
  }

  /** The webhook as the API returns it. */
  shown(webhook: Subscription): Webhook {
    const pending = "SELECT count(*) AS pending FROM message WHERE webhook = ? AND state = 'pending'";
    const head = webhook.disabled === null ? this.head(webhook.id) : null;
    const [last] = this.attempts(webhook.id, 1);
    return {
      id: webhook.id,
      url: FORMATS[webhook.format].urlIsSecret ? `${new URL(webhook.url).origin}/…` : webhook.url,
      ...formatFields(webhook.format),
      events: [...webhook.events],
      allowPrivate: webhook.allowPrivate,
      createdAt: iso(webhook.createdAt),
      state: webhook.disabled === null ? 'active' : 'disabled',
      ...(webhook.disabled === null ? {} : { reason: webhook.disabled }),
      ...this.#sql.exec<{ pending: number }>(pending, webhook.id).one(),
      dropped: webhook.dropped,
      nextAttemptAt: head === null ? null : iso(head.nextAt),
      last: last === undefined ? null : { at: last.at, ok: last.ok, detail: last.detail },
    };
  }
}

function toSubscription(row: WebhookRow): Subscription {
  return { ...row, events: JSON.parse(row.events) as string[], allowPrivate: row.allowPrivate === 1 };
}
