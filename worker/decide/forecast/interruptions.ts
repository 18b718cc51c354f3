/** Accounts for the downtime of each group in a forecast. */
import type { ResourceDeclaration } from '../../../schemas/resources/index.ts';
import type { ResourceReport } from '../../../schemas/wire/report.ts';
import { resourcesOf } from '../model/durations.ts';
import type { NewDecision } from '../model/events.ts';
import type { ClusterState } from '../model/state.ts';

/** `known` is true if every part was measured. Other parts count as 0. */
export interface Duration {
  readonly ms: number;
  readonly known: boolean;
}

const NOTHING: Duration = { ms: 0, known: true };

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
  starts(group: string, resources: readonly ResourceDeclaration[]): Duration {
    return this.#sum('startMs', group, resources);
  }

  /** The time to stop these resources one after the other. */
  stops(group: string, resources: readonly ResourceDeclaration[]): Duration {
    return this.#sum('stopMs', group, resources);
  }

  #sum(of: 'startMs' | 'stopMs', group: string, resources: readonly ResourceDeclaration[]): Duration {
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

export class Downtime {
  /** Null while the group is available. */
  downSince: number | null = null;
  /** Summed over all interruptions: the time until the start began, and the time of the start. */
  waitedMs = 0;
  startedMs = 0;
  /** The part of `waitedMs` spent on planned stops. */
  stoppedMs = 0;
  /** True if all these stops and starts have been measured. */
  stopsKnown = true;
  startsKnown = true;
  /** The group went down during the forecast. */
  interrupted = false;
  /** When the next start begins: right after the stop, or at the grant to another node. */
  startsAt: number | null = null;
  lastGrant: NewDecision | null = null;
}

export class Interruptions {
  readonly #entries = new Map<string, Downtime>();

  entry(group: string): Downtime {
    const entry = this.#entries.get(group) ?? new Downtime();
    this.#entries.set(group, entry);
    return entry;
  }

  /** @param stop the duration of the stop. Absent if there is none, as when the node fails. */
  stops(group: string, at: number, stop: Duration = NOTHING): void {
    const entry = this.entry(group);
    if (entry.downSince !== null) return;
    entry.downSince = at;
    entry.startsAt = at + stop.ms;
    entry.stoppedMs += stop.ms;
    entry.stopsKnown &&= stop.known;
    entry.interrupted = true;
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
