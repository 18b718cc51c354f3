/** The timer of a fake watchdog: it follows the log of the device, and cuts the power of the host when the guard's keep-alive pings stop. */
import type { Host } from '../hosts/host.ts';
import { WATCHDOG_LOG } from '../product/watchdog.ts';
import { monotonicMs } from '../tools/until.ts';

const POLL_MS = 10;

export class WatchdogTimer {
  readonly host: Host;
  /** When it has reset the host (`monotonicMs`). */
  readonly resets: number[] = [];
  #resetting: Promise<void> = Promise.resolve();
  #isStopped = false;
  readonly #running: Promise<void>;

  constructor(host: Host) {
    this.host = host;
    this.#running = this.#run();
  }

  /** Resolves when no reset is in progress. The host stays off after one: the storm boots it. */
  async idle(): Promise<void> {
    await this.#resetting;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    let [known, changedMs] = ['', 0];
    while (!this.#isStopped) {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS)); // polls the device, as its timer
      const readMs = monotonicMs();
      // a host that is off, or whose guard has not started, has no log
      const log = await this.host.readFile(WATCHDOG_LOG).catch(() => '');
      if (log !== known) [known, changedMs] = [log, readMs];
      else if (readMs - changedMs >= timeoutMs(log)) await this.#reset();
    }
  }

  async #reset(): Promise<void> {
    this.resets.push(monotonicMs());
    // a fault may be cutting the power at the same moment
    this.#resetting = this.host.powerCut().catch(() => this.host.powerCut());
    await this.#resetting;
  }
}

/** Infinite while the device is disarmed. */
function timeoutMs(log: string): number {
  const isArmed = log.lastIndexOf('\npet ') > log.lastIndexOf('\nstop ');
  const seconds = [...log.matchAll(/^timeout (\d+)/gm)].at(-1)?.[1];
  return isArmed && seconds !== undefined ? 1_000 * Number(seconds) : Number.POSITIVE_INFINITY;
}
