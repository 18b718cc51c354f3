/** Every guard (safety check) of the protocol, by name, so that each can be removed to show why it is needed. */

interface Guard {
  /** Rule of the protocol that it belongs to. */
  readonly rule: string;
  readonly text: string;
}

export const GUARDS = {
  'send-time': { rule: 'O1', text: 'a lease and a promise count from the sending of the request, not from the reply' },
  'request-ids': { rule: 'O1, P3', text: 'replies to requests that this process did not send are ignored' },
  'all-voters': { rule: 'O2', text: 'a lease lives on the promises of all other voters, not of one' },
  'lost-is-lost': { rule: 'O2', text: 'a lease that was lost is never revived' },
  'stop-at-deadline': { rule: 'O3', text: 'the agent has everything down by the deadline' },
  fuse: { rule: 'O4', text: 'the guard takes everything down at the deadline when the agent does not run' },
  'fuse-margin': { rule: 'O4, I2', text: 'the guard fires so early that it is done by the deadline' },
  'arm-first': { rule: 'O4', text: 'the guard is armed before the decision to start' },
  'release-stopped': { rule: 'O5', text: 'a lease is released only when the group is down' },
  'release-clean': { rule: 'O5', text: 'a lease is released only with no promise held and no quarantine running' },
  'release-final': { rule: 'O5', text: 'a released epoch is never used again' },
  'refuse-lower': { rule: 'P1', text: 'no promise for an epoch below the highest seen' },
  'refuse-holder': { rule: 'P1', text: 'no promise while a lease of the group is held here' },
  'promise-length': { rule: 'I4', text: 'a promise is held for as long as its owner may count on it' },
  'highest-durable': { rule: 'P1, P2', text: 'the highest epoch seen survives a reboot' },
  'epoch-fence': { rule: 'P2', text: 'a grant below the highest epoch seen is ignored' },
  'start-valid': { rule: 'P2, I6', text: 'nothing is started on a lease that has expired' },
  'promise-check': { rule: 'P2', text: 'nothing is started while a promise to another owner runs' },
  'void-by-release': { rule: 'P2', text: 'promises are void only for a grant that follows a release' },
  quarantine: { rule: 'P3', text: 'a new incarnation starts nothing for T_P' },
  'quarantine-length': { rule: 'I5', text: 'the quarantine is as long as a promise' },
  'restart-stops': { rule: 'P3', text: 'a new incarnation first stops any running resources' },
  'guard-keeps-promise': { rule: 'guard', text: 'a promise is in the guard before the reply is sent' },
  'guard-keeps-lease': { rule: 'guard', text: 'epoch and deadline are in the guard before anything is started' },
  'guard-keeps-voters': { rule: 'guard, C3', text: 'new voters are in the guard before a request names them' },
  incarnation: { rule: 'C1, C2, P2', text: 'a lease belongs to the incarnation that it was granted to' },
  'output-gate': { rule: 'C', text: 'a grant is sent only after its durable write' },
  'renew-match': { rule: 'C1', text: 'only the current epoch is renewed' },
  'doubt-cleared': { rule: 'C1', text: 'a renewal clears suspectSince durably' },
  'wait-coordinator': { rule: 'C2', text: 'the coordinator’s clock has seen T_C before it grants' },
  'wait-claimant': { rule: 'C2', text: 'the claimant’s clock has seen T_C as well' },
  'takeover-length': { rule: 'I3', text: 'T_C is no shorter than the lease as the owner may count it' },
  eligible: { rule: 'C2', text: 'only a voter is granted the lease' },
  'repeat-renews': { rule: 'C2', text: 'a repeated grant restarts the wait' },
  'current-voters': { rule: 'C3', text: 'while a change of voters is under way the old ones still count' },
  'pending-voters': { rule: 'C3', text: 'while a change of voters is under way the new ones count already' },
  'restart-doubt': { rule: 'C4', text: 'after a restart the wait counts from then' },
  'clock-back': { rule: 'C4', text: 'a clock that stepped back makes every lease suspect' },
  'one-instance': { rule: 'C5', text: 'an instance that was replaced extends nothing' },
  confirm: { rule: 'C6', text: 'voters of an epoch count only after its owner’s first renewal' },
  'proof-true': { rule: 'proof', text: 'only the confirmation that a machine is off frees its lease, not silence' },
  'proof-waits': {
    rule: 'proof',
    text: 'a proof of death frees at once only a lease that was confirmed long ago, others after T_C',
  },
  'proof-clean': {
    rule: 'proof',
    text: 'the owner’s report, not the coordinator’s clock, shows that no older lease can be alive',
  },
  'proof-base': {
    rule: 'proof',
    text: 'a proof of death leaves an epoch that was never confirmed to the nodes that could have been granted it',
  },
  'reported-late': {
    rule: 'C7',
    text: 'after a restore, a report of no leases counts only from T_C after the start',
  },
  'reported-all': { rule: 'C7', text: 'restored data grants nothing before every node has reported its leases' },
  'newest-only': { rule: 'A6, C7', text: 'a node that knows a new coordinator accepts no grant from the previous one' },
  'enter-owner': { rule: 'C7', text: 'the holder of an epoch that restored data lacks is recorded as the owner' },
  'enter-alone': { rule: 'C7', text: 'an owner recorded after a restore is the only voter' },
  'claim-or-promise': {
    rule: 'P1, P4, C7',
    text: 'a node does not promise with a claim in flight, nor claim during a promise',
  },
  'voters-in-time': { rule: 'C3, C7', text: 'the voters in a reply that is older than a lease are ignored' },
  'abstention-durable': { rule: 'A1', text: 'an abstention is on disk before it is sent' },
  'abstainer-starts-nothing': {
    rule: 'A3',
    text: 'an abstaining node accepts a grant only if it follows a release of that epoch or a later one',
  },
  'abstainer-claims-nothing': { rule: 'A3', text: 'an abstaining node claims nothing' },
  'count-newer': {
    rule: 'A2',
    text: 'an abstention counts only if its number is above all that the owner has revoked',
  },
  'count-from-start': { rule: 'A2', text: 'a restarted agent counts only numbers above its own start' },
  'count-when-guarded': {
    rule: 'A2, guard',
    text: 'the guard has the shorter list of voters before the owner relies on it',
  },
  'abstainer-gives-nothing-back': { rule: 'A3, O5', text: 'an abstaining node releases nothing' },
  'free-when-guarded': {
    rule: 'A4',
    text: 'the guard requires the voter again before the voter is freed',
  },
  'free-by-number': {
    rule: 'A4',
    text: 'a voter clears an abstention only if it is not newer than the revoked number',
  },
  'free-promises': { rule: 'A4', text: 'a voter that clears its abstention promises in the same step' },
  'over-known': { rule: 'A5', text: 'an abstention ends only when that very lease is known to be over' },
  'followed-confirmed': {
    rule: 'A5',
    text: 'a later epoch ends an abstention only once it is confirmed, not when it is granted',
  },
  'higher-promises': {
    rule: 'A5, P1',
    text: 'a request for a higher epoch ends an abstention only together with a promise',
  },
  'one-order': { rule: 'F1', text: 'one order is open in the cluster' },
  'order-gap': { rule: 'F1', text: 'no order begins within T_C of the end of another' },
  'order-durable': { rule: 'F1', text: 'an order is stored, so the next coordinator instance waits for its expiry' },
  'order-after-restore': { rule: 'F1, C7', text: 'no order begins within T_C of a restore' },
  'target-no-grant': { rule: 'F1', text: 'the target of the open order is granted nothing' },
  'hold-length': { rule: 'F1, I3', text: 'the wait after an order outlasts its validity' },
  'hold-after-proof': { rule: 'F1', text: 'the wait also follows an order that has succeeded' },
  'order-expiry': { rule: 'F2', text: 'an order expires unless a reply repeats it' },
  'order-send-time': { rule: 'F2', text: 'an order counts from the sending of the report, not from the reply' },
  'off-in-time': { rule: 'F2', text: 'a device executes off before the order expires, or never' },
  'executor-contact': { rule: 'F2', text: 'the executor sends off only without contact to the target within L' },
  'contact-after-start': { rule: 'F2', text: 'a new agent assumes contact until it has listened for L' },
  'status-after-order': { rule: 'F2', text: 'only a status that is read after the order counts' },
  'read-back': { rule: 'F2', text: 'the executor reads the status after off' },
  'result-id': { rule: 'F3', text: 'a result counts only for the order with its id' },
  'proof-covered': { rule: 'F3', text: 'a proof covers only incarnations from before the order' },
  'device-verified': { rule: 'F4', text: 'only a verified device gives a proof' },
  'target-lost': { rule: 'F5', text: 'an automatic order needs a lost target with an expired lease' },
  'report-withdraws': { rule: 'F5', text: 'a report of the target withdraws an automatic order' },
  'contact-withdraws': { rule: 'F5', text: 'a reported contact with the target withdraws an automatic order' },
  'takeover-proof': { rule: 'F6', text: 'with fence: power, expiry alone frees no lease for another node' },
  'owner-watchdog': { rule: 'F6', text: 'only the watchdog of the owner makes expiry a proof' },
  'no-orphan': { rule: 'F6', text: 'a new incarnation frees the lease only if it reports no orphan' },
  'later-incarnation': { rule: 'F6', text: 'only an incarnation that is later than the holder frees the lease' },
  'orphan-blocks': { rule: 'F6, C7', text: 'with fence: power, an orphan blocks grants even while its node is silent' },
} as const satisfies Record<string, Guard>;

export type GuardName = keyof typeof GUARDS;
export type Guards = Readonly<Record<GuardName, boolean>>;

export const GUARD_NAMES = Object.keys(GUARDS).filter((name): name is GuardName => name in GUARDS);

/** All guards except the named ones. */
export function guardsWithout(dropped: readonly GuardName[]): Guards {
  const all: Record<string, boolean> = {};
  for (const name of GUARD_NAMES) all[name] = !dropped.includes(name);
  return all as Guards;
}
