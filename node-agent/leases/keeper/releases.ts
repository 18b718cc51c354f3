/** When a lease is released, and for how long the release is repeated (protocol.md O5). Pure, as keeper.ts. */
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Release } from '../../../schemas/wire/report.ts';
import { reportSoon } from './pace.ts';
import { isClean, persisted } from './promises.ts';
import { shutdownProgressed } from './shutdown.ts';
import { type KeepEvent, type KeepOutcome, type KeepState, nothing, type Request } from './state.ts';

/** Releases an epoch of which nothing runs here, unless an older lease may still rely on a promise of this node. */
export function queueRelease(state: KeepState, release: Release, nowMs: number): KeepState {
  const { group, epoch } = release;
  const isWaiting = (state.releases[group]?.epoch ?? 0) >= epoch;
  // mutant: release-clean
  if (isWaiting || state.leases[group] !== undefined || !isClean(state, group, nowMs)) return state;
  return reportSoon({ ...state, releases: { ...state.releases, [group]: release } }, nowMs);
}

/** All resources are stopped, so the lease is released. */
export function onStopped(
  state: KeepState,
  { group, failure, stops = [] }: Extract<KeepEvent, { type: 'stopped' }>,
  nowMs: number,
): KeepOutcome {
  const lease = state.leases[group];
  if (lease === undefined) return nothing(state);
  const { [group]: _ended, ...leases } = state.leases;
  const forced = lease.phase === 'lost' || lease.phase === 'stuck' ? { forced: true } : {};
  const release: Release = {
    group,
    epoch: lease.epoch,
    ...forced,
    ...(failure === undefined ? {} : { failure }),
    ...(stops.length === 0 ? {} : { stops }),
  };
  return nothing(reportSoon(queueRelease({ ...shutdownProgressed(state, nowMs), leases }, release, nowMs), nowMs));
}

/** Stores the epochs of awaited grants that never arrived. They can then never be accepted (P2), and are releasable. */
export function forfeit(state: KeepState, { awaited = [] }: Pick<Reply, 'awaited'>, nowMs: number): KeepOutcome {
  const unseen = awaited.filter(
    ({ group, epoch }) =>
      epoch > (state.epochs[group] ?? 0) && state.leases[group] === undefined && isClean(state, group, nowMs),
  );
  if (unseen.length === 0) return nothing(state);
  const raised = unseen.toSorted((a, b) => a.epoch - b.epoch).map(({ group, epoch }) => [group, epoch] as const);
  const next = { ...state, epochs: { ...state.epochs, ...Object.fromEntries(raised) } };
  return { state: next, effects: [persisted(next)] };
}

/** Makes up for releases that were lost or blocked. They count as forced: how the group stopped is no longer known. */
export function onEnded(
  before: KeepState,
  leases: Extract<KeepEvent, { type: 'ended' }>['leases'],
  nowMs: number,
): KeepState {
  // restored data may wait for an earlier epoch, whose release must not replace that of a later one
  const isIdle = (group: string) => before.leases[group] === undefined && before.releases[group] === undefined;
  return leases
    .filter(({ group, epoch }) => before.epochs[group] === epoch || isIdle(group))
    .reduce((state, { group, epoch }) => queueRelease(state, { group, epoch, forced: true }, nowMs), before);
}

/** Drops acknowledged releases. They are reported again to a new coordinator instance, which may lack them. */
export function releasesAfter(
  { releases, released, leases, instance }: KeepState,
  request: Request,
  reply: Reply,
): Pick<KeepState, 'releases' | 'released'> {
  const acknowledged = request.releases.map(({ group, epoch }) => [group, { group, epoch }] as const);
  const over = { ...released, ...Object.fromEntries(acknowledged) };
  const pending = acknowledge(releases, request.releases);
  if (instance === null || reply.instance === instance) return { releases: pending, released: over };
  const again = Object.entries(over).filter(([group]) => leases[group] === undefined);
  return { releases: { ...Object.fromEntries(again), ...pending }, released: {} };
}

function acknowledge(pending: KeepState['releases'], reported: readonly Release[]): KeepState['releases'] {
  return Object.fromEntries(
    Object.entries(pending).filter(
      ([group, release]) => !reported.some((sent) => sent.group === group && sent.epoch === release.epoch),
    ),
  );
}
