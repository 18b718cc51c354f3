/** For how long each group is not served in a forecast, and why. */
import type { ResourceDeclaration } from '../../../schemas/resources/index.ts';
import type { ResourceReport } from '../../../schemas/wire/report.ts';
import { resourcesOf } from '../model/durations.ts';
import type { NewDecision } from '../model/events.ts';
import type { ClusterState } from '../model/state.ts';

/** How long something takes. `known`: all of it was measured; what was not counts 0. */
export interface Lasting {
  readonly ms: number;
  readonly known: boolean;
}

const NOTHING: Lasting = { ms: 0, known: true };

/** The times of starts and stops, as nodes last measured them. */
export class ActionTimes {
  readonly #measured: ReadonlyMap<string, Pick<ResourceReport, 'startMs' | 'stopMs'>>;

  constructor(state: ClusterState) {
    this.#measured = new Map(
      Object.values(state.durable.groups).flatMap((group) =>
        resourcesOf(group).map((resource) => [`${group.name}/${resource.id}`, resource] as const),
      ),
    );
  }

  /** The time to start these resources one after the other. */
  starts(group: string, resources: readonly ResourceDeclaration[]): Lasting {
    return this.#sum('startMs', group, resources);
  }

  /** The same to stop them. */
  stops(group: string, resources: readonly ResourceDeclaration[]): Lasting {
    return this.#sum('stopMs', group, resources);
  }

  #sum(of: 'startMs' | 'stopMs', group: string, resources: readonly ResourceDeclaration[]): Lasting {
    const each = resources.map(({ id }) => this.#measured.get(`${group}/${id}`)?.[of]);
    return { ms: each.reduce<number>((sum, ms) => sum + (ms ?? 0), 0), known: !each.includes(undefined) };
  }

  /** These resources in a report. */
  reported(group: string, resources: readonly ResourceDeclaration[], state: ResourceReport['state']): ResourceReport[] {
    return resources.map(({ id }) => {
      const startMs = this.#measured.get(`${group}/${id}`)?.startMs;
      return { id, state, ...(startMs === undefined ? {} : { startMs }) };
    });
  }
}

export interface Entry {
  /** Since when it is not served. Null: it is served. */
  downSince: number | null;
  /** Sums over its interruptions: the time until a node began to start it, and from then until it ran. */
  waitedMs: number;
  startedMs: number;
  /** How much of `waitedMs` its planned stops took. */
  stoppedMs: number;
  /** All these stops and starts were measured before. */
  stopsKnown: boolean;
  startsKnown: boolean;
  /** It was served, and then was not. */
  interrupted: boolean;
  /** When a node begins to start it: the one that has stopped it, unless another is granted it. */
  startsAt: number | null;
  lastGrant: NewDecision | null;
}

export class Interruptions {
  readonly #entries = new Map<string, Entry>();

  entry(group: string): Entry {
    const known = this.#entries.get(group);
    if (known !== undefined) return known;
    const entry: Entry = {
      downSince: null,
      waitedMs: 0,
      startedMs: 0,
      stoppedMs: 0,
      stopsKnown: true,
      startsKnown: true,
      interrupted: false,
      startsAt: null,
      lastGrant: null,
    };
    this.#entries.set(group, entry);
    return entry;
  }

  /** It is not served when the forecast begins. */
  isDown(group: string, at: number): void {
    this.entry(group).downSince = at;
  }

  /** @param stop what its node needs to stop it. Left out: nothing is stopped, as when the node dies. */
  stops(group: string, at: number, stop: Lasting = NOTHING): void {
    const entry = this.entry(group);
    if (entry.downSince !== null) return;
    entry.downSince = at;
    entry.startsAt = at + stop.ms;
    entry.stoppedMs += stop.ms;
    entry.stopsKnown &&= stop.known;
    entry.interrupted = true;
  }

  granted(group: string, at: number): void {
    this.entry(group).startsAt = at;
  }

  runs(group: string, at: number, startsKnown: boolean): void {
    const entry = this.entry(group);
    if (entry.downSince === null) return;
    const since = Math.max(entry.startsAt ?? entry.downSince, entry.downSince);
    entry.waitedMs += since - entry.downSince;
    entry.startedMs += at - since;
    entry.startsKnown &&= startsKnown;
    entry.downSince = null;
  }
}
