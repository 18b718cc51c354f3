/** `completion` prints a script for a shell; the script calls the hidden command `complete`. */
import { Argument } from 'commander';
import type { Register } from '../setting.ts';
import { complete, completionText } from './complete.ts';
import { namesOf } from './names.ts';
import { COMPLETIONS } from './scripts.ts';

export { addDefaultChild, childCalled, commandPath, defaultChild, lineage, readLine, visibleCommands } from './line.ts';

type Shell = keyof typeof COMPLETIONS;

export const registerCompletion: Register = (program, action) => {
  program
    .command('completion')
    .addArgument(new Argument('<shell>', 'the target shell').choices(Object.keys(COMPLETIONS)))
    .description('Print a script that completes commands, options and the names of the cluster')
    .epilogue(`
Examples:
  source <(holdfast completion bash)        in ~/.bashrc
  source <(holdfast completion zsh)         in ~/.zshrc, after compinit
  holdfast completion fish | source         in ~/.config/fish/config.fish`)
    .action(action(({ io }, shell: Shell) => io.data(COMPLETIONS[shell])));
  program
    .command('complete', { hidden: true })
    .argument('[words...]')
    .action(
      action(async ({ io }, words: string[]) => {
        io.data(completionText(await complete(program, words, (kind, options) => namesOf(kind, options, io))));
      }),
    );
};
