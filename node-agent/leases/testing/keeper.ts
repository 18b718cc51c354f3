/** Test driver for the lease keeper of one node. */

import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Grant, LeaseVerdict, Observation, Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import {
  compose,
  type KeepEffect,
  type KeepEvent,
  type KeepState,
  keep,
  newKeep,
  type OwnedLease,
} from '../keeper/keeper.ts';

export const START = 100_000;

/** alice's lease keeper, with a manual clock and scripted replies. */
export class Keeper {
  state: KeepState;
  now = START;
  effects: readonly KeepEffect[] = [];
  #reports = 0;

  constructor(changes: Partial<KeepState> = {}) {
    const known = {
      node: 'alice',
      incarnation: 'alice-1',
      timing: LEASE_PROFILES.default,
      revision: 1,
      history: 'h1',
      groups: { db: { on: ['alice', 'bob', 'carol'], requiresUplink: false } },
      epochs: {},
      promises: {},
      abstentions: {},
      frees: false,
      abstainAfterMs: 0,
      coordinator: { generation: 1, instance: 'i1' },
      longestPromise: { ms: 0, untilMs: 0 },
      quarantineEndMs: 0,
      leases: {},
    };
    const spoken = { nextReportMs: START, epochsKnownBy: 'i1', instance: 'i1' };
    this.state = { ...newKeep(known, START), claimable: new Set(['db']), ...spoken, ...changes };
  }

  does(event: KeepEvent): readonly KeepEffect[] {
    const outcome = keep(this.state, event, this.now);
    // a refused event would hide the bug from a test that expects nothing to start
    for (const effect of outcome.effects) if (effect.kind === 'invariant-broken') throw new Error(effect.invariant);
    this.state = outcome.state;
    this.effects = outcome.effects;
    return outcome.effects;
  }

  /** Composes a report now. */
  sends(): Report {
    this.#reports += 1;
    const composed = compose(this.state, `r${this.#reports}`, '0.1.0', {}, this.now);
    this.state = composed.state;
    return composed.report;
  }

  answered(report: Pick<Report, 'id'>, fields: Partial<Reply> = {}): readonly KeepEffect[] {
    return this.does({
      type: 'reply',
      reply: {
        type: 'reply',
        version: [1, 0],
        id: report.id,
        history: 'h1',
        instance: 'i1',
        generation: 1,
        renewInMs: LEASE_PROFILES.default.renewMs,
        leases: [],
        grants: [],
        refused: [],
        observed: [],
        ...fields,
      },
    });
  }

  /** Claims the group and is granted the epoch after `delayMs`. Storing and arming complete at once. */
  acquires(epoch = 1, delayMs = 20): readonly KeepEffect[] {
    this.answered(this.sends(), { observed: [free] });
    const claim = this.sends();
    this.now += delayMs;
    const effects = this.answered(claim, { grants: [grant(epoch)] });
    if (this.lease !== undefined) this.does({ type: 'armed', group: 'db', epoch, version: 1 });
    this.effects = effects;
    return effects;
  }

  renews(epoch = 1, order: Order = 'run', delayMs = 20, cleanups = 0): readonly KeepEffect[] {
    const report = this.sends();
    this.now += delayMs;
    return this.answered(report, { leases: [renewed(epoch, order, cleanups)] });
  }

  get lease() {
    return this.state.leases.db;
  }

  get kinds(): string[] {
    return this.effects.map(({ kind }) => kind);
  }
}

/** A lease that alice holds alone, as it is in the guard. */
export function heldLease(given: Pick<OwnedLease, 'epoch' | 'deadlineMs'> & Partial<OwnedLease>): OwnedLease {
  return {
    voters: { version: 1, names: ['alice'] },
    armed: true,
    promised: {},
    coordinatorMs: given.deadlineMs,
    phase: 'active',
    ...given,
  };
}

export const free: Observation = { group: 'db', renewal: null, claim: 'now', released: null, waitMs: 0 };
export const grant = (epoch: number, incarnation = 'alice-1'): Grant => ({
  group: 'db',
  epoch,
  incarnation,
  voters: { version: 1, names: ['alice', 'bob'] },
  released: null,
});
type Renewed = Extract<LeaseVerdict, { verdict: 'renewed' }>;
type Order = Renewed['order'];
export const renewed = (epoch: number, order: Order = 'run', cleanups = 0): Renewed => ({
  verdict: 'renewed',
  group: 'db',
  epoch,
  order,
  cleanups,
});
