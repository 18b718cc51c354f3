/**
 * A long computation that can be interrupted at each `yield`. The coordinator needs this because its single thread also
 * renews the leases of every cluster.
 */
export type Incremental<T> = Generator<undefined, T>;

/** Runs the computation to completion. */
export function runToCompletion<T>(work: Incremental<T>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}
