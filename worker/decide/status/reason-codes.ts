/** The codes beside a group's `reason` and `outage.reason`. They are public: docs/reference/reasons.md lists them. */

import { type Phrase, reasonFrom } from '../../../messages/reason-parts.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupState, ReasonPart } from '../../../schemas/api/status.ts';

type OwnerCode =
  'owner-lost' | 'owner-too-old' | 'owner-left' | 'owner-restarted' | 'owner-replaced' | 'pause-extension';
type RunCode = 'releasing' | 'awaits-standby' | 'restarting' | 'owner-reported' | 'check-failing' | 'need-unmet';
type PlacementCode = Reason['rule'] | 'no-eligible-node' | 'claimant-waits' | 'stop-unconfirmed' | 'awaits-fencing';
type InstanceCode = 'instances-down' | 'replication-unhealthy' | 'no-quorum';
export type GroupCode = OwnerCode | RunCode | PlacementCode | InstanceCode;

export type Shown =
  | Readonly<{ state: GroupState; reasonCode?: never; reason?: never; reasonParts?: never }>
  | Readonly<{ state: GroupState; reasonCode: GroupCode; reason: string; reasonParts: ReasonPart[] }>;

export function shownAs(state: GroupState, reasonCode: GroupCode, ...phrases: readonly Phrase[]): Shown {
  return { state, reasonCode, ...reasonFrom(...phrases) };
}

type ExposureCode = 'no-owner' | 'requires-uplink' | 'not-renewed' | 'owner-silent';
type PromiseCode = 'voter-lost' | 'not-listening' | 'voter-unavailable' | 'not-promised' | 'epoch-superseded';
type TakeoverCode = 'owner-left' | 'abstains' | 'single-node' | 'only-voter' | 'hosts-coordinator';
type OutageCode = ExposureCode | PromiseCode | TakeoverCode;

export const outageCause = (reasonCode: OutageCode, reason: string) => ({ reasonCode, reason });
export type OutageCause = ReturnType<typeof outageCause>;
