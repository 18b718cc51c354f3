/** Translates `notify` and `notify_…` into `onStart` and `onStop`. */
import { readUnitName } from '../../schemas/resources/unit-name.ts';
import { splitWords } from '../commands.ts';
import type { DraftResource, WrittenRules } from '../draft.ts';
import { type Bundle, byNode, type Context, nameOf, type Part, statementsOf } from './bundles.ts';
import { priorityOf } from './machines.ts';
import { commandOf, runnerOf } from './scripts.ts';
import { lastOf, type Statement } from './syntax.ts';

export const NOTIFY_WORDS = ['notify', 'notify_master', 'notify_backup', 'notify_fault', 'notify_stop'];

type State = 'MASTER' | 'BACKUP' | 'FAULT' | 'STOP';

const hasCommand = (statement: Statement | undefined): statement is Statement =>
  splitWords(statement?.values[0] ?? '').length > 0;

/** The state's script, then `notify` with keepalived's four arguments. Instances come before their sync group. */
function commandsOf(part: Part, state: State, scriptOf: State = state): string[] {
  return [...part.instances, ...part.syncGroups].flatMap((owner) => {
    const isInstance = owner.word === 'vrrp_instance';
    const more = [isInstance ? 'INSTANCE' : 'GROUP', nameOf(owner), state, `${isInstance ? priorityOf(owner) : 0}`];
    const run = (statement: Statement | undefined, words: readonly string[]) => {
      if (!hasCommand(statement)) return [];
      const [command = '', ...user] = statement.values;
      return [commandOf(command, runnerOf(user, part.machine), words)];
    };
    return [
      ...run(lastOf(owner.block, `notify_${scriptOf.toLowerCase()}`), []),
      ...run(lastOf(owner.block, 'notify'), more),
    ];
  });
}

const has = (part: Part, word: string) => statementsOf(part, word).some(hasCommand);

export const notifies = (part: Part): boolean => NOTIFY_WORDS.some((word) => has(part, word));

/** The state whose script undoes `notify_master`: BACKUP if it has a script, otherwise FAULT or STOP. */
function stopStateOf(part: Part): State {
  return (['BACKUP', 'FAULT', 'STOP'] as const).find((state) => has(part, `notify_${state.toLowerCase()}`)) ?? 'BACKUP';
}

function stopCommand(part: Part): string {
  const usual = commandsOf(part, 'BACKUP', stopStateOf(part)).join('; ');
  if (stopStateOf(part) !== 'BACKUP' || !has(part, 'notify_fault')) return usual;
  const fault = commandsOf(part, 'FAULT').join('; ');
  return fault === usual ? usual : `if [ "$HOLDFAST_REASON" = failure ]; then ${fault}; else ${usual}; fi`;
}

const SERVICE_COMMAND =
  /^(?:(?:\/usr)?\/s?bin\/)?(?:systemctl (?<verb>\w+) (?<unit>\w[\w@.-]*)|(?:service |\/etc\/init\.d\/)(?<name>\w[\w@.-]*) (?<action>\w+))$/;

/** @returns the unit that the statement starts as MASTER, or stops in another state. */
function unitOf({ word, values: [command = ''] }: Statement): string | undefined {
  const found = SERVICE_COMMAND.exec(command.trim())?.groups ?? {};
  const { action, name, verb = action, unit = name } = found;
  const fits = word !== 'notify' && (word === 'notify_master' ? /^(re)?start$/ : /^stop$/).test(verb ?? '');
  const read = fits && unit !== undefined ? readUnitName(unit) : undefined;
  return read?.ok ? read.unit.slice(0, -'.service'.length) : undefined;
}

/** The units that do not run on a backup. */
export function stoppedUnits({ parts }: Bundle): string[] {
  return [...new Set(parts.flatMap((part) => statementsOf(part, 'notify_backup')).flatMap((one) => unitOf(one) ?? []))];
}

/**
 * Turns scripts that only start and stop one unit into a `service`, which the guard can stop.
 * @param taken the units of other groups. This group's unit is added.
 */
export function notifiedService({ bundle, note }: Context, taken: Set<string>): DraftResource | undefined {
  const statements = bundle.parts.flatMap((part) => statementsOf(part, ...NOTIFY_WORDS));
  const [unit, ...others] = new Set(statements.map(unitOf));
  const [first] = statements;
  const isPair = bundle.parts.every((part) => has(part, 'notify_master') && has(part, 'notify_backup'));
  if (first === undefined || unit === undefined || others.length > 0 || !isPair || taken.has(unit)) return undefined;
  taken.add(unit);
  const what = `service: ${unit}; Holdfast starts and stops it with the group, and restarts it when it fails`;
  for (const statement of statements) note(statement, 'differently', what, statement.word);
  return { written: { service: unit }, comment: 'notify_master started it', old: [unit], at: first.at };
}

/** @param hasAddress if false, the script itself moves the service, as with a cloud provider's address. */
export function readNotify(context: Context, hasAddress: boolean): Pick<WrittenRules, 'onStart' | 'onStop'> {
  const { bundle, group, draft } = context;
  const starts = byNode(context, (part) => {
    const commands = commandsOf(part, 'MASTER');
    // keepalived ignored the exit code, so many scripts return an arbitrary one. That must not stop the address.
    return hasAddress && commands.length > 0 ? `${commands.join('; ')} || true` : commands.join('; ');
  });
  const stops = byNode(context, stopCommand);
  const script = (state: string, commands: ReadonlyMap<string, string>) =>
    draft.script(`${group}-${state}`, new Map([...commands].map(([node, command]) => [node, command || 'true'])));
  const isUsed = (commands: ReadonlyMap<string, string>) => [...commands.values()].some((command) => command !== '');
  const onStart = isUsed(starts) || (!hasAddress && isUsed(stops)) ? script('master', starts) : undefined;
  const onStop = isUsed(stops) ? script('backup', stops) : undefined;
  for (const part of bundle.parts) reportScripts(part, { onStart, onStop, hasAddress }, context);
  return { onStart, onStop };
}

interface Hooks {
  readonly onStart: string | undefined;
  readonly onStop: string | undefined;
  readonly hasAddress: boolean;
}

function reportScripts(part: Part, { onStart, onStop, hasAddress }: Hooks, { note }: Context): void {
  const start = hasAddress
    ? `onStart: ${onStart}; the timeout is 20s, its background processes stop with the group, and its exit code is still ignored`
    : `onStart: ${onStart}; the timeout is 20s, and a failure is retried, then on another node; the guard cannot undo the script, so a provider’s address stays on an unresponsive node until the next owner claims it`;
  const risk =
    'so whatever it stops may run twice, and `plan` warns until the group has `fence: watchdog` or `acceptRisk: may-run-twice`';
  const stop = `onStop: ${onStop}; it runs when the group stops, not when a node starts as backup, nor on a node that loses its lease: ${risk}`;
  const undoes = `notify_${stopStateOf(part).toLowerCase()}`;
  const whats: Readonly<Record<string, string>> = {
    notify_fault: `onStop: ${onStop} runs it when the group has failed on the node; an unmet need runs the BACKUP script instead`,
    notify_stop: `a node that shuts down stops the group and runs onStop: ${onStop}, which calls ${undoes} instead; add this command there if it does more`,
    notify: `with keepalived's arguments for MASTER and BACKUP: ${start}; ${stop}`,
    notify_master: start,
    [undoes]: stop,
  };
  for (const statement of statementsOf(part, ...NOTIFY_WORDS)) {
    const { word, values } = statement;
    const { who } = runnerOf(values.slice(1), part.machine);
    const quotes =
      values.length > 1 ? '; if that word was meant as an argument, quote the command and import again' : '';
    if (hasCommand(statement)) note(statement, 'differently', `${whats[word]}; it runs ${who}${quotes}`, word);
    else note(statement, 'not needed', 'it names no script', word);
  }
}
