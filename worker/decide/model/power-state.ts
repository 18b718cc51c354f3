/** The stored state of power fencing. It belongs to the record of the node that would be switched off. */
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
}

export interface PowerRecord {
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
