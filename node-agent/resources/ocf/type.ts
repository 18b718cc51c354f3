/** The type `ocf`. */

import { type DeclarationOf, dependenceOf } from '../../../schemas/resources/index.ts';
import type { ResourceType } from '../resource.ts';
import { installedAgents } from './agents.ts';
import { diagnose } from './diagnose.ts';
import { OcfResource } from './ocf.ts';
import type { PromotionContext } from './promotable/instances.ts';
import { PromotableResource } from './promotable/promotable.ts';

/** Matches the names of OCF agents that provide disks and file systems. */
const OCF_DISKS = /:(Filesystem|LVM|LVM-activate|ZFS|Raid1|mdraid|drbd|iSCSILogicalUnit|iSCSITarget|iscsi)$/;

export const ocf: ResourceType<DeclarationOf<'ocf'>, PromotionContext> = {
  create: (declaration, context) =>
    (declaration.promotable === undefined ? OcfResource : PromotableResource).create(declaration, context),
  diagnose,
  splitBrainRisk(declaration) {
    if (OCF_DISKS.test(declaration.agent)) return 'data';
    return dependenceOf(declaration) === 'independent' ? 'traffic' : undefined;
  },
  permissions: ({ agent, params, replicationScript: script }) => [
    { agent, params },
    ...(script === undefined ? [] : [{ script }]),
  ],
  /** Omits the parameters, which were already validated against the meta-data. */
  async alternatives(declared) {
    const typeOf = (agent: string) => agent.slice(agent.lastIndexOf(':') + 1);
    const named = (agent: string) => ({
      name: agent,
      word: typeOf(agent),
      declared: { ...declared, agent, params: {} },
    });
    return { word: typeOf(declared.agent), names: installedAgents().map(named) };
  },
};
