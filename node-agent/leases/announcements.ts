/** Logs the lease keeper's notable effects at once, and queues them as events for the coordinator. */

import { type BrokenInvariant, brokenText, INVARIANT_REPEAT_MS } from '../../schemas/invariants.ts';
import type { Journal } from '../link/index.ts';
import type { Log } from '../system/index.ts';
import type { KeepEffect } from './keeper/keeper.ts';

export type AnnouncedEffect = Extract<KeepEffect, { kind: 'on-promises' | 'lost' | 'refused' | 'reconnected' }>;

/** An invariant that the keeper or a runner has broken. */
export type Broken = BrokenInvariant & { readonly event: string };

export class Announcer {
  readonly #journal: Journal;
  readonly #log: Log;
  /** A refusal recurs with every report, but is logged once. */
  #lastProblem = '';

  /** When each broken invariant was last reported. */
  readonly #brokenMs = new Map<string, number>();
  readonly #displayName: (group: string) => string;

  /** @param displayName returns the name by which people know a group. */
  constructor(journal: Journal, log: Log, displayName: (group: string) => string) {
    this.#displayName = displayName;
    this.#journal = journal;
    this.#log = log;
  }

  announce(effect: AnnouncedEffect): void {
    switch (effect.kind) {
      case 'on-promises': {
        const { group, epoch } = effect;
        const detail = `the coordinator does not answer; the group is kept running by ${promisesOf(effect.by)}`;
        this.#log.warn(`${this.#displayName(group)}: ${detail}`, { group, event: 'agent.lives-on-promises' });
        this.#journal.add({ kind: 'agent.lives-on-promises', severity: 'warning', group, epoch, detail });
        return;
      }
      case 'lost': {
        const { group, epoch, why } = effect;
        this.#log.warn(`${this.#displayName(group)}: lease of epoch ${epoch} lost: ${why}`, {
          group,
          event: 'agent.lease-lost',
        });
        this.#journal.add({ kind: 'agent.lease-lost', severity: 'error', group, epoch, detail: why });
        return;
      }
      case 'refused':
        if (this.#lastProblem !== effect.code)
          this.#log.warn(`the coordinator refuses this agent (${effect.code}): ${effect.detail}`);
        this.#lastProblem = effect.code;
        return;
      case 'reconnected': {
        this.#lastProblem = '';
        const detail = `the coordinator had not answered for ${effect.awayMs} ms`;
        this.#log.info(`${detail}, and is reachable again`, { event: 'agent.coordinator-reachable' });
        this.#journal.add({ kind: 'agent.coordinator-reachable', severity: 'warning', detail });
        return;
      }
      default:
        effect satisfies never;
    }
  }

  /** Rate-limited, because a refused event may recur at once. */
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
}

function promisesOf(nodes: readonly string[]): string {
  return nodes.length === 0 ? 'this node alone: no other node may take it over' : `the promises of ${nodes.join(', ')}`;
}
