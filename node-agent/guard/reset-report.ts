/** The guard's report of how it resets the machine (--reset) if it cannot remove a holding. */

/** Timeout limits are in seconds, and undefined if the driver does not report them. */
export type GuardReset =
  | { readonly kind: 'none' | 'sysrq' }
  | {
      readonly kind: 'watchdog';
      readonly device: string;
      readonly leastS: number | undefined;
      readonly mostS: number | undefined;
      /** True if the armed watchdog cannot be stopped, so that the guard's exit resets the machine. */
      readonly noWayOut: boolean;
    };

export interface ResetReport {
  readonly reset: GuardReset;
  /** The device is armed. */
  readonly open: boolean;
  /** As read back from the driver; 0 while the device is closed. */
  readonly timeoutS: number;
  readonly latencyMs: number;
  /** CLOCK_BOOTTIME, ms; undefined: not yet. */
  readonly pettedAtMs: number | undefined;
}

/** Parses `none`, `sysrq` or `watchdog:MIN:MAX:NOWAYOUT:DEVICE`. Any other text counts as `none`. */
export function resetOf(text: string | undefined): GuardReset {
  if (text === 'sysrq') return { kind: 'sysrq' };
  const [, min, max, stop, device] = /^watchdog:(\d+):(\d+):([^:]+):(.+)$/.exec(text ?? '') ?? [];
  if (device === undefined) return { kind: 'none' };
  const seconds = (field: string | undefined) => (Number(field) > 0 ? Number(field) : undefined);
  return { kind: 'watchdog', device, leastS: seconds(min), mostS: seconds(max), noWayOut: stop === 'nowayout' };
}

/** Parses the fields of the reply to `reset`, without its `ok`. */
export function resetReport([reset, state, timeoutS, latencyMs, pettedAtMs]: readonly string[]): ResetReport {
  return {
    reset: resetOf(reset),
    open: state === 'open',
    timeoutS: Number(timeoutS),
    latencyMs: Number(latencyMs),
    pettedAtMs: Number(pettedAtMs) < 0 ? undefined : Number(pettedAtMs),
  };
}
