/** Describes a backup's contents and the consequences of restoring it. Pure. */

import { amountText } from '../../messages/usage.ts';
import { parseJson } from '../../node-agent/system/index.ts';
import type { Backup, RestoreResult } from '../../schemas/api/backup.ts';
import { rowsIn } from '../../schemas/api/copy.ts';
import { count, someOf } from '../../schemas/phrases.ts';

export function contentsOf({ cluster, webhooks }: Backup) {
  const isMember = (record: unknown) =>
    (parseJson(String(record)) as { removed?: boolean } | undefined)?.removed !== true;
  return {
    dataVersion: cluster[0]?.version ?? 0,
    revision: Number(rowsIn(cluster, 'cluster', 'id')[0]?.revision ?? 0),
    nodes: rowsIn(cluster, 'node', 'name').filter(({ record }) => isMember(record)).length,
    groups: rowsIn(cluster, 'service_group', 'name').length,
    tokens: rowsIn(cluster, 'access_token', 'id').length,
    webhooks: rowsIn(webhooks, 'webhook', 'id').length,
    events: rowsIn(cluster, 'event', 'seq').length,
    auditLines: rowsIn(cluster, 'audit', 'seq').length,
  };
}

export function contentsText(contents: ReturnType<typeof contentsOf>): string {
  const { revision, nodes, groups, tokens, webhooks, events, auditLines } = contents;
  const counted = {
    node: nodes,
    group: groups,
    token: tokens,
    webhook: webhooks,
    event: events,
    'audit line': auditLines,
  };
  return [`revision ${revision}`, ...Object.entries(counted).map(([noun, number]) => count(number, noun))].join(', ');
}

const REPLACES: Readonly<Record<RestoreResult['replaces'], string>> = {
  nothing: 'the coordinator has no cluster of this name. The coordinator that wrote the backup must stay stopped',
  empty: 'it replaces a cluster of this name that has no nodes and no document',
  unreadable: 'it replaces data of a newer release, which this coordinator cannot read',
  same: 'document, stops, pauses and drains revert to the backup, but a group that was started or moved since keeps running; leases, the maintenance slot, members, keys and tokens stay as they are now',
};

function exceedsText({ rows, spare: remaining }: NonNullable<RestoreResult['exceedsFreePlan']>): string {
  return `it writes about ${amountText(rows)} rows, and Cloudflare’s free plan has only ${amountText(remaining)} to spare today: from the limit until 00:00 UTC NOTHING FAILS OVER; take the Workers Paid plan first (docs/coordinator.md#plans)`;
}

/** One line for each consequence. */
export function consequencesOf(result: RestoreResult): string[] {
  const { replaces, revision, replacedRevision, keepsLogs, restoredTokens, revokedTokens, removedWebhooks } = result;
  const named = (names: readonly string[], what: string) =>
    names.length === 0 ? [] : [`${what}: ${someOf(names, ', ')}`];
  const logs = keepsLogs ? 'events and audit stay as they are now' : 'events and audit are replaced by the backup’s';
  return [
    REPLACES[replaces],
    ...(replaces === 'same' ? [logs] : []),
    ...(replacedRevision !== null && replacedRevision > revision
      ? [
          `revision ${replacedRevision} of the document is replaced by revision ${revision}; \`holdfast config get\` saves it beforehand`,
          'nothing fails over until you then choose a document: `holdfast apply FILE`, or `holdfast cluster confirm-history` for the backup’s',
        ]
      : []),
    ...named(revokedTokens, 'tokens of the backup that stay revoked'),
    ...named(restoredTokens, 'tokens that work again, even if they were revoked after the backup'),
    ...named(removedWebhooks, 'webhooks that the backup lacks are removed'),
    'running groups keep running; nothing fails over until every node has reported',
    ...(result.exceedsFreePlan === undefined ? [] : [exceedsText(result.exceedsFreePlan)]),
  ].map((line) => `- ${line}`);
}
