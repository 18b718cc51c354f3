/** The agent's client for the guard, a small C program (main.c) that fences a group when its lease expires. */
export {
  GuardClient,
  GuardError,
  type GuardErrorCode,
  type GuardLease,
} from './client.ts';
export type { GuardReset } from './reset-report.ts';
export type { GuardGroup, GuardPromise, GuardState, GuardVoters } from './state.ts';
