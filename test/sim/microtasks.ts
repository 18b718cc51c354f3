/**
 * The product's shells are asynchronous, but the simulated world is not: all microtasks are drained after each event,
 * so a run depends on its seed alone. No simulated code may wait for a real timer or for real input.
 */
import { setFlagsFromString } from 'node:v8';

// the flag stays on, because V8 recompiles a function that was not called for a while
setFlagsFromString('--allow-natives-syntax');

/** Drains the microtask queue. Does nothing when called from a microtask. */
export const runMicrotasks = new Function('%PerformMicrotaskCheckpoint()') as () => void;

/** Calls a function in which `runMicrotasks` works: from the event loop itself, not from a promise. */
export function outsideOfMicrotasks<T>(act: () => T): Promise<T> {
  return new Promise((resolve, reject) =>
    setImmediate(() => {
      try {
        resolve(act());
      } catch (error) {
        reject(error);
      }
    }),
  );
}
