/** The node's own view, for `holdfast status` while the coordinator is unreachable. */
import { documentRevision } from '../../schemas/wire/revisions.ts';
import { type KeepState, lastsUntil, livesOnPromises, runningPromise } from '../leases/index.ts';
import type { Parts } from './parts.ts';

/** @returns a document of the schema `holdfast/local-status/v1`; times in ms. */
export function localStatus(parts: Parts, keep: KeepState, cluster: string, nowMs: number) {
  const { groups } = parts;
  const transport = parts.link.current;
  return {
    schema: 'holdfast/local-status/v1',
    node: keep.node,
    cluster,
    incarnation: keep.incarnation,
    revision: documentRevision(keep.revision),
    connected: keep.unanswered <= 1,
    removed: transport.removed,
    coordinator: { lastAnswerMs: nowMs - keep.lastAnswerMs, way: transport.way, trouble: transport.trouble },
    backoffMs: parts.backoff.remainingMs,
    quarantineMs: Math.max(0, keep.quarantineEndMs - nowMs),
    fuse: parts.fencing.report(),
    oldGuard: parts.oldGuard ?? null,
    // by node, the time since its last message on the LAN; null: none yet
    peersHeardMs: parts.lan.contactAges(),
    groups: [...groups.all(), ...groups.everywhere.all().map(({ group }) => group)].map((group) => {
      const lease = keep.leases[group.name];
      return {
        ...group.report(),
        group: groups.labelOf(group.name),
        phase: lease?.phase ?? null,
        leaseRemainingMs: lease === undefined ? null : lastsUntil(lease) - nowMs,
        voters: lease?.voters.names ?? [],
        livesOnPromises: lease !== undefined && livesOnPromises(keep, lease, nowMs),
        // the voters whose promises this node does not need
        abstaining: lease?.voters.abstaining ?? [],
        // the owner for which this node abstains until that incarnation is known to have ended
        abstainsFrom: lease === undefined ? (keep.abstentions[group.name]?.owner ?? null) : null,
        // the owner, as known from this node's running promise
        promisedTo: lease === undefined ? (runningPromise(keep, group.name, nowMs)?.owner ?? null) : null,
        refusals: groups.refusals.of(group.name),
        unleased: group.unleased,
        copies: group.replicas,
      };
    }),
  };
}
