/** Acquires and releases the maintenance slot for one node. Every wait survives an outage of the coordinator. */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { blockersText, type SlotBlocker, slotProgressText } from '../../messages/slot.ts';
import type { AcquireSlot, ReleaseSlot, SlotView } from '../../schemas/api/slot.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { CliError, EXIT, type ExitCode, orUndefined } from '../exit.ts';
import type { Io } from '../io.ts';
import { oneLine } from '../text/format.ts';
import { type Client, Refused } from './client.ts';

/** Polls slow down to a twentieth of the time waited, because Cloudflare bills each. */
const POLL = { share: 0.05, minMs: 500, maxMs: 10_000 };
/** Every request of the slot may be repeated. */
const TRANSIENT: readonly ExitCode[] = [EXIT.unreachable, EXIT.tryAgain, EXIT.outcomeUnknown];
/** These clear without an operator. */
const TRANSIENT_BLOCKERS: readonly string[] = [
  'taken',
  'changing',
  'coordinator-unsure',
] satisfies SlotBlocker['code'][];
/** Longer than a replica usually takes to follow a new primary. */
const GIVE_UP_MS = 30_000;

export class SlotClient {
  readonly node: string;
  readonly #client: Client;
  readonly #io: Io;
  readonly #waitMs: number;
  #attends: string | undefined;

  /** @param waitMs the limit of each wait. */
  constructor(client: Client, io: Io, node: string, waitMs: number) {
    this.node = node;
    this.#client = client;
    this.#io = io;
    this.#waitMs = waitMs;
  }

  async view(task?: string): Promise<SlotView> {
    return (
      await this.#client.call('getSlot', { params: { node: this.node }, query: { task, attends: this.#attends } })
    ).value;
  }

  /**
   * Waits for the slot, and until the work may begin. If that fails, the drain is undone.
   * @param isAttended the caller polls `view` during the work, which keeps other commands from taking the slot over.
   * It does not wait long for a blocker that needs an operator.
   * @returns the id of the acquisition.
   */
  async acquire(request: Omit<AcquireSlot, 'id'>, { isAttended = false } = {}): Promise<string> {
    const id = `s${randomBytes(8).toString('hex')}`;
    if (isAttended) this.#attends = id;
    let [isSent, transientAt] = [false, this.#io.now()];
    try {
      await this.until(async () => {
        const { slot, blockers = [] } = await this.view(request.task);
        if (slot?.id === id) return true;
        if (blockers.length === 0) {
          isSent = true;
          await this.#client.call('acquireSlot', { params: { node: this.node }, body: { ...request, id } });
          return true;
        }
        if (slot?.overdue !== true && blockers.some(({ code }) => TRANSIENT_BLOCKERS.includes(code)))
          transientAt = this.#io.now();
        if (!isAttended || this.#io.now() - transientAt < GIVE_UP_MS)
          return `waiting for the slot: ${blockersText(blockers)}`;
        throw this.#error(EXIT.refused, `cannot leave service: ${blockersText(blockers)}`);
      });
      await this.until(async () => {
        const slot = this.#own(await this.view(), id);
        return slot.phase === 'held' || slotProgressText(slot);
      });
      return id;
    } catch (error) {
      if (isSent) await this.abandon(id, 'cancelled');
      throw error;
    }
  }

  /** Reports the work as done. @throws {CliError} if the slot was lost meanwhile. */
  async release(id: string): Promise<void> {
    await this.until(async () => {
      const view = await this.#release({ id, result: 'done' });
      if (!isCompleted(view, id)) this.#own(view, id);
      return true;
    });
  }

  /** One attempt, on the way to another error. If it fails, the slot becomes overdue and raises its notice. */
  async abandon(id: string, result: 'failed' | 'cancelled'): Promise<void> {
    await orUndefined(this.#release({ id, result }));
  }

  /** Waits until the node is back and healthy. The coordinator frees the slot even if this wait ends first. */
  async returned(id: string): Promise<void> {
    await this.until(async () => {
      const view = await this.view();
      if (isCompleted(view, id)) return true;
      const slot = this.#own(view, id);
      if (slot.phase !== 'failed') return slotProgressText(slot);
      throw this.#error(EXIT.refused, 'has not proven healthy; it stays drained, and keeps the maintenance slot');
    });
  }

  /** @param probe returns true, or the progress to show. @throws {CliError} on a timeout or an interrupt. */
  async until(probe: () => Promise<true | string>): Promise<void> {
    const limitMs = this.#waitMs;
    const { now, note, interrupted: signal } = this.#io;
    const began = now();
    for (let shown = ''; ;) {
      if (signal.aborted) throw this.#error(EXIT.refused, 'interrupted');
      const progress = await probe().catch(transientText);
      if (progress === true) return;
      const waitedMs = now() - began;
      if (waitedMs >= limitMs) throw this.#error(EXIT.timedOut, `gave up after ${formatElapsed(limitMs)}; ${progress}`);
      // a countdown is no progress
      const withoutNumbers = progress.replaceAll(/\b\d+/g, '');
      if (withoutNumbers !== shown) note(`${this.node}: ${oneLine(progress)}`);
      shown = withoutNumbers;
      const delayMs = Math.min(Math.max(POLL.minMs, POLL.share * waitedMs), POLL.maxMs, limitMs - waitedMs);
      // an interrupt ends the pause, and is thrown above
      await pause(delayMs, undefined, { signal }).catch(() => {});
    }
  }

  async #release(body: ReleaseSlot): Promise<SlotView> {
    return (await this.#client.call('releaseSlot', { params: { node: this.node }, body })).value;
  }

  #own({ slot, last }: SlotView, id: string) {
    if (slot?.id === id && slot.cancelled === undefined) return slot;
    const { cancelled = 'another command has taken it over, or the coordinator was restored' } =
      [slot, last].find((one) => one?.id === id) ?? {};
    throw this.#error(EXIT.refused, `its maintenance slot was cancelled: ${cancelled}`);
  }

  #error(exit: ExitCode, text: string): CliError {
    return new CliError(exit, `${this.node}: ${oneLine(text)}`, { next: 'holdfast status' });
  }
}

const isCompleted = ({ last }: SlotView, id: string) => last?.id === id && last.cancelled === undefined;

function transientText(error: unknown): string {
  if (error instanceof Refused && error.problem.code === 'slot-unavailable')
    return `waiting for the slot: ${error.message}`;
  if (error instanceof CliError && TRANSIENT.includes(error.exit)) return error.message;
  throw error;
}
