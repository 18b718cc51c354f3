/** Commands of later versions. They are not listed, and answer that they do not exist yet. */
import type { Command } from 'commander';
import { CliError, EXIT } from '../exit.ts';

const PLANNED = ['local'];

export function registerPlanned(program: Command): void {
  for (const name of PLANNED) {
    program
      .command(name, { hidden: true })
      .allowUnknownOption()
      .allowExcessArguments()
      .helpOption(false)
      .action(() => {
        throw new CliError(EXIT.usage, `\`holdfast ${name}\` is not in this version`, {
          next: 'holdfast --help lists what is',
        });
      });
  }
}
