/** A runtime's daemon. It may hang for any time, and then carries out its backlog in any order, whoever sent it. */
import { UnansweredError } from '../workload.ts';
import type { Client, Environment } from './kernel.ts';

/** The time that a daemon needs for its backlog after a hang. */
const BACKLOG_MS = 1_500;

export type Request = 'inspect' | 'update' | 'create' | 'start' | 'resume' | 'stop';

export class Daemon {
  readonly #environment: Environment;
  #state: 'up' | 'hung' | 'down' = 'up';
  /** Counts the daemon's processes: the work of an earlier one is lost. */
  #life = 0;
  #backlog: (() => void)[] = [];
  /** Closes the connection of each open request. */
  readonly #connections = new Set<() => void>();
  /** Called when a request arrives, to aim a fault at it. */
  onRequest: ((request: Request) => void) | undefined;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  get state(): 'up' | 'hung' | 'down' {
    return this.#state;
  }

  hang(): void {
    if (this.#state === 'up') this.#state = 'hung';
  }

  resume(): void {
    if (this.#state !== 'hung') return;
    this.#state = 'up';
    for (const act of this.#backlog.splice(0)) this.later(this.#environment.between(0, BACKLOG_MS), act);
  }

  exit(): void {
    this.#state = 'down';
    this.#life += 1;
    this.#backlog = [];
    for (const close of this.#connections) close();
  }

  start(): void {
    this.#state = 'up';
  }

  /** A step of the daemon. */
  later(ms: number, act: () => void): void {
    const life = this.#life;
    if (this.#state === 'down') return;
    this.#environment.after(ms, () => {
      if (this.#life !== life) return;
      if (this.#state === 'hung') this.#backlog.push(act);
      else act();
    });
  }

  /** Sends a request. Its work is done even if the signal has fired since. */
  call<T>(request: Request, signal: AbortSignal, work: () => T, ms = this.#environment.between(2, 60)): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const end = () => {
      this.#connections.delete(close);
      signal.removeEventListener('abort', close);
    };
    const close = () => {
      end();
      reject(new UnansweredError('the runtime does not answer'));
    };
    if (signal.aborted) close();
    else if (this.#state === 'down') reject(new Error('the runtime is not running'));
    else {
      this.#connections.add(close);
      signal.addEventListener('abort', close);
      this.onRequest?.(request);
      this.later(ms, () => {
        if (signal.aborted && request !== 'inspect') this.#environment.count(`late ${request}`);
        end();
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
    }
    return promise;
  }

  /** Waits as a request does whose answer depends on a container. */
  async until(signal: AbortSignal, isMet: () => boolean): Promise<void> {
    for (let ms = 20; !(await this.call('inspect', signal, isMet, ms));) ms = Math.min(2 * ms, 500);
  }
}

/** The result of work outside the agent's process, which may be preempted or dead by then. */
export function deliver<T>(client: Client, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    work.then(
      (result) => client.dead || client.soon(() => resolve(result)),
      (error: unknown) => client.dead || client.soon(() => reject(error)),
    );
  });
}
