/** Writes docs/reference/commands.md: the --help of every command. */
import type { Command } from 'commander';
import { processIo } from '../../cli/io.ts';
import { buildProgram } from '../../cli/program.ts';
import { page } from './markdown.ts';

/** Characters in a line of the page. */
const WIDTH = 100;

export interface CommandHelp {
  /** The full command: `holdfast node token create`. */
  readonly path: string;
  /** What --help prints, without a line break at its end. */
  readonly help: string;
}

/** @returns the text of the page, ending with a line break. */
export function commandReference(): string {
  const head = `This page contains the \`--help\` output of every command. You can add the global options to any command. See also
[exit codes](exit-codes.md).`;
  const sections = commandHelps(WIDTH).map(({ path, help }) => `## ${path}\n\n\`\`\`text\n${help}\n\`\`\``);
  return page('Command reference', [head, ...sections].join('\n\n'));
}

/** The help of every command, parents first, wrapped at `width`. */
export function commandHelps(width: number): CommandHelp[] {
  const walk = (command: Command, path: string): CommandHelp[] => {
    const children = command.createHelp().visibleCommands(command);
    return [{ path, help: helpOf(command, width) }, ...children.flatMap((one) => walk(one, `${path} ${one.name()}`))];
  };
  const program = buildProgram(processIo());
  return walk(program, program.name());
}

function helpOf(command: Command, width: number): string {
  let text = '';
  command
    .configureHelp({ showGlobalOptions: false })
    .configureOutput({
      writeOut: (part) => {
        text += part;
      },
      getOutHelpWidth: () => width,
      getOutHasColors: () => false,
    })
    .outputHelp();
  return text.trimEnd();
}
