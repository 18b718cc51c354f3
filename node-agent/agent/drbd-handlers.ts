/** Answers DRBD's handlers: whether the coordinator keeps a lost peer out of the group (groups/drbd-fences.ts). */
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import { Fences, type FenceVerdict, type Groups, Thaw } from '../groups/index.ts';
import { isUnanswered, type KeepState } from '../leases/index.ts';
import type { Clock, Log } from '../system/index.ts';

export interface DrbdHandlersOptions {
  readonly groups: Groups;
  readonly log: Log;
  readonly clock: Clock;
  /** Returns the keeper's current state. */
  readonly keep: () => KeepState;
  /** Reports all replicas at once. The reply confirms that their states are stored. */
  readonly reportReplicas: () => void;
  /** The node that DRBD's configuration knows by this name. */
  readonly nodeOf: (host: string) => string | undefined;
}

/** The handler waits 8 s for an answer (drbd-handler/handler.c). */
const ANSWER_TIMEOUT_MS = 7_000;

export class DrbdHandlers {
  readonly #options: DrbdHandlersOptions;
  readonly #fences: Fences;
  readonly #thaw: Thaw;

  constructor(options: DrbdHandlersOptions) {
    this.#options = options;
    const { groups, keep, log, clock } = options;
    this.#fences = new Fences(clock);
    this.#thaw = new Thaw({
      frozen: () => groups.frozen(),
      ask: (resource) => this.#verdictOn(resource),
      isLeaseHeld: (resource) => {
        const group = groups.groupOfDrbd(resource);
        return group !== undefined && holdsLease(keep(), group);
      },
      log,
      clock,
    });
  }

  /** Answers the fence-peer handler. */
  async fencePeer(resource: string): Promise<FenceVerdict> {
    const { clock } = this.#options;
    const { promise: timedOut, resolve } = Promise.withResolvers<FenceVerdict>();
    const onTimeout = () => resolve(this.#pendingByLastReport(resource, `the verdict on ${resource} has timed out`));
    using _timer = clock.setTimeout(onTimeout, ANSWER_TIMEOUT_MS).unref();
    return await Promise.race([this.#thaw.handler(resource), timedOut]);
  }

  /** Probes a DRBD resource now, so that a change is reported without delay. @returns false if the probe failed. */
  async probe(resource: string): Promise<boolean> {
    const { groups } = this.#options;
    const name = groups.groupOfDrbd(resource);
    return name !== undefined && (await groups.get(name)?.probeReplicas()) === true;
  }

  /** @param number the number of the request that the reply belongs to. */
  answered(reply: Reply, number: number | undefined): void {
    this.#fences.answered(reply, number);
  }

  dispose(): void {
    this.#thaw.dispose();
  }

  /** Without a fresh probe, writes count as frozen if the last report has this node as Primary. */
  #pendingByLastReport(resource: string, why: string): FenceVerdict {
    const frozen = this.#options.groups.replicas().some(({ name, role }) => name === resource && role === 'Primary');
    return { verdict: 'pending', frozen, why };
  }

  async #verdictOn(resource: string): Promise<FenceVerdict> {
    const { groups, keep, reportReplicas } = this.#options;
    const name = groups.groupOfDrbd(resource);
    if (name === undefined)
      return { verdict: 'none', why: `no group that may run here has the DRBD resource ${resource}` };
    if (!holdsLease(keep(), name))
      return keep().observed[name]?.claim === 'after'
        ? { verdict: 'owned' }
        : { verdict: 'none', why: `this node has no lease of ${name}` };
    const isProbed = await this.probe(resource);
    const replica = groups.replicas().find((one) => one.group === name && one.name === resource);
    if (!isProbed || replica === undefined)
      return this.#pendingByLastReport(resource, `the probe of ${resource} has failed`);
    const frozen = groups.frozen().some((one) => one.name === resource);
    // the lease may have expired during the probe
    if (holdsLease(keep(), name) && this.#lostPeersAbstain(name, replica)) return { verdict: 'outdated' };
    const answer = this.#fences.wait(name, keep().lastRequest);
    reportReplicas();
    const isStored = await answer;
    if (!holdsLease(keep(), name)) return { verdict: 'none', why: `the lease of ${name} has ended` };
    if (isStored) return { verdict: 'outdated' };
    return { verdict: 'pending', frozen, why: 'the coordinator has not answered' };
  }

  /**
   * A3: true if all lost peers abstain. Their replicas count as outdated until this node reports otherwise, so writes
   * continue during an outage. Once the coordinator replies, their abstentions are about to end (A4).
   */
  #lostPeersAbstain(group: string, { peers }: DrbdReplica): boolean {
    const { keep, nodeOf } = this.#options;
    if (!isUnanswered(keep())) return false;
    const { abstaining = [] } = keep().leases[group]?.voters ?? {};
    const lost = peers.filter(({ connection }) => connection !== 'Connected');
    return lost.length > 0 && lost.every(({ host }) => abstaining.includes(nodeOf(host) ?? ''));
  }
}

/** True if this node holds a lease under which the group may run. */
export function holdsLease({ leases }: KeepState, group: string): boolean {
  const phase = leases[group]?.phase;
  return phase === 'active' || phase === 'draining';
}
