/** Everything that can happen, by name. */
export const MOVES = [
  'time passes',
  // owner
  'learns',
  'extends by answer',
  'extends by promise',
  'adopts',
  'decides to start',
  'starts',
  'stops and forgets',
  'releases',
  'gives back',
  'forfeits',
  'counts on an abstention',
  'takes back an abstention',
  // voter
  'promises',
  'abstains',
  'abstains and leaves',
  'is answered',
  'learns that it is free',
  'learns of a higher epoch',
  'learns of a confirmed epoch',
  'learns of a release',
  'forgets its abstention',
  // coordinator
  'renews',
  'grants',
  'grants to a dead incarnation',
  'repeats the grant',
  'receives the release',
  'renews an old epoch',
  'stale instance renews',
  'grants and forgets',
  'enters the owner',
  'receives the held leases',
  'switches coordinator',
  // faults
  'pauses',
  'resumes',
  'fuse fires early',
  'crashes',
  'agent starts again',
  'loses power',
  'boots',
  'loses its guard',
  'coordinator restarts',
  'clock forward',
  'clock back',
  'changes voters',
  'is proven dead',
  'data restored',
  'coordinator replaced',
  'clock is fast',
  'clock is slow',
  // power fencing
  'orders fencing',
  'withdraws the order',
  'receives a report of the target',
  'receives a contact',
  'receives the fence result',
  'reads the power status',
  'skips the read-back',
  'sends off',
  'is switched off',
  'hangs',
  'stops its orphan',
  'receives another incarnation',
] as const;
export type MoveName = (typeof MOVES)[number];
/** Index into MOVES: steps are recorded by the hundred million. */
export type Move = number;

const index = new Map<string, Move>(MOVES.map((name, number) => [name, number]));

export function moveOf(name: MoveName): Move {
  return index.get(name) ?? 0;
}
