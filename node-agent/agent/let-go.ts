/** Answers the coordinator's question which leases of this node are over: they are released (O5), and other nodes abstain from them no longer (A5). */
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { hasEnded, type KeepEvent, type KeepState, type SeenEpochs } from '../leases/index.ts';

export interface LetGoOptions {
  readonly keep: () => KeepState;
  /** Is nothing of the group running or being stopped here? */
  readonly isDown: (group: string) => boolean;
  readonly decide: (event: KeepEvent) => void;
  readonly seen: Pick<SeenEpochs, 'onDisk'>;
}

export class LetGo {
  readonly #options: LetGoOptions;
  #toTell: Report['letGo'];

  constructor(options: LetGoOptions) {
    this.#options = options;
  }

  async heard({ awaited = [] }: Pick<Reply, 'awaited'>): Promise<void> {
    const { keep, isDown, seen, decide } = this.#options;
    // with a later lease the group need not be down: what runs belongs to that lease
    const over = awaited.filter(
      // mutant: let-go-when-down
      (lease) => hasEnded(keep(), lease) && (keep().leases[lease.group] !== undefined || isDown(lease.group)),
    );
    if (over.length === 0) return;
    try {
      // an epoch that is not on disk could be granted again to the next agent of this incarnation
      await seen.onDisk(keep); // mutant: let-go-durable
    } catch {
      // `seen` has told of the failure, and the coordinator asks again
      return;
    }
    this.#toTell = over;
    decide({ type: 'ended', leases: over });
  }

  /** For the next report alone: the coordinator asks again if that is lost, and one of an earlier version never asks. */
  take(): Pick<Report, 'letGo'> {
    const letGo = this.#toTell;
    this.#toTell = undefined;
    return letGo === undefined ? {} : { letGo };
  }
}
