/** `apply --wait`: waits for the groups that a document changed, and reports nodes that cannot run them. */

import { refusalText } from '../../messages/refusals.ts';
import { isServed } from '../../messages/takeover.ts';
import type { Plan } from '../../schemas/api/api.ts';
import type { Client } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { oneLine } from '../text/format.ts';

const POLL_MS = 500;

/**
 * Waits until each group that the plan changes is served, or stopped by an operator, in two statuses in a row. Prints each refusal once.
 * @throws {CliError} `timedOut` if one is not served in time. The document stays applied.
 */
export async function followApplied(io: Io, client: Client, { effects }: Plan, waitMs: number): Promise<void> {
  const touched = effects
    .filter(({ effect }) => effect !== 'removed' && effect !== 'unchanged')
    .map(({ group }) => group);
  const until = io.now() + waitMs;
  const reported = new Set<string>();
  const reportOnce = (line: string) => {
    if (!reported.has(line)) io.note(line);
    reported.add(line);
  };
  for (let healthyPolls = 0; ; ) {
    const { value: status } = await client.call('getStatus');
    const mayRun = (group: string, name: string) =>
      status.groups[group]?.candidates.some(({ node }) => node === name) === true;
    for (const [node, { refusals }] of Object.entries(status.nodes))
      for (const refusal of refusals)
        if (
          touched.includes(refusal.group) ||
          (refusal.ofNode === true && touched.some((group) => mayRun(group, node)))
        )
          reportOnce(`! ${node} ${oneLine(refusalText(refusal, []))}`);
    const pending = touched.filter((group) => {
      const state = status.groups[group]?.state;
      return state !== undefined && !isServed(state) && state !== 'stopped';
    });
    healthyPolls = pending.length === 0 ? healthyPolls + 1 : 0;
    // other nodes may report a refusal after the group is served
    if (healthyPolls > 1) return;
    for (const group of pending) reportOnce(`${group}: ${status.groups[group]?.state}`);
    const leftMs = until - io.now();
    if (leftMs <= 0 && pending.length === 0) return;
    if (leftMs <= 0)
      throw new CliError(
        EXIT.timedOut,
        `the document is in force, and after ${waitMs / 1_000} s not served: ${pending.join(', ')}`,
        {
          next: `holdfast why ${pending[0]}`,
        },
      );
    await new Promise((resolve) => setTimeout(resolve, Math.min(POLL_MS, leftMs)));
  }
}
