/**
 * Probes conditions: a resource's `check` and a group's `needs`. Probes target this machine; only `ping` contacts
 * another, for an echo. Callers consult the node's policy first (`Policy.check`, `Policy.checkCondition`).
 */
export { follow, lookOnce, type Told } from './follow.ts';
export type { Look, LookSurroundings } from './look.ts';
