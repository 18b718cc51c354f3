/**
 * Which group could run twice: when a node falls silent another one starts it, and the guard of the silent one leaves something of it behind.
 * Judged by the coordinator for `plan` and `status`, and by `doctor` for a document that is not applied yet.
 */
import type { Risk } from '../api/warnings.ts';
import { remainderOf, TWICE_RISK } from '../resources/index.ts';
import type { GroupConfig } from './config.ts';

/** Of a resource whose node tells that it runs without a process of its own. */
const OUTSIDE = 'no process of its own runs it';
const OUTSIDE_OCF = `${OUTSIDE}; if a unit of systemd does, write \`service\`; if another cluster manager has started it, restart it once`;

/** @param outside resources, by their ids, of which a node tells that they run without a process of their own. */
export function riskOf(
  { on, fence, everywhere, resources, mayRunTwice = [] }: GroupConfig,
  outside: ReadonlySet<string> = new Set(),
): Risk | undefined {
  // a group that runs everywhere runs twice on purpose
  if (fence === 'watchdog' || on.length < 2 || everywhere === true) return undefined;
  const left = resources.flatMap((resource) => {
    const { id, type } = resource;
    const remainder = remainderOf(resource);
    if (remainder === 'nothing' || mayRunTwice.includes(id)) return [];
    if (remainder === 'unknown')
      return outside.has(id) ? [{ id, type, why: type === 'ocf' ? OUTSIDE_OCF : OUTSIDE }] : [];
    // as people write it
    return [{ id, type: type === 'script' ? 'onStop' : type, ...remainder }];
  });
  return left.length === 0 ? undefined : { name: TWICE_RISK, resources: left };
}
