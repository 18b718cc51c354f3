/** The failed preconditions of a model agent, from the node's last report and its preflight of the new document. */

import type { NodeConfig } from '../../../schemas/wire/reply.ts';
import type { MissingResources, Refusal, Report } from '../../../schemas/wire/report.ts';
import type { GroupPreflight } from '../documents/preflight.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { missingResourcesOf } from '../placement/scores.ts';

type Changes = Pick<Report, 'refusals' | 'lacks' | 'standings'>;
type Preflight = ReadonlyMap<string, GroupPreflight>;

export class Preconditions {
  readonly #state: ClusterState;
  readonly #node: string;
  readonly #owned: readonly GroupRecord[];
  readonly #preflight: Preflight;
  #transientBlockers: readonly Refusal[];
  /** The node has applied the new document. */
  #applied = false;
  #unreported: Changes = {};

  constructor(state: ClusterState, node: string, owned: readonly GroupRecord[], preflight: Preflight = new Map()) {
    this.#state = state;
    this.#node = node;
    this.#owned = owned;
    this.#preflight = preflight;
    this.#transientBlockers = state.volatile.nodes[node]?.hindered ?? [];
  }

  /** Fields for the next report. */
  get fields(): Changes & Pick<Report, 'hindered' | 'leftovers'> {
    const orphans = this.#state.volatile.nodes[this.#node]?.leftovers ?? [];
    const leftovers = orphans.map(({ emitted: _, stopFailedAt: __, ...orphan }) => orphan);
    return {
      ...this.#unreported,
      ...(this.#transientBlockers.length === 0 ? {} : { hindered: [...this.#transientBlockers] }),
      ...(leftovers.length === 0 ? {} : { leftovers }),
    };
  }

  answered(): void {
    this.#unreported = {};
  }

  /** Applies the new document. The node's preflight results replace its earlier reports. */
  follow({ revision, groups }: Pick<NodeConfig, 'revision' | 'groups'>, sinceMs = 0): void {
    const preflight = this.#preflight;
    const refusals = this.#state.durable.nodes[this.#node]?.refusals ?? [];
    const reported = this.#state.volatile.nodes[this.#node]?.standings;
    const unmet = (group: string) => preflight.get(group)?.unmet ?? reported?.[group]?.unmet ?? [];
    const standings = groups.flatMap(({ name, needs = [] }) =>
      needs.length === 0 ? [] : [{ group: name, revision, sinceMs, unmet: unmet(name) }],
    );
    this.#unreported = { ...this.#unreported, standings };
    if (preflight.size === 0) return;
    const stands = ({ group, ofNode }: Refusal) => ofNode === true || !preflight.has(group);
    const judged = [...preflight];
    this.#applied = true;
    this.#transientBlockers = this.#transientBlockers.filter(stands);
    this.#unreported = {
      standings,
      refusals: [...refusals.filter(stands), ...judged.flatMap(([, of]) => of.refusals)],
      lacks: judged.map(([group, { lacks }]) => ({ group, parts: [...lacks] })),
    };
  }

  /** True if the node cannot run the group as the new document declares it. */
  refuses(group: string): boolean {
    return (this.#preflight.get(group)?.refusals ?? []).length > 0;
  }

  /** The non-critical resources that the group would run without on this node. */
  lacks(group: string): MissingResources['parts'] {
    const predicted = this.#applied ? this.#preflight.get(group)?.lacks : undefined;
    // for a group that the node owns, the report dates from before the start
    const isOwned = this.#owned.some(({ name }) => name === group);
    return predicted ?? (isOwned ? [] : [...missingResourcesOf(this.#state, group, this.#node)]);
  }
}
