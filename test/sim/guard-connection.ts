/** The agent's connection to the simulated guard. Messages stay in order; the agent may be preempted between them. */
import type { Guard as GuardPort } from '../../node-agent/agent/machine.ts';
import { GuardError, type GuardLease, type GuardPromise, type GuardVoters } from '../../node-agent/guard/index.ts';
import type { Holding } from '../../node-agent/resources/index.ts';
import type { Guard } from './guard.ts';
import { type Process, Stream } from './process.ts';

const NO_RESET = { kind: 'none' } as const;
const WATCHDOG = { kind: 'watchdog', device: '/dev/watchdog', leastS: 1, mostS: 60, noWayOut: false } as const;

export class GuardConnection implements GuardPort {
  readonly #guard: Guard;
  readonly #process: Process;
  readonly #requests: Stream;
  readonly #replies: Stream;

  constructor(guard: Guard, process: Process) {
    this.#guard = guard;
    this.#process = process;
    this.#requests = new Stream(process);
    this.#replies = new Stream(process);
  }

  #request<T>(act: (guard: Guard) => T): Promise<T> {
    return new Promise((resolve, reject) =>
      this.#requests.add(() => {
        try {
          if (!this.#guard.alive) throw new GuardError('lost', 'it is lost');
          const reply = act(this.#guard);
          this.#replies.add(() => resolve(reply));
        } catch (error) {
          this.#replies.add(() => reject(error));
        }
      }),
    );
  }

  get #reset() {
    return this.#guard.watchdog === undefined ? NO_RESET : WATCHDOG;
  }

  hello() {
    const { passes } = this.#process.host;
    return this.#request(() => ({
      pid: 1,
      startedAtMs: 0,
      weaknesses: [],
      reset: this.#reset,
      resets: this.#reset !== NO_RESET,
      passes,
      rests: passes,
    }));
  }

  state() {
    return this.#request((guard) => guard.state());
  }

  note(key: string, value: string) {
    const { without } = this.#process.host.world.product;
    const kept = key === 'quarantine' && without.has('quarantine') ? '0' : value;
    return this.#request((guard) => void guard.notes.set(key, kept));
  }

  setIncarnation(id: string) {
    return this.#request((guard) => {
      guard.incarnation = id;
    });
  }

  arm(lease: GuardLease, voters: GuardVoters) {
    return this.#request((guard) => guard.arm(lease, voters)).then(() => lease);
  }

  pet(lease: GuardLease) {
    return this.#request((guard) => guard.pet(lease)).then(() => lease);
  }

  rest(lease: GuardLease) {
    return this.#request((guard) => guard.rest(lease));
  }

  promise({ group, ...promise }: GuardPromise & { readonly group: string }) {
    return this.#request((guard) => guard.promise(group, promise));
  }

  hold(group: string, holding: Holding) {
    return this.#request((guard) => guard.hold(group, holding));
  }

  unhold(group: string, holding: Holding) {
    return this.#request((guard) => guard.unhold(group, holding));
  }

  disarm(group: string, epoch: number) {
    return this.#request((guard) => guard.disarm(group, epoch));
  }

  async resetReport() {
    return { reset: this.#reset, open: this.#guard.groups.size > 0, timeoutS: 0, latencyMs: 0, pettedAtMs: undefined };
  }

  async probe() {
    return { taken: false } as const;
  }

  setReset(timeoutSeconds: number, latencyMs: number) {
    return this.#request(
      ({ watchdog }) => void Object.assign(watchdog ?? {}, { timeoutMs: 1_000 * timeoutSeconds, latencyMs }),
    );
  }

  end(group: string, epoch: number, how: 'sweep' | 'reset') {
    return this.#request((guard) => guard.end(group, epoch, how));
  }

  fire(group: string, epoch: number) {
    return this.#request((guard) => guard.fireNow(group, epoch));
  }

  async announce(): Promise<void> {}

  close(): void {}
}
