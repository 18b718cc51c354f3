/** Generates docs/reference/errors.md. */
import { PROBLEMS, type ProblemCode } from '../../schemas/api/problem.ts';
import type { problemCodes } from '../../schemas/wire/reply.ts';
import { code, entriesOf, meaningTable, page, table } from './markdown.ts';

/** Follows the problem's title. Empty if the title is enough. */
const ADVICE: Readonly<Record<ProblemCode, string>> = {
  'cluster-unknown': '',
  'node-unknown': '',
  'group-unknown': '',
  'operation-unknown': '',
  'webhook-unknown': '',
  'incident-unknown': '',
  'token-unknown': '',
  'body-too-large': '',
  'request-timeout': 'Nothing was changed. Check the connection, and send the request again.',
  'malformed-body': 'Check its syntax.',
  'invalid-configuration': '`errors` lists the mistakes. The current revision stays in effect.',
  'invalid-value': 'If a query parameter or body key is unknown, `unknownName` names it.',
  unauthorized: 'The token is missing or not valid.',
  'not-found': 'If no route matches, `unknownPath` contains the path.',
  'method-not-allowed': 'See [routes](routes.md).',
  'unsupported-media-type': 'Check the `Content-Type` header.',
  'cluster-exists': 'Choose another name.',
  'revision-mismatch': 'Get the current document and repeat your change.',
  'if-match-required': 'Send the `ETag` of the revision that you are replacing.',
  forbidden: "Check the token's role and groups with `holdfast whoami`.",
  'token-exists': 'Revoke it, or choose another name.',
  'token-invalid': 'It is incomplete, or unknown to this cluster.',
  'token-used': 'Create a new one.',
  'token-expired': 'Create a new one.',
  'token-wrong-node': 'Create one for this node.',
  'node-exists': 'It is alive or may still run a group. See [replace a node](../operate.md#replace-a-node).',
  'too-many-nodes': 'The cluster is at its [limit](../concepts.md#limits). Remove a node first.',
  'slot-unavailable': 'Another node has the slot, or a group would not be served. Retry when that has changed.',
  'node-owns-groups': 'Run `holdfast node drain NODE` first.',
  'node-alive': 'It reported recently, so you cannot confirm it dead.',
  'not-possible': '`detail` explains what prevents the action.',
  'too-many-requests': 'Wait for the time in the `Retry-After` header.',
  'key-unknown': 'If this persists, join the node again.',
  'nonce-stale': "An agent's request was late or repeated.",
  'signature-invalid': 'If this persists, join the node again.',
  'version-unsupported': '[Upgrade](../operate.md#upgrade) the older side.',
  internal: 'This is a bug, or its data is from a newer version. Read its log.',
  standby: 'Send the request to the active coordinator.',
};

const REJECTED_REPORTS: Readonly<Record<(typeof problemCodes)[number], string>> = {
  'version-unsupported':
    'The agent and the coordinator are incompatible. [Upgrade](../operate.md#upgrade) the older one.',
  'node-unknown': 'The coordinator does not know the node. Join it again.',
  'node-removed': 'The node was removed. Join it again, or disable its agent.',
  'identity-conflict':
    'Another agent with this key is alive or may hold a lease. If this persists, check for a cloned disk.',
  'declared-dead': 'An operator or a power device confirmed that the node is powered off. Reboot it.',
  'history-mismatch': 'The node belongs to a different cluster with the same name. Remove the node and join it again.',
  malformed: 'The report is invalid. Unless a proxy alters requests, this is a bug.',
  gathering: 'A [replacement coordinator](../coordinator.md#replace-the-coordinator) is waiting for the other nodes.',
};

export function errorReference(): string {
  const rows = entriesOf(PROBLEMS)
    .toSorted(([, a], [, b]) => a.status - b.status)
    .map(([name, { status, title }]) => [code(name), String(status), `${title}. ${ADVICE[name]}`.trim()]);
  return page(
    'Errors',
    `
## API problem codes

The API returns errors as \`application/problem+json\` (RFC 9457). In scripts, match on \`code\`, because the text in \`detail\`
can change in any release.

${table(['Code', 'Status', 'Meaning'], rows)}

## Codes sent to agents

The coordinator sends one of these codes when it rejects an agent's report. Read the agent's log with
\`journalctl -u holdfast\`.

${meaningTable('Code', REJECTED_REPORTS)}`,
  );
}
