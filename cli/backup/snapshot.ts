/** Reads a cluster as it is at one moment. It reads page by page, as a standby does, so the coordinator goes on renewing leases in between. */
import type { Backup } from '../../schemas/api/backup.ts';
import { type CopiedPart, type CopyPage, rowsIn } from '../../schemas/api/copy.ts';
import { type Client, Refused } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';

/** How often the reading may begin anew, because the coordinator has restarted or a webhook has changed. */
const ATTEMPTS = 5;

const unsteady = (what: string) =>
  new CliError(EXIT.tryAgain, `no backup was written: ${what} ${ATTEMPTS} times while it was read`, {
    next: 'run the same command again',
  });

export async function takeSnapshot(client: Client): Promise<Backup> {
  let webhooks = await wholeAfter(client, 'webhooks', []);
  let cluster: CopyPage[] = [];
  // the webhooks have a database of their own: if they are the same after the cluster was read, both are of one moment
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    cluster = await wholeAfter(client, 'cluster', cluster);
    const before = webhooks;
    webhooks = await wholeAfter(client, 'webhooks', webhooks);
    if (subscriptionsIn(webhooks) === subscriptionsIn(before))
      return { schema: 'holdfast/backup/v1', cluster, webhooks };
  }
  throw unsteady('the webhooks changed');
}

const subscriptionsIn = (pages: readonly CopyPage[]) => JSON.stringify(rowsIn(pages, 'webhook', 'id'));

/** Reads on after these pages until the copy is whole. */
async function wholeAfter(client: Client, part: CopiedPart, known: readonly CopyPage[]): Promise<CopyPage[]> {
  let pages = [...known];
  let beginnings = 0;
  do {
    const page = await pageAfter(client, part, pages.at(-1)?.next);
    if (page.anew && ++beginnings > ATTEMPTS) throw unsteady('the coordinator restarted');
    pages = page.anew ? [page] : [...pages, page];
  } while (pages.at(-1)?.whole !== true);
  return pages;
}

async function pageAfter(client: Client, part: CopiedPart, cursor: string | undefined): Promise<CopyPage> {
  try {
    return (await client.call('readBackup', { query: { part, cursor } })).value;
  } catch (error) {
    if (!(error instanceof Refused) || error.problem.code !== 'not-found') throw error;
    throw new CliError(EXIT.refused, 'the coordinator is older than this command, and makes no backups', {
      next: 'copy its data directory while it is stopped; `holdfast upgrade` shows the commands',
      cause: error,
    });
  }
}
