/** `rekey`: gives this node another key. */

import { IdentityError } from '../../node-agent/link/index.ts';
import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { FileWriteError, textOf } from '../../node-agent/system/index.ts';
import { fingerprintOf } from '../../schemas/wire/session.ts';
import { CliError, EXIT } from '../exit.ts';
import { print, type Register, type Setting } from '../setting.ts';

async function rekey(setting: Setting, { stateDir }: { readonly stateDir: string }): Promise<void> {
  const { rekey: change, RekeyRefused } = await import('../../node-agent/link/rekey.ts');
  const publicKey = await change(stateDir).catch((error: unknown) => {
    if (error instanceof IdentityError || error instanceof FileWriteError)
      throw new CliError(EXIT.refused, textOf(error), { cause: error });
    if (error instanceof RekeyRefused)
      throw new CliError(EXIT.refused, `the coordinator did not take another key: ${error.message}`, { cause: error });
    throw new CliError(EXIT.unreachable, `the coordinator did not answer: ${textOf(error)}`, {
      next: 'run the same command again: whether the key was changed or not, it comes to its end then',
      cause: error,
    });
  });
  const key = fingerprintOf(publicKey);
  const done = `this node signs with key ${key} from now on; its agent goes on with it by itself`;
  print(setting, { schema: 'holdfast/rekeyed/v1', key }, done);
}

export const registerRekey: Register = (program, action) => {
  program
    .command('rekey')
    .option('--state-dir <dir>', 'where `holdfast join` put the identity', DEFAULT_STATE_DIR)
    .description('Give this node another key, as when somebody may have read the one it has')
    .addHelpText(
      'after',
      `
The coordinator takes the new key for the old one at once; whoever goes on with the old one is refused. What runs here is not touched. Run it
on the node, as root; it needs no token.

Example: holdfast rekey`,
    )
    .action(action(rekey));
};
