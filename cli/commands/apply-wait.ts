/** `apply --wait`: follows the groups that a document changed, and shows what nodes refuse of it. */

import { refusalText } from '../../messages/refusals.ts';
import { isServed } from '../../messages/takeover.ts';
import type { Plan } from '../../schemas/api/api.ts';
import type { Client } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { oneLine } from '../text/format.ts';

const LOOK_MS = 500;

/**
 * Waits until each group that the plan changes is served, or stopped by an operator, in two statuses in a row. Prints each refusal once.
 * @throws {CliError} `timedOut` if one is not served in time. The document stays applied.
 */
export async function followApplied(io: Io, client: Client, { effects }: Plan, waitMs: number): Promise<void> {
  const touched = effects
    .filter(({ effect }) => effect !== 'removed' && effect !== 'unchanged')
    .map(({ group }) => group);
  const until = io.now() + waitMs;
  const told = new Set<string>();
  const tell = (line: string) => {
    if (!told.has(line)) io.note(line);
    told.add(line);
  };
  for (let calm = 0; ; ) {
    const { value: status } = await client.call('getStatus');
    const mayRun = (group: string, name: string) =>
      status.groups[group]?.candidates.some(({ node }) => node === name) === true;
    for (const [node, { refusals }] of Object.entries(status.nodes))
      for (const refusal of refusals)
        if (
          touched.includes(refusal.group) ||
          (refusal.ofNode === true && touched.some((group) => mayRun(group, node)))
        )
          tell(`! ${node} ${oneLine(refusalText(refusal, []))}`);
    const open = touched.filter((group) => {
      const state = status.groups[group]?.state;
      return state !== undefined && !isServed(state) && state !== 'stopped';
    });
    calm = open.length === 0 ? calm + 1 : 0;
    // other nodes may report a refusal after the group is served
    if (calm > 1) return;
    for (const group of open) tell(`${group}: ${status.groups[group]?.state}`);
    const leftMs = until - io.now();
    if (leftMs <= 0 && open.length === 0) return;
    if (leftMs <= 0)
      throw new CliError(
        EXIT.timedOut,
        `the document is in force, and after ${waitMs / 1_000} s not served: ${open.join(', ')}`,
        {
          next: `holdfast why ${open[0]}`,
        },
      );
    await new Promise((resolve) => setTimeout(resolve, Math.min(LOOK_MS, leftMs)));
  }
}
