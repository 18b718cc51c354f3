/**
 * The Ed25519 keys with which the coordinator signs for a cluster. Each key signs its successor, so that a node which trusts an older key can
 * follow to the present one. The private half of an older key is deleted.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { ClusterKeys as Listed } from '../../schemas/api/api.ts';
import { fingerprintOf, rawPublicKey, type Successor, signText, successionText } from '../../schemas/wire/session.ts';
import { iso } from '../decide/index.ts';
import { insert, type Sql, select } from './sql.ts';

type KeyRow = {
  seq: number;
  fingerprint: string;
  public_key: string;
  /** Null once it has a successor. */
  pkcs8: string | null;
  made_at: number;
  /** The signature by the previous key. */
  succession: string | null;
};

type Current = ReturnType<typeof current>;

export class ClusterKeys {
  readonly #sql: Sql;
  #cluster = '';
  #current: Current | undefined;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  /** Reads the key; makes the first one for a cluster that has none. */
  open(cluster: string, at: number): void {
    this.#cluster = cluster;
    const pkcs8 = this.#rows()[0]?.pkcs8 ?? null;
    this.#current = pkcs8 === null ? this.#make(at, null) : current(createPrivateKey(pkcs8));
  }

  get #key(): Current {
    if (this.#current === undefined) throw new Error('a cluster without a key');
    return this.#current;
  }

  get publicKey(): string {
    return this.#key.publicKey;
  }

  get fingerprint(): string {
    return this.#key.fingerprint;
  }

  /** @returns a signature, base64url. */
  sign(text: string): string {
    return signText(this.#key.key, text);
  }

  /** The signed successor of an older key; null for the present key and for one that this cluster never had. */
  successorOf(fingerprint: string): Successor | null {
    if (fingerprint === this.fingerprint) return null;
    const [successor] = select<{ publicKey: string; signature: string }>(
      this.#sql,
      `SELECT public_key AS publicKey, succession AS signature FROM cluster_key
       WHERE seq = (SELECT seq + 1 FROM cluster_key WHERE fingerprint = ?) AND succession IS NOT NULL`,
      fingerprint,
    );
    return successor ?? null;
  }

  /** Newest first. */
  list(): Listed['keys'] {
    return this.#rows().map(({ fingerprint, public_key, made_at }) => ({
      fingerprint,
      publicKey: public_key,
      madeAt: iso(made_at),
    }));
  }

  /** Makes the next key and deletes the private half of the present one. Call it in a transaction. */
  rotate(at: number): void {
    this.#current = this.#make(at, this.#key);
  }

  #rows(): KeyRow[] {
    return this.#sql.exec<KeyRow>('SELECT * FROM cluster_key ORDER BY seq DESC').toArray();
  }

  #make(at: number, before: Current | null): Current {
    const made = current(generateKeyPairSync('ed25519').privateKey);
    const succession = before === null ? null : signText(before.key, successionText(this.#cluster, made.publicKey));
    this.#sql.exec('UPDATE cluster_key SET pkcs8 = NULL'); // mutant: cluster-key/forgotten
    const { fingerprint, publicKey: public_key } = made;
    const pkcs8 = made.key.export({ type: 'pkcs8', format: 'pem' }).toString();
    insert(this.#sql, 'cluster_key', { fingerprint, public_key, pkcs8, made_at: at, succession });
    return made;
  }
}

function current(key: KeyObject) {
  const publicKey = rawPublicKey(key);
  return { key, publicKey, fingerprint: fingerprintOf(publicKey) };
}
