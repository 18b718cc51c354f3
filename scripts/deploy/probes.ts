/** Probes the deployed Worker, with the client of the `holdfast` command. */
import { setTimeout as pause } from 'node:timers/promises';
import { Client, CloudflareFailure, Refused } from '../../cli/client/client.ts';
import { readToken, serviceTokensFrom } from '../../cli/client/context.ts';
import { CliError, EXIT, orUndefined } from '../../cli/exit.ts';
import type { Io } from '../../cli/io.ts';

const PROBE_INTERVAL_MS = 2_000;

export class Probes {
  readonly #url: URL;
  readonly #deadline: number;
  readonly #io: Io;

  /** @param waitMs the time for all probes together. */
  constructor(url: string, waitMs: number, io: Io) {
    this.#url = new URL(url);
    this.#deadline = performance.now() + waitMs;
    this.#io = io;
  }

  /** Waits for this deployment: the previous one also answers `/healthz` until the upload has propagated. */
  async waitUntilReady(id: string): Promise<void> {
    const client = await this.#client(undefined);
    await this.#retry(async () => {
      const { value } = await client.call('health');
      if (value.deployment !== id) throw new CliError(EXIT.tryAgain, 'another deployment still answers');
    });
  }

  /**
   * @param isNew retries a rejection, which may come from a server that still has the previous secret.
   * @returns the first file that holds the administrator's token, and whether the coordinator has a cluster.
   */
  async findToken(files: readonly string[], isNew: boolean) {
    const isRejection = (error: CliError) => !isNew && error instanceof Refused && error.exit === EXIT.notAllowed;
    for (const file of files) {
      const client = await this.#client(await readToken(file, this.#io));
      const list = await this.#retry(() => orUndefined(client.call('listClusters'), isRejection));
      if (list !== undefined) return { file, hasClusters: list.value.clusters.length > 0 };
    }
    return undefined;
  }

  async #client(token: string | undefined): Promise<Client> {
    const serviceTokens = await serviceTokensFrom(this.#url, {}, this.#io);
    return new Client({ url: this.#url, cluster: undefined, token, serviceTokens });
  }

  /** A new host name fails in DNS, then in TLS, then with error pages. Only a block by Cloudflare is final. */
  async #retry<T>(probe: () => Promise<T>): Promise<T> {
    for (let reported = ''; ; await pause(PROBE_INTERVAL_MS)) {
      try {
        return await probe();
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        const isBlocked = error instanceof CloudflareFailure && error.exit === EXIT.notAllowed;
        if (isBlocked || performance.now() >= this.#deadline)
          throw new CliError(
            isBlocked ? error.exit : EXIT.timedOut,
            `the Worker is deployed, but not ready: ${error.message}`,
            {
              next: `${error.next ?? 'wait a few minutes'}; then run the same command again`,
            },
          );
        if (error.message !== reported) this.#io.note(`not ready yet: ${error.message}`);
        reported = error.message;
      }
    }
  }
}
