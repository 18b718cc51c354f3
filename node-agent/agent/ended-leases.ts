/** Confirms to the coordinator which leases of this node have ended: that releases them (O5) and their voters (A5). */
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { hasEnded, type KeepEvent, type KeepState, type SeenEpochs } from '../leases/index.ts';

export interface EndedLeasesOptions {
  readonly keep: () => KeepState;
  /** True if no resource of the group is running or stopping here. */
  readonly isDown: (group: string) => boolean;
  readonly decide: (event: KeepEvent) => void;
  readonly seen: Pick<SeenEpochs, 'onDisk'>;
}

export class EndedLeases {
  readonly #options: EndedLeasesOptions;
  #toReport: Report['letGo'];

  constructor(options: EndedLeasesOptions) {
    this.#options = options;
  }

  async receive({ awaited = [] }: Pick<Reply, 'awaited'>): Promise<void> {
    const { keep, isDown, seen, decide } = this.#options;
    // with a later lease the group need not be down: its resources belong to that lease
    const ended = awaited.filter(
      // mutant: lease-end-when-down
      (lease) => hasEnded(keep(), lease) && (keep().leases[lease.group] !== undefined || isDown(lease.group)),
    );
    if (ended.length === 0) return;
    try {
      // an epoch that is not on disk could be granted again to the next agent of this incarnation
      await seen.onDisk(keep); // mutant: lease-end-durable
    } catch {
      // `seen` has reported the failure, and the coordinator asks again
      return;
    }
    this.#toReport = ended;
    decide({ type: 'ended', leases: ended });
  }

  /** Sent in one report only: the coordinator asks again if that is lost, and an older coordinator never asks. */
  take(): Pick<Report, 'letGo'> {
    const letGo = this.#toReport;
    this.#toReport = undefined;
    return letGo === undefined ? {} : { letGo };
  }
}
