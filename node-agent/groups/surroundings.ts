import type { GuardClient } from '../guard/index.ts';
import type { Broken, StrayTolerance } from '../leases/index.ts';
import type { Instances } from '../resources/index.ts';
import type { Log } from '../system/index.ts';
import type { GroupMachine } from './machine.ts';
import type { Needs } from './needs.ts';
import type { GiveUp, ResourceEvent } from './runner/runner.ts';

/** What the groups need of the agent around them. */
export interface Surroundings {
  readonly machine: GroupMachine;
  /** Name of this node. */
  readonly node: string;
  /** Of promotable agents. Left out: the node runs none. */
  readonly instances?: Instances;
  readonly guard: Pick<GuardClient, 'hold' | 'unhold'>;
  /** Whether the guard that runs here can pass things from one group to another. */
  readonly passesThings: boolean;
  readonly log: Log;
  readonly needs: Pick<Needs, 'follow'>;
  /** Epoch under which the group is to run here, if there is one. */
  epochOf(group: string): number | undefined;
  /** Why something of the group that runs here without a lease is left alone; undefined: it is stopped. */
  tolerance(group: string): StrayTolerance | undefined;
  /** The coordinator's last answer speaks of it: it is in force here, and somebody else's or nobody's. */
  observes(group: string): boolean;
  /** By the coordinator's last answer another node has a lease of it. */
  othersHave(group: string): boolean;
  lifetimeSeconds(group: string): number;
  onNews(group: string, news: ResourceEvent): void;
  onDown(group: string, failure: GiveUp | undefined): void;
  onStuck(group: string): void;
  onOnlyStops(group: string): void;
  onChange(group: string): void;
  /** Refusals, or which groups may be claimed, may have changed. */
  onReconsider(): void;
  /** A copy of replicated data, or a disk, is not any more as it was told. */
  onCopies(): void;
  onStateNotWritable(error: unknown): void;
  /** A runner has refused an event. */
  readonly onBroken: (broken: Broken) => void;
}
