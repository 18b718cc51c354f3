/** An operator's commands in a storm, where another fault may keep any of them from succeeding. */
import type { Finished } from '../tools/command.ts';
import { until } from '../tools/until.ts';
import type { Field } from './field.ts';

/** Exit code of a command that took effect, and has stopped waiting for the nodes. */
export const PENDING = 75;

/** An action was refused. The storm continues, and counts it separately. */
export class Refused extends Error {}

/** @throws Refused unless the command ended with 0 or one of these codes. */
export function accepted({ code, stderr }: Finished, ...codes: readonly number[]): void {
  if (![0, ...codes].includes(code ?? -1)) throw new Refused(stderr.trim().split('\n')[0]);
}

/** Runs the command once. @throws Refused. */
export async function attempt({ cluster }: Field, ...words: readonly string[]): Promise<undefined> {
  accepted(await cluster.product.cli(words));
}

/** Repeats the command until it succeeds. */
export async function retry({ cluster }: Field, ...words: readonly string[]): Promise<void> {
  const succeeded = async () => (await cluster.product.mustCli(words)) !== undefined;
  await until(succeeded, { deadlineMs: 90_000, everyMs: 500, what: `holdfast ${words.join(' ')} to succeed` });
}
