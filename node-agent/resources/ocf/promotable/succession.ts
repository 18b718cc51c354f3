/**
 * When an instance may start. A primary that has crashed waits for its successor: Redis comes back without data and as a primary for a moment, and the
 * replicas that still follow it would drop theirs.
 */
import { allowsPromotion, scoreName } from '../../../../schemas/wire/roles.ts';
import type { Memory, Remembered } from './memory.ts';

/** Nobody may be promoted at all, as with `failover: manual`. By then the others have heard that the primary is gone. */
const SUCCESSOR_MS = 30_000;

/** @returns false when the signal fired before the coordinator answered. */
export async function readyToStart(
  memory: Memory,
  node: string,
  resource: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (!memory.now.wasPromoted) return memory.until(({ view }) => view !== null, signal);
  const isKnownDown = ({ view }: Remembered) =>
    view !== null && view.instances.find((one) => one.node === node)?.role !== 'promoted';
  if (!(await memory.until(isKnownDown, signal))) return false;
  const isSettled = ({ view }: Remembered) => {
    const others = view?.instances.filter((one) => one.node !== node && one.role !== 'stopped') ?? [];
    const scoreOf = (other: string) =>
      view?.attributes.find((one) => one.node === other && one.name === scoreName(resource))?.value;
    return others.some(({ role }) => role === 'promoted') || !others.some((one) => allowsPromotion(scoreOf(one.node)));
  };
  await memory.until(isSettled, AbortSignal.any([signal, AbortSignal.timeout(SUCCESSOR_MS)]));
  return true;
}
