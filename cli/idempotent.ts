/** `--if-exists` and `--if-not-exists`, with which a command that creates or removes can be repeated. */
import { unknownPathOf } from '../messages/legacy/problems.ts';
import type { ProblemCode } from '../schemas/api/api.ts';
import { Refused } from './client/client.ts';
import { orUndefined } from './exit.ts';
import { print, type Setting } from './setting.ts';

export const IF_EXISTS = ['--if-exists', 'succeed without a change if it does not exist'] as const;
export const IF_NOT_EXISTS = ['--if-not-exists', 'succeed without a change if it exists already'] as const;

export interface IfExists {
  readonly ifExists?: boolean;
}

export interface IfNotExists {
  readonly ifNotExists?: boolean;
}

/** @returns undefined if the flag is set and the coordinator refuses with this code. An unknown route stays an error. */
export function tolerating<T>(
  code: ProblemCode,
  flag: boolean | undefined,
  request: Promise<T>,
): Promise<T | undefined> {
  return orUndefined(
    request,
    (error) =>
      flag === true &&
      error instanceof Refused &&
      error.problem.code === code &&
      unknownPathOf(error.problem) === undefined,
  );
}

/** @param response of `tolerating`. @param subject what was to be removed: `token ci`. */
export function printRemoved(setting: Setting, response: object | undefined, subject: string, done: string): void {
  const changed = response !== undefined;
  const detail = changed ? done : `there is no ${subject}; nothing was changed`;
  print(setting, { schema: 'holdfast/done/v1', detail, changed }, detail);
}
