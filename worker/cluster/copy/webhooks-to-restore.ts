/** The part of a restore that the cluster's object hands to the object of its webhooks. */
import type { CopyPage } from '../../../schemas/api/copy.ts';
import type { Result } from '../result.ts';

/** The webhooks themselves. Their queues are not restored: the notices in them have been sent since, or are out of date. */
const RESTORED = ['webhook', 'sends_as'];

export interface WebhooksToRestore {
  readonly pages: readonly CopyPage[];
  readonly cluster: string;
  /** Where people reach the coordinator. */
  readonly origin: string;
  /** The last event before the restore. Events up to it are not delivered again. */
  readonly newest: number;
  /** The cluster's event log was kept. */
  readonly keepsLogs: boolean;
}

/** The methods of the webhooks' object that the cluster's object calls. */
export interface RestoresWebhooks {
  /** Changes nothing. @returns the ids of the webhooks that a restore would remove. */
  planRestore(pages: readonly CopyPage[]): Promise<Result<string[]>>;
  /** Idempotent. */
  restore(wanted: WebhooksToRestore): Promise<void>;
  erase(): Promise<void>;
}

export function webhooksIn(pages: readonly CopyPage[]): CopyPage[] {
  return pages.map((page) => ({ ...page, changes: page.changes.filter(({ table }) => RESTORED.includes(table)) }));
}
