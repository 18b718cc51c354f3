/**
 * Node retains a combined signal that has a listener until it aborts. A simulated time-out never expires once its
 * process or its run has ended, so the listener would retain the whole cluster.
 */
import { getEventListeners } from 'node:events';

/** Calls a synchronous function, then removes the listeners of all signals that it has combined. */
export function releasingSignals<T>(run: () => T): T {
  const { any } = AbortSignal;
  const combined: AbortSignal[] = [];
  AbortSignal.any = (sources) => {
    const signal = any(sources);
    combined.push(signal);
    return signal;
  };
  try {
    return run();
  } finally {
    AbortSignal.any = any;
    for (const signal of combined)
      for (const listener of getEventListeners(signal, 'abort'))
        signal.removeEventListener('abort', listener as () => void);
  }
}
