/** Single resources of an old cluster as ours, for every kind of configuration that has agents, units or disks. */
export { fromAgent, isDrbdAgent } from './agent.ts';
export { deviceOf, protection } from './protection.ts';
export {
  type AgentCall,
  asAgent,
  impossible,
  isFalse,
  isTrue,
  type Parameter,
  parameterOf,
  type Translation,
} from './translation.ts';
export { fromUnit } from './unit.ts';
