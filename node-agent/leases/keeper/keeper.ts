/**
 * The lease keeper decides which groups this node may run, until when, and what it reports. It is pure: `keep` maps a
 * state and an event to the next state and effects, which agent/loop.ts executes in order. Rules: docs/internals/protocol.md.
 *
 * All times are milliseconds of this host's CLOCK_BOOTTIME. A deadline counts from just before the request was sent
 * (O1), so the coordinator's own wait always ends later, however long the reply takes.
 *
 * The coordinator's renewals (expiry.ts) and the promises of all other voters (promises.ts) extend a lease. A lease
 * that is not extended in time is lost for good: the group is stopped by force, and restarts only with a new epoch.
 */

import { foldSteps } from '../../../schemas/fold-steps.ts';
import {
  activationReserveMs,
  CLOCK_GRANULARITY_MS,
  LEASE_PROFILES,
  type LeaseTiming,
} from '../../../schemas/lease-timing.ts';
import { PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../../schemas/limits.ts';
import { timingWith } from '../../../schemas/wire/fencing.ts';
import type { Grant, LeaseVerdict, NodeConfig, Reply } from '../../../schemas/wire/reply.ts';
import type { Fact, Report } from '../../../schemas/wire/report.ts';
import { isLaterRevision } from '../../../schemas/wire/revisions.ts';
import type { TaskResults } from '../../../schemas/wire/tasks.ts';
import { abstains, abstentionsOver, abstentionsToReport, isUnanswered } from './abstentions.ts';
import {
  claimableFrom,
  claims,
  claimsBlockedByPromise,
  isForcingDown,
  mayClaimNow,
  observe,
  onRenewals,
  prepareClaims,
  prepareFrom,
} from './claims.ts';
import {
  announceOnPromises,
  changeAbstaining,
  deadlineFrom,
  extendAll,
  foldLeases,
  guardFireInstant,
  lose,
  loseExpired,
  onArmed,
  onRefused,
  onRenewed,
  onStuck,
  onTiming,
  stopInstant,
  withLease,
} from './expiry.ts';
import { checked } from './invariants.ts';
import {
  awaitsAnswers,
  nextReportAfter,
  onLostReport,
  onTransportChanged,
  reportSoon,
  shortestTiming,
} from './pace.ts';
import { onPauseConfirmed, pauseExtensionToReport } from './paused.ts';
import {
  askDue,
  isBacked,
  isVoid,
  onAsk,
  onPromised,
  persisted,
  runningPromise,
  soleVoterExtensions,
} from './promises.ts';
import { loseRefused, onAwaitingNodes, onProblem } from './refusals.ts';
import { forfeit, onEnded, onStopped, queueRelease, releasesAfter } from './releases.ts';
import { onShutdown, shutdownStopDue, stopForShutdown, untilSuccessor } from './shutdown.ts';
import {
  groupsOf,
  type KeepEffect,
  type KeepEvent,
  type KeepOutcome,
  type KeepState,
  nothing,
  type OwnedLease,
  type Request,
} from './state.ts';

export { askDue, composeAsks, persisted } from './promises.ts';
export { untilSuccessor } from './shutdown.ts';
export type * from './state.ts';
export { groupsOf, newKeep } from './state.ts';

/** Even with short leases, a silence below this is a load peak, not an outage. */
const MIN_OUTAGE_MS = 500;

/** Older requests are forgotten: their answers could extend nothing. */
const REQUEST_MEMORY_LEASES = 2;
/** But a slow reply to a short lease may bring the longer timing that the node needs. */
const UNANSWERED_MEMORY_MS = REQUEST_MEMORY_LEASES * LEASE_PROFILES.default.leaseMs;

export function keep(state: KeepState, event: KeepEvent, nowMs: number): KeepOutcome {
  return checked(state, event, react, nowMs);
}

function react(state: KeepState, event: KeepEvent, nowMs: number): KeepOutcome {
  switch (event.type) {
    case 'tick':
      return onTick(state, nowMs);
    case 'report-now':
      return nothing(reportSoon(state, nowMs));
    case 'transport-changed':
      return nothing(onTransportChanged(state, nowMs));
    case 'lost-report':
      return nothing(onLostReport(state, event.id));
    case 'reply':
      return onReply(state, event.reply, nowMs);
    case 'renewals':
      return nothing(onRenewals(state, event.renewals, nowMs));
    case 'ask':
      return onAsk(state, event.ask, nowMs);
    case 'promised': {
      const result = onPromised(state, event.answer, nowMs);
      const extended = extendAll(result.state, result.extensions, nowMs);
      const changed = changeAbstaining(extended.state, result.changed, nowMs);
      return { state: changed.state, effects: [...extended.effects, ...changed.effects] };
    }
    case 'armed':
      return nothing(onArmed(state, event, nowMs));
    case 'rested':
      return nothing(reportSoon(onPauseConfirmed(state, event), nowMs));
    case 'claimable': {
      const next = { ...state, claimable: event.groups };
      return nothing(mayClaimNow(state, event.groups, nowMs) ? reportSoon(next, nowMs) : next);
    }
    case 'closing':
      return nothing(onClosing(state, event.group));
    case 'stopped':
      return onStopped(state, event, nowMs);
    case 'ended':
      return nothing(onEnded(state, event.leases, nowMs));
    case 'stuck':
      return onStuck(state, event.group, nowMs);
    case 'unprotected':
      // mutant: unprotected
      return lose(state, event.group, event.why ?? 'its lease could not be armed or renewed in the guard', nowMs);
    case 'shutdown':
      return onShutdown(state, nowMs);
    case 'leaving':
      return nothing({ ...state, isLeaving: true });
    case 'refused':
      return onProblem(state, event.problem, nowMs);
    default:
      return event satisfies never;
  }
}

/** @returns when `keep` needs a tick or `compose` a call, ms. */
export function nextDue(state: KeepState, nowMs: number): number {
  let due = state.nextReportMs;
  for (const lease of Object.values(state.leases))
    if (lease.phase === 'active' || lease.phase === 'draining') due = Math.min(due, stopInstant(state, lease));
  for (const [group, seen] of Object.entries(state.observed)) {
    if (seen.claim === 'never' || !state.claimable.has(group) || state.leases[group] !== undefined) continue;
    const at = claimableFrom(state, group, seen);
    if (at > nowMs) due = Math.min(due, at, prepareFrom(state, group, seen) ?? at);
  }
  if (isUnanswered(state)) due = Math.min(due, askDue(state) ?? due);
  if (state.quarantineEndMs > nowMs) due = Math.min(due, state.quarantineEndMs);
  return Math.min(due, shutdownStopDue(state) ?? due);
}

/** Whether to report now: by the clock, or because a group can be claimed since the last report. */
export function reportDue(state: KeepState, nowMs: number): boolean {
  // the clock lags by up to one step; polling for its next step would wake the agent five times per report
  if (nowMs + CLOCK_GRANULARITY_MS > state.nextReportMs) return true;
  if (awaitsAnswers(state)) return false;
  const lastSentMs = Math.max(0, ...[...state.requests.values()].map(({ sentMs }) => sentMs));
  if (lastSentMs < state.quarantineEndMs && nowMs >= state.quarantineEndMs) return true;
  return Object.keys(claims(state, nowMs)).some((group) => {
    const seen = state.observed[group];
    return seen !== undefined && lastSentMs < claimableFrom(state, group, seen);
  });
}

type Extras = Pick<
  Report,
  Fact | keyof TaskResults | 'groups' | 'things' | 'members' | 'events' | 'retiring' | 'letGo'
>;

/** The report to send now. Records its time of sending before the first byte leaves (O1). */
export function compose(
  state: KeepState,
  id: string,
  agentVersion: string,
  extras: Extras,
  nowMs: number,
): { readonly state: KeepState; readonly report: Report } {
  const { timing } = state;
  const leases = Object.entries(state.leases)
    .filter(
      // mutant: lost-is-lost/report
      ([, lease]) => (lease.phase === 'active' || lease.phase === 'draining') && nowMs < stopInstant(state, lease),
    )
    .map(([group, lease]) => {
      const rest = pauseExtensionToReport(lease, nowMs);
      return {
        group,
        epoch: lease.epoch,
        // mutant: confirm/named
        ...(lease.armed ? { voters: lease.voters.version, backed: isBacked(state, group, lease, nowMs) } : {}),
        ...(rest === undefined ? {} : { rest }),
      };
    });
  const promised = claimsBlockedByPromise(state, nowMs);
  const abstained = abstentionsToReport(state);
  const claimed = claims(state, nowMs);
  const releases = Object.values(state.releases);
  const withEpochs = mustReportEpochs(state);
  const report: Report = {
    type: 'report',
    version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
    id,
    node: state.node,
    incarnation: state.incarnation,
    sentMs: sentMs(state, nowMs),
    agentVersion,
    history: state.history,
    revision: state.revision,
    quarantineMs: Math.max(0, state.quarantineEndMs - nowMs),
    leaseMs: longestLeaseMs(state, nowMs),
    leases,
    claims: Object.values(claimed),
    releases,
    ...(state.shutdown === undefined ? {} : { leaving: true }),
    ...(promised.length === 0 ? {} : { promised }),
    ...(abstained.length === 0 ? {} : { abstained }),
    ...(withEpochs ? { epochs: { ...state.epochs } } : {}),
    // mutant: reports-generation
    ...(withEpochs && state.coordinator !== null ? { coordinator: state.coordinator, newestOnly: true } : {}),
    ...extras,
  };
  const oldest = nowMs - REQUEST_MEMORY_LEASES * timing.leaseMs;
  const requests = new Map<string, Request>();
  for (const [sent, before] of state.requests) {
    const isAwaited = before.number > state.lastAnswered && before.sentMs >= nowMs - UNANSWERED_MEMORY_MS;
    if (before.sentMs >= oldest || isAwaited) requests.set(sent, before);
  }
  const request: Request = {
    number: state.lastRequest + 1,
    sentMs: nowMs,
    leaseMs: timing.leaseMs,
    stopMs: timing.stopMs,
    groups: [...leases.map((lease) => lease.group), ...Object.keys(claimed)],
    pauseExtensions: Object.fromEntries(
      leases.flatMap(({ group, rest }) => (rest === undefined ? [] : [[group, rest.forMs]])),
    ),
    claims: Object.keys(claimed),
    releases,
    abstentions: state.abstentions,
    hasEpochs: withEpochs,
  };
  requests.set(id, request);
  // simultaneous reports are not retries: only the time without a reply counts
  const unansweredSinceMs = state.unanswered === 0 ? nowMs : state.unansweredSinceMs;
  const pace = shortestTiming(state);
  const retry = nowMs - unansweredSinceMs < pace.retries * pace.retryMs ? pace.retryMs : pace.renewMs;
  return {
    report,
    state: {
      ...state,
      requests,
      lastRequest: request.number,
      reportWaits: false,
      unanswered: state.unanswered + 1,
      unansweredSinceMs,
      nextReportMs: nowMs + retry,
    },
  };
}

/** True if the next report must list this node's seen epochs, because the coordinator may have lost them (C7). */
export function mustReportEpochs({ instance, epochsKnownBy }: KeepState): boolean {
  return instance === null || epochsKnownBy !== instance; // mutant: reports-epochs
}

/** The retry number, from the time without a reply; 0 for the first report and for simultaneous ones. */
export function attemptOf({ unanswered, unansweredSinceMs, timing }: KeepState, nowMs: number): number {
  if (unanswered === 0) return 0;
  return Math.min(unanswered, Math.round((nowMs - unansweredSinceMs) / timing.retryMs));
}

/** The time of sending, made unique within one step of the clock, so that later reports carry later times. */
function sentMs(state: KeepState, nowMs: number): number {
  return nowMs + [...state.requests.values()].filter((request) => request.sentMs === nowMs).length;
}

/**
 * The lease length to report. After a change to shorter leases it shrinks only as the old deadlines approach: those
 * cannot be shortened, and the coordinator has to wait for the latest.
 */
function longestLeaseMs(state: KeepState, nowMs: number): number {
  const remaining = Object.values(state.leases).map((lease) => lease.deadlineMs - nowMs);
  return Math.max(state.timing.leaseMs, ...remaining); // mutant: lease-length/reported
}

function onReply(before: KeepState, reply: Reply, nowMs: number): KeepOutcome {
  const request = before.requests.get(reply.id); // mutant: request-ids
  // an answer to a request of another process extends nothing (O1, P3)
  if (request === undefined) return nothing(before);
  const answered = Math.max(before.lastAnswered, request.number);
  if (reply.problem?.code === 'gathering') return onAwaitingNodes({ ...before, lastAnswered: answered }, reply, nowMs);
  const outdated = isOutdated(before, reply);
  if (reply.problem !== undefined) {
    const refused = onProblem({ ...before, lastAnswered: answered }, reply.problem, nowMs, outdated);
    return outdated ? refused : loseRefused(refused, reply, nowMs);
  }

  const effects: KeepEffect[] = [];
  if (wasUnreachable(before, nowMs)) effects.push({ kind: 'reconnected', awayMs: nowMs - before.lastAnswerMs });
  // C7: an instance that seems outdated may run on restored data, and learns the later generation with the epochs
  const knowsEpochs =
    !outdated && reply.tellEpochs !== true && (request.hasEpochs || before.epochsKnownBy === reply.instance);
  let state: KeepState = {
    ...before,
    unanswered: 0,
    answersSinceMs: isUnanswered(before) || before.instance === null ? nowMs : before.answersSinceMs,
    lastAnswerMs: nowMs,
    lastAnswered: answered,
    instance: reply.instance,
    epochsKnownBy: knowsEpochs ? reply.instance : null,
    reportWaits: false,
    nextReportMs: nextReportAfter(before, request, reply.renewInMs, nowMs),
    ...releasesAfter(before, request, reply),
  };
  if (before.reportWaits || state.epochsKnownBy === null) state = reportSoon(state, nowMs);
  const { generation, instance } = reply;
  const isNewInstance = generation > (state.coordinator?.generation ?? -1);
  const frees = request.number < before.lastAnswered ? state.frees : reply.frees === true;
  const abstentions = abstentionsOver(state, reply, request);
  // mutant: generation-durable
  if (isNewInstance || state.history === null || frees !== state.frees || abstentions !== state.abstentions) {
    const coordinator = isNewInstance ? { generation, instance } : state.coordinator;
    state = { ...state, history: state.history ?? reply.history, coordinator, frees, abstentions };
    effects.push(persisted(state));
  }
  const step = (outcome: KeepOutcome) => {
    state = outcome.state;
    effects.push(...outcome.effects);
  };
  // C8: this node may have reported to the next instance that it lacks resources of an outdated configuration
  const config =
    !outdated && reply.config !== undefined && isNewer(before, reply, reply.config) ? reply.config : undefined;
  // before any stop order: under the new configuration another group may take over running resources
  if (config !== undefined) effects.push({ kind: 'configure', config }); // mutant: passes-on/order
  const onVerdict = (current: KeepState, answer: LeaseVerdict) => {
    if (answer.verdict === 'renewed') return onRenewed(current, answer, request, nowMs);
    return outdated ? nothing(current) : onRefused(current, answer, nowMs);
  };
  step(foldLeases(state, reply.leases, onVerdict));
  if (!outdated) for (const grant of reply.grants) step(onGrant(state, grant, request, nowMs)); // mutant: newest-only
  if (!outdated) step(forfeit(state, reply, nowMs));
  if (config !== undefined) {
    const { revision, abstainAfterMs = 0 } = config;
    const timing = timingWith(config.timing, state.hostReset ?? { kind: 'none' }); // mutant: watchdog/own-timing
    // nothing is claimed before the groups of the new configuration are declared here
    const claimable = new Set<string>(); // mutant: keys-stay/in-force
    const configuredAt = generation;
    const groups = groupsOf(config);
    state = reportSoon(
      { ...withTiming(state, timing), abstainAfterMs, revision, configuredAt, claimable, groups },
      nowMs,
    );
    effects.push(...onTiming(before, state, nowMs)); // mutant: passes-on/order#2
  }
  // if this timing is outdated already, the reply to the next report corrects it
  if (!outdated && reply.retime?.revision === state.revision && request.number > before.lastAnswered) {
    state = reportSoon(withTiming(state, timingWith(reply.retime.timing, state.hostReset ?? { kind: 'none' })), nowMs);
    effects.push(...onTiming(before, state, nowMs));
  }
  state = observe(state, reply, nowMs);
  return { state, effects };
}

/**
 * A request in flight counts by the shortest timing since it was sent. The coordinator waits only as long as the latest
 * report asks, and a new, longer S must not expire a lease that is counted by the old L.
 */
function withTiming(state: KeepState, timing: LeaseTiming): KeepState {
  const requests = new Map<string, Request>();
  for (const [id, request] of state.requests) {
    const leaseMs = Math.min(request.leaseMs, timing.leaseMs); // mutant: lease-length/asked, lease-length/under-way
    requests.set(id, { ...request, leaseMs, stopMs: Math.min(request.stopMs, timing.stopMs) });
  }
  const next = { ...state, timing, earlierTiming: shortestTiming(state), requests };
  return state.isLeaving === true ? untilSuccessor(next) : next;
}

/**
 * True if a reply's configuration is newer than the current one; replies can arrive out of order. After a restart or
 * restore of the coordinator, another document may have the same revision or a lower one.
 */
function isNewer({ instance, revision, configuredAt }: KeepState, reply: Reply, config: NodeConfig): boolean {
  if (reply.generation !== configuredAt) return reply.generation > configuredAt;
  // the configuration on disk at the agent's start may be another document of the same revision
  return instance === null || isLaterRevision(config.revision, revision); // mutant: keys-stay/overtaken
}

/**
 * True if a later coordinator instance has already replied, so that this reply's grants and refusals may be stale (C7).
 * An instance with older data learns the later generation from the next report, and continues from it.
 */
function isOutdated({ coordinator }: KeepState, { generation, instance }: Reply): boolean {
  return coordinator !== null && generation < coordinator.generation && instance !== coordinator.instance;
}

/** True if the coordinator was unreachable: all retries and the following renewal went unanswered. */
function wasUnreachable(state: KeepState, nowMs: number): boolean {
  const { retries, retryMs, renewMs } = state.timing;
  return (
    state.unanswered > retries && nowMs - state.lastAnswerMs >= Math.max(MIN_OUTAGE_MS, retries * retryMs + renewMs)
  );
}

/** P2: accepts a grant only for this incarnation, above all seen epochs, after the quarantine, with enough time. */
function onGrant(state: KeepState, grant: Grant, request: Request, nowMs: number): KeepOutcome {
  const { group, epoch } = grant;
  if (grant.incarnation !== state.incarnation || !request.groups.includes(group) || state.leases[group] !== undefined)
    return nothing(state); // mutant: named-lease/grant, incarnation/grant
  // granted before and never accepted, or ended (O5): nothing of it runs here
  // mutant: epoch-fence, release-final
  if (epoch <= (state.epochs[group] ?? 0)) return nothing(queueRelease(state, { group, epoch }, nowMs));
  const deadlineMs = deadlineFrom(request); // mutant: send-time/grant
  const inQuarantine = nowMs < state.quarantineEndMs;
  const tooLate = deadlineMs - nowMs <= activationReserveMs(state.timing) + CLOCK_GRANULARITY_MS;
  const promise = runningPromise(state, group, nowMs);
  // mutant: abstainer-starts-nothing
  const keptOut = (promise !== undefined && !isVoid(promise, grant.released)) || abstains(state, group, grant.released);
  if (inQuarantine || tooLate || keptOut || isForcingDown(state, nowMs) || !state.claimable.has(group))
    return nothing(state); // mutant: start-valid, promise-check, quarantine, verified-down
  const lease: OwnedLease = {
    epoch,
    voters: grant.voters,
    armed: false,
    promised: {},
    deadlineMs,
    coordinatorMs: deadlineMs,
    stopMs: request.stopMs,
    phase: 'active',
  };
  const { [group]: _void, ...promises } = state.promises;
  const { [group]: _over, ...abstentions } = state.abstentions;
  const epochs = { ...state.epochs, [group]: epoch };
  const next = withLease({ ...state, promises, abstentions, epochs }, group, lease);
  return {
    state: next,
    // mutant: arm-first
    effects: [
      persisted(next), // mutant: highest-durable
      { kind: 'arm', group, epoch, deadlineMs, fireMs: guardFireInstant(state, lease), voters: grant.voters },
      { kind: 'run', group, epoch },
    ],
  };
}

function onTick(before: KeepState, nowMs: number): KeepOutcome {
  return foldSteps(
    before,
    [loseExpired, extendBySoleVoter, announceOnPromises, stopForShutdown, prepareClaims],
    (state, step) => step(state, nowMs),
  );
}

function extendBySoleVoter(state: KeepState, nowMs: number): KeepOutcome {
  return extendAll(state, soleVoterExtensions(state, nowMs), nowMs);
}

/** O5: a group that is being released must not start, even if its grant was waiting for the disk. Renewals continue. */
function onClosing(state: KeepState, group: string): KeepState {
  const lease = state.leases[group];
  // mutant: release-closing
  return lease?.phase === 'active' ? withLease(state, group, { ...lease, phase: 'draining', paused: false }) : state;
}
