/** Reads the target and timing of `vrrp_script`, `vrrp_track_process`, `track_file` and `bfd_instance`. */

import { formatDuration } from '../../schemas/duration.ts';
import { MAX_MONITORS_IN_A_ROW, MAX_OPERATION_MS, NEED_PACE } from '../../schemas/limits.ts';
import { shellWord } from '../../schemas/phrases.ts';
import { needSchema, readNeed } from '../../schemas/resources/conditions.ts';
import { keywordMap } from '../collections.ts';
import { shellLine } from '../commands.ts';
import type { Judgement, WrittenNeed } from '../draft.ts';
import type { Machine } from './machines.ts';
import { commandOf, matchesOwnShell, needsShell, runnerOf, type Target, targetOf, unitOfProcess } from './scripts.ts';
import { lastOf, numberOf, type Statement, settingOf } from './syntax.ts';

export type Timing = Pick<WrittenNeed, 'every' | 'timeout' | 'fall' | 'rise'>;

export interface Check {
  /** The built-in probe that is equivalent to `command`, if there is one. */
  readonly target?: Target | undefined;
  /** A /bin/sh command that exits with 0 on a healthy node. */
  readonly command: string;
  /** Only the values that differ from a need's defaults. */
  readonly timing: Timing;
  /** The user that runs the command, for the report. Absent: root. */
  readonly who?: string;
  /** Differences from keepalived's behaviour. */
  readonly differences: readonly (string | false)[];
}

/** For each `track_…` list, the blocks that define its entries. */
export const DEFINED_BY: Readonly<Record<string, readonly string[]>> = {
  track_script: ['vrrp_script'],
  track_process: ['vrrp_track_process'],
  track_file: ['track_file', 'vrrp_track_file'],
  track_bfd: ['bfd_instance'],
};

/** @returns undefined if the definition has no target. keepalived ignores such a definition. */
export function checkOf({ word, block = [] }: Statement, weight: number, isReverse: boolean, machine: Machine) {
  if (word.endsWith('track_file')) return fileCheck(block, weight, isReverse);
  const read = word === 'vrrp_script' ? scriptCheck : word === 'bfd_instance' ? bfdCheck : processCheck;
  const check = read(block, machine, isReverse);
  if (check === undefined) return undefined;
  if (isReverse) return { ...check, target: undefined, command: `! ${check.command}` };
  return check.target === undefined || isAccepted(check.target) ? check : { ...check, target: undefined };
}

function isAccepted(target: Target): boolean {
  const { data } = needSchema.safeParse(target);
  return data !== undefined && readNeed(data, () => undefined) !== undefined;
}

const clamp = (value: number, most: number) => Math.min(Math.max(Math.trunc(value), 1), most);
const MAX_SECONDS = MAX_OPERATION_MS / 1_000;

function timingOf(seconds: number, timeout: number, fall: number, rise: number): Timing {
  return {
    ...(seconds * 1_000 === NEED_PACE.everyMs ? {} : { every: formatDuration(seconds * 1_000) }),
    ...(timeout * 1_000 === NEED_PACE.timeoutMs ? {} : { timeout: formatDuration(timeout * 1_000) }),
    fall,
    ...(rise === NEED_PACE.rise ? {} : { rise }),
  };
}

function scriptCheck(block: readonly Statement[], machine: Machine, isReverse: boolean): Check | undefined {
  const [command = '', ...ignored] = lastOf(block, 'script')?.values ?? [];
  if (command.trim() === '') return undefined;
  const seconds = clamp(numberOf(block, 'interval') ?? 1, MAX_SECONDS);
  const threshold = (word: string) => clamp(numberOf(block, word) ?? 1, MAX_MONITORS_IN_A_ROW);
  const runner = runnerOf(lastOf(block, 'user')?.values ?? [], machine);
  // An unquoted command was meant to include its arguments.
  const whole = ignored.length === 0 || /\s/.test(command) ? command : [command, ...ignored].join(' ');
  const target = targetOf(whole);
  return {
    target,
    command: (matchesOwnShell(whole) && !isReverse ? 'exec ' : '') + commandOf(whole, runner),
    timing: timingOf(
      seconds,
      clamp(numberOf(block, 'timeout') || seconds, MAX_SECONDS),
      threshold('fall'),
      threshold('rise'),
    ),
    who: runner.who,
    differences: [
      whole !== command && 'without quotes keepalived ran only the first word, and now the whole line runs',
      target === undefined &&
        needsShell(whole) &&
        'a shell runs it, whereas keepalived 2 hands operators such as | to the program as arguments',
    ],
  };
}

/** The kernel truncates process names to this length. */
const PROCESS_NAME_LENGTH = 15;

function processCheck(block: readonly Statement[]): Check | undefined {
  const [name, ...parameters] = lastOf(block, 'process')?.values ?? [];
  if (name === undefined) return undefined;
  const literal = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  const match = settingOf(block, 'param_match');
  const isFull = parameters.length > 0 || match !== undefined || lastOf(block, 'full_command') !== undefined;
  const end = match === 'partial' ? '' : match === 'initial' || parameters.length === 0 ? '( |$)' : '$';
  const pattern = isFull
    ? ['-f', `^${literal([name, ...parameters].join(' '))}${end}`]
    : ['-x', literal(name.slice(0, PROCESS_NAME_LENGTH))];
  const most = numberOf(block, 'quorum_max');
  const least = numberOf(block, 'quorum') ?? (most === 0 ? 0 : 1);
  const count = `"$(${shellLine(['pgrep', '-c', ...pattern])})"`;
  const isAny = least === 1 && most === undefined;
  const unit = isAny && !isFull ? unitOfProcess(name) : undefined;
  const probes = (word: string) =>
    clamp(Math.ceil(numberOf(block, word) ?? numberOf(block, 'delay') ?? 0) + 1, MAX_MONITORS_IN_A_ROW);
  return {
    target: unit === undefined ? undefined : { service: unit },
    command: isAny
      ? shellLine(['pgrep', ...pattern])
      : `{ [ ${count} -ge ${least} ]${most === undefined ? '' : ` && [ ${count} -le ${most} ]`}; }`,
    timing: timingOf(1, 1, probes('terminate_delay'), probes('fork_delay')),
    differences:
      unit === undefined ? ['pgrep polls once a second, whereas the kernel notified keepalived at once'] : [],
  };
}

function fileCheck(block: readonly Statement[], weight: number, isReverse: boolean): Check | undefined {
  const file = settingOf(block, 'file');
  if (file === undefined) return undefined;
  const initial = Math.trunc(numberOf(block, 'init_file') ?? 0);
  const test = weight === 0 ? (isReverse ? '-ne' : '-eq') : weight < 0 !== isReverse ? '-le' : '-ge';
  return {
    command: `value=$(cat ${shellWord(file)} 2>/dev/null || echo ${initial}); [ "\${value:-0}" ${test} 0 ]`,
    timing: timingOf(1, 1, 1, 1),
    differences: [
      weight === 0
        ? 'the file is read once a second'
        : 'the node is ineligible while the file’s value would lower its priority; a value that would raise it has no effect: use `holdfast move`',
    ],
  };
}

function bfdCheck(block: readonly Statement[]): Check | undefined {
  const neighbour = settingOf(block, 'neighbor_ip');
  if (neighbour === undefined) return undefined;
  return {
    target: { ping: neighbour },
    command: shellLine(['ping', '-c1', '-W1', neighbour]),
    timing: {},
    differences: ['the neighbour is pinged once a second; it no longer has a BFD session with this node'],
  };
}

const TARGET: Judgement = ['over', 'the target of the need'];
const DELAY = `\`fall\` and \`rise\` of the need: up to ${MAX_MONITORS_IN_A_ROW} probes, one a second`;
const IN_SCRIPT = keywordMap<Judgement>({
  script: TARGET,
  init_fail: ['not needed', 'a node always has to meet a need before it gets the group'],
  user: ['over', 'a policy script switches to this user; built-in probes run no command'],
});
const IN_PROCESS = keywordMap<Judgement>({
  'process param_match full_command quorum quorum_max': TARGET,
  'delay fork_delay terminate_delay': ['differently', DELAY],
});
const IN_FILE = keywordMap<Judgement>({
  file: TARGET,
  init_file: ['differently', 'the file is not created; this value applies while it is missing'],
});

/** The verdict on a setting other than `weight`. Undefined if the keyword is not valid in this block. */
export function verdictInDefinition(kind: string, { word, values }: Statement): Judgement | undefined {
  if (kind === 'bfd_instance') return ['differently', 'a ping replaces BFD'];
  if (kind === 'vrrp_track_process') return IN_PROCESS.get(word);
  if (kind.endsWith('track_file')) return IN_FILE.get(word);
  if (word === 'interval' || word === 'timeout')
    return Number(values[0]) > MAX_SECONDS
      ? ['differently', `at most ${formatDuration(MAX_OPERATION_MS)}`]
      : ['over', `\`${word === 'interval' ? 'every' : word}\` of the need; systemd reports a unit’s state at once`];
  if (word === 'fall' || word === 'rise')
    return Number(values[0]) > MAX_MONITORS_IN_A_ROW
      ? ['differently', `${word}: ${MAX_MONITORS_IN_A_ROW}, the maximum`]
      : ['over', `\`${word}\` of the need`];
  return IN_SCRIPT.get(word);
}
