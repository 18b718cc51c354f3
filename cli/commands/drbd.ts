/** `drbd`: resolves a split brain on this machine. DRBD's handlers are another program (node-agent/drbd-handler). */
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import type { ResolveOptions } from '../machine/split-brain.ts';
import type { Register } from '../setting.ts';

export const registerDrbd: Register = (program, action) => {
  const drbd = program.command('drbd').description('The way out of a split brain of DRBD');
  drbd
    .command('resolve-split-brain')
    .argument('<resource>', 'the DRBD resource')
    .option('--state-dir <dir>', 'of the node on this machine', DEFAULT_STATE_DIR)
    .option('--accept-risk <name>', 'discard-this-copy: what was written on this machine since the two parted is lost')
    .option('--keep-this-copy', 'connect this side again, after the other side has discarded its copy')
    .description(
      'End a split brain: give up the copy on this machine. Without an option it only shows what would be lost',
    )
    .addHelpText(
      'after',
      `
Examples, on the machine whose writes may be lost, and then on the other:
  holdfast drbd resolve-split-brain r0
  holdfast drbd resolve-split-brain r0 --accept-risk=discard-this-copy
  holdfast drbd resolve-split-brain r0 --keep-this-copy`,
    )
    .action(
      action(async ({ io }, resource: string, options: ResolveOptions) => {
        const { resolveSplitBrain } = await import('../machine/split-brain.ts');
        await resolveSplitBrain(io.note, resource, options);
      }),
    );
};
