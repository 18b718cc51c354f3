/** Completions for arguments and option values: by command and option, else by their placeholder in the help. */
import type { Argument, Command, Option } from 'commander';
import { TYPE_OPTIONS } from '../../node-agent/policy/index.ts';
import { commandPath, flagOf, lineage } from './line.ts';

/** Names that the coordinator knows, and saved contexts. */
export type NameKind =
  'groups' | 'nodes' | 'operations' | 'clusters' | 'contexts' | 'webhooks' | 'incidents' | 'tokens' | 'revisions';

export interface Suggestion {
  readonly value: string;
  readonly description?: string;
}

export type Source =
  | { readonly kind: 'names'; readonly of: NameKind }
  | { readonly kind: 'files' }
  | { readonly kind: 'directories' }
  | { readonly kind: 'fixed'; readonly suggestions: readonly Suggestion[] }
  /** Free text, without completions. */
  | { readonly kind: 'free' };

const names = (of: NameKind): Source => ({ kind: 'names', of });
const fixed = (...suggestions: readonly (readonly [value: string, description: string])[]): Source => ({
  kind: 'fixed',
  suggestions: suggestions.map(([value, description]) => ({ value, description })),
});
const files: Source = { kind: 'files' };
const directories: Source = { kind: 'directories' };
const free: Source = { kind: 'free' };

/** By placeholder in the help: `<group>` is the name of a group. */
const BY_PLACEHOLDER: Readonly<Record<string, Source>> = {
  cluster: names('clusters'),
  context: names('contexts'),
  group: names('groups'),
  node: names('nodes'),
  id: names('operations'),
  webhook: names('webhooks'),
  incident: names('incidents'),
  token: names('tokens'),
  revision: names('revisions'),
  file: files,
  dir: directories,
  url: free,
  host: free,
  duration: free,
  when: free,
  time: free,
  text: free,
  task: free,
  'address:port': free,
};

/** Values of `--reset`. */
const resetMethods = fixed(
  ['none', 'the guard alone'],
  ['watchdog', 'a watchdog resets the machine'],
  ['sysrq', 'the kernel is asked to reset the machine'],
);

/** What a node may be allowed to run. */
const allowances = fixed(...TYPE_OPTIONS.map(({ key, value, hint = value }) => [`${key}=`, hint] as const), [
  'ocf=',
  'an OCF agent: ocf=heartbeat:nginx:configfile=/etc/nginx/*',
]);

/** By command and option, where the placeholder is not enough. */
const BY_PLACE: Readonly<Record<string, Source>> = {
  'holdfast --cluster': names('clusters'),
  'holdfast cluster create <name>': free,
  'holdfast cluster create --nodes': free,
  'holdfast import --nodes': free,
  'holdfast import --node': free,
  'holdfast node token create --node': names('nodes'),
  'holdfast node roll --nodes': names('nodes'),
  'holdfast node roll <command>': free,
  'holdfast webhook create --events': fixed(
    ['*', 'everything'],
    ['group.*', 'all group events'],
    ['node.*', 'all node events'],
    ['resource.*', 'all resource events'],
  ),
  'holdfast webhook replay <notice>': free,
  'holdfast token create <name>': free,
  'holdfast config diff <from>': names('revisions'),
  'holdfast config diff <to>': names('revisions'),
  'holdfast token create --groups': names('groups'),
  'holdfast confirm-dead --accept-risk': fixed(['not-really-off', 'two owners, if the machine is still running']),
  'holdfast move --accept-risk': fixed(['lose-newer-writes', 'the target may lack the latest writes']),
  'holdfast drbd resolve-split-brain <resource>': free,
  'holdfast drbd resolve-split-brain --accept-risk': fixed([
    'discard-this-copy',
    'lose this node’s writes since the split',
  ]),
  'holdfast agent --reset': resetMethods,
  'holdfast agent --watchdog': files,
  'holdfast join <token|url>': free,
  'holdfast join --reset': resetMethods,
  'holdfast join --watchdog': files,
  'holdfast join --lan-address': free,
  'holdfast join --allow': allowances,
  'holdfast policy allow <what>': allowances,
};

/** @param command that declares the option, or a command below it. @returns undefined if there are no completions. */
export function sourceOf(command: Command, wanted: Option | Argument): Source | undefined {
  if (wanted.argChoices !== undefined)
    return { kind: 'fixed', suggestions: wanted.argChoices.map((value) => ({ value })) };
  const word = 'flags' in wanted ? (/[<[](.+?)(?:\.\.\.)?[\]>]/.exec(wanted.flags)?.[1] ?? '') : wanted.name();
  return (
    BY_PLACE[placeOf(command, wanted, word)] ?? (Object.hasOwn(BY_PLACEHOLDER, word) ? BY_PLACEHOLDER[word] : undefined)
  );
}

/** `holdfast node token create --node`, `holdfast cluster create <name>` */
export function placeOf(command: Command, wanted: Option | Argument, word: string): string {
  if (!('flags' in wanted)) return [...commandPath(command), `<${word}>`].join(' ');
  const declaring = lineage(command).findLast((one) => one.options.includes(wanted)) ?? command;
  return [...commandPath(declaring), flagOf(wanted)].join(' ');
}
