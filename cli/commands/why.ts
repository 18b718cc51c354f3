/** `why`: explains the placement of a group. */
import { nearest } from '../../schemas/spelling.ts';
import type { Client } from '../client/client.ts';
import { orLocally } from '../client/local.ts';
import { CliError, EXIT } from '../exit.ts';
import { NODE_HERE, print, type Register, type Setting } from '../setting.ts';
import { whyText } from '../text/why.ts';

async function why(setting: Setting, group: string, options: { readonly on?: string }): Promise<void> {
  const ask = (client: Client) => client.call('why', { params: { group } });
  const answer = await orLocally(setting, ask, group);
  const names = answer.value.candidates.map((candidate) => candidate.node);
  if (options.on !== undefined && !names.includes(options.on)) {
    const meant = nearest(options.on, names);
    throw new CliError(
      EXIT.refused,
      `${options.on} may not run ${group}: it is not in its \`on\` list${meant === undefined ? '' : `; did you mean ${meant}?`}`,
      {
        next: `ask for one of ${names.join(', ')}, or add ${options.on} to \`on\` of ${group} and to \`nodes\` in the document, and apply it`,
      },
    );
  }
  print(setting, answer.sent, whyText(answer.value, options.on, setting.io));
}

export const registerWhy: Register = (program, action) => {
  program
    .command('why')
    .argument('<group>', 'its name')
    .option('--on <node>', 'only the reasons for and against this node')
    .option(...NODE_HERE)
    .description('Explain where a group runs: every node with its reasons, and the last failover with its times')
    .epilogue('Example: holdfast why db --on carol')
    .action(action(why));
};
