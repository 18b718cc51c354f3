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
      throw new CliError(EXIT.refused, `the coordinator rejected the new key: ${error.message}`, { cause: error });
    throw new CliError(EXIT.unreachable, `the coordinator did not answer: ${textOf(error)}`, {
      next: 'run the same command again: it completes the change, even if the key was already replaced',
      cause: error,
    });
  });
  const key = fingerprintOf(publicKey);
  const done = `this node signs with key ${key} from now on; its agent switches to it automatically`;
  print(setting, { schema: 'holdfast/rekeyed/v1', key }, done);
}

export const registerRekey: Register = (program, action) => {
  program
    .command('rekey')
    .option('--state-dir <dir>', 'where `holdfast join` put the identity', DEFAULT_STATE_DIR)
    .description('Replace this node’s key, for example after a leak')
    .epilogue(`
The coordinator accepts the new key and rejects the old one at once. Running groups are not affected. Run it
on the node, as root; it needs no token.

Example: holdfast rekey`)
    .action(action(rekey));
};
