/** Where the product does less than the model allows, by name and with the reason. Whatever is not listed here is a disagreement. */
import type { MoveName } from '../moves.ts';
import type { Refusal } from './coordinator.ts';

/** Moves with no counterpart in the code; walks avoid these, and nothing is concluded from them. */
export const NOT_REPLAYED: Readonly<Partial<Record<MoveName, string>>> = {
  'fuse fires early':
    'the guard of the replay is punctual; it is early only where the code’s lease is shorter than the model’s',
  'learns of a higher epoch':
    'needs a request older than the lease; the replay delivers the newest, which does the same and more',
  'clock is fast': 'the clocks of the replay are exact',
  'clock is slow': 'the clocks of the replay are exact',
};

export const STRICTER: Readonly<Record<Refusal, string>> = {
  'nothing-sent':
    'a node with a lost lease, or whose reports are refused, claims nothing; a repeated grant is not a reply to a renewal; unknown voters are not asked',
  'not-adopted': 'a grant is ignored in the quarantine and while a promise runs; the model adopts it and waits',
  'extends-first': 'a reply extends the lease and changes the voters at once; the model takes two steps',
  forgotten: 'the voters in a reply that is older than a lease are ignored; in the model only with restores',
  'not-counted': 'one change of the voters at a time, and none before the guard has the lease',
  'not-free': 'a request sent before the owner required the voter again does not free it',
  'not-abstained': 'a lease from which the node abstains already',
  'not-over': 'the coordinator does not know yet that the lease is over',
  'not-kept': 'a lease that is not yet on disk and in the guard is renewed, but not confirmed',
  leases: 'a lease that was lost is held until everything is down, and for so long nothing is promised',
  claimed: 'nothing is promised while a claim may still be granted',
  'not-confirmed': 'voters change only in a confirmed epoch',
  'releases-on-stop': 'an owner that stops its group releases the lease',
  'not-released': 'a node does not release a lease that it no longer owns',
  'lease-runs, claimant': 'in the model a claimant learns of a renewal at once, here with its next report',
  'renewal-not-newest': 'for the same reason, a claim may name an outdated renewal',
  // placement: the node has not reported, or is not ready
  lost: 'placement',
  unheard: 'placement',
  quarantine: 'placement',
  'epochs-unreported': 'placement',
  'not-started': 'placement',
  'outdated-config': 'placement',
  'declared-dead': 'placement',
  'not-repeated':
    'C7: a new instance repeats no grant while somebody may have been granted the group since, and judges the claim as any other',
  // C7, and one incarnation at a time
  'instance-new': 'C7: a new instance does not know whether its data is the newest',
  'identity-conflict': 'one incarnation of a node at a time',
  'node-unknown': 'one incarnation of a node at a time',
  'node-alive': 'confirm-dead is refused for a node that has just reported',
  'waits-longer': 'by a clock that has stepped back the proof is younger than it was',
};
