/** The stored state of power fencing. */
import type { FenceAttempt } from '../../../schemas/api/power.ts';
import type { DeviceReport, Hardware } from '../../../schemas/wire/power.ts';

export interface DeviceRecord extends Readonly<Omit<DeviceReport, 'node' | 'probedMs'>> {
  /** What is known of its wiring (F4). `read-on` is enough only together with `identity`. */
  readonly evidence: 'none' | 'read-on' | 'pending' | 'fence' | 'refuted';
  /** It read off when this incarnation's clock showed `sentMs`, so the incarnation must not report much later. */
  readonly offAt?:
    | { readonly incarnation: string; readonly machine: string | undefined; readonly sentMs: number }
    | undefined;
}

export interface PowerOrder extends Readonly<Omit<FenceAttempt, 'orderedAt' | 'since'>> {
  /** For an operator's order: the id of its operation. */
  readonly id: string;
  /** The only coordinator instance that sends it. */
  readonly instance: string;
  readonly entry: string;
  /** The incarnations that its proof covers, newest first. */
  readonly incarnations: readonly string[];
  /** The node was reporting at `orderedAt`, so its silence is evidence of the device's wiring. */
  readonly wasReporting: boolean;
  readonly orderedAt: number;
  readonly since: number;
  /** The longest T_C while it was open. An executor may act for so long after its end. */
  readonly holdMs: number;
}

/** The machine of a lease's owner. */
export interface LeaseHost {
  /** The id of the boot in which it held the lease. */
  readonly machine?: string | undefined;
  /** A watchdog resets it by the deadline. */
  readonly hasWatchdog?: boolean;
  /** It has booted since, or its agent has exited cleanly. */
  readonly hasStopped?: true;
}

/** Belongs to the node that would be switched off. */
export interface PowerRecord {
  /** Stored, because the coordinator may start before the node's agent. */
  readonly hostsCoordinator?: boolean;
  /** By executor: the node that has the device in its policy. */
  readonly devices: Readonly<Record<string, DeviceRecord>>;
  readonly hardware?: Hardware | undefined;
  /** The latest incarnations on this hardware and under this membership, newest first. */
  readonly incarnations: readonly string[];
  /** The latest order. */
  readonly order?: PowerOrder | undefined;
  /** Failed automatic orders since the node was last healthy, or a device recovered or began to read off. */
  readonly failures: number;
}
