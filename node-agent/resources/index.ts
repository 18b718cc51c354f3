/** The types of resources that this agent can run. What a new one needs is listed in resource.ts. */
import {
  type DeclarationOf,
  dependenceOf,
  type ResourceDeclaration,
  type ResourceKind,
} from '../../schemas/resources/index.ts';
import type { Addresses } from '../system/index.ts';
import { agentNames, drbdNames, interfaceNames, unitNames } from './alternatives.ts';
import { DrbdResource } from './drbd/drbd.ts';
import { MountResource } from './mount/mount.ts';
import { OcfResource } from './ocf/ocf.ts';
import type { PromotionContext } from './ocf/promotable/instances.ts';
import { PromotableResource } from './ocf/promotable/promotable.ts';
import { PromoteResource } from './ocf/promotable/promote.ts';
import type { Alternatives, Created, ResourceType } from './resource.ts';
import { ScriptResource } from './script/script.ts';
import { ServiceResource } from './service/service.ts';
import { createVip } from './vip/routed.ts';

export { AbsentResource } from './absent.ts';
export { isOurHandler } from './drbd/attend.ts';
export { Drbd } from './drbd/command.ts';
export { type DrbdConfig, optionOf } from './drbd/config.ts';
export { drbdResources } from './drbd/drbd.ts';
export { copyFrom } from './drbd/state.ts';
export { type ExtState, extState, needsCheck, SUPERBLOCK_BYTES, typeFits } from './mount/check.ts';
export { mountedAt } from './mount/mount.ts';
export {
  agentProblem,
  BASE_ENVIRONMENT,
  findAgent,
  isParameterName,
  MetadataCache,
  parseAgentName,
} from './ocf/agents.ts';
export { findAction } from './ocf/metadata.ts';
export { parameterProblem } from './ocf/ocf.ts';
export { Instances, type PromotionContext } from './ocf/promotable/instances.ts';
export { type InstanceMachine, instanceMachine } from './ocf/promotable/machine.ts';
export type * from './resource.ts';
export { AGENT_UNIT, leaveUnits } from './service/drop-in.ts';
export { releaseUnits } from './service/service.ts';
export { type Starters, serviceTrouble, startersOf } from './service/starters.ts';
export { leaveAddress } from './vip/leave.ts';
export {
  choosePlace,
  duplicateOf,
  holdersOf,
  isLeased,
  markCommand,
  type NoPlace,
  type Place,
  parseVipAddress,
} from './vip/place.ts';

/** By their names, OCF agents that bring disks and file systems. */
const OCF_DISKS = /:(Filesystem|LVM|LVM-activate|ZFS|Raid1|mdraid|drbd|iSCSILogicalUnit|iSCSITarget|iscsi)$/;

const TYPES: { readonly [Type in ResourceKind]: ResourceType<DeclarationOf<Type>> } = {
  vip: { create: createVip, secondHarms: () => 'traffic', alternatives: interfaceNames },
  drbd: { create: DrbdResource.create, secondHarms: () => 'data', alternatives: drbdNames },
  mount: { create: MountResource.create, secondHarms: ({ disk }) => (disk === 'shared' ? 'data' : undefined) },
  service: { create: ServiceResource.create, secondHarms: () => undefined, alternatives: unitNames },
  ocf: {
    create: (declaration, context) =>
      (declaration.promotable === undefined ? OcfResource : PromotableResource).create(declaration, context),
    secondHarms(declaration) {
      if (OCF_DISKS.test(declaration.agent)) return 'data';
      return dependenceOf(declaration) === 'independent' ? 'traffic' : undefined;
    },
    alternatives: agentNames,
  },
  promote: { create: PromoteResource.create, secondHarms: () => 'data' },
  script: {
    create: (declaration, context) => ScriptResource.create(declaration, context),
    secondHarms: () => undefined,
  },
};

const typeOf = ({ type }: ResourceDeclaration): ResourceType<ResourceDeclaration> => TYPES[type];

export function createResource(declaration: ResourceDeclaration, context: PromotionContext): Promise<Created> {
  return typeOf(declaration).create(declaration, context);
}

export function secondHarms(declaration: ResourceDeclaration): 'data' | 'traffic' | undefined {
  return typeOf(declaration).secondHarms(declaration);
}

export async function alternativesTo(
  declaration: ResourceDeclaration,
  addresses: Addresses,
): Promise<Alternatives | undefined> {
  return typeOf(declaration).alternatives?.(declaration, addresses);
}
