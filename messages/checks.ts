/** What is said of checks that fail and do not count yet, and of those that nobody makes. */
import type { Status } from '../schemas/api/api.ts';
import type { ResourceReport } from '../schemas/wire/report.ts';
import type { Note } from './note.ts';

type Group = Status['groups'][string];

/** @returns undefined while nothing speaks against it, and for what does not run: then its failure is told. */
export function unwellText({ id, state, check, reason, wasUp }: ResourceReport): string | undefined {
  if (state !== 'running' || reason === undefined) return undefined;
  // what was up before the check began goes on serving
  if (check === 'warming' && wasUp === true) return `the check of ${id} has not passed yet: ${reason}`;
  if (check === 'warming') return `${id} is not ready yet: ${reason}`;
  return check === 'failing' ? `the check of ${id} fails: ${reason}` : undefined;
}

/** @returns the same of the first that is not well. */
export function unwellIn(resources: readonly ResourceReport[]): string | undefined {
  return resources.map((one) => unwellText(one)).find((said) => said !== undefined);
}

/** @returns the first that is not well, with its node if the group runs on several. */
export function unwellOf({ resources, everywhere }: Pick<Group, 'resources' | 'everywhere'>): string | undefined {
  const there = Object.entries(everywhere?.nodes ?? {}).flatMap(([node, { resources: some }]) =>
    some.map((one) => ({ at: `on ${node} `, said: unwellText(one) })),
  );
  const found = [...resources.map((one) => ({ at: '', said: unwellText(one) })), ...there];
  const first = found.find(({ said }) => said !== undefined);
  return first && `${first.at}${first.said}`;
}

export const uncheckedNote = (node: string): Note => ({
  kind: 'unchecked',
  subject: node,
  text: `${node} does not look at checks: its agent is of an older version`,
  advice: `upgrade the agent of ${node}`,
});
