/**
 * Finds groups that could run twice, because the guard of a lost node cannot remove all their resources before another
 * node starts them. Used by `plan` and `status`, and by `doctor` for a document that is not applied yet.
 */
import type { Risk } from '../api/warnings.ts';
import { remainderOf, TWICE_RISK } from '../resources/index.ts';
import type { GroupConfig } from './config.ts';

/** The reason for a resource that its node reports as running without a process. */
const OUTSIDE = 'no process of its own runs it';
const OUTSIDE_OCF = `${OUTSIDE}; if a unit of systemd does, write \`service\`; if another cluster manager has started it, restart it once`;

/** @param outside the ids of resources that a node reports as running without a process of their own. */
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
    // report the document's key
    return [{ id, type: type === 'script' ? 'onStop' : type, ...remainder }];
  });
  return left.length === 0 ? undefined : { name: TWICE_RISK, resources: left };
}
