/** The leases of the emulated machines, and the times that follow from them. */
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';

const profile = process.env.HOLDFAST_VM_LEASE ?? 'wan';
if (profile !== 'wan' && profile !== 'default')
  throw new Error(`HOLDFAST_VM_LEASE is ${JSON.stringify(profile)}: set it to wan or default`);

/** `wan`, because on a slow host an emulated agent can stall for longer than `default` allows. */
export const LEASE = profile;

/** Time for the start of an agent, which takes up to 20 s on an emulated processor. */
export const LONG_LEASE = '{ ttl: 1m, renew: 5s }';

/** For a wait that includes an agent's start. Polls rarely: each ssh command competes with the agent for the one processor. */
export const AGENT_START_WAIT = { deadlineMs: 300_000, everyMs: 3_000 };

/** Longer than it takes a healthy cluster to promote the other node. */
export const WATCHED_MS = LEASE_PROFILES[profile].takeoverMs + 21_000;

/** The time-out that the guard gives a watchdog. */
export const WATCHDOG_S = { wan: 3, default: 1 }[profile];
