/** The state that all translation steps share, and the groups that they fill in. */
import type { DraftPower, DraftScript, Finding, WrittenNeed, WrittenResource } from '../../draft.ts';
import type { Translation } from '../../resources/index.ts';
import type { Configuration, Score } from '../model.ts';
import type { ClusterNode } from './nodes.ts';
import type { Part, Parts } from './parts.ts';

export interface Cluster {
  readonly configuration: Configuration;
  readonly nodes: readonly ClusterNode[];
  /** Names of remote and guest nodes. */
  readonly remote: ReadonlySet<string>;
  readonly parts: Parts;
  readonly translations: Map<Part, Translation>;
  readonly power: readonly DraftPower[];
  readonly findings: Finding[];
  readonly scripts: Map<string, DraftScript>;
}

export interface After {
  readonly optional: boolean;
  readonly only?: 'start' | 'stop' | undefined;
}

/** A group of the document under construction. */
export class Plan {
  readonly name: string;
  /** In start order. */
  readonly parts: readonly Part[];
  readonly stopped: boolean;
  /** The plan that chooses the node: this one, or the first of several that Pacemaker kept together. */
  readonly head: Plan;
  readonly with = new Set<Plan>();
  /** The groups whose instances it promotes. */
  readonly promotes = new Set<Plan>();
  readonly after = new Map<Plan, After>();
  /** The groups that displace this one from a node. */
  readonly apart = new Set<Plan>();
  readonly near = new Map<Plan, Score>();
  readonly needs = new Map<string, WrittenNeed>();
  /** Summed location scores. Nodes that no location names are absent. */
  readonly scores = new Map<ClusterNode, Score>();
  /** `scores` without the finite scores of the promoted role, which rank the nodes but neither ban nor allow one. */
  readonly runScores = new Map<ClusterNode, Score>();
  /** By resource, the nodes that its locations name: the only ones allowed with `symmetric-cluster=false`. */
  readonly named = new Map<string, Set<ClusterNode>>();
  /** By resource, the highest of its negative location scores. */
  readonly bans = new Map<string, Score>();
  /** The constraints that gave the scores. */
  readonly scoredBy = new Set<string>();
  /** In order of preference. */
  on: readonly ClusterNode[] = [];
  leftOut: string | undefined;

  constructor(name: string, parts: readonly Part[], stopped: boolean, head?: Plan) {
    this.name = name;
    this.parts = parts;
    this.stopped = stopped;
    this.head = head ?? this;
  }

  allows(node: ClusterNode): boolean {
    return (this.runScores.get(node) ?? 0) >= 0;
  }

  get everywhere(): boolean {
    return this.parts[0]?.runs === 'everywhere';
  }

  /** The group whose node it follows. */
  get leader(): Plan | undefined {
    return [...this.with].find((other) => !other.everywhere);
  }

  /** True if the group runs on one node and chooses that node itself. */
  get isFree(): boolean {
    return !this.everywhere && !this.stopped && this.leader === undefined;
  }
}

/** The plan of each part. A part has none if its whole group is dropped. */
export type Plans = ReadonlyMap<Part, Plan>;

export function writtenOf({ translations }: Cluster, part: Part): WrittenResource | undefined {
  const translation = translations.get(part);
  return translation?.is === 'carried' ? translation.written : undefined;
}

export const isDropped = ({ translations }: Cluster, part: Part) => translations.get(part)?.is === 'dropped';
