/** Every mutant, and the guards that have none. */

import { GUARDS } from '../sim/model/guards.ts';
import { ABSTENTIONS } from './abstentions.ts';
import { AGENT } from './agent.ts';
import { COORDINATOR } from './coordinator.ts';
import { DRBD_ROLE } from './drbd.ts';
import { DURABLE } from './durable.ts';
import { ENGINE } from './engine.ts';
import { EVERYWHERE } from './everywhere.ts';
import { EXCLUSIVE_KEYS } from './exclusive-keys.ts';
import { EXECUTOR } from './executor.ts';
import { GUARD } from './guard.ts';
import { HANDED_OVER } from './handover.ts';
import { KEEPER } from './keeper.ts';
import { LOST_AND_RESTORED } from './lost-and-restored.ts';
import { guardOf, type Mutant } from './mutant.ts';
import { NEEDED } from './needs.ts';
import { UNLEASED } from './orphans.ts';
import { HOSTS_OWN } from './own.ts';
import { OWNS } from './owns.ts';
import { PAUSED } from './paused.ts';
import { PEER_MESSAGES } from './peers.ts';
import { POWER } from './power.ts';
import { PREFLIGHT } from './preflight.ts';
import { PROMISES } from './promises.ts';
import { PROMOTION } from './promotion.ts';
import { RESET_BY_GUARD } from './reset.ts';
import { RESTART } from './restart.ts';
import { BETWEEN_GROUPS } from './rules.ts';
import { SESSIONS } from './sessions.ts';
import { SLOT } from './slot.ts';
import { TIMING } from './timing.ts';
import { WORKLOADS } from './workloads.ts';

export const MUTANTS: readonly Mutant[] = [
  ...ABSTENTIONS,
  ...KEEPER,
  ...PROMISES,
  ...AGENT,
  ...PREFLIGHT,
  ...DURABLE,
  ...RESTART,
  ...GUARD,
  ...RESET_BY_GUARD,
  ...HANDED_OVER,
  ...DRBD_ROLE,
  ...PEER_MESSAGES,
  ...COORDINATOR,
  ...LOST_AND_RESTORED,
  ...EXCLUSIVE_KEYS,
  ...EVERYWHERE,
  ...ENGINE,
  ...SESSIONS,
  ...UNLEASED,
  ...PAUSED,
  ...HOSTS_OWN,
  ...TIMING,
  ...NEEDED,
  ...SLOT,
  ...BETWEEN_GROUPS,
  ...PROMOTION,
  ...OWNS,
  ...POWER,
  ...EXECUTOR,
  ...WORKLOADS,
];

export interface Exempt {
  readonly rule: string;
  readonly guard: string;
  /** Why it has no mutant. */
  readonly why: string;
}

/** By name; the model's name if the model has the guard. */
export const EXEMPT: Readonly<Record<string, Exempt>> = {
  'proof-clean': {
    rule: 'proof',
    guard: GUARDS['proof-clean'].text,
    why: 'no wire field is needed: a node that has promised activates nothing (`promise-check`, `refuse-claimant`), and only an activated lease is confirmed (`confirm/named`, `confirm/renewal`): decision 0015',
  },
  'higher-promises': {
    rule: 'A5, P1',
    guard: GUARDS['higher-promises'].text,
    why: 'it shares its code and its test with `free-promises`',
  },
  'claim-or-promise': {
    rule: 'P1, P4, C7',
    guard: GUARDS['claim-or-promise'].text,
    why: 'each half has a mutant: `refuse-claimant` and `wait-for-promise`',
  },
  'order-gap': { rule: 'F1', guard: GUARDS['order-gap'].text, why: 'it is the code of `one-order` and `hold-length`' },
  'hold-after-proof': {
    rule: 'F1',
    guard: GUARDS['hold-after-proof'].text,
    why: 'the code of `hold-length` treats all endings alike',
  },
  'order-durable': {
    rule: 'F1',
    guard: GUARDS['order-durable'].text,
    why: 'the order is part of the node’s record, which is stored before any reply (`output-gate`)',
  },
  'fuse/agent-first': {
    rule: 'O4',
    guard: 'the agent is killed before its resources are removed, not after',
    why: 'anything that the agent restores in between is removed by the next probe (`fuse/keeps-probing`), 20 ms later',
  },
  'fuse/late-request': {
    rule: 'O4',
    guard: 'due timers fire before a request is read, and each request also checks whether it is late',
    why: 'the two checks are redundant; `fuse/never-later` removes both',
  },
  'fuse/fired': {
    rule: 'O4',
    guard: 'a group that has fired is neither renewed nor armed before it is disarmed',
    why: 'its firing time has passed as well (`fuse/never-later`)',
  },
  'fuse/lateness': {
    rule: 'I2',
    guard: 'locked memory, real-time priority, protection from the out-of-memory killer',
    why: 'only a starved machine shows the difference; if these are unavailable, the guard and `holdfast doctor` report it',
  },
  'fence/claim': {
    rule: 'fuse',
    guard: 'a node claims nothing that it could not fence',
    why: 'the coordinator also grants nothing to such a node (`fence`); `isEnoughFor` of leases/fencing.ts has its own test',
  },
  'watchdog/stale-pet': {
    rule: 'I2',
    guard:
      'real-time priority and locked memory keep the guard from being preempted between reading the clock and the pet',
    why: 'no test can stop the guard exactly there; decision 0018 describes the consequences',
  },
  'one-agent/user': {
    rule: 'guard',
    guard: 'only root and the guard’s own user may connect to the guard',
    why: 'its socket is 0600, which is tested (“has one instance per state directory”); the check of credentials is a second defence',
  },
  'pair-key/low-order-ours': {
    rule: 'transport: authenticity',
    guard: 'a shared secret of zero is refused here, and by OpenSSL',
    why: 'the two checks are redundant; `pair-key/low-order` removes both',
  },
  'repeat-renews/dead': {
    rule: 'proof',
    guard: 'a grant is not repeated to an owner that is proven dead',
    why: 'all reports of its incarnation are refused (`dead-incarnation`)',
  },
};

/** @returns the mutants that have one of these names, guards or rules; every mutant if no name is given. */
export function chosenBy(names: readonly string[]): readonly Mutant[] {
  if (names.length === 0) return MUTANTS;
  return MUTANTS.filter((mutant) =>
    [mutant.name, guardOf(mutant), ...mutant.rule.split(', ')].some((name) => names.includes(name)),
  );
}
