/** Takes a consistent snapshot of a cluster. It reads in pages, so that the coordinator keeps renewing leases. */
import type { Backup } from '../../schemas/api/backup.ts';
import { type CopiedPart, type CopyPage, rowsIn } from '../../schemas/api/copy.ts';
import { type Client, Refused } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';

/** How often reading starts over after the coordinator has restarted or a webhook has changed. */
const ATTEMPTS = 5;

const unstableError = (what: string) =>
  new CliError(EXIT.tryAgain, `no backup was written: ${what} ${ATTEMPTS} times while it was read`, {
    next: 'run the same command again',
  });

export async function takeSnapshot(client: Client): Promise<Backup> {
  let webhooks = await readRemaining(client, 'webhooks', []);
  let cluster: CopyPage[] = [];
  // webhooks have their own database: the snapshot is consistent if they did not change while the cluster was read
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    cluster = await readRemaining(client, 'cluster', cluster);
    const before = webhooks;
    webhooks = await readRemaining(client, 'webhooks', webhooks);
    if (subscriptionsIn(webhooks) === subscriptionsIn(before))
      return { schema: 'holdfast/backup/v1', cluster, webhooks };
  }
  throw unstableError('the webhooks changed');
}

const subscriptionsIn = (pages: readonly CopyPage[]) => JSON.stringify(rowsIn(pages, 'webhook', 'id'));

/** Continues after the known pages until the copy is complete. */
async function readRemaining(client: Client, part: CopiedPart, known: readonly CopyPage[]): Promise<CopyPage[]> {
  let pages = [...known];
  let restarts = 0;
  do {
    const page = await pageAfter(client, part, pages.at(-1)?.next);
    if (page.anew && ++restarts > ATTEMPTS) throw unstableError('the coordinator restarted');
    pages = page.anew ? [page] : [...pages, page];
  } while (pages.at(-1)?.whole !== true);
  return pages;
}

async function pageAfter(client: Client, part: CopiedPart, cursor: string | undefined): Promise<CopyPage> {
  try {
    return (await client.call('readBackup', { query: { part, cursor } })).value;
  } catch (error) {
    if (!(error instanceof Refused) || error.problem.code !== 'not-found') throw error;
    throw new CliError(EXIT.refused, 'the coordinator is older than this command, and does not support backups', {
      next: 'copy its data directory while it is stopped; `holdfast upgrade` shows the commands',
      cause: error,
    });
  }
}
