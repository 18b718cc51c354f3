/** Compares database replicas: the later promotion is newer, then the higher position. */

import { definedFields } from '../../../schemas/resources/kind.ts';
import type { Sample } from '../../../schemas/wire/replication.ts';
import type { DatabaseReplica, Member, MemberProbe, Origin, Promotion, Roles } from '../model/role-state.ts';

/** Places the sample of an instance that is not the primary in the history of the database. */
export function replicaFromSample(
  sample: Sample,
  before: DatabaseReplica | undefined,
  current: Promotion | undefined,
  isWriter = false,
): DatabaseReplica {
  const { timeline, position, parent, link } = sample;
  const known = before?.is === 'known' ? before : undefined;
  // a promotion need not begin a new timeline, so an unchanged one proves it only while the instance replicates
  const promotionOf = (id: string, recorded: Origin | undefined = known) => {
    if (id === current?.timeline && (link === 'up' || id !== recorded?.timeline)) return current.count;
    return id === recorded?.timeline ? recorded.promotion : undefined;
  };
  if (before?.is === 'unknown' && before.was?.timeline === timeline && link !== 'up') return before;
  const own = promotionOf(timeline);
  if (own !== undefined) return knownReplica(own, timeline, position);
  // no probe of the primary has succeeded, so this may be its timeline
  const isUnrecorded = current !== undefined && current.count > 0 && current.timeline === undefined;
  if (isUnrecorded && sample.isEmpty !== true && position !== parent?.position)
    return { is: 'unknown', promotion: current.count };
  const was = before?.is === 'unknown' && before.was?.timeline !== current?.timeline ? before.was : known;
  const inherited = parent === undefined || link === 'up' ? undefined : promotionOf(parent.timeline, was);
  if (parent !== undefined && inherited !== undefined) return knownReplica(inherited, parent.timeline, parent.position);
  if (sample.isEmpty === true) return { is: 'empty' };
  // without a write of its own, the instance is still on the timeline of its file
  const origin = parent !== undefined && parent.position === position && link !== 'up' ? parent.timeline : timeline;
  if (before === undefined || before.is === 'empty') return knownReplica(0, origin, position);
  // Redis's AOF, and a snapshot before Redis 7, lack the timeline; after a crash they may end before the promotion
  const mayEndEarlier = known?.promotion === current?.count && known?.position === undefined;
  const holdsPromotion = isWriter && current?.isOnDisk === true && sample.isAppendOnly === true;
  const lacksTimeline = parent === undefined && sample.persistence === 'stop';
  if (known !== undefined && lacksTimeline && (!mayEndEarlier || holdsPromotion)) return known;
  return { is: 'unknown', promotion: current?.count ?? 0 };
}

export function knownReplica(promotion: number, timeline: string | undefined, position?: number): DatabaseReplica {
  return { is: 'known', promotion, ...definedFields({ timeline, position }) };
}

/** True if the last probe could not read the replica, so the record of it is from an earlier probe. */
export function isUnreadable(probe: Pick<MemberProbe, 'error' | 'condition'> | undefined): boolean {
  return (probe?.error ?? probe?.condition) !== undefined;
}

/** For a replica that may have changed since it was probed. */
export function withoutPosition(copy: DatabaseReplica | undefined): DatabaseReplica | undefined {
  return copy?.is === 'known' ? knownReplica(copy.promotion, copy.timeline) : copy;
}

/** True if the recorded replica predates the last promotion, but may have replicated from it, even indirectly. */
export function mayHaveCaughtUp(
  { members, promotion, writer }: Roles,
  { probe, mayFollow = Object.keys(members) }: Partial<Member> = {},
): boolean {
  const isOfLast = (copy: DatabaseReplica | undefined) =>
    copy !== undefined && copy.is !== 'empty' && copy.promotion === promotion?.count;
  if (probe === undefined || probe.persistence === 'crash' || isOfLast(probe.copy)) return false;
  const sources = new Set(mayFollow);
  for (const source of sources) {
    const upstream = members[source]?.mayFollow ?? [];
    // a source may have lost the writes that it passed on, and a detach erases the record of whom it followed
    if (source === writer || upstream.length === 0 || isOfLast(members[source]?.probe?.copy)) return true;
    for (const next of upstream) sources.add(next);
  }
  return false;
}

/** The replica's position in this promotion; undefined if it is unknown or belongs to another promotion. */
export function positionIn(copy: DatabaseReplica | undefined, promotion: Promotion): number | undefined {
  return copy?.is === 'known' && copy.promotion === promotion.count ? copy.position : undefined;
}

/**
 * @param mayBeTruncated a crash may have cut `own` off before its promotion; on one timeline only positions show it.
 * @returns `newest` if `own` is proven at least as new as `other`; `older` if it is proven not to be.
 */
export function compareReplicas(
  own: DatabaseReplica | undefined,
  other: DatabaseReplica | undefined,
  mayBeTruncated = false,
): 'newest' | 'older' | 'unknown' {
  if (other?.is === 'empty') return 'newest';
  if (own === undefined || other === undefined || own.is === 'unknown') return 'unknown';
  if (own.is === 'empty') return 'older';
  if (mayBeTruncated && other.promotion < own.promotion && other.is === 'known' && other.timeline === own.timeline)
    return (own.position ?? -1) >= (other.position ?? Number.POSITIVE_INFINITY) ? 'newest' : 'unknown';
  if (other.promotion < own.promotion) return 'newest'; // mutant: promotion/timelines
  if (other.is === 'unknown') return 'unknown';
  if (other.promotion > own.promotion) return 'older'; // mutant: promotion/timelines#2
  const isComparable = own.promotion > 0 || own.timeline === other.timeline;
  if (!isComparable || own.position === undefined || other.position === undefined) return 'unknown';
  return own.position >= other.position ? 'newest' : 'older';
}
