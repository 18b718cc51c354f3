/** The state of the stand-in's account: its Workers, their host names and their assets. */
import { join } from 'node:path';
import type { Miniflare } from 'miniflare';
import { startVersion } from './runtime.ts';
import { ApiError, type Version } from './upload.ts';

export const ACCOUNT_ID = '0123456789abcdef0123456789abcdef';
export const API_TOKEN = 'api-token-of-the-stand-in';
export const LOGIN_HOST = 'login.test';

export class Account {
  /** The accounts that the login can list. */
  memberships = [{ id: ACCOUNT_ID, name: 'Shop' }];
  subdomain: string | undefined = 'subdomain';
  /** The API refuses requests whose `METHOD PATH` matches. */
  failing: RegExp | undefined;
  readonly workers = new Map<string, { readonly version: Version; readonly runtime: Miniflare }>();
  /** The Worker of each host name. */
  readonly hosts = new Map<string, string>();
  /** The directory of each complete upload of assets, by its token. */
  readonly assets = new Map<string, string>();
  readonly dir: string;
  readonly #onFetch: (body: string) => void;

  constructor(dir: string, onFetch: (body: string) => void) {
    this.dir = dir;
    this.#onFetch = onFetch;
  }

  versionOf(name: string): Version {
    const worker = this.workers.get(name);
    if (worker === undefined) throw new ApiError(10007, 'no such Worker', 404);
    return worker.version;
  }

  /** If the version does not start, the previous one keeps running. */
  async deploy(name: string, version: Version): Promise<void> {
    if (this.subdomain === undefined) throw new ApiError(10063, 'the account has no workers.dev subdomain', 403);
    const assetDir = version.assets && this.assets.get(version.assets.jwt);
    if (version.assets && assetDir === undefined) throw new ApiError(10021, 'the assets are incomplete');
    const dataDir = join(this.dir, 'data', name);
    const runtime = await startVersion(version, { dataDir, assetDir, onFetch: this.#onFetch });
    await this.workers.get(name)?.runtime.dispose();
    this.workers.set(name, { version, runtime });
  }
}
