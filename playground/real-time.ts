/** The world of the simulator at the pace of a real clock, which also counts while the computer sleeps. */
import { World } from '../test/sim/world.ts';

/** Longer than any lease or scheduling delay: such a gap means that the computer slept or the process was stopped. */
const SLEPT_MS = 10_000;

export class RealTime extends World {
  readonly #sinceMs = Date.now();
  #timer: NodeJS.Timeout | undefined;
  #plannedAt = Number.POSITIVE_INFINITY;
  #runs = false;
  #ended = false;
  /** Called after the computer slept. `pass` advances simulated time over the gap. */
  onSlept: (pass: () => void) => void = (pass) => pass();

  constructor() {
    super({ seed: Date.now() });
  }

  override after(ms: number, act: () => void): void {
    super.after(ms, act);
    if (!this.#runs) this.#plan();
  }

  /** Runs an external event, such as a reply from the coordinator, after all events that are already due. */
  enter(act: () => void): void {
    setImmediate(() => this.#pass(act));
  }

  end(): void {
    this.#ended = true;
    clearTimeout(this.#timer);
  }

  #pass(act: () => void): void {
    if (this.#ended) return;
    this.#runs = true;
    // the wall clock may step back
    const atMs = Math.max(this.now, Date.now() - this.#sinceMs);
    const pass = () => this.run(atMs);
    if (atMs - this.now > SLEPT_MS) this.onSlept(pass);
    else pass();
    act();
    this.run(atMs);
    this.#runs = false;
    this.#plannedAt = Number.POSITIVE_INFINITY;
    this.#plan();
  }

  #plan(): void {
    const { nextAt } = this;
    if (this.#ended || nextAt >= this.#plannedAt) return;
    this.#plannedAt = nextAt;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#pass(() => {}), Math.max(0, this.#sinceMs + nextAt - Date.now()));
  }
}
