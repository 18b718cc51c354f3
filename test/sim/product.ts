/**
 * The decision code under test, normally the product's own. A mutant (mutants.ts) wraps part of it or removes a safety
 * check of the shells, to show that the simulator detects the loss.
 */
import { ownershipOf } from '../../node-agent/agent/ownership.ts';
import { compose, composeAsks, keep } from '../../node-agent/leases/keeper/keeper.ts';
import type { WorkloadOptions } from '../../node-agent/resources/workload/resource.ts';
import { buildReply, decide, restart } from '../../worker/decide/index.ts';

/** The safety checks of the shells, which the simulator implements itself. */
export type ShellGuard =
  /** A restarted agent finds its predecessor's promises in the guard (P1). */
  | 'promises-in-guard'
  /** A new incarnation activates nothing for as long as a promise may last (P3). */
  | 'quarantine'
  /** The guard stops a group that the agent does not stop in time (O4). */
  | 'guard'
  /** Nothing leaves the coordinator before it is on disk (C). */
  | 'output-gate'
  /** An executor stops when its order expires (F2). */
  | 'order-expiry'
  /** A guest that reads off may be saved (F3). */
  | 'saved-guests'
  /** The transport refuses what an incarnation sent before its successor was accepted. */
  | 'superseded-incarnation'
  /** A replaced instance can neither write nor reply (C5). */
  | 'one-instance';

type WorkloadParts = Pick<WorkloadOptions, 'workload' | 'machine'>;

export interface Product {
  readonly keep: typeof keep;
  readonly compose: typeof compose;
  readonly composeAsks: typeof composeAsks;
  readonly ownershipOf: typeof ownershipOf;
  readonly decide: typeof decide;
  readonly restart: typeof restart;
  readonly buildReply: typeof buildReply;
  /** What the workload driver is given. */
  readonly workloadParts: (parts: WorkloadParts) => WorkloadParts;
  readonly without: ReadonlySet<ShellGuard>;
}

export const PRODUCT: Product = {
  keep,
  compose,
  composeAsks,
  ownershipOf,
  decide,
  restart,
  buildReply,
  workloadParts: (parts) => parts,
  without: new Set(),
};
