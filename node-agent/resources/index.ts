/** The types of resources that this agent can run. What a new one needs is listed in resource.ts. */
import type { DeclarationOf, ResourceDeclaration, ResourceKind } from '../../schemas/resources/index.ts';
import type { Addresses } from '../system/index.ts';
import { compose, container } from './container/type.ts';
import { drbd } from './drbd/type.ts';
import { mount } from './mount/type.ts';
import type { PromotionContext } from './ocf/promotable/instances.ts';
import { promote } from './ocf/promotable/promote.ts';
import { ocf } from './ocf/type.ts';
import type { Created, ResourceType } from './resource.ts';
import { script } from './script/script.ts';
import { service } from './service/type.ts';
import { vip } from './vip/type.ts';
import { vm } from './vm/type.ts';

export { AbsentResource } from './absent.ts';
export {
  type ConflictProbe,
  type ConflictProbeResult,
  type DiagnosedOf,
  type Diagnosis,
  type DiagnosisContext,
  NO_SYSTEMD,
  type Owner,
} from './diagnosis.ts';
export { Drbd } from './drbd/command.ts';
export { replicaFrom } from './drbd/state.ts';
export { isParameterName, parseAgentName, programFault } from './ocf/agents.ts';
export { MAX_METADATA_BYTES, type OcfMetadata, parseMetadata, valueProblem } from './ocf/metadata.ts';
export { Instances, type PromotionContext } from './ocf/promotable/instances.ts';
export { type InstanceMachine, instanceMachine } from './ocf/promotable/machine.ts';
export * from './permission.ts';
export type * from './resource.ts';
export { groupEnvironment } from './resource.ts';
export { AGENT_UNIT, releaseUnits, unmanageUnits } from './service/drop-in.ts';
export { holdersOf, isLeased } from './vip/place.ts';
export { ROUTE_LIST } from './vip/type.ts';
export { unmanageAddress } from './vip/unmanage.ts';
export { providersOf } from './workload/providers.ts';

const TYPES: { readonly [Type in ResourceKind]: ResourceType<DeclarationOf<Type>, PromotionContext> } = {
  vip,
  drbd,
  mount,
  service,
  container,
  compose,
  vm,
  ocf,
  promote,
  script,
};

export const resourceType = (type: ResourceKind): ResourceType<ResourceDeclaration, PromotionContext> => TYPES[type];

export function createResource(declaration: ResourceDeclaration, context: PromotionContext): Promise<Created> {
  return resourceType(declaration.type).create(declaration, context);
}

export async function alternativesTo(declaration: ResourceDeclaration, addresses: Addresses) {
  return resourceType(declaration.type).alternatives?.(declaration, addresses);
}
