/**
 * Groups that could not be stopped. When the guard fences one it also kills this agent, and the next agent would start
 * the group again at once; a node in that loop can run no other group. A note in the guard lets the next agent release
 * the group as failed, so that the next attempt backs off.
 */
import type { Release } from '../../schemas/wire/report.ts';
import type { GuardClient, GuardState } from '../guard/index.ts';

const NOTE = 'stuck';
/** Somewhat below the guard's limit. */
const MAX_NOTE = 400;

export class Stuck {
  readonly #guard: Pick<GuardClient, 'note'>;
  readonly #noted = new Set<string>();

  constructor(guard: Pick<GuardClient, 'note'>) {
    this.#guard = guard;
  }

  /** Ignores errors: the requests that depend on the guard detect its loss. */
  note(group: string, epoch: number): void {
    const entry = `${group}=${epoch}`;
    if (this.#noted.has(entry)) return;
    this.#noted.add(entry);
    let text = [...this.#noted].toReversed().join(' ');
    while (text.length > MAX_NOTE) text = text.slice(0, text.lastIndexOf(' '));
    this.#guard.note(NOTE, text).catch(() => undefined);
  }
}

/** The group's failure, if the guard fenced it because the previous agent could not stop it. */
export function failureOf(found: GuardState, group: string): Release['failure'] {
  const lease = found.groups.get(group);
  if (lease?.state !== 'fired') return undefined;
  if (found.notes.get(NOTE)?.split(' ').includes(`${group}=${lease.epoch}`) !== true) return undefined;
  return {
    resource: 'guard',
    severity: 'hard',
    reason: 'a resource could not be stopped here, so the guard fenced the group, which also killed the agent',
  };
}
