/** What the lease keeper has to tell a person: at once in the log, and in the cluster's events when the coordinator hears of it. */

import { type BrokenInvariant, brokenText, INVARIANT_REPEAT_MS } from '../../schemas/invariants.ts';
import type { Journal } from '../link/index.ts';
import type { Log } from '../system/index.ts';
import type { KeepEffect } from './keeper/keeper.ts';

export type Told = Extract<KeepEffect, { kind: 'on-promises' | 'lost' | 'refused' | 'reconnected' }>;

/** Of the keeper, or of a runner. */
export type Broken = BrokenInvariant & { readonly event: string };

export class Telling {
  readonly #journal: Journal;
  readonly #log: Log;
  /** Refusals come with every report; each is told once. */
  #lastProblem = '';

  /** When each broken invariant was last reported. */
  readonly #brokenMs = new Map<string, number>();
  readonly #called: (group: string) => string;

  /** @param called what people call a group. */
  constructor(journal: Journal, log: Log, called: (group: string) => string) {
    this.#called = called;
    this.#journal = journal;
    this.#log = log;
  }

  tell(told: Told): void {
    switch (told.kind) {
      case 'on-promises': {
        const { group, epoch } = told;
        const detail = `the coordinator does not answer; the group goes on by ${promisesOf(told.by)}`;
        this.#log.warn(`${this.#called(group)}: ${detail}`, { group, event: 'agent.lives-on-promises' });
        this.#journal.add({ kind: 'agent.lives-on-promises', severity: 'warning', group, epoch, detail });
        return;
      }
      case 'lost': {
        const { group, epoch, why } = told;
        this.#log.warn(`${this.#called(group)}: lease of epoch ${epoch} lost: ${why}`, {
          group,
          event: 'agent.lease-lost',
        });
        this.#journal.add({ kind: 'agent.lease-lost', severity: 'error', group, epoch, detail: why });
        return;
      }
      case 'refused':
        if (this.#lastProblem !== told.code)
          this.#log.warn(`the coordinator refuses this agent (${told.code}): ${told.detail}`);
        this.#lastProblem = told.code;
        return;
      case 'reconnected':
        this.#lastProblem = '';
        this.#reconnected(`the coordinator had not answered for ${told.awayMs} ms`);
        return;
      default:
        told satisfies never;
    }
  }

  /** An event that is refused may come again at once. */
  broken(broken: Broken, nowMs: number): void {
    const { invariant, group } = broken;
    const key = `${invariant} ${group}`;
    if (nowMs - (this.#brokenMs.get(key) ?? Number.NEGATIVE_INFINITY) < INVARIANT_REPEAT_MS) return;
    this.#brokenMs.set(key, nowMs);
    const detail = brokenText(broken, broken.event);
    const about = group === undefined ? {} : { group };
    this.#log.warn(detail, { ...about, event: 'invariant.broken' });
    this.#journal.add({ kind: 'agent.events-dropped', breaksInvariant: true, severity: 'error', ...about, detail });
  }

  #reconnected(detail: string): void {
    const kind = 'agent.coordinator-reachable';
    this.#log.info(`${detail}, and does again`, { event: kind });
    this.#journal.add({ kind, severity: 'warning', detail });
  }
}

function promisesOf(nodes: readonly string[]): string {
  return nodes.length === 0 ? 'itself: no other node may take it over' : `the promises of ${nodes.join(', ')}`;
}
