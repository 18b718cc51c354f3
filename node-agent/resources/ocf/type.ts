/** The type `ocf`. */

import { type DeclarationOf, dependenceOf } from '../../../schemas/resources/index.ts';
import type { ResourceType } from '../resource.ts';
import { installedAgents } from './agents.ts';
import { diagnose } from './diagnose.ts';
import { OcfResource } from './ocf.ts';
import type { PromotionContext } from './promotable/instances.ts';
import { PromotableResource } from './promotable/promotable.ts';

/** By their names, OCF agents that bring disks and file systems. */
const OCF_DISKS = /:(Filesystem|LVM|LVM-activate|ZFS|Raid1|mdraid|drbd|iSCSILogicalUnit|iSCSITarget|iscsi)$/;

export const ocf: ResourceType<DeclarationOf<'ocf'>, PromotionContext> = {
  create: (declaration, context) =>
    (declaration.promotable === undefined ? OcfResource : PromotableResource).create(declaration, context),
  diagnose,
  secondHarms(declaration) {
    if (OCF_DISKS.test(declaration.agent)) return 'data';
    return dependenceOf(declaration) === 'independent' ? 'traffic' : undefined;
  },
  permissions: ({ agent, params, replicationScript: script }) => [
    { agent, params },
    ...(script === undefined ? [] : [{ script }]),
  ],
  /** Without parameters: those the agent's meta-data has judged already. */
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
