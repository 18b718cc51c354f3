/** The input and output of a decision: cluster events, and the effects that the shell carries out. */

import type { NewEvent } from '../../../messages/events/index.ts';
import type { Ordered } from '../../../messages/order.ts';
import type { SlotBlocker } from '../../../messages/slot.ts';
import type { Operation, ProblemCode } from '../../../schemas/api/api.ts';
import type { Candidate, Cause, Reason } from '../../../schemas/api/decisions.ts';
import type { Fenced } from '../../../schemas/api/power.ts';
import type { AcquireSlot, ReleaseSlot, Slot } from '../../../schemas/api/slot.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { Adoption } from '../../../schemas/wire/recovery-snapshot.ts';
import type { Grant, LeaseVerdict, Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { ClusterState, ResourceDuration } from './state.ts';

export type { NewEvent };

export interface NewDecision extends Ordered {
  readonly group: string;
  readonly kind: 'grant' | 'refusal';
  readonly node: string;
  readonly epoch: number;
  readonly cause?: Cause | undefined;
  readonly from?: string | undefined;
  readonly fenced?: Fenced;
  readonly reasons: readonly Reason[];
  readonly candidates: readonly Candidate[];
  readonly lastRenewalAt: number | null;
  readonly lastServedAt?: number | undefined;
  readonly lastServedBy?: string | undefined;
  /** Stop durations on the previous owner, and start durations on the new one (added once the group runs). */
  readonly stops?: readonly ResourceDuration[];
  readonly starts?: readonly ResourceDuration[];
  readonly at: number;
}

/** The shell carries out effects in order, after it has stored the new state. */
export type Effect =
  | { readonly kind: 'event'; readonly event: NewEvent }
  | { readonly kind: 'decision'; readonly decision: NewDecision }
  /** The group runs for the first time since its last grant. */
  | {
      readonly kind: 'answering';
      readonly group: string;
      readonly epoch: number;
      readonly at: number;
      readonly starts: readonly ResourceDuration[];
    }
  /** Groups were renamed. Maps each old name to the new one. */
  | {
      readonly kind: 'renamed';
      readonly groups: ReadonlyMap<string, string>;
      /** Old names that other groups have now. */
      readonly replaced: readonly string[];
    }
  /** The document of the revision `backTo` is in force again, under a new number. */
  | { readonly kind: 'rolled-back'; readonly revision: number; readonly backTo: number; readonly at: number }
  /** An operation has finished and must be archived. */
  | { readonly kind: 'operation'; readonly operation: Operation }
  /** Wakes the node, so that it reports at once. */
  | { readonly kind: 'nudge'; readonly node: string };

export interface Outcome {
  readonly state: ClusterState;
  readonly effects: readonly Effect[];
  /** Why an operator's action was refused. The state is unchanged then. */
  readonly refused?: { readonly code: ProblemCode; readonly detail: string };
  /** For a report: the verdicts on its leases and claims, which `buildReply` needs. */
  readonly verdicts?: Verdicts;
}

/** The verdicts on one report. */
export interface Verdicts {
  readonly problem: Reply['problem'];
  readonly leases: readonly LeaseVerdict[];
  readonly grants: readonly Grant[];
  readonly refused: readonly { readonly group: string; readonly reason: string }[];
}

export interface GroupDrill extends Ordered {
  readonly type: 'group-drill';
  readonly group: string;
  readonly to: string | null;
  readonly stayMs: number;
}

/** The actions that can be scheduled. */
export type Schedulable =
  | ({ readonly type: 'move'; readonly group: string; readonly to: string | null } & Ordered)
  | ({ readonly type: 'node-standby'; readonly node: string } & Ordered)
  | GroupDrill;

/** Everything that can happen to a cluster. */
export type CoordinatorEvent =
  | { readonly type: 'report'; readonly report: Report }
  /** Time has passed (in-memory timer or stored alarm). */
  | { readonly type: 'tick' }
  /** `trial`: the document is rolled back unless somebody confirms it within this time. */
  | {
      readonly type: 'apply';
      readonly config: Config;
      readonly trial?: { readonly forMs: number; readonly operation: string };
    }
  /** `revision`: null means whichever is on trial. */
  | { readonly type: 'confirm'; readonly revision: number | null }
  | { readonly type: 'schedule'; readonly action: Schedulable; readonly at: number; readonly operation: string }
  | (GroupDrill & { readonly operation: string })
  /** A tick is `byMs` late: the process stalled, its clock jumped forward, or it `slept` without a timer. */
  | { readonly type: 'late'; readonly byMs: number; readonly slept?: boolean }
  | { readonly type: 'enrol'; readonly node: string; readonly publicKey: string }
  | { readonly type: 'rekey'; readonly node: string; readonly publicKey: string }
  /** C7: a node proves a membership, with this key and since this time, that the stored data lacks. */
  | { readonly type: 'recall'; readonly node: string; readonly publicKey: string; readonly since: number }
  | ({
      readonly type: 'move';
      readonly group: string;
      readonly to: string | null;
      readonly operation: string;
      readonly acceptsLoss?: true;
    } & Ordered)
  | ({ readonly type: 'group-stop'; readonly group: string; readonly operation: string } & Ordered)
  | { readonly type: 'group-start'; readonly group: string; readonly operation: string }
  /** `resource`: restart only this resource and its dependents. */
  | { readonly type: 'group-restart'; readonly group: string; readonly operation: string; readonly resource?: string }
  | { readonly type: 'cleanup'; readonly group: string }
  /** `group`: null means every group. */
  | { readonly type: 'pause'; readonly group: string | null; readonly forMs: number; readonly reason: string }
  | { readonly type: 'resume'; readonly group: string | null }
  | ({ readonly type: 'node-standby'; readonly node: string; readonly operation: string } & Ordered)
  | { readonly type: 'node-maintenance'; readonly node: string; readonly forMs: number; readonly reason: string }
  /** Ends the node's drain, maintenance and maintenance slot. */
  | { readonly type: 'node-ready'; readonly node: string }
  /** `forecastBlockers`: the result of `slotBlockers` for this state. */
  | (Omit<AcquireSlot, 'reason'> &
      Pick<Slot, 'order' | 'hostsCoordinator'> & {
        readonly type: 'slot-acquire';
        readonly node: string;
        readonly forecastBlockers: readonly SlotBlocker[];
      })
  | (ReleaseSlot & { readonly type: 'slot-release'; readonly node: string })
  | { readonly type: 'slot-clear-result'; readonly node: string }
  | { readonly type: 'node-remove'; readonly node: string; readonly force: boolean }
  | { readonly type: 'confirm-dead'; readonly node: string }
  | { readonly type: 'node-fence'; readonly node: string; readonly via: string | null; readonly operation: string }
  | { readonly type: 'confirm-history' }
  | { readonly type: 'drill'; readonly forMs: number; readonly operation: string }
  /** Replaces a lost coordinator. `config`: the document of the recovery snapshot, or null if it has none. */
  | { readonly type: 'adopt'; readonly adoption: Adoption; readonly config: Config | null }
  | { readonly type: 'cancel'; readonly operation: string };

export type EventOf<Type extends CoordinatorEvent['type']> = Extract<CoordinatorEvent, { type: Type }>;
