/**
 * How long a start or a stop of a unit may take: as long as the document says; else as long as systemd lets it. Its time-out is the unit's own, which the
 * unit may extend while it goes on (EXTEND_TIMEOUT_USEC=) or have none of, as a database that recovers does.
 */
import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import type { DeclaredTimes } from '../../../schemas/resources/index.ts';
import { anySignal, type UnitState } from '../../system/index.ts';
import { isDown, isUp } from './state.ts';

/** Between two looks at a unit that takes its time. */
const LOOK_MS = 2_000;
/** A time-out of the unit is systemd's to judge; what only waits for its turn there is not waited for much longer. */
const AFTER_SYSTEMD_MS = 2_000;

export interface Patience {
  /** Of the document. */
  readonly declaredMs: number | undefined;
  /** How long it may wait for its turn. */
  readonly queuedMs: number;
}

export function patienceOf(what: 'start' | 'stop', declared: DeclaredTimes, unit: UnitState): Patience {
  const [declaredMs, ownMs, otherwiseMs] =
    what === 'start'
      ? [declared.startMs, unit.startTimeoutMs, OPERATION_TIMES.service.startMs]
      : [declared.stopMs, unit.stopTimeoutMs, OPERATION_TIMES.service.stopMs];
  return { declaredMs, queuedMs: Number.isFinite(ownMs) && ownMs > 0 ? ownMs + AFTER_SYSTEMD_MS : otherwiseMs };
}

/**
 * Gives an action a signal that comes when its time is over, or with `calledOff`.
 * @param look reads the unit, now and then.
 */
export async function patiently<T>(
  { declaredMs, queuedMs }: Patience,
  calledOff: AbortSignal,
  look: () => Promise<UnitState>,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const beganAt = performance.now();
  const judge = ({ active }: UnitState) => {
    const isUnderWay = !isUp(active) && !isDown(active);
    if (declaredMs === undefined && !isUnderWay && performance.now() - beganAt >= queuedMs) over.abort();
  };
  // without an answer the next look judges
  const timer = setInterval(() => void look().then(judge, () => undefined), Math.min(LOOK_MS, queuedMs));
  const limits = declaredMs === undefined ? [] : [AbortSignal.timeout(declaredMs)];
  try {
    return await action(anySignal([calledOff, over.signal, ...limits]));
  } finally {
    clearInterval(timer);
    // releases the listeners that the action left on its signal
    over.abort();
  }
}
