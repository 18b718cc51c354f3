/** The simulated counterpart of node-agent/resources/drbd: promotes when DRBD allows it, and reports the replica. */

import type { GroupContext } from '../../../node-agent/groups/machine.ts';
import type { Outcome, Probe, ReplicaFacts, ReplicaMonitor } from '../../../node-agent/resources/index.ts';
import { aborted } from '../../../node-agent/system/index.ts';
import { OPERATION_TIMES } from '../../../schemas/limits.ts';
import type { Agent } from '../agent.ts';
import { DISK, DRBD_RESOURCE } from '../features.ts';
import { SimulatedResource } from '../resource.ts';
import type { Device, Replica } from './device.ts';

const RETRY_MS = 300;
const NO_VERDICT = { verdict: 'none' } as const;

export class SimulatedDrbd extends SimulatedResource {
  readonly #agent: Agent;
  readonly #device: Device;
  readonly #replica: Replica;

  constructor(agent: Agent, group: GroupContext, { device, replica }: { device: Device; replica: Replica }) {
    super(agent, { id: DISK, times: { startMs: OPERATION_TIMES.drbd.startMs } }, group);
    this.#agent = agent;
    this.#device = device;
    this.#replica = replica;
  }

  /** A promotion that died with its agent leaves the replica Secondary. */
  override async probe(how: Parameters<SimulatedResource['probe']>[0]): Promise<Probe> {
    const found = await super.probe(how);
    if (found.state !== 'running' || this.#replica.isPrimary) return found;
    return await this.forceStop(how.signal).then(() => ({ state: 'stopped' }) as const);
  }

  override async start(signal: AbortSignal): Promise<Outcome> {
    const replica = this.#replica;
    if (replica.isPrimary) return { ok: true };
    Object.assign(replica, { isPromoting: true, wasPromoted: false });
    try {
      const begun = await super.start(signal);
      return begun.ok ? await this.#promote(signal) : begun;
    } finally {
      replica.isPromoting = false;
    }
  }

  async #promote(signal: AbortSignal): Promise<Outcome> {
    const { host, process } = this.#agent;
    const replica = this.#replica;
    const isCancelled = () => signal.aborted || !this.isUp;
    while (!isCancelled()) {
      if (replica.disk === 'Inconsistent') return { ok: false, severity: 'hard', reason: 'its copy is Inconsistent' };
      if (!replica.isConnected && !replica.isPeerOutdated) {
        const { verdict } = await Promise.race([host.fencePeer(DRBD_RESOURCE), aborted(signal).then(() => NO_VERDICT)]);
        if (verdict === 'outdated' && !isCancelled()) replica.outdatePeer();
      }
      // when connected, DRBD asks the peer, which must reply and must not be Primary
      const isAgreed = this.#device.isFullyConnected && !this.#device.peerOf(replica).isPrimary;
      if (isCancelled()) break;
      if (replica.disk === 'UpToDate' && (replica.isConnected ? isAgreed : replica.isPeerOutdated)) {
        this.#device.promote(replica);
        return { ok: true };
      }
      await process.clock.sleep(RETRY_MS);
    }
    return { ok: false, severity: 'soft', reason: 'it was not promoted' };
  }

  monitorReplica(report: (copy: ReplicaFacts) => void): ReplicaMonitor {
    const { process } = this.#agent;
    const replica = this.#replica;
    let seen: ReplicaFacts | undefined;
    const poll = () => {
      const facts = this.#device.factsOf(replica);
      if (JSON.stringify(facts) !== JSON.stringify(seen)) report(facts);
      seen = facts;
      return true;
    };
    const onChange = () => process.act(poll);
    Object.assign(replica, { isConfigured: true, isPromoting: false, onChange });
    return {
      probe: () => process.answer(poll),
      get frozen() {
        return seen?.frozen === true;
      },
      thaw: (isLeaseHeld) =>
        process.answer(() => {
          const resumes = replica.isFrozen && isLeaseHeld();
          if (resumes) replica.outdatePeer();
          return resumes;
        }),
      end: () => {
        if (replica.onChange === onChange) replica.onChange = undefined;
      },
    };
  }
}
