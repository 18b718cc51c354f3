/**
 * Removes every guard once. Its mutant must violate the property within small bounds; if it does not, other guards do
 * the same work, and the reason names them. This exposes a guard that is obsolete or has no effect in the model.
 */
import { type Bounds, boundsOf } from './bounds.ts';
import type { GuardName } from './guards.ts';
import type { Violation } from './properties.ts';

export interface Mutant {
  readonly drop: readonly GuardName[];
  readonly bounds: Bounds;
  /** The failure, in one sentence; for a redundant guard, why it is redundant. */
  readonly why: string;
  /** Set: no counterexample is expected within the bounds, which are exhausted. */
  readonly redundant?: true;
  /** The property that the shortest counterexample violates. */
  readonly violation?: Violation;
}

const killed = (drop: GuardName | readonly GuardName[], bounds: Bounds, why: string): Mutant => ({
  drop: typeof drop === 'string' ? [drop] : drop,
  bounds,
  why,
});
const violates = (violation: Violation, ...mutant: Parameters<typeof killed>): Mutant => ({
  ...killed(...mutant),
  violation,
});
const redundant = (drop: GuardName, bounds: Bounds, why: string): Mutant => ({
  drop: [drop],
  bounds,
  why,
  redundant: true,
});

/** alice and bob are voters of the first epoch, carol is not, and may become one. */
const third = { voters: 2 } as const;

export const FENCING_MUTANTS: readonly Mutant[] = [
  violates('mutual', 'one-order', boundsOf(2, { 'node-fence': 2 }), 'two nodes are ordered to switch each other off'),
  violates(
    'mutual',
    'order-gap',
    boundsOf(2, { 'node-fence': 2 }),
    'the target of a withdrawn order that is still valid fences its executor',
  ),
  violates(
    'granted',
    'order-durable',
    boundsOf(2, { 'node-fence': 1, coordinator: 1, release: 1 }),
    'a restarted coordinator grants the lease to the target of a valid order',
  ),
  violates(
    'mutual',
    'order-after-restore',
    boundsOf(2, { 'node-fence': 2, restore: 1 }),
    'restored data lacks a valid order, and the opposite order is issued',
  ),
  violates(
    'granted',
    'target-no-grant',
    boundsOf(2, { 'node-fence': 1 }),
    'a node is granted the lease and then switched off',
  ),
  violates(
    'granted',
    'hold-length',
    boundsOf(2, { 'node-fence': 1 }),
    'the target is granted the lease just before the withdrawn order expires',
  ),
  violates(
    'granted',
    'hold-after-proof',
    boundsOf(2, { fence: 1, crash: 1 }),
    'a restarted executor runs the order again, after the target has booted and been granted the lease',
  ),
  violates(
    'alive',
    'order-expiry',
    boundsOf(2, { fence: 1 }),
    'the withdrawal is lost, and an owner that has long returned is switched off',
  ),
  violates(
    'alive',
    'order-send-time',
    boundsOf(2, { fence: 1 }),
    'a late order switches off an owner that has long returned',
  ),
  violates(
    'alive',
    'off-in-time',
    boundsOf(2, { fence: 1 }),
    'a slow device switches off an owner that has long returned',
  ),
  violates(
    'contact',
    'executor-contact',
    boundsOf(2, { fence: 1 }),
    'a voter switches off the owner that relies on its promise',
  ),
  violates(
    'contact',
    'contact-after-start',
    boundsOf(2, { fence: 1, crash: 1 }),
    'a restarted executor has forgotten its contact with the owner',
  ),
  violates(
    'two',
    'status-after-order',
    boundsOf(2, { 'node-fence': 1, power: 1 }),
    'a probe from before the owner booted proves it dead',
  ),
  violates('two', 'read-back', boundsOf(2, { fence: 1, hang: 1 }), 'the device accepts `off` without executing it'),
  violates(
    'two',
    'result-id',
    boundsOf(2, { 'node-fence': 2 }),
    'the result of an earlier order proves a living owner dead',
  ),
  redundant(
    'proof-covered',
    boundsOf(2, { 'node-fence': 1 }),
    'an incarnation that boots while the order is open is granted nothing (target-no-grant)',
  ),
  violates(
    'two',
    ['proof-covered', 'target-no-grant'],
    boundsOf(2, { 'node-fence': 1, 'slow-off': 1 }),
    'the target boots and starts the group before the result arrives',
  ),
  violates('two', 'device-verified', boundsOf(2, { fence: 1, hang: 1 }), 'the device switches another machine off'),
  violates('alive', 'target-lost', boundsOf(2, { fence: 1 }), 'an owner that renews is switched off'),
  violates(
    'alive',
    'report-withdraws',
    boundsOf(2, { fence: 1 }),
    'the order is repeated although the owner reports again',
  ),
  violates(
    'alive',
    'contact-withdraws',
    boundsOf(3, { fence: 1 }, third),
    'the order is repeated although a voter reports contact with the owner',
  ),
  violates('two', 'takeover-proof', boundsOf(2, { hang: 1 }), 'a hung owner keeps running the group past its lease'),
  violates(
    'two',
    'owner-watchdog',
    boundsOf(2, { hang: 1, watchdog: 1 }),
    'the claimant has a watchdog, but the hung owner has none',
  ),
  violates(
    'two',
    'no-orphan',
    boundsOf(2, { hang: 1, guard: 1 }),
    'a new incarnation has not yet stopped the resources of the old one',
  ),
  violates(
    'two',
    'later-incarnation',
    boundsOf(2, { hang: 1, power: 1 }),
    'a late report of an earlier incarnation frees the lease of a hung owner',
  ),
  violates(
    'two',
    'orphan-blocks',
    boundsOf(2, { hang: 1, guard: 1, restore: 1 }),
    'restored data lacks the lease, and the node that has reported an orphan falls silent',
  ),
];

export const MUTANTS: readonly Mutant[] = [
  killed('send-time', boundsOf(2), 'a late reply extends a lease past the takeover wait'),
  killed('request-ids', boundsOf(2, { crash: 1 }), 'an old reply is mistaken for the reply to a current request'),
  killed('all-voters', boundsOf(3), 'one voter promises, and another takes over'),
  redundant(
    'lost-is-lost',
    boundsOf(2, { pause: 1 }),
    'every possible successor refuses the promise that would revive it (refuse-lower), and the coordinator refuses the renewal (renew-match)',
  ),
  killed(
    ['lost-is-lost', 'refuse-lower', 'refuse-holder'],
    boundsOf(2),
    'the new owner’s own promise revives the old lease',
  ),
  redundant('stop-at-deadline', boundsOf(2, { pause: 1 }), 'the guard fences the group at the same deadline (fuse)'),
  killed(['stop-at-deadline', 'fuse'], boundsOf(2), 'nothing stops the group'),
  killed('fuse', boundsOf(2, { pause: 1 }), 'a paused agent keeps the group up past its lease'),
  killed('fuse-margin', boundsOf(2, { pause: 1 }), 'the guard fires after the next owner has started'),
  killed(
    'arm-first',
    boundsOf(2, { pause: 1 }),
    'an agent paused between decision and start continues after its lease has expired',
  ),
  killed('release-stopped', boundsOf(2, { release: 1 }), 'the next owner starts while this one still runs'),
  killed(
    'release-clean',
    boundsOf(3, { release: 1 }, third),
    'an owner two epochs back still relies on the releasing node’s promise',
  ),
  killed('release-final', boundsOf(2, { release: 1 }), 'a reply that arrives after the release revives the lease'),
  killed('refuse-lower', boundsOf(3, {}, third), 'a node that has held a newer epoch extends an older lease'),
  redundant(
    'refuse-holder',
    boundsOf(3, {}, third),
    'an owner’s own epoch is the highest it has seen, so any harmful request has a lower epoch (refuse-lower)',
  ),
  killed('promise-length', boundsOf(2), 'the voter starts while the owner still relies on its promise'),
  killed(
    'highest-durable',
    boundsOf(3, { power: 1 }, third),
    'a node reboots, forgets its epoch and promises to the previous owner',
  ),
  redundant(
    'epoch-fence',
    boundsOf(3, {}, third),
    'a grant that is recent enough for a start has no successor yet, because a successor has to wait (wait-claimant)',
  ),
  killed('start-valid', boundsOf(2), 'the group starts on a grant whose lease has expired'),
  killed(
    'promise-check',
    boundsOf(2),
    'a voter that is granted the lease starts while the owner relies on its promise',
  ),
  killed(
    'void-by-release',
    boundsOf(2, { release: 1 }),
    'a grant without a release voids a promise that the old owner relies on',
  ),
  killed('quarantine', boundsOf(2, { power: 1 }), 'a voter reboots, forgets its promise and starts'),
  killed(
    'quarantine-length',
    boundsOf(2, { power: 1 }),
    'a voter reboots, and starts a moment before its promise has expired',
  ),
  killed(
    'restart-stops',
    boundsOf(2, { guard: 1 }),
    'a new incarnation knows of no lease, and the resources of the old one stay up',
  ),
  killed('guard-keeps-promise', boundsOf(2, { crash: 1 }), 'the next agent knows nothing of the promise and starts'),
  killed('guard-keeps-lease', boundsOf(2, { crash: 1 }), 'the next agent knows no deadline for the running group'),
  killed(
    'guard-keeps-voters',
    boundsOf(3, { crash: 1, voters: 1 }, third),
    'the next agent relies on the promise of a former voter, while a new voter takes over',
  ),
  redundant(
    'incarnation',
    boundsOf(2, { power: 1, release: 1 }),
    'the highest epoch is on disk, so a new incarnation cannot adopt the old one’s lease (release-final)',
  ),
  killed(
    ['incarnation', 'highest-durable'],
    boundsOf(2, { power: 1, release: 1 }),
    'a new incarnation adopts the lease that the old one had released',
  ),
  killed('output-gate', boundsOf(2, { coordinator: 1 }), 'a grant is forgotten, and another node is granted the group'),
  killed('renew-match', boundsOf(2), 'the coordinator renews a superseded epoch'),
  killed(
    'doubt-cleared',
    boundsOf(2, { coordinator: 2 }),
    'the second restart counts from the first, and forgets the renewals between them',
  ),
  redundant(
    'wait-coordinator',
    boundsOf(2, { 'clock-forward': 1, 'clock-back': 1 }),
    'the claimant measures the same wait (wait-claimant); this check protects against a faulty claimant clock',
  ),
  killed(['wait-coordinator', 'wait-claimant'], boundsOf(2), 'a valid lease is granted again'),
  killed(
    'wait-claimant',
    boundsOf(2, { 'clock-forward': 1 }),
    'the coordinator’s clock jumps forward, and its wait is over at once',
  ),
  killed('takeover-length', boundsOf(2), 'the next owner starts just before the lease expires'),
  killed('eligible', boundsOf(3, {}, third), 'a non-voter is granted the lease'),
  killed('repeat-renews', boundsOf(2, { release: 1 }), 'another node takes over while a repeated grant is still valid'),
  killed(
    'current-voters',
    boundsOf(3, { voters: 1 }),
    'a new voter takes over before the owner knows that it needs its promise',
  ),
  killed('pending-voters', boundsOf(3, { voters: 1 }), 'a voter that the owner has dropped takes over'),
  killed(
    'restart-doubt',
    boundsOf(2, { coordinator: 1 }),
    'the coordinator has forgotten the newest renewal and grants at once',
  ),
  redundant(
    'clock-back',
    boundsOf(2, { 'clock-back': 1, 'clock-forward': 1, coordinator: 1 }),
    'the claimant measures the wait on its own clock (wait-claimant)',
  ),
  killed('one-instance', boundsOf(2, { coordinator: 1 }), 'a replaced coordinator instance renews a superseded epoch'),
  killed('confirm', boundsOf(3, {}, third), 'a grant that was never received changes who may take over next'),
  killed('proof-true', boundsOf(2, { proof: 1 }), 'a living owner is declared dead'),
  killed(
    'proof-waits',
    boundsOf(3, { power: 1, proof: 1 }, third),
    'the dead owner’s promise still extends the previous owner’s lease',
  ),
  killed(
    'proof-clean',
    boundsOf(3, { power: 1, proof: 1, 'clock-forward': 1 }, third),
    'the coordinator’s clock jumps, and an epoch confirmed a moment ago counts as confirmed for T_C',
  ),
  killed(
    'proof-base',
    boundsOf(3, { power: 1, proof: 1 }, third),
    'the dead owner never received its grant, boots, and keeps promising to the previous owner',
  ),
  killed(
    'reported-late',
    boundsOf(3, { restore: 1 }, third),
    'a node reports no lease, and then starts on a grant that was in flight during the restore',
  ),
  killed(
    'reported-all',
    boundsOf(3, { restore: 1 }, third),
    'restored data grants a group whose owner has not reported yet',
  ),
  killed(
    'enter-owner',
    boundsOf(3, { restore: 1 }, third),
    'the reported owner is not recorded, and another node takes over while promises extend its lease',
  ),
  killed('enter-alone', boundsOf(3, { restore: 1 }, third), 'a node outside the owner’s actual voters takes over'),
  killed(
    'claim-or-promise',
    boundsOf(3, { restore: 1 }, third),
    'a node has promised, receives a grant from before the restore, and starts while the restored coordinator renews the owner',
  ),
  killed(
    'voters-in-time',
    boundsOf(3, { restore: 1, voters: 1 }, third),
    'the owner applies voters that restored data lacks, and a dropped voter takes over',
  ),
  killed(
    'newest-only',
    boundsOf(2, { replace: 1 }),
    'a node switches, and then starts on a grant of the old coordinator, while the new one renews the owner',
  ),
  killed(
    'abstention-durable',
    boundsOf(2, { abstain: 1, power: 1 }),
    'a voter reboots, forgets an abstention that the owner relies on, and starts',
  ),
  killed(
    'count-newer',
    boundsOf(2, { abstain: 1 }),
    'an old reply makes the owner rely on an abstention that it has revoked',
  ),
  killed(
    'count-from-start',
    boundsOf(2, { abstain: 1, crash: 1 }),
    'the next agent relies on an abstention that its predecessor has revoked, and the revocation arrives',
  ),
  redundant(
    'count-when-guarded',
    boundsOf(2, { abstain: 1, crash: 1 }),
    'the next agent requires every voter again and notifies them (free-when-guarded); the guard’s list only prevents downtime in an upgrade',
  ),
  killed(
    'abstainer-starts-nothing',
    boundsOf(2, { abstain: 1 }),
    'the coordinator has no contact with the owner, and grants the lease to the abstaining voter',
  ),
  killed(
    'abstainer-claims-nothing',
    boundsOf(2, { abstain: 1, restore: 1 }),
    'a voter is granted the lease while it abstains, is freed, and starts while the restored coordinator renews the owner',
  ),
  redundant(
    'abstainer-gives-nothing-back',
    boundsOf(2, { abstain: 1, release: 1, restore: 1 }),
    'a repeated grant is for an epoch that the node has held itself, and it abstains only from later ones',
  ),
  killed('free-when-guarded', boundsOf(2, { abstain: 1 }), 'the owner still relies on a revoked abstention'),
  killed('free-by-number', boundsOf(2, { abstain: 1 }), 'a late revocation clears a newer abstention'),
  killed(
    'free-promises',
    boundsOf(2, { abstain: 1 }),
    'the voter starts before the deadline that the owner had when it revoked the abstention',
  ),
  killed('over-known', boundsOf(2, { abstain: 1 }), 'a voter treats a silent owner as dead'),
  killed('followed-confirmed', boundsOf(2, { abstain: 1 }), 'a grant that no node has received yet frees the voters'),
  killed(
    'higher-promises',
    boundsOf(3, { abstain: 1 }, third),
    'the next owner’s request frees a voter, which takes over while the previous owner still runs',
  ),
  ...FENCING_MUTANTS,
];
