/**
 * The rules of docs/internals/protocol.md that the three pure cores check at each step. A violation is a bug: the core refuses
 * the event and reports it (docs/internals/safety.md, Invariants).
 */

export const INVARIANTS = {
  // the coordinator
  'epoch-rises': 'C2: each grant has a higher epoch than every one before',
  'lease-is-free': 'C2: a group is granted only when its lease is free',
  'claimant-votes': 'C3: an expired lease goes only to one of its voters',
  'owner-stays': 'C1: an epoch keeps its owner and its incarnation',
  'renews-the-owner': 'C1: only the owner of the present epoch is renewed',
  'owner-votes': 'C3: the owner is one of the voters',
  'release-is-final': 'O5: a released epoch stays released',
  'paused-stays': 'O6: a paused group is not granted',
  'restored-grants-nothing': 'C7: restored data grants nothing',
  'generation-rises': 'C7: the generation never goes back',
  'epoch-is-kept': 'C7: the highest epoch of a removed group is kept',
  'resource-has-one-lease': 'C8: a group is not granted while another lease covers one of its resources',
  // the lease keeper
  'epochs-rise': 'P2: the highest epoch that a node has seen never goes back',
  'starts-a-new-epoch': 'P2: a node accepts only a grant above every epoch that it has seen',
  'waits-out-quarantine': 'P3: a node accepts no grant in its quarantine',
  'honours-promises': 'P4, A3: a node accepts no grant against its promise or abstention',
  'disk-then-guard': 'P2, O4: an epoch is on disk, then the guard is armed, then the group starts',
  'stores-before-answering': 'P1, A1: epochs and abstentions are stored before a promise is answered',
  'promises-not-its-own': 'P1: a node promises nothing about a group that it has',
  'counts-from-sending': 'O1: a lease is never extended beyond its length from now',
  'lost-is-final': 'O2: a lost lease comes back only as a new epoch',
  'stops-in-time': 'O3: the forced stop begins at the deadline less S',
  'releases-when-down': 'O5: a node releases no lease that it still has, and none against its promise or abstention',
  // the runner
  'starts-only-by-order': 'P2: a resource starts only while its group is to run',
  'unmanaged-is-untouched': 'O6: nothing of a paused or held group is started or stopped',
  'down-is-verified': 'O5: a group counts as down only when each resource is',
} as const;

export interface BrokenInvariant {
  readonly invariant: keyof typeof INVARIANTS;
  /** The group's lease name. */
  readonly group?: string | undefined;
}

/** The same invariant is reported again after this time, not with each event. */
export const INVARIANT_REPEAT_MS = 10 * 60_000;

/** @param event the type of the event that broke it. */
export function brokenText({ invariant }: BrokenInvariant, event: string): string {
  return `a bug in Holdfast: the event \`${event}\` would break an invariant (${INVARIANTS[invariant]}). It was refused, except for what it stops or releases; please report this`;
}
