/** `holdfast doctor`. Functions named read… collect facts, and pure functions evaluate them. Each problem has a fix. */
export type { Owner } from '../../node-agent/resources/index.ts';
export { unleasedFindings } from './agent.ts';
export { clusterFindings, riskFinding } from './cluster.ts';
export { type Declared, fromDocument, fromNodeConfig } from './declared.ts';
export { type Check, exitOf, type Finding, type Level, sayer, worst } from './finding.ts';
export { examineNode } from './node.ts';
export type { PeerFacts } from './peers.ts';
export { type UpgradePlan, upgradePlan, versionFindings } from './upgrade/plan.ts';
