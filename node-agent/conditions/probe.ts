/** The dependencies and the result of a condition probe. */
import type { Condition } from '../../schemas/resources/index.ts';
import type { Addresses, Clock, GroupCgroup, Log, Systemd } from '../system/index.ts';

/** `reason`: a sentence without a full stop, such as `interface eth0 has no link`. */
export type ProbeResult = { readonly ok: true } | { readonly ok: false; readonly reason: string };

export interface ProbeDeps {
  readonly clock: Clock;
  readonly addresses: Pick<Addresses, 'read' | 'watchHost'>;
  readonly units: Pick<Systemd, 'activity' | 'origin' | 'watch'>;
  /** Resolves a script in the node's current policy. `problem`: the policy does not define it. */
  script(name: string): Promise<{ readonly command: string } | { readonly problem: string }>;
  /** More variables for a script. */
  readonly environment?: () => Readonly<Record<string, string>>;
  /** The parent cgroup of scripts. Undefined if cgroups are unavailable to this process. */
  readonly cgroup: GroupCgroup | undefined;
  readonly log: Log;
  /** Replaces the real probes on a simulated machine. */
  readonly prober?: (condition: Condition) => Prober;
}

/** Never rejects; settles within the condition's timeout, or soon after the signal. */
export type Prober = (signal: AbortSignal) => Promise<ProbeResult>;

export const PASSED: ProbeResult = { ok: true };
export const fail = (reason: string): ProbeResult => ({ ok: false, reason });
