/** Recovery snapshots (schemas/wire/recovery-snapshot.ts). Agents receive them in replies, and `adopt` restores from one. */
import type * as z from 'zod';
import type { adoptedSchema } from '../../schemas/api/api.ts';
import type { Config } from '../../schemas/document/config.ts';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../schemas/wire/capabilities.ts';
import { type Adoption, type RecoverySnapshot, readVersion } from '../../schemas/wire/recovery-snapshot.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { sha256Hex } from '../../schemas/wire/session.ts';
import { adoptsSnapshot, type ClusterState, type Durable, leaseNameOf, membersOf, timedOf } from '../decide/index.ts';
import { AccessTokens } from './access-tokens.ts';
import type { Engine } from './engine.ts';
import { Records } from './records.ts';
import { done, type Result } from './result.ts';
import type { Sql } from './sql.ts';
import { hasWebhooks } from './storage.ts';

type Contents = Omit<RecoverySnapshot, 'version' | 'document'>;

/** The parts of the state that a snapshot depends on. */
const SOURCES = ['nodes', 'groups', 'revision', 'history', 'operations'] as const;

interface Snapshot {
  readonly of: Durable;
  readonly text: string;
  readonly contents: Contents;
  readonly version: string;
}

export class RecoverySnapshots {
  readonly #sql: Sql;
  #snapshot: Snapshot | undefined;
  /** Data outside the state has changed: the tokens, or whether there are webhooks. */
  #isStale = false;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  invalidate(): void {
    this.#isStale = true;
  }

  /** Undefined if the sender already has the snapshot or cannot store one, or if this data may be outdated (C7). */
  for(state: ClusterState, { spare: kept, abilities }: Report, now: number): RecoverySnapshot | undefined {
    if (state.durable.restored !== null || abilities?.includes(KEEPS_RECOVERY_SNAPSHOT) !== true) return undefined;
    const { contents, version } = this.#newest(state, now);
    if (kept != null && readVersion(kept).hash === readVersion(version).hash) return undefined;
    return { version, ...contents, document: new Records(this.#sql).revision(null)?.document ?? '' };
  }

  #newest({ durable }: ClusterState, now: number): Snapshot {
    const snapshot = this.#snapshot;
    if (snapshot !== undefined && !this.#isStale && SOURCES.every((key) => snapshot.of[key] === durable[key]))
      return snapshot;
    this.#isStale = false;
    const contents = this.#contents(durable);
    const text = JSON.stringify(contents);
    // most changes of a group do not affect the snapshot, which then keeps its version
    const version =
      snapshot?.text === text ? snapshot.version : `${durable.generation}.${now}.${sha256Hex(text).slice(0, 16)}`;
    this.#snapshot = { of: durable, text, contents, version };
    return this.#snapshot;
  }

  #contents(durable: Durable): Contents {
    const { cluster, history, revision, config } = durable;
    const timed = timedOf(durable);
    const members = Object.values(durable.nodes).filter(({ removed }) => !removed);
    return {
      cluster,
      history,
      revision,
      nodes: members.map(({ name, publicKey, mode, maintenance, slot, endpoint }) => ({
        name,
        publicKey,
        mode,
        ...(maintenance === null ? {} : { maintenance }),
        ...(slot && { slot: { ...slot, steadySince: undefined } }),
        ...(endpoint === null ? {} : { endpoint }),
      })),
      groups: Object.values(durable.groups).flatMap(({ name, desired, pause }) => {
        if (config?.groups[name] === undefined) return [];
        const lease = leaseNameOf(durable, name);
        return [{ name, desired, ...(lease === name ? {} : { lease }), ...(pause === null ? {} : { pause }) }];
      }),
      ...(timed.length === 0 ? {} : { timed }),
      tokens: new AccessTokens(this.#sql).stored(),
      webhooks: hasWebhooks(this.#sql),
    };
  }
}

export type Adopted = Omit<z.infer<typeof adoptedSchema>, 'schema' | 'cluster' | 'clusterKey'>;

/** Replaces a lost coordinator. @param config the snapshot's document, parsed. */
export function adopt(engine: Engine, sql: Sql, adoption: Adoption, config: Config | null): Result<Adopted> {
  const { document, tokens, webhooks } = adoption.spare;
  const takes = adoptsSnapshot(engine.state, adoption);
  const { refused } = engine.perform(
    { type: 'adopt', adoption, config },
    {
      ...(takes.document ? { document } : {}),
      ...(takes.spare ? { write: () => new AccessTokens(sql).replace(tokens) } : {}),
    },
  );
  if (refused !== undefined) return { ok: false, problem: refused };
  const { history, revision, groups } = engine.state.durable;
  return done({
    history,
    revision,
    nodes: membersOf(engine.state),
    groups: Object.keys(groups).length,
    tokens: new AccessTokens(sql).list().length,
    lostWebhooks: webhooks && !hasWebhooks(sql),
  });
}
