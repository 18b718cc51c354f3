/**
 * Requests to the coordinator, signed with the node's key instead of a token. The command line sends them without the
 * agent, so any user who can read the key can read the cluster, and acquire the maintenance slot for this node.
 */
import { type KeyObject, randomUUID } from 'node:crypto';
import type { Read } from '../../schemas/wire/read.ts';
import { type Identity, loadIdentity, nodeKeys } from './identity.ts';
import { nonceRefusal, SignedHttp, type SignedResponse } from './signed-http.ts';

export class Reader {
  readonly #http: SignedHttp;
  /** There are two keys during a rekey. */
  readonly #keys: KeyObject[];

  private constructor(identity: Identity, keys: KeyObject[]) {
    // the agent stores a new cluster key
    this.#http = new SignedHttp(identity, `read-${randomUUID()}`, async () => true);
    this.#keys = keys;
  }

  /** @throws {IdentityError} when this machine has not joined, or its key cannot be used. */
  static async of(stateDir: string): Promise<Reader> {
    return new Reader(await loadIdentity(stateDir), await nodeKeys(stateDir));
  }

  get identity(): Pick<Identity, 'url' | 'cluster' | 'node'> {
    return this.#http.identity;
  }

  /** @param signal ends the request. @throws {Error} when the coordinator does not answer in time. */
  async ask(
    question: Read | { readonly route: string },
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<SignedResponse> {
    const name = 'route' in question ? 'slot' : 'read';
    const end = () => this.#http.close();
    signal?.addEventListener('abort', end, { once: true });
    try {
      for (;;) {
        const answer = await this.#http.post(name, JSON.stringify(question), timeoutMs).catch(nonceRefusal);
        const key = answer.code === 'signature-invalid' ? this.#keys.pop() : undefined;
        if (key === undefined) return answer;
        this.#http.identity = { ...this.#http.identity, key };
      }
    } finally {
      signal?.removeEventListener('abort', end);
    }
  }
}
