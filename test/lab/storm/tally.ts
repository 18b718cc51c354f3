/** The storm's statistics: address holders according to kernel events, failed client requests, and cluster events. */
import { isDeepStrictEqual } from 'node:util';
import { eventPageSchema } from '../../../schemas/api/api.ts';
import type { ClusterEvent } from '../../../schemas/events.ts';
import { MAX_EVENTS_PER_PAGE } from '../../../schemas/limits.ts';
import type { Client } from '../observers/client.ts';
import type { Overlap } from '../observers/timeline.ts';
import { VIP } from '../product/cluster.ts';
import { rememberedEpochs } from '../scenarios/steps.ts';
import { monotonicMs } from '../tools/until.ts';
import type { Field } from './field.ts';

/** An injected fault. */
export interface InjectedFault {
  readonly kind: string;
  readonly where: string;
  readonly beganMs: number;
  /** Undefined while it lasts. */
  endMs: number | undefined;
  /** Why the action has not taken place. */
  refused?: string;
}

interface Found {
  readonly changes: number;
  readonly downtimeMs: number;
  readonly overlaps: readonly Overlap[];
}

export interface StormReport {
  readonly schema: 'holdfast/storm/v1';
  readonly seed: number;
  readonly hosts: number;
  readonly lease: string;
  readonly minutes: number;
  /** The number of injected faults, by kind. */
  readonly faults: Readonly<Record<string, number>>;
  /** How often each kind of action was refused; not counted in `faults`. */
  readonly refused: Readonly<Record<string, number>>;
  readonly watchdogResets: number;
  /** How often an address came up on another host than before. */
  readonly changes: number;
  /** Unplanned changes of owner: expired leases, groups given up or stopped by force. `moves` are the orderly ones. */
  readonly failovers: number;
  readonly moves: number;
  readonly failoversPerMinute: number;
  /** How long two hosts had an address or ran nginx at the same time, together. */
  readonly overlapMs: number;
  readonly overlaps: readonly Overlap[];
  /** How often a group continued on promises, and how often its lease expired nevertheless. */
  readonly continuations: number;
  readonly continuationsLost: number;
  readonly questions: number;
  readonly unanswered: number;
  /** The web server's downtime, by the faults active at its start, longest first. */
  readonly downtime: readonly {
    readonly cause: string;
    readonly times: number;
    readonly totalMs: number;
    readonly longestMs: number;
  }[];
  readonly downtimeMs: number;
  readonly repeat: string;
}

/** A fault that is over at once may cost the group its lease, which ends only some time later. */
const LEASE_MS = 3_000;
/** Downtime that starts within this time after a fault is attributed to it: a machine boots, a lease expires. */
const AFTERMATH_MS = 10_000;

export class Tally {
  readonly #field: Field;
  readonly #client: Client;
  readonly #struck: InjectedFault[] = [];
  readonly #events: ClusterEvent[] = [];
  /** Restored data repeats events that are known. */
  readonly #known = new Set<string>();
  #lastSeq = 0;
  #replacements = 0;
  readonly #beganMs = monotonicMs();

  constructor(field: Field, client: Client) {
    this.#field = field;
    this.#client = client;
  }

  struck(fault: InjectedFault): void {
    this.#struck.push(fault);
  }

  /** The results since `sinceMs`. Throws if the observation has a gap. */
  async since(sinceMs: number): Promise<Found> {
    await this.#fetchEvents();
    return {
      changes: await this.#changes(sinceMs),
      downtimeMs: this.#client.downtimes(sinceMs).reduce((sum, { ms }) => sum + ms, 0),
      overlaps: await this.#overlaps(sinceMs),
    };
  }

  async #overlaps(sinceMs: number): Promise<Overlap[]> {
    const { observer } = this.#field.cluster;
    return [...(await observer.overlaps({ sinceMs })), ...(await observer.processOverlaps('nginx', sinceMs))];
  }

  async #changes(sinceMs: number): Promise<number> {
    let changes = 0;
    for (const address of this.#field.addresses.values()) {
      const spans = await this.#field.cluster.observer.holdings(address);
      changes += spans.filter(
        ({ host, fromMs }, index) => index > 0 && fromMs >= sinceMs && spans[index - 1]?.host !== host,
      ).length;
    }
    return changes;
  }

  /** Fetches the cluster's new events. Does nothing while the coordinator is down. */
  async #fetchEvents(): Promise<void> {
    const { product } = this.#field.cluster;
    if (this.#replacements !== this.#field.replacements) this.#lastSeq = 0;
    this.#replacements = this.#field.replacements;
    for (;;) {
      const path = `/v1/clusters/${product.cluster}/events?after=${this.#lastSeq}&limit=${MAX_EVENTS_PER_PAGE}`;
      const response = await product.api('GET', path).catch(() => undefined);
      if (response?.status !== 200) return;
      const { events, next } = eventPageSchema.parse(response.body);
      for (const event of events) {
        const key = `${event.seq} ${event.at}`;
        if (!this.#known.has(key)) this.#events.push(event);
        this.#known.add(key);
      }
      this.#lastSeq = next;
      if (events.length < MAX_EVENTS_PER_PAGE) return;
    }
  }

  /** @returns what is wrong with the epochs that were granted; undefined if each is above the one before. */
  async epochsOutOfOrder(): Promise<string | undefined> {
    await this.#fetchEvents();
    const highest = new Map<string, number>();
    for (const { kind, group = '', epoch = 0, seq } of this.#events) {
      if (kind !== 'group.granted') continue;
      const before = highest.get(group) ?? 0;
      if (epoch <= before) return `event ${seq}: epoch ${epoch} of ${group} was granted after ${before}`;
      highest.set(group, epoch);
    }
    const { cluster } = this.#field;
    for (const host of cluster.lab.hosts.values()) {
      const remembered = await rememberedEpochs(host);
      // the event of a grant may be lost with the coordinator's data
      const { groups } = await cluster.status();
      for (const [group, epoch] of Object.entries(remembered))
        if (epoch > Math.max(highest.get(group) ?? 0, groups[group]?.epoch ?? 0))
          return `${host.name} remembers epoch ${epoch} of ${group}, never granted`;
    }
    return undefined;
  }

  /** @returns the first invariant that a node or the coordinator has reported as broken. */
  brokenInvariant(): string | undefined {
    const event = this.#events.find(({ kind }) => kind === 'invariant.broken');
    return event && `broken invariant: ${event.detail}`;
  }

  /** Counts changes of owner, by whether the previous owner released the group cleanly. */
  #grants(): { failovers: number; moves: number } {
    const owners = new Map<string, string>();
    const inOrder = new Map<string, boolean>();
    const found = { failovers: 0, moves: 0 };
    for (const { kind, group = '', node = '', params } of this.#events) {
      if (kind === 'group.released') inOrder.set(group, isDeepStrictEqual(params, { how: 'stopped' }));
      if (kind !== 'group.granted') continue;
      const before = owners.get(group);
      if (before !== undefined && before !== node) found[inOrder.get(group) === true ? 'moves' : 'failovers'] += 1;
      owners.set(group, node);
      inOrder.delete(group);
    }
    return found;
  }

  #continuations(): { begun: number; lost: number } {
    const events = this.#events;
    const name = ({ node, group, epoch }: ClusterEvent) => `${node} ${group} ${epoch}`;
    const begun = events.filter(({ kind }) => kind === 'agent.lives-on-promises');
    const lost = new Set(events.filter(({ kind }) => kind === 'agent.lease-lost').map(name));
    return { begun: begun.length, lost: begun.filter((event) => lost.has(name(event))).length };
  }

  /** The faults that were active at `atMs`. */
  #causeOf(atMs: number): string {
    const during = this.#struck.filter(
      ({ beganMs, endMs }) => beganMs <= atMs + 1_000 && (endMs ?? Number.POSITIVE_INFINITY) >= atMs - LEASE_MS,
    );
    if (during.length > 0) return [...new Set(during.map(({ kind }) => kind))].toSorted().join(' + ');
    const after = this.#struck.findLast(
      ({ endMs }) => endMs !== undefined && endMs < atMs && endMs > atMs - AFTERMATH_MS,
    );
    return after === undefined ? 'nothing' : `after ${after.kind}`;
  }

  #downtime(): StormReport['downtime'] {
    const byCause = new Map<string, number[]>();
    for (const { startMs, ms } of this.#client.downtimes(this.#beganMs)) {
      const cause = this.#causeOf(startMs);
      byCause.set(cause, [...(byCause.get(cause) ?? []), ms]);
    }
    return [...byCause]
      .map(([cause, list]) => ({
        cause,
        times: list.length,
        totalMs: Math.round(list.reduce((sum, ms) => sum + ms, 0)),
        longestMs: Math.round(Math.max(...list)),
      }))
      .toSorted((a, b) => b.longestMs - a.longestMs);
  }

  async report(seed: number, hosts: number, lease: string): Promise<StormReport> {
    await this.#fetchEvents();
    const minutes = (monotonicMs() - this.#beganMs) / 60_000;
    const overlaps = await this.#overlaps(0);
    const { failovers, moves } = this.#grants();
    const { begun, lost } = this.#continuations();
    const downtime = this.#downtime();
    const faults: Record<string, number> = {};
    const refused: Record<string, number> = {};
    for (const struck of this.#struck) {
      const counts = struck.refused === undefined ? faults : refused;
      counts[struck.kind] = (counts[struck.kind] ?? 0) + 1;
    }
    const { answers, failures } = this.#client;
    return {
      schema: 'holdfast/storm/v1',
      seed,
      hosts,
      lease,
      minutes: Math.round(minutes * 100) / 100,
      faults,
      refused,
      watchdogResets: this.#field.watchdog?.resets.length ?? 0,
      changes: await this.#changes(0),
      failovers,
      moves,
      failoversPerMinute: Math.round((failovers / minutes) * 10) / 10,
      overlapMs: Math.round(overlaps.reduce((sum, { ms }) => sum + ms, 0) * 1_000) / 1_000,
      overlaps,
      continuations: begun,
      continuationsLost: lost,
      questions: answers.length + failures.length,
      unanswered: failures.length,
      downtime,
      downtimeMs: downtime.reduce((sum, { totalMs }) => sum + totalMs, 0),
      repeat: `npm run storm -- --minutes ${Math.ceil(minutes)} --seed ${seed} --hosts ${hosts} --lease ${lease}`,
    };
  }

  text(report: StormReport): string {
    const { faults, refused, downtime } = report;
    const listed = (counts: StormReport['faults']) =>
      Object.entries(counts)
        .toSorted(([, a], [, b]) => b - a)
        .map(([kind, times]) => `${times} ${kind}`)
        .join(', ') || 'none';
    const seconds = (ms: number) => `${(ms / 1_000).toFixed(2)} s`;
    return [
      `${report.minutes} min, seed ${report.seed}, ${report.hosts} hosts, lease ${report.lease}`,
      `failovers     ${report.failovers} (${report.failoversPerMinute} a minute), and ${report.moves} moves in order; addresses changed hosts ${report.changes} times`,
      `overlap       ${report.overlapMs} ms`,
      `continuations ${report.continuations} on promises, of which ${report.continuationsLost} ended with the lease`,
      `client        ${report.questions} requests, ${report.unanswered} unanswered; without ${VIP} for ${seconds(report.downtimeMs)}`,
      `faults        ${listed(faults)}`,
      `refused       ${listed(refused)}`,
      `resets        ${report.watchdogResets} by the watchdog`,
      'downtime by cause (times, longest, all):',
      ...downtime.map(
        ({ cause, times, longestMs, totalMs }) =>
          `  ${String(times).padStart(4)}  ${seconds(longestMs).padStart(9)}  ${seconds(totalMs).padStart(9)}  ${cause}`,
      ),
      `again: ${report.repeat}`,
    ].join('\n');
  }
}
