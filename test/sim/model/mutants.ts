/**
 * Removes every guard once. Its mutant must violate the property within small bounds; if it does not, other guards do
 * the same work, and the reason names them. This exposes a guard that is obsolete or has no effect in the model.
 */
import { type Bounds, boundsOf } from './bounds.ts';
import type { GuardName } from './guards.ts';

export interface Mutant {
  readonly drop: readonly GuardName[];
  readonly bounds: Bounds;
  /** The failure, in one sentence; for a redundant guard, why it is redundant. */
  readonly why: string;
  /** Set: no counterexample is expected within the bounds, which are exhausted. */
  readonly redundant?: true;
}

const killed = (drop: GuardName | readonly GuardName[], bounds: Bounds, why: string): Mutant => ({
  drop: typeof drop === 'string' ? [drop] : drop,
  bounds,
  why,
});
const redundant = (drop: GuardName, bounds: Bounds, why: string): Mutant => ({
  drop: [drop],
  bounds,
  why,
  redundant: true,
});

/** alice and bob are voters of the first epoch, carol is not, and may become one. */
const third = { voters: 2 } as const;

export const MUTANTS: readonly Mutant[] = [
  killed('send-time', boundsOf(2), 'a late reply extends a lease whose wait has ended elsewhere'),
  killed('request-ids', boundsOf(2, { crash: 1 }), 'an old reply is mistaken for the reply to a current request'),
  killed('all-voters', boundsOf(3), 'one voter promises, and another voter, which did not, takes the group over'),
  redundant(
    'lost-is-lost',
    boundsOf(2, { pause: 1 }),
    'every possible successor refuses the promise that would revive it (refuse-lower), and the coordinator refuses the renewal (renew-match)',
  ),
  killed(
    ['lost-is-lost', 'refuse-lower', 'refuse-holder'],
    boundsOf(2),
    'the new owner’s own promise revives the lease of the old',
  ),
  redundant(
    'stop-at-deadline',
    boundsOf(2, { pause: 1 }),
    'the guard takes everything down at the same deadline (fuse)',
  ),
  killed(['stop-at-deadline', 'fuse'], boundsOf(2), 'nobody takes the group down'),
  killed('fuse', boundsOf(2, { pause: 1 }), 'a paused agent keeps the group up past its lease'),
  killed('fuse-margin', boundsOf(2, { pause: 1 }), 'the guard fires when the next owner has started already'),
  killed(
    'arm-first',
    boundsOf(2, { pause: 1 }),
    'an agent paused between decision and start continues long after its lease has ended',
  ),
  killed('release-stopped', boundsOf(2, { release: 1 }), 'the next owner starts while this one still runs'),
  killed(
    'release-clean',
    boundsOf(3, { release: 1 }, third),
    'an owner two epochs back lives on the promise that the releasing node has given',
  ),
  killed('release-final', boundsOf(2, { release: 1 }), 'a reply that arrives after the release revives the lease'),
  killed(
    'refuse-lower',
    boundsOf(3, {}, third),
    'a node that has had a newer epoch keeps the owner of an old one alive',
  ),
  redundant(
    'refuse-holder',
    boundsOf(3, {}, third),
    'an owner’s own epoch is the highest it has seen, so requests that could hurt are below it (refuse-lower)',
  ),
  killed('promise-length', boundsOf(2), 'the voter starts while the owner still relies on its promise'),
  killed(
    'highest-durable',
    boundsOf(3, { power: 1 }, third),
    'a node reboots, forgets its epoch and promises to the owner before it',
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
    'a grant after a mere wait voids the promise on which the old owner lives',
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
    'the next agent lives on the promise of a former voter, while a new voter takes over',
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
  killed('renew-match', boundsOf(2), 'the coordinator keeps an owner alive whose epoch is over'),
  killed(
    'doubt-cleared',
    boundsOf(2, { coordinator: 2 }),
    'the second restart counts from the first, and forgets the renewals between them',
  ),
  redundant(
    'wait-coordinator',
    boundsOf(2, { 'clock-forward': 1, 'clock-back': 1 }),
    'the claimant’s clock has seen the same wait (wait-claimant); this is a second defence, against a claimant whose clock is wrong',
  ),
  killed(['wait-coordinator', 'wait-claimant'], boundsOf(2), 'nobody waits'),
  killed(
    'wait-claimant',
    boundsOf(2, { 'clock-forward': 1 }),
    'the coordinator’s clock jumps forward, and its wait is over at once',
  ),
  killed('takeover-length', boundsOf(2), 'the next owner starts a moment before the lease has ended'),
  killed('eligible', boundsOf(3, {}, third), 'a node is granted the lease whose promise the owner did not need'),
  killed(
    'repeat-renews',
    boundsOf(2, { release: 1 }),
    'an owner that had its grant repeated is overtaken while that still counts',
  ),
  killed(
    'current-voters',
    boundsOf(3, { voters: 1 }),
    'a new voter takes over before the owner knows that it needs its promise',
  ),
  killed('pending-voters', boundsOf(3, { voters: 1 }), 'a node takes over whose promise the owner needs no longer'),
  killed(
    'restart-doubt',
    boundsOf(2, { coordinator: 1 }),
    'the coordinator has forgotten the newest renewal and grants at once',
  ),
  redundant(
    'clock-back',
    boundsOf(2, { 'clock-back': 1, 'clock-forward': 1, coordinator: 1 }),
    'the claimant’s clock has seen the wait, whatever the coordinator’s says (wait-claimant)',
  ),
  killed(
    'one-instance',
    boundsOf(2, { coordinator: 1 }),
    'an instance that was replaced keeps an owner alive whose epoch is over',
  ),
  killed('confirm', boundsOf(3, {}, third), 'a grant that was never received changes who may take over next'),
  killed('proof-true', boundsOf(2, { proof: 1 }), 'a living owner is declared dead'),
  killed(
    'proof-waits',
    boundsOf(3, { power: 1, proof: 1 }, third),
    'the dead owner’s promise still keeps the one before it alive',
  ),
  killed(
    'proof-clean',
    boundsOf(3, { power: 1, proof: 1, 'clock-forward': 1 }, third),
    'the coordinator’s clock jumps, and an epoch confirmed a moment ago counts as confirmed for T_C',
  ),
  killed(
    'proof-base',
    boundsOf(3, { power: 1, proof: 1 }, third),
    'the dead owner never received its grant, boots, and keeps promising to the owner before it',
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
    'the owner has reported its epoch, is not recorded, and is overtaken while it lives on promises',
  ),
  killed('enter-alone', boundsOf(3, { restore: 1 }, third), 'a node takes over whose promise the owner does not need'),
  killed(
    'claim-or-promise',
    boundsOf(3, { restore: 1 }, third),
    'a node has promised, is granted the lease by the lost data, and starts while the restored coordinator renews the owner',
  ),
  killed(
    'voters-in-time',
    boundsOf(3, { restore: 1, voters: 1 }, third),
    'the owner applies voters that restored data lacks, and does without a node that takes over',
  ),
  killed(
    'newest-only',
    boundsOf(2, { replace: 1 }),
    'a node switches, and then starts on a grant of the old coordinator, while the new one renews the owner',
  ),
  killed(
    'abstention-durable',
    boundsOf(2, { abstain: 1, power: 1 }),
    'a voter reboots, forgets that it abstains and starts; the owner lives without it',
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
    'the next agent needs every voter again, and says so (free-when-guarded); the guard’s list keeps an upgrade from costing an outage',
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
  killed('free-when-guarded', boundsOf(2, { abstain: 1 }), 'the voter is free, and the owner still lives without it'),
  killed('free-by-number', boundsOf(2, { abstain: 1 }), 'a late revocation clears a newer abstention'),
  killed(
    'free-promises',
    boundsOf(2, { abstain: 1 }),
    'the voter starts before the deadline that the owner had when it revoked the abstention',
  ),
  killed('over-known', boundsOf(2, { abstain: 1 }), 'a voter takes silence for the owner’s end'),
  killed('followed-confirmed', boundsOf(2, { abstain: 1 }), 'a grant that no node has received yet frees the voters'),
  killed(
    'higher-promises',
    boundsOf(3, { abstain: 1 }, third),
    'the next owner is still bound by its promise to the previous one; the voter that it has asked is not, and takes over',
  ),
];
