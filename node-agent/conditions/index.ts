/**
 * Probes conditions: a resource's `check` and a group's `needs`. Probes target this machine; only `ping` contacts
 * another, for an echo. Callers consult the node's policy first (`Policy.check`, `Policy.checkCondition`).
 */
export { follow, probeOnce, type Verdict } from './follow.ts';
export type { ProbeDeps, ProbeResult } from './probe.ts';
