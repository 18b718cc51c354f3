/** What agents keep for a new coordinator (schemas/wire/spare.ts): made here, handed out with replies, and taken over by `adopt`. */
import type * as z from 'zod';
import type { adoptedSchema } from '../../schemas/api/api.ts';
import type { Config } from '../../schemas/document/config.ts';
import { KEEPS_SPARE } from '../../schemas/wire/abilities.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { sha256Hex } from '../../schemas/wire/session.ts';
import { type Adoption, readVersion, type Spare } from '../../schemas/wire/spare.ts';
import { asNodesSay, type ClusterState, type Durable, takesSpare, timedOf } from '../decide/index.ts';
import { AccessTokens } from './access-tokens.ts';
import type { Engine } from './engine.ts';
import { Records } from './records.ts';
import { done, type Result } from './result.ts';
import type { Sql } from './sql.ts';

type Contents = Omit<Spare, 'version' | 'document'>;

/** The parts of the state that a spare is made of. */
const SOURCES = ['nodes', 'groups', 'revision', 'history', 'operations'] as const;

interface Made {
  readonly of: Durable;
  readonly text: string;
  readonly contents: Contents;
  readonly version: string;
}

export class Spares {
  readonly #sql: Sql;
  #made: Made | undefined;
  /** Something that is in no state has changed: tokens, or whether there are webhooks. */
  #isStale = false;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  forget(): void {
    this.#isStale = true;
  }

  /** What the sender of this report is to keep; undefined: it keeps the same, or cannot, or this data may not be the newest (C7). */
  for(state: ClusterState, { spare: kept, abilities }: Report, now: number): Spare | undefined {
    if (state.durable.restored !== null || abilities?.includes(KEEPS_SPARE) !== true) return undefined;
    const { contents, version } = this.#newest(state, now);
    if (kept != null && readVersion(kept).hash === readVersion(version).hash) return undefined;
    return { version, ...contents, document: new Records(this.#sql).revision(null)?.document ?? '' };
  }

  #newest({ durable }: ClusterState, now: number): Made {
    const made = this.#made;
    if (made !== undefined && !this.#isStale && SOURCES.every((key) => made.of[key] === durable[key])) return made;
    this.#isStale = false;
    const contents = this.#contents(durable);
    const text = JSON.stringify(contents);
    // most changes of groups are none of what is kept
    if (made?.text === text) this.#made = { ...made, of: durable };
    else
      this.#made = {
        of: durable,
        text,
        contents,
        version: `${durable.generation}.${now}.${sha256Hex(text).slice(0, 16)}`,
      };
    return this.#made;
  }

  #contents(durable: Durable): Contents {
    const { cluster, history, revision, config } = durable;
    const timed = timedOf(durable);
    return {
      cluster,
      history,
      revision,
      nodes: Object.values(durable.nodes).flatMap(({ name, publicKey, mode, maintenance, endpoint, removed }) =>
        removed
          ? []
          : [
              {
                name,
                publicKey,
                mode,
                ...(maintenance === null ? {} : { maintenance }),
                ...(endpoint === null ? {} : { endpoint }),
              },
            ],
      ),
      groups: Object.values(durable.groups).flatMap(({ name, desired, pause }) => {
        if (config?.groups[name] === undefined) return [];
        const lease = asNodesSay(durable, name);
        return [{ name, desired, ...(lease === name ? {} : { lease }), ...(pause === null ? {} : { pause }) }];
      }),
      ...(timed.length === 0 ? {} : { timed }),
      tokens: new AccessTokens(this.#sql).stored(),
      webhooks: this.#sql.exec<{ followed: number }>('SELECT followed FROM cluster').one().followed === 1,
    };
  }
}

export type Adopted = Omit<z.infer<typeof adoptedSchema>, 'schema' | 'cluster'>;

/**
 * Takes the place of a lost coordinator.
 * @param config the document of the spare.
 * @param keys of the cluster, newest first.
 */
export function adopt(
  engine: Engine,
  sql: Sql,
  adoption: Adoption,
  config: Config | null,
  keys: Result<readonly { readonly publicKey: string }[]>,
): Result<Adopted> {
  if (!keys.ok) return keys;
  const [key] = keys.value;
  const { document, tokens, webhooks } = adoption.spare;
  const takes = takesSpare(engine.state, adoption);
  const { refused } = engine.perform(
    { type: 'adopt', adoption, config },
    {
      ...(takes.document ? { document } : {}),
      ...(takes.spare ? { write: () => new AccessTokens(sql).replace(tokens) } : {}),
    },
  );
  if (refused !== undefined) return { ok: false, problem: refused };
  const { history, revision, nodes, groups } = engine.state.durable;
  const hasWebhooks = sql.exec<{ followed: number }>('SELECT followed FROM cluster').one().followed === 1;
  return done({
    clusterKey: key?.publicKey ?? '',
    history,
    revision,
    nodes: Object.values(nodes).flatMap(({ name, removed }) => (removed ? [] : [name])),
    groups: Object.keys(groups).length,
    tokens: new AccessTokens(sql).list().length,
    lostWebhooks: webhooks && !hasWebhooks,
  });
}
