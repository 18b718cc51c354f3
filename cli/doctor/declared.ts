/** The groups and resources that a node is asked to run: from its own configuration, or from a document. */

import type { DiagnosedOf } from '../../node-agent/resources/index.ts';
import type { Config } from '../../schemas/document/config.ts';
import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import { type NodeConfig, type NodeGroup, nodeGroups } from '../../schemas/wire/reply.ts';
import { documentRevision } from '../../schemas/wire/revisions.ts';

export interface Declared {
  /** The origin, for messages: `revision 3`, or a file name. */
  readonly source: string;
  readonly timing: LeaseTiming;
  /** The coordinator adapts the timing. */
  readonly autoLease?: true | undefined;
  /** The groups that this node may be asked to run. */
  readonly groups: readonly NodeGroup[];
}

/** A node's configuration names groups by their leases. The result uses their names in the document. */
export function fromNodeConfig({ revision, timing, autoLease, groups }: NodeConfig): Declared {
  return {
    source: `revision ${documentRevision(revision)}`,
    timing,
    autoLease,
    groups: groups.map((group) => ({ ...group, name: group.label ?? group.name })),
  };
}

/** The part of a document that concerns one node, as the coordinator would send it. */
export function fromDocument(config: Config, node: string, source: string): Declared {
  return { source, timing: config.timing, autoLease: config.autoLease, groups: nodeGroups(config, node) };
}

export function wanted<T extends ResourceDeclaration['type']>(declared: Declared, type: T): DiagnosedOf<T>[] {
  return declared.groups.flatMap((group) =>
    group.resources
      .filter((resource): resource is Extract<ResourceDeclaration, { type: T }> => resource.type === type)
      .map((resource) => ({
        group: group.name,
        subject: `${group.name}/${resource.id}`,
        ...(group.everywhere === true ? { everywhere: true } : {}),
        resource,
      })),
  );
}
