/** The schema history of a cluster's database. */
import type { Migration } from './migrate.ts';

export { latestVersion, type Migration, migrate, newerDatabaseText, versionOf } from './migrate.ts';

/** Databases before this version have events, but no incidents. */
export const INCIDENTS_SINCE = 7;

const STATEMENTS_BY_VERSION = {
  // Each record is one row, with the JSON of its type in worker/decide/model/state.ts. Sequence numbers are rowids:
  // the newest row is never deleted, so they only grow, without the second write per row that AUTOINCREMENT costs.
  1: [
    `CREATE TABLE cluster (
      id INTEGER PRIMARY KEY CHECK (id = 1),
      name TEXT NOT NULL,
      history TEXT NOT NULL,
      revision INTEGER NOT NULL,
      restored TEXT,
      created_at INTEGER NOT NULL
    )`,
    'CREATE TABLE node (name TEXT PRIMARY KEY, record TEXT NOT NULL) WITHOUT ROWID',
    'CREATE TABLE service_group (name TEXT PRIMARY KEY, record TEXT NOT NULL) WITHOUT ROWID',
    'CREATE TABLE highest_epoch (service_group TEXT PRIMARY KEY, epoch INTEGER NOT NULL) WITHOUT ROWID',
    `CREATE TABLE operation (
      seq INTEGER PRIMARY KEY,
      id TEXT NOT NULL UNIQUE,
      finished INTEGER NOT NULL,
      record TEXT NOT NULL
    )`,
    // The parsed configuration is stored with its text. A release that parses the text differently, say with other
    // timing in a profile, must not change what running nodes have agreed on until the document is applied again.
    `CREATE TABLE revision (
      revision INTEGER PRIMARY KEY,
      at INTEGER NOT NULL,
      document TEXT NOT NULL,
      config TEXT NOT NULL
    )`,
    `CREATE TABLE event (
      seq INTEGER PRIMARY KEY,
      at INTEGER NOT NULL,
      kind TEXT NOT NULL,
      severity TEXT NOT NULL,
      node TEXT,
      service_group TEXT,
      resource TEXT,
      epoch INTEGER,
      detail TEXT NOT NULL,
      agent_id TEXT
    )`,
    'CREATE UNIQUE INDEX event_of_agent ON event (node, agent_id) WHERE agent_id IS NOT NULL',
    `CREATE TABLE decision (
      seq INTEGER PRIMARY KEY,
      at INTEGER NOT NULL,
      service_group TEXT NOT NULL,
      kind TEXT NOT NULL,
      node TEXT NOT NULL,
      epoch INTEGER NOT NULL,
      record TEXT NOT NULL,
      running_at INTEGER
    )`,
    `CREATE TABLE join_token (
      id TEXT PRIMARY KEY,
      node TEXT NOT NULL,
      secret_sha256 TEXT NOT NULL,
      expires_at INTEGER NOT NULL,
      used_at INTEGER,
      used_key TEXT
    ) WITHOUT ROWID`,
    // The row that a commit of renewals writes (protocol.md, Cost).
    'CREATE TABLE tick (id INTEGER PRIMARY KEY CHECK (id = 1), n INTEGER NOT NULL)',
    'INSERT INTO tick (id, n) VALUES (1, 0)',
  ],
  // Pauses, maintenance and halts that wait for an operator. Existing failures have no expiry, so they are cleared.
  2: [
    "UPDATE node SET record = json_set(record, '$.maintenance', NULL)",
    `UPDATE service_group SET record =
      json_set(record, '$.pause', NULL, '$.halt', NULL, '$.cleanups', 0, '$.failures', json('{}'))`,
  ],
  // Voters of leases (C3, C6) and peer endpoints of nodes. No existing lease depends on a promise.
  3: [
    'ALTER TABLE cluster ADD COLUMN generation INTEGER NOT NULL DEFAULT 1',
    "UPDATE node SET record = json_set(record, '$.endpoint', NULL)",
    `UPDATE service_group SET record = json_set(record,
      '$.lease.voters', json_object('version', 1, 'names', json_extract(record, '$.lease.voters')),
      '$.lease.pendingVoters', NULL, '$.lease.eligibleBase', NULL, '$.lease.followsRelease', NULL,
      '$.lease.barred', json('{}'))
      WHERE json_type(record, '$.lease') = 'object'`,
  ],
  // Whether the webhooks' object has to be woken for new events.
  4: ['ALTER TABLE cluster ADD COLUMN followed INTEGER NOT NULL DEFAULT 0'],
  // API tokens and the audit log.
  5: [
    `CREATE TABLE access_token (
      id TEXT PRIMARY KEY,
      name TEXT NOT NULL UNIQUE,
      role TEXT NOT NULL,
      groups TEXT,
      secret_sha256 TEXT NOT NULL,
      created_at INTEGER NOT NULL,
      expires_at INTEGER NOT NULL
    ) WITHOUT ROWID`,
    `CREATE TABLE audit (
      seq INTEGER PRIMARY KEY,
      at INTEGER NOT NULL,
      who TEXT NOT NULL,
      role TEXT NOT NULL,
      what TEXT NOT NULL,
      status INTEGER,
      problem TEXT,
      reason TEXT,
      before TEXT,
      after TEXT,
      who_id TEXT NOT NULL,
      key TEXT,
      body_sha256 TEXT,
      answer TEXT
    )`,
    'CREATE INDEX audit_of_key ON audit (who_id, key) WHERE key IS NOT NULL',
  ],
  // The audit's hash chain (schemas/api/audit-chain.ts). The outcome of an action is a separate line, whose `ends` is
  // the `seq` of the action's first line. Existing lines get no hash.
  6: [
    'ALTER TABLE audit ADD COLUMN ends INTEGER',
    'ALTER TABLE audit ADD COLUMN prev TEXT',
    'ALTER TABLE audit ADD COLUMN hash TEXT',
    'CREATE UNIQUE INDEX audit_ends ON audit (ends) WHERE ends IS NOT NULL',
  ],
  // Incidents, updated with each event. storage.ts derives those of the existing log after the last migration.
  7: [
    // `opening`, `closing`: sequence numbers of events
    'CREATE TABLE incident (opening INTEGER PRIMARY KEY, service_group TEXT NOT NULL, sign_at INTEGER, closing INTEGER)',
    'CREATE UNIQUE INDEX incident_open ON incident (service_group) WHERE closing IS NULL',
    'CREATE INDEX decision_of_group ON decision (service_group, at)',
    'CREATE INDEX event_of_group ON event (service_group, seq)',
  ],
  // The cluster's signing keys. Only the newest keeps its private half.
  8: [
    `CREATE TABLE cluster_key (
      seq INTEGER PRIMARY KEY,
      fingerprint TEXT NOT NULL UNIQUE,
      public_key TEXT NOT NULL,
      pkcs8 TEXT,
      made_at INTEGER NOT NULL,
      succession TEXT
    )`,
  ],
  // The code of an event, and its parameters as JSON. Both are null in existing rows.
  9: ['ALTER TABLE event ADD COLUMN code TEXT', 'ALTER TABLE event ADD COLUMN params TEXT'],
};

export const clusterMigrations: readonly Migration[] = Object.entries(STATEMENTS_BY_VERSION).map(
  ([version, statements]) => ({ version: Number(version), statements }),
);
