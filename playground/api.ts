/** The coordinator's API, as its administrator uses it. */
import type { KeyObject } from 'node:crypto';
import { enrolledSchema } from '../schemas/api/api.ts';
import { type Status, statusSchema } from '../schemas/api/status.ts';
import { joinText, rawPublicKey, signText } from '../schemas/wire/session.ts';

export class Api {
  /** The coordinator's URL, without a trailing slash. */
  readonly #url: string;
  readonly #token: string;
  readonly #cluster: string;

  constructor(url: string, token: string, cluster: string) {
    this.#url = url;
    this.#token = token;
    this.#cluster = cluster;
  }

  /** @param path below the cluster. @param body text is sent as a document, everything else as JSON. */
  call(
    method: string,
    path: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Response> {
    return this.#request(method, `/v1/clusters/${this.#cluster}/${path}`, body, headers);
  }

  async createCluster(document: string): Promise<void> {
    await bodyOf(await this.#request('POST', '/v1/clusters', { name: this.#cluster }));
    await bodyOf(await this.call('PUT', 'config', document, { 'if-match': '*' }));
  }

  /** Makes a node of the cluster, as `holdfast join` does. */
  async join(node: string, key: KeyObject) {
    const { token } = (await bodyOf(await this.call('POST', `nodes/${node}/token`))) as { token: string };
    const publicKey = rawPublicKey(key);
    const proof = signText(key, joinText(this.#cluster, node, publicKey, token));
    return enrolledSchema.parse(
      await bodyOf(await this.call('POST', 'agent/enrol', { token, node, publicKey, proof })),
    );
  }

  async status(): Promise<Status> {
    return statusSchema.parse(await bodyOf(await this.call('GET', 'status')));
  }

  #request(method: string, path: string, body?: unknown, headers: Readonly<Record<string, string>> = {}) {
    const isDocument = typeof body === 'string';
    const type = isDocument ? 'application/yaml' : 'application/json';
    return fetch(this.#url + path, {
      method,
      headers: { authorization: `Bearer ${this.#token}`, 'content-type': type, ...headers },
      ...(body === undefined ? {} : { body: isDocument ? body : JSON.stringify(body) }),
    });
  }
}

async function bodyOf(response: Response): Promise<unknown> {
  if (response.ok) return await response.json();
  throw new Error(`${response.url} answers ${response.status}: ${await response.text()}`);
}
