/** A finding is the doctor's result for one thing that it has checked. */

export type Check =
  | 'policy'
  | 'notify'
  | 'packages'
  | 'units'
  | 'other-managers'
  | 'drbd'
  | 'mounts'
  | 'addresses'
  | 'network-settings'
  | 'timing'
  | 'coordinator'
  | 'agent'
  | 'guard'
  | 'peers'
  | 'state-directory'
  | 'kernel'
  | 'clock'
  | 'watchdog'
  | 'virtual-machine'
  | 'nodes'
  | 'groups'
  | 'configuration'
  | 'versions'
  | 'history'
  | 'webhooks';

/** `unknown`: it could not be checked, and the detail says why. */
export type Level = 'ok' | 'warning' | 'error' | 'unknown';

export interface Finding {
  readonly check: Check;
  readonly level: Level;
  /** What it is about: `web/nginx`, a node, a file. */
  readonly subject: string;
  readonly detail: string;
  /** What to do: a command that can be copied, or several lines where a file has to be changed. */
  readonly fix?: string;
}

/** From the worst down. */
const RANK = ['ok', 'unknown', 'warning', 'error'] as const satisfies readonly Level[];

export function worst(findings: readonly Finding[]): Level {
  return RANK[Math.max(0, ...findings.map(({ level }) => RANK.indexOf(level)))] ?? 'ok';
}

/** The exit codes of `status --check`. */
export function exitOf(level: Level): 0 | 1 | 2 | 3 {
  switch (level) {
    case 'ok':
      return 0;
    case 'warning':
      return 1;
    case 'error':
      return 2;
    case 'unknown':
      return 3;
    default:
      return level satisfies never;
  }
}

type Say = (subject: string, detail: string, fix?: string) => Finding[];

/** @returns a function for each level, which makes a list of one finding of this check. */
export function sayer(check: Check): Readonly<Record<Level, Say>> {
  const say =
    (level: Level): Say =>
    (subject, detail, fix) => [{ check, level, subject, detail, ...(fix === undefined ? {} : { fix }) }];
  return { ok: say('ok'), warning: say('warning'), error: say('error'), unknown: say('unknown') };
}
