/** The overall result of `holdfast doctor`. */

export { type Finding, findingMaker, type Level } from '../../schemas/doctor.ts';

import { textOf } from '../../node-agent/system/index.ts';
import { type Check, type Finding, findingMaker, type Level } from '../../schemas/doctor.ts';

/** In ascending severity. */
const RANK = ['ok', 'unknown', 'warning', 'error'] as const satisfies readonly Level[];

export function worst(findings: readonly Finding[]): Level {
  return RANK[Math.max(0, ...findings.map(({ level }) => RANK.indexOf(level)))] ?? 'ok';
}

/** The exit codes of `status --check`. */
const EXITS = { ok: 0, warning: 1, error: 2, unknown: 3 } as const;
export const exitOf = (level: Level) => EXITS[level];

/** Runs a check. If it throws, the finding is `unknown` with the reason. */
export async function guarded(check: Check, subject: string, run: () => Finding[] | Promise<Finding[]>) {
  try {
    return await run();
  } catch (error) {
    return findingMaker(check).unknown(subject, `could not be checked: ${textOf(error)}`);
  }
}
