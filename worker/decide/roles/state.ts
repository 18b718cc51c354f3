/** What is stored of the instances of a promotable OCF agent, with the group that runs them. */
import type { Attribute, InstanceRole, Stamp } from '../../../schemas/wire/roles.ts';

/** An instance, by the last report of its node. The other fields are as in `RoleView`. */
export interface Member extends Omit<InstanceRole, 'node'> {
  readonly session: string;
  readonly stored: number;
  readonly refused: number;
}

export interface Roles extends Readonly<Stamp> {
  readonly members: Readonly<Record<string, Member>>;
  readonly attributes: readonly Attribute[];
  /** By node: the version at which another node last wrote about it. */
  readonly judgedAt: Readonly<Record<string, number>>;
  /** The node that was last promoted under the lease. Left out: none was. */
  readonly writer?: string;
  /** Earlier attributes are lost, and no promoted instance has judged the others since. */
  readonly isDoubted: boolean;
  /** The restore of the coordinator's data with which this life began. */
  readonly restoredAt?: number;
}
