/** The product's coordinator on miniflare. It can lose its power, and comes back with the data that it had. */
import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Miniflare, type MiniflareOptions } from 'miniflare';
import { workerOptions } from '../test/coordinator/worker.ts';

export class Coordinator {
  readonly adminToken: string;
  readonly #options: MiniflareOptions;
  readonly #deleteData: () => void;
  #running: Miniflare | undefined;
  #port = 0;
  /** Serializes power changes. */
  #queue: Promise<void> = Promise.resolve();
  isOn = false;

  private constructor(adminToken: string, options: MiniflareOptions, deleteData: () => void) {
    this.adminToken = adminToken;
    this.#options = options;
    this.#deleteData = deleteData;
  }

  static async start(adminToken: string, plan?: string): Promise<Coordinator> {
    const dataDir = await mkdtemp(join(tmpdir(), 'holdfast-play-'));
    const deleteData = () => rmSync(dataDir, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
    process.on('exit', deleteData);
    const options = await workerOptions({
      adminToken,
      // a page under development sends many requests
      vars: {
        PRIVATE_RECEIVERS: '1',
        REQUESTS_PER_MINUTE: '0',
        ...(plan === undefined ? {} : { CLOUDFLARE_PLAN: plan }),
      },
      dir: dataDir,
      sleeps: plan !== undefined,
    });
    const coordinator = new Coordinator(adminToken, options, deleteData);
    await coordinator.powerOn();
    return coordinator;
  }

  /** The listening port, which changes at each start. Undefined while the coordinator is off. */
  get port(): number | undefined {
    return this.isOn ? this.#port : undefined;
  }

  powerOn(): Promise<void> {
    return this.#next(async () => {
      if (this.#running !== undefined) return;
      this.#running = new Miniflare(this.#options);
      // must run after miniflare's exit listener, which stops workerd
      process.off('exit', this.#deleteData).on('exit', this.#deleteData);
      this.#port = Number((await this.#running.ready).port);
      this.isOn = true;
    });
  }

  powerOff(): Promise<void> {
    return this.#next(async () => {
      this.isOn = false;
      const running = this.#running;
      this.#running = undefined;
      await running?.dispose();
    });
  }

  async close(): Promise<void> {
    await this.powerOff();
    process.off('exit', this.#deleteData);
    this.#deleteData();
  }

  #next(act: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(act);
    this.#queue = done.catch(() => undefined);
    return done;
  }
}
