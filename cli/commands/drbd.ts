/** `drbd`: resolves a split brain on this machine. DRBD's handlers are another program (node-agent/drbd-handler). */
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import type { ResolveOptions } from '../machine/split-brain.ts';
import type { Register } from '../setting.ts';

export const registerDrbd: Register = (program, action) => {
  const drbd = program.command('drbd').description('Resolve a DRBD split brain');
  drbd
    .command('resolve-split-brain')
    .argument('<resource>', 'the DRBD resource')
    .option('--state-dir <dir>', 'state directory of the local node', DEFAULT_STATE_DIR)
    .option('--accept-risk <name>', 'discard-this-copy: lose this node’s writes since the split')
    .option('--keep-this-copy', 'reconnect this node after the peer has discarded its replica')
    .description('Discard this node’s replica to end a split brain; without an option, show what would be lost')
    .epilogue(`
Examples, on the machine whose writes may be lost, and then on the other:
  holdfast drbd resolve-split-brain r0
  holdfast drbd resolve-split-brain r0 --accept-risk=discard-this-copy
  holdfast drbd resolve-split-brain r0 --keep-this-copy`)
    .action(
      action(async ({ io }, resource: string, options: ResolveOptions) => {
        const { resolveSplitBrain } = await import('../machine/split-brain.ts');
        await resolveSplitBrain(io.note, resource, options);
      }),
    );
};
