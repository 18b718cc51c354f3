/** `holdfast doctor` for a node and for a cluster. The files read-*.ts read facts; the others are pure functions that judge them. Every problem has a fix. */
export type { Owner } from './addresses.ts';
export { unleasedFindings } from './agent.ts';
export { clusterFindings, riskFinding } from './cluster.ts';
export { type Declared, fromDocument, fromNodeConfig } from './declared.ts';
export { type Check, exitOf, type Finding, type Level, sayer, worst } from './finding.ts';
export { examineNode } from './node.ts';
export type { PeerFacts } from './peers.ts';
export { type UpgradePlan, upgradePlan, versionFindings } from './upgrade/plan.ts';
