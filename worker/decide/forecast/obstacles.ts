/** What a node of a forecast could not start: by its last report, and by its answer about the new document. */

import type { NodeConfig } from '../../../schemas/wire/reply.ts';
import type { Lacking, Refusal, Report, Standing } from '../../../schemas/wire/report.ts';
import type { Judged } from '../documents/examine.ts';
import type { NodeLive, NodeRecord } from '../model/state.ts';

export interface ObstaclesOptions {
  readonly refusals: NodeRecord['refusals'];
  readonly hindered: NodeLive['hindered'];
  readonly leftovers: NodeLive['leftovers'];
  /** Resources that it would run this group without. */
  readonly lacks: (group: string) => Lacking['parts'];
  /** What it does not meet of the needs of this group, by its last report. */
  readonly unmet: (group: string) => Standing['unmet'];
  /** Its answers about groups of the new document. */
  readonly foretold: ReadonlyMap<string, Judged>;
}

type Told = Pick<Report, 'refusals' | 'lacks' | 'standings'>;

export class Obstacles {
  readonly #options: ObstaclesOptions;
  #hindered: readonly Refusal[];
  /** The new document is in force here. */
  #follows = false;
  /** What is still to be reported. */
  #news: Told = {};

  constructor(options: ObstaclesOptions) {
    this.#options = options;
    this.#hindered = options.hindered ?? [];
  }

  /** Fields for its next report. */
  get told(): Told & Pick<Report, 'hindered' | 'leftovers'> {
    const leftovers = this.#options.leftovers.map(({ group, resource, reason }) => ({ group, resource, reason }));
    return {
      ...this.#news,
      ...(this.#hindered.length === 0 ? {} : { hindered: [...this.#hindered] }),
      ...(leftovers.length === 0 ? {} : { leftovers }),
    };
  }

  answered(): void {
    this.#news = {};
  }

  /** The new document comes into force here. Where the node has judged it, that replaces what it reported before. */
  follow({ revision, groups }: Pick<NodeConfig, 'revision' | 'groups'>): void {
    const { refusals, foretold, unmet } = this.#options;
    const standings = groups.flatMap(({ name, needs = [] }) =>
      needs.length === 0
        ? []
        : [{ group: name, revision, sinceMs: 0, unmet: foretold.get(name)?.unmet ?? unmet(name) }],
    );
    this.#news = { ...this.#news, standings };
    if (foretold.size === 0) return;
    const stands = ({ group, ofNode }: Refusal) => ofNode === true || !foretold.has(group);
    const judged = [...foretold];
    this.#follows = true;
    this.#hindered = this.#hindered.filter(stands);
    this.#news = {
      standings,
      refusals: [...refusals.filter(stands), ...judged.flatMap(([, of]) => of.refusals)],
      lacks: judged.map(([group, { lacks }]) => ({ group, parts: [...lacks] })),
    };
  }

  /** By the new document. */
  refuses(group: string): boolean {
    return (this.#options.foretold.get(group)?.refusals ?? []).length > 0;
  }

  /** Resources that a group that starts here runs without. */
  lacks(group: string): Lacking['parts'] {
    return (this.#follows ? this.#options.foretold.get(group)?.lacks : undefined) ?? this.#options.lacks(group);
  }
}
