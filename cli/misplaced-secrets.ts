/** Refuses a secret that was given in place of a name or file, before it reaches a URL, the context or a message. */
import type { Command } from 'commander';
import { isGeneratedToken, redactSecrets } from '../schemas/secrets.ts';
import { CliError, EXIT } from './exit.ts';
import type { Io } from './io.ts';

const VARIABLES = ['HOLDFAST_CONTEXT', 'HOLDFAST_URL', 'HOLDFAST_CLUSTER', 'HOLDFAST_TOKEN_FILE'];
/** These may be or contain secrets: a join token, a webhook's URL, a script's command, the line to complete. */
const VERBATIM = ['join <token|url>', 'create <url>', '<what>', 'roll <command>', '<words>'];
/** Elsewhere a URL is a mistake, and may be a webhook's credential. */
const TAKES_URL = /url|<text>|<file>/i;
/** Paths and reasons may contain an id that has the form of the administrator's token. */
const TAKES_IDS = /<(text|file|dir)>|_FILE/;

/** @param token the token in use, once it is known. @throws {CliError} `usage` */
export function refuseMisplacedSecrets(command: Command, env: Io['env'], token = env.HOLDFAST_TOKEN): void {
  for (const [place, given] of [...valuesOf(command), ...VARIABLES.map((name) => [name, env[name]] as const)]) {
    if (VERBATIM.some((end) => place.endsWith(end))) continue;
    const value = String(given ?? '');
    if (!TAKES_URL.test(place) && /^https?:\/\//i.test(value))
      throw new CliError(EXIT.usage, `${place}: this takes no URL; nothing was sent or saved`, {
        next: 'give a name or id, as the `list` commands show them; the coordinator’s URL belongs in --url',
      });
    const isToken = (word: string) => isGeneratedToken(word) && (word === value.trim() || !TAKES_IDS.test(place));
    if (redactSecrets(value, isToken, token) === value) continue;
    const id = /hfa1_([0-9a-f]{12})_/.exec(value)?.[1];
    throw new CliError(EXIT.usage, `${place}: this contains a token or secret; nothing was sent or saved`, {
      next:
        command.name() === 'revoke' && id !== undefined
          ? `holdfast token revoke ${id}`
          : 'give a name or id instead; a token belongs in a file (--token-file FILE) or in HOLDFAST_TOKEN',
    });
  }
}

/** The arguments and options of a command and its parents, each with its place as in --help. */
function valuesOf(command: Command): (readonly [place: string, value: unknown])[] {
  return [
    ...command.registeredArguments.map(
      (one, index) => [`${command.name()} <${one.name()}>`, command.processedArgs[index]] as const,
    ),
    ...command.options.map((one) => [one.flags, command.getOptionValue(one.attributeName())] as const),
    ...(command.parent === null ? [] : valuesOf(command.parent)),
  ];
}
